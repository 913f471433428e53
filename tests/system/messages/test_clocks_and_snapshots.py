"""Wrong clocks, restored disks and moved machines cost no message, and deliver no stray one."""

import json
import re
import shutil
import signal

import pytest
from journal_host import QUEUED, JournalHost, cut_off, numbered, pair, single
from local_host import KEY, OTHER_KEY
from net import SLOW, wait_until
from timers import become_history

DAY = 86400


def read_on(host, count):
    """The next events of a reader that resumes."""
    done = host.run("--receive", "--json", "--since-last", "--set", "peer.state_dir=marks",
                    "--count", str(count), "--wait", str(30 * SLOW))
    return [json.loads(line).get("data") for line in done.stdout.splitlines()]


def boot_from(host, snapshot):
    shutil.rmtree(host.journal.parent)
    shutil.copytree(snapshot, host.journal.parent)
    return host.up()


@pytest.mark.parametrize("frozen_at", [-DAY, DAY], ids=["in the past", "after the snapshot"])
def test_boots_from_one_snapshot_with_a_frozen_clock(net, clock, frozen_at):
    host, other, _ = pair(net)
    host.down()
    snapshot = shutil.copytree(host.journal.parent, host.directory / "snapshot")
    host.env = clock.env
    clock.freeze(frozen_at)
    sent = []
    for boot in range(4):
        sent += numbered(f"boot {boot} line ", 3)
        boot_from(host, snapshot).wait_status(neighbors=1)
        host.send(sent[-3:])
        other.expect(sent)
        host.down()
    ordered = other.ask("--receive", "--ordered", "--count", str(len(sent)))
    assert [message["data"] for message in ordered] == sent


def test_a_queue_under_a_used_identity_is_published_again(net, clock):
    host, other, seed = pair(net)
    host.down()
    snapshot = shutil.copytree(host.journal.parent, host.directory / "snapshot")
    host.env = clock.env
    clock.freeze(DAY)
    boot_from(host, snapshot).send(["first life"])
    other.expect(["first life"])
    for process in (host.process, other.process, seed):
        process.kill()
    assert QUEUED in boot_from(host, snapshot).send(["second life", "more"])
    net.seed(0)
    other.up()
    wait_until(lambda: {"second life", "more"} <= set(other.texts()), what="the queue arrives")
    host.send(["later"])
    wait_until(lambda: host.process.log_has("was used before"))


def test_a_boot_with_the_clock_ahead_costs_a_reader_nothing(net, clock):
    host, other, _ = pair(net)
    other.send(["read"])
    assert read_on(host, 1) == ["read"]
    other.send(["unread"])
    host.expect(["read", "unread"])
    host.down()
    host.env = clock.env
    clock(40 * DAY)
    assert read_on(host.up(), 1) == ["unread"]
    clock(0)
    host.restart()
    assert host.texts() == ["read", "unread"]


def test_downtime_that_the_clock_took_back_does_not_count_toward_max_age(net, clock):
    host = single(net)
    host.send(["kept"])
    host.env = clock.env
    for days in (20, 0, 20):
        host.down()
        clock(days * DAY)
        assert host.up().texts() == ["kept"]


def test_a_wrong_downtime_does_not_age_messages_on_other_machines(net, clock):
    host, _ = cut_off(net)
    stranger = JournalHost(net, "stranger", gossip__catch_up="no").up()
    reader = stranger.pipeline("--receive", "--count", "1")
    stranger.wait_status(clients=1)
    assert QUEUED in host.send(["owed"])
    host.down()
    host.env = clock.env
    clock(40 * DAY)
    net.seed(0)
    host.up()
    assert reader.wait() == 0 and reader.lines() == [b"owed"]


def test_a_neighbor_without_catch_up_keeps_what_it_acknowledges(net):
    host, other = cut_off(net)
    assert QUEUED in host.send(["queued"])
    host.restart()
    host.process.send_signal(signal.SIGSTOP)
    become_history()
    net.seed(0)
    other.set(gossip__catch_up="no")
    reader = other.up().pipeline("--receive", "--count", "1")
    other.wait_status(clients=1)
    host.process.send_signal(signal.SIGCONT)
    host.wait_status(unacknowledged=0)
    host.send(["new"])
    host.down()
    JournalHost(net, "archive").up().expect(["queued", "new"])
    assert reader.wait() == 0 and reader.lines() == [b"new"]


def keyed_host(net):
    net.set_up(1)
    net.set_key(KEY)
    host = JournalHost(net).up()
    assert host.run("--to", str(host.port), "send", "private").returncode == 0
    return host


@pytest.mark.parametrize("steps,kept", [
    (["key"], True), (["seeds"], True), (["key seeds"], False), (["seeds", "key"], False)])
def test_a_journal_needs_a_seed_or_a_key_in_common(net, steps, kept):
    host = keyed_host(net)
    for step in steps:
        if "seeds" in step:
            net.set_up(1)
        net.set_key(OTHER_KEY if "key" in step else KEY)
        host.restart()
    host.wait_status(journal="ok", store_messages=int(kept))
    assert host.journal.with_suffix(".db.foreign-1").exists() != kept


def test_a_journal_whose_description_is_damaged_still_knows_its_network(net):
    host = keyed_host(net)
    host.down()
    with open(host.journal, "r+b") as file:
        file.seek(16384)
        file.write(bytes(4096))
    net.set_up(1)
    net.set_key(OTHER_KEY)
    host.set()
    host.up().wait_status(journal="ok", store_messages=0)


def test_a_journal_follows_changes_that_a_seed_has_accepted(net):
    host = keyed_host(net)
    net.set_key(OTHER_KEY)
    net.seed(0)
    host.restart()
    key_id = wait_until(lambda: re.findall(r" keys .*?([0-9a-f]{16})", host.process.log_text())
                        [1:])[-1]
    wait_until(lambda: key_id.encode() in host.journal.with_name("messages.db-wal").read_bytes(),
               what="the journal notes the key")
    net.set_up(1)
    net.set_key(OTHER_KEY)
    host.restart()
    host.wait_status(journal="ok", store_messages=1)


def test_a_reload_does_not_move_to_another_network(net):
    host = keyed_host(net)
    net.set_up(1)
    net.set_key(OTHER_KEY)
    host.set()
    host.process.send_signal(signal.SIGHUP)
    wait_until(lambda: host.process.log_has("joining another network needs a restart"))
    host.restart()
    host.wait_status(journal="ok", store_messages=0)


@pytest.mark.parametrize("daemon", [True, False], ids=["client", "member"])
def test_a_late_ordered_reader_gets_the_runs_of_a_daemon_oldest_first(net, daemon):
    host, other = cut_off(net)
    lines = [text.ljust(500, ".") for text in numbered("m", 3000)]
    for first in (0, 1000, 2000):
        host.send(lines[first:first + 1000])
        host.restart()
    host.process.send_signal(signal.SIGSTOP)
    net.seed(0)
    if daemon:
        other.up()
    reader = other.pipeline("--receive", "--ordered", "--count", "3000",
                            "--set", f"control.clients={'auto' if daemon else 'no'}")
    host.process.send_signal(signal.SIGCONT)
    assert reader.wait(60) == 0
    assert [line.decode() for line in reader.lines()] == lines
