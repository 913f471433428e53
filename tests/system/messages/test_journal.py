"""The journal across restarts, and the meaning of an acknowledgement."""

import contextlib
import shutil
import sqlite3
import stat
from subprocess import PIPE

import pytest
from journal_host import QUEUED, cut_off, numbered, pair, single
from net import SLOW, wait_until


def identities(host):
    return [(m["id"], m["incarnation"], m["seq"], m["data"]) for m in host.stored()]


@pytest.mark.sanitize
def test_messages_survive_a_crash_and_a_restart_of_all_processes(net):
    host, other, seed = pair(net)
    ours, theirs = numbered("a", 300), numbered("b", 300)
    host.send(ours)
    other.send(theirs)
    for process in (seed, host.process, other.process):
        process.kill()
    net.seed(0)
    for machine in (host.up(), other.up()):
        machine.expect(ours + theirs)
        machine.wait_status(unacknowledged=0, journal="ok", journal_up=1, journal_failures=0)
    before = identities(host)
    other.down()
    host.restart()
    assert identities(host) == before


@pytest.mark.sanitize
def test_an_offline_queue_survives_restarts_and_never_expires(net):
    host, other = cut_off(net)
    assert QUEUED in host.send(["first"])
    host.down()
    host.age_journal(days=40)
    assert QUEUED in host.up().send(["second"])
    host.process.kill()
    assert host.up().status()["unacknowledged"] == 2
    net.seed(0)
    other.up().expect(["first", "second"])
    host.wait_status(unacknowledged=0)


def saved_acknowledgement(host):
    """Reads a copy of the journal, because the running daemon locks the file."""
    copy = host.directory / "copy.db"
    for suffix in "", "-wal":
        shutil.copy(f"{host.journal}{suffix}", f"{copy}{suffix}")
    try:
        with contextlib.closing(sqlite3.connect(copy)) as db:
            return db.execute("SELECT max(acknowledged) FROM runs").fetchone()[0]
    except sqlite3.DatabaseError:  # a checkpoint came between the two copies
        return None


@pytest.mark.parametrize("saved_by", ["stop", pytest.param("time", marks=pytest.mark.slow)])
def test_waiting_acknowledgements_are_saved_without_another_message(net, saved_by):
    host, other, seed = pair(net)
    lines = numbered("m", 3)
    host.send(lines[:1])
    wait_until(lambda: saved_acknowledgement(host) == 1)
    host.send(lines[1:])
    host.wait_status(unacknowledged=0)
    seed.kill()
    other.down()
    if saved_by == "stop":
        host.down()
    else:
        wait_until(lambda: saved_acknowledgement(host) == 3, 90)
        host.process.kill()
    host.up().expect(lines)
    assert host.status()["unacknowledged"] == 0


def test_an_evicted_message_does_not_return_in_a_larger_store(net):
    host, other, _ = pair(net, gossip__store_messages=300)
    lines = numbered("m", 301)
    for first, end in (0, 1), (1, 300), (300, 301):
        other.send(lines[first:end])
        wait_until(lambda end=end: lines[end - 1] in host.texts())
    host.restart(gossip__store_messages=400)
    assert host.texts() == lines[1:]


def test_an_offline_queue_is_limited_to_half_of_the_store(net):
    host, other = cut_off(net, gossip__store_messages=40)
    lines = numbered("m", 100)
    host.send(lines, status=69)
    queued = host.status()["unacknowledged"]
    assert 20 <= queued < 40
    host.restart()
    refused = host.run("--to", str(host.port), "send", "more")
    assert refused.returncode != 0 and b"half of the store" in refused.stdout + refused.stderr
    net.seed(0)
    other.up()
    host.send(["later"])
    other.expect(lines[:queued] + ["later"])


def test_a_single_machine_acknowledges_and_evicts(net):
    host = single(net, gossip__store_messages=40)
    lines = numbered("m", 500)
    assert host.send(lines) == ""
    host.process.kill()
    assert host.up().texts() == lines[-40:]
    assert host.send(["more"]) == ""
    host.wait_status(unacknowledged=0)


def test_a_cut_off_daemon_without_a_journal_does_not_acknowledge(net):
    host, _ = cut_off(net, store__persist="no")
    errors = host.send(["doubtful"], status=69)
    assert "1 line unconfirmed" in errors and "not published" not in errors
    host.expect(["doubtful"])
    host.wait_status(journal="off", journal_up=0)
    assert not host.journal.exists()


def test_restored_messages_obey_require_signed(net):
    host = single(net)
    host.send(["unsigned"])
    host.restart(security__sign="yes")
    host.send(["signed"])
    host.restart(security__require_signed="yes")
    message, = host.stored()
    assert message["data"] == "signed" and message["origin_key"]


def test_a_neighbor_does_not_acknowledge_what_it_drops_as_unsigned(net):
    host, other, _ = pair(net)
    other.restart(security__require_signed="yes")
    host.wait_status(neighbors=1)
    assert QUEUED in host.send(["unsigned"])
    host.restart()
    host.wait_status(neighbors=1)
    assert QUEUED in host.send(["too"])
    assert host.status()["unacknowledged"] == 2
    other.restart(security__require_signed="no")
    other.expect(["unsigned", "too"])
    host.wait_status(unacknowledged=0)


def test_messages_older_than_max_age_are_not_restored(net):
    host = single(net)
    for text, restored in (("old", ["old"]), ("new", ["new"])):
        host.send([text])
        host.down()
        host.age_journal(days=16)
        assert host.up().texts() == restored


def test_only_the_owner_can_read_the_journal(net):
    host = single(net)
    assert {path.name: stat.S_IMODE(path.stat().st_mode)
            for path in host.journal.parent.glob("messages.*")} == {
        "messages.db": 0o600, "messages.db-wal": 0o600}


def test_senders_do_not_acknowledge_each_other(net, seed):
    senders = net.peers(2, "--send", "--wait", "2", stdin=PIPE, expect=None)
    senders[0].say("doubtful\n")
    senders[0].popen.stdin.close()
    assert senders[0].wait() == 69
    assert "1 line unconfirmed" in senders[0].err()


def test_more_senders_than_a_reader_has_links_are_all_acknowledged(net, seed):
    reader = net.peer("--receive", wait=True)
    senders = [net.peer("--send", "--wait", str(30 * SLOW), stdin=PIPE) for _ in range(30)]
    net.wait_connected([reader, *senders])
    direct = reader.neighbors()
    # The reader's own neighbors stay to the end, so that they free no link for the others.
    for is_direct in (False, True):
        group = [sender for sender in senders if (sender.address in direct) == is_direct]
        for sender in group:
            sender.say(f"{sender.name}\n")
            sender.popen.stdin.close()
        assert {sender.wait(40) for sender in group} == {0}
    wait_until(lambda: len(reader.lines()) >= len(senders), what="all messages")
    assert sorted(reader.lines()) == sorted(sender.name.encode() for sender in senders)
