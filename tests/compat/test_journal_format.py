"""Stored journals open in this version, and 0.2.0 leaves them alone."""

import time
from pathlib import Path

from journal_host import JournalHost, single
from local_host import KEY
from releases import only


def test_a_version_1_journal_opens(net):
    net.set_up(1)
    net.set_key(KEY)
    host = JournalHost(net, peer__network="frozen", security__sign="yes")
    host.journal.parent.mkdir(mode=0o700)
    host.sql(Path(__file__).with_name("journal_v1.sql").read_text())
    host.sql(f"UPDATE meta SET skew = {int(time.time() * 1000)} - time")  # no downtime
    host.up().wait_status(journal="ok", store_messages=4, unacknowledged=1)
    key = "QCjJMzkrEwdeeX6oQjrNkl1kQsRljTHzPWTcflfneLY="
    assert [(m["id"], m["data"], m.get("topic"), m.get("origin_key")) for m in host.stored()] == [
        ("c3553faf9af3db1d2293fe4bbbdbf1f9", "from a neighbor", None, None),
        ("8ee3da1653d870e3b462e81490276d05", "second", None, None),
        ("2d67c2cd82b30494627cec93b442da1b", "signed", "a.b", key),
        ("482d6f2012dfabd534e84a5dfa1955ac", "queued", None, key)]
    assert not list(host.journal.parent.glob("messages.db.*"))


@only("0.2.0")
def test_a_downgrade_leaves_the_journal_for_the_next_upgrade(net, released):
    def files():
        return {path: path.read_bytes() for path in host.journal.parent.glob("messages.*")}
    host = single(net)
    host.send(["before"])
    host.process.kill()
    before = files()
    host.up(program=str(released / "bin" / "peer")).send(["not journaled"])
    host.down()
    assert files() == before
    assert host.up().texts() == ["before"]
    assert not list(host.journal.parent.glob("*.bad"))
