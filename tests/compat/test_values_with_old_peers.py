"""Programs of 0.3.0 notice no values, later ones share them, and a stored values.db opens."""

import re
from pathlib import Path

import pytest
from deadlines import run_into_deadline
from local_host import KEY
from net import PEER, wait_until
from releases import only, since
from value_host import WITH_HOOK, ValueHost, answer_as_neighbor, pair


@pytest.mark.slow
@only("0.3.0")
def test_released_peers_notice_nothing_and_get_all_values_once_upgraded(net, released):
    program, debug = str(released / "bin" / "peer"), {"log.level": "debug"}
    host, other = pair(net)
    old = ValueHost(net, name="old", log__level="debug").up(program=program)
    readers = [machine.start([program, "--receive", "--wait", "100"], "reader")
               for machine in (old, host)]
    member = net.start([program, "--receive", "--log-dir", "logs", "-l", f"{net.host}:0",
                        *net.options(debug)], "member")
    old.wait_status(neighbors=3, clients=1)
    host.wait_status(neighbors=3, clients=1)
    values = {f"setting.{i}": "hidden" * 100 for i in range(200)}
    assert host.put({**values, "gone": "hidden"}) == ""
    other.succeeds("--delete", "gone")
    host.wait_values(values)
    for options in ["--get", "setting.1"], ["--put", "a", "x"], ["--values"]:
        old.fails(69, "the daemon is older than 0.4.0", *options)
    host.send(["a message"])
    for reader in *readers, member:
        wait_until(reader.lines, 30, "the message arrives")
        assert (reader.out(), reader.err()) == (b"a message\n", "")
    rejected = {name: n for name, n in old.status().items() if name.startswith("rejected")}
    assert rejected and not re.search("[1-9]", str(list(rejected.values())))
    old.down()
    assert member.ends() == 0  # which completes its log
    logs = [old.process.log_text(), *map(Path.read_text, net.directory.glob("logs/clients/*"))]
    assert len(logs) == 2 and all("a message" in log for log in logs)
    assert not re.findall(r"(?i).*(?:value|sums|setting\.|hidden|unknown).*",
                          "".join(logs).replace(str(net.directory), ""))
    old.up().wait_values(values)


@pytest.mark.slow
@only("0.3.0")
def test_a_released_neighbor_neither_acknowledges_nor_proves_a_miss(net, released):
    net.start_seeds(1)
    program = str(released / "bin" / "peer")
    old = ValueHost(net, name="old").up(program=program)
    wait_until(lambda: old.listen in net.known(), what="the seed lists it")
    host = ValueHost(net).up()
    host.wait_status(neighbors=1)
    assert "queued on this machine" in host.put({"a": "1"})
    done = run_into_deadline(lambda *wait: host.run("--get", "b", *wait),
                             lambda done: b"no neighbor holds values" in done.stderr)
    assert (done.returncode, done.stdout) == (69, b"")
    host.down()
    host.up(program=program).down()
    assert host.up().succeeds("--get", "a").stdout == b"1"


@since("0.4.0")
def test_a_released_daemon_shares_values_and_its_file_with_this_version(net, released):
    net.start_seeds(1)
    program = str(released / "bin" / "peer")
    old, new = ValueHost(net, name="old").up(program=program), ValueHost(net).up()
    new.wait_status(neighbors=1)
    old.put({"a": "1", "gone": "x"})
    new.wait_values({"a": "1", "gone": "x"})
    for options in ["--put", "b", "2"], ["--delete", "gone"]:
        done = net.run(*new.prefix, program, *options)
        assert done.returncode == 0, done.stderr
    old.wait_values({"a": "1", "b": "2"})
    old.down()
    new.down()
    for host, successor in (old, PEER), (new, program):  # each alone, so only its file counts
        assert host.up(program=successor).lookup("ab") == {"a": "1", "b": "2"}
        host.down()
        assert host.set_aside() == []


def test_a_version_1_file_opens(net):
    net.set_up(1)
    net.set_key(KEY)
    host = ValueHost(net, peer__network="frozen", **WITH_HOOK)
    host.journal.parent.mkdir(mode=0o700)
    host.sql(Path(__file__).with_name("values_v1.sql").read_text())
    assert host.up().rows() == [
        {"key": "app.binary", "data": "/wE=", "encoding": "base64", "version": 1798257173041,
         "writer": "alpha"},
        {"key": "app.text", "data": "1", "version": 1798257172854, "writer": "beta"},
        {"key": "waiting", "data": "2", "version": 1798257173058, "writer": "alpha"}]
    host.fails(1, "no such value", "--get", "app.gone")
    answer_as_neighbor(host)
    host.wait_runs("waiting 2")
    assert host.status()["values_file"] == "ok" and host.set_aside() == []
