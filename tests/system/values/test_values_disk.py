"""No fault of the disk and no kill loses an acknowledged value, or turns a hook back."""

import errno
import itertools
import os
import re
import signal
import time
from functools import partial
from pathlib import Path

import pytest
from deadlines import run_into_deadline
from journal_host import QUEUED, UNSAVED, overwrite
from net import SLOW, wait_until
from value_disk_checks import (check_cleared_file, check_failing_call, check_hook_order,
                               check_other_network, check_report, crash_during_writes, some)
from value_host import WITH_HOOK, Session, ValueHost, as_import, cut_off, pair, single

slow = pytest.mark.slow
STALLED = b"the disk is stalled or slow; find what keeps the disk busy"


@slow
@pytest.mark.parametrize("call, lasting, running", [("write", True, True), ("sync", False, True),
                                                    ("read", False, False)])
def test_a_failing_call(net, call, lasting, running):
    check_failing_call(net, call, lasting, running, 30000)


@pytest.mark.parametrize("neighbor", ["absent", "silent"])
def test_a_queued_write_survives_a_power_loss(net, neighbor):
    host, other = (cut_off if neighbor == "absent" else pair)(net, faulty_disk=True)
    other.process.send_signal(signal.SIGSTOP)
    with host.power_loss_after():
        assert QUEUED in host.put({"a": "1"})
    assert host.up().status()["values"] == 1


@slow
def test_a_write_on_a_machine_that_has_reached_no_seed_survives_a_power_loss(net):
    net.set_up(1)
    host = ValueHost(net, faulty_disk=True).up()
    with host.power_loss_after():
        host.put({"a": "1"})
    assert host.up().status()["values"] == 1


@slow
@pytest.mark.parametrize("fault", ["stall", "slow"], ids=["in its commit", "in its sync"])
def test_a_write_that_expires_is_unconfirmed_if_it_takes_effect(net, fault):
    def expires_midway():
        """Returns False if the write expired before it began, or did not expire."""
        key = next(keys)
        with host.disk(fault, 1000):
            reply = session.request(action="put", keys=key, data="", wait_ms=300)
        session.put("later", "x")
        assert (reply["status"] == "failed") == (key not in host.values())
        assert reply["status"] != "unconfirmed" or reply["reason"].startswith("unconfirmed")
        return reply["status"] == "unconfirmed"
    host, _ = cut_off(net, faulty_disk=True)
    keys = map(str, itertools.count())
    with Session(host) as session:
        wait_until(expires_midway, 30)


def test_a_row_with_a_wrong_checksum_is_neither_served_nor_a_miss(net):
    host = single(net)
    host.put({"a": "first", "b": "second"})
    host.wait_status(values_complete=1)
    host.down()
    net.processes[0].kill()
    host.journal.write_bytes(host.journal.read_bytes().replace(b"second", b"sekond"))
    status = host.up().status()
    assert (status["values"], status["values_complete"]) == (1, 0)
    assert host.set_aside() == ["values.db.damaged-1"]


@slow
def test_a_hole_in_the_log_does_not_hide_the_previous_record(net):
    host, old = single(net), {"a": "o" * 30000}
    log = host.journal.with_name("values.db-wal")
    while host.files_with(b"n" * 4000) != [log.name]:  # it is emptied every second
        if not host.process.running():
            host.up()
        host.put(old)
        host.restart()
        host.put({"a": "n" * 30000})
        host.put({"last": "x"})
        host.process.kill()
    overwrite(log, log.read_bytes().index(b"n" * 4000), bytes(1000))
    assert host.up().values() == {**old, "last": "x"}


@slow
def test_a_removed_file_is_written_again(net):
    check_cleared_file(net, os.unlink, "values.db", failing=False)


@slow
def test_a_neighbor_acknowledges_while_the_disk_is_full_and_the_hook_pauses(net):
    host, other = pair(net, faulty_disk=True, **WITH_HOOK)
    with host.disk("errno", errno.ENOSPC):
        assert UNSAVED in host.put({"ours": "1"})
        assert other.values() == {"ours": "1"}
        other.put({"theirs": "2"})
        host.wait_values({"ours": "1", "theirs": "2"})
        check_report(host, working=False)
        assert "full" in host.status()["values_file"] and host.runs() == []
        other.down()
    host.wait_runs("ours 1", "theirs 2")
    host.wait_status(values_file="ok", values_file_failures=1)
    assert host.process.synced_log().count("keeping values in memory") == 1
    host.process.kill()
    assert host.up().values() == {"ours": "1", "theirs": "2"}


@slow
@pytest.mark.sanitize
def test_intact_rows_of_a_damaged_file_are_salvaged_with_their_marks(net):
    host = single(net, **WITH_HOOK)
    host.put({"a": "first", "b": "second", "c": "third"})
    host.wait_runs("a first", "b second", "c third")
    host.put({"d": "last"})
    wait_until(lambda: "d last" in host.runs())
    host.down()
    damaged = host.journal.read_bytes().replace(b"second", b"sekond")
    host.journal.write_bytes(damaged)
    host.up().put({"e": "new"})
    wait_until(lambda: "e new" in host.runs())
    assert [run for run in host.runs()[3:] if run != "d last"] == ["e new"]
    host.process.kill()
    assert host.up().values() == {"a": "first", "c": "third", "d": "last", "e": "new"}
    assert host.journal.with_suffix(".db.damaged-1").read_bytes() == damaged


def test_a_newer_schema_is_left_untouched(net):
    host = single(net)
    host.down()
    host.sql("PRAGMA user_version = 2")
    before = host.journal.read_bytes()
    assert host.up(wait=False, expect=78).process.wait() == 78
    assert "values.db: its schema version 2 is newer" in host.process.err()
    host.set(store__persist="no")
    host.up().wait_status(values_file="off")
    host.down()
    assert host.journal.read_bytes() == before


@slow
def test_values_are_restored_only_into_their_own_network(net):
    check_other_network(net, True, {"peer__network": "blue"}, "another name")


@slow
def test_a_stalled_disk_delays_a_write_but_no_read(net):
    host, other = pair(net, faulty_disk=True)
    with host.disk("stall"):
        writer = host.pipeline("--put", "ours", "1", "--wait", str(60 * SLOW))
        other.put({"theirs": "2"})
        host.wait_values({"theirs": "2"})
        host.wait_status(values_file="the disk is stalled", values_file_up=0)
        assert writer.running() and other.values() == {"theirs": "2"}
    assert writer.wait() == 0
    other.wait_values({"ours": "1", "theirs": "2"})


@slow
def test_doctor_and_receipts_name_a_stalled_disk(net):
    host, other = pair(net, faulty_disk=True)
    with host.disk("stall"):
        other.put({"a": "1"})
        host.wait_status(stalled_values_file=1)
        run_into_deadline(partial(other.run, "--put", "a", "2", "--confirm", "--all"),
                          lambda done: b"unconfirmed  " + STALLED in done.stdout)
        advice = host.run("doctor").stdout
        assert STALLED in advice and b"memory only" not in advice
        waiting = other.pipeline("--put", "a", "3", "--confirm", "--json", "--wait", str(60 * SLOW))
        host.wait_values({"a": "3"})
    assert waiting.wait() == 0 and b"disk" not in waiting.out()


@slow
def test_writes_pass_the_syncs_of_a_slow_disk_and_old_data_is_erased_later(net):
    host, other = pair(net, faulty_disk=True)
    gate = host.journal.with_name("values.db-wal.stall")
    with host.disk("slow", 1100):
        host.put({"a": "secret-1"})
        other.succeeds("--put", "b", "1", "--confirm", "--all")  # a slow sync has ended
        gate.touch()
        host.put({"a": "secret-2"})
        host.wait_status(stalled_values_file=1)
        host.put({"a": "new"})
        assert host.files_with(b"secret-2") == ["values.db-wal"]
    gate.unlink()
    wait_until(lambda: not host.files_with(b"secret-"), 30, "the recovered disk erases it")


@slow
def test_a_slow_disk_confirms_a_write_only_after_a_later_sync_has_succeeded(net):
    host, other = pair(net, faulty_disk=True)
    gate, unheld = host.journal.with_name("values.db-wal.stall"), host.directory / "disk.unheld"
    with host.disk("slow", 1100):
        other.succeeds("--put", "a", "1", "--confirm", "--all")  # a slow sync has ended
        unheld.mkdir()
        gate.touch()
        host.put({"a": "2"})
        wait_until(lambda: not unheld.exists(), what="a sync begins before the write")
        waiting = other.pipeline("--put", "b", "1", "--confirm", "--wait", str(60 * SLOW))
        host.wait_values({"a": "2", "b": "1"})
        unheld.mkdir()
        (host.directory / "disk.pass").mkdir()
        wait_until(lambda: not unheld.exists(), what="the next sync begins")
    time.sleep(1.5)  # for a receipt that must not come
    assert waiting.running()
    (host.directory / "disk.sync").touch()
    gate.unlink()
    host.wait_status(values_file="ok", values_file_failures=1)
    assert waiting.wait() == 0


@slow
def test_a_receipt_names_the_stalled_disk_that_a_hook_waits_for(net):
    host, other = pair(net, faulty_disk=True, **WITH_HOOK)
    with host.disk("stall"):
        other.put({"a": "1"})
        host.wait_status(stalled_values_file=1)
        run_into_deadline(partial(other.run, "--put", "a", "2", "--applied"),
                          lambda done: re.search(b"waiting +" + STALLED, done.stdout))


@slow
def test_a_stop_erases_old_data_on_a_slow_disk_with_two_syncs(net):
    host, other = pair(net, faulty_disk=True)
    syncs = host.directory / "disk.syncs"
    with host.disk("slow", 1100):
        other.succeeds("--put", "a", "secret-1", "--confirm", "--all")
        host.put({"a": "new"})
        assert host.files_with(b"secret-1")
        syncs.touch()
        host.process.send_signal(signal.SIGTERM)
        assert host.process.wait(60) == 0
    assert host.files_with(b"secret-1") == [] and host.files_with(b"new")
    # The periodic syncs of the second thread run beside those of the stop.
    assert len([name for name in syncs.read_text().split() if "sync" not in name]) == 2


@slow
def test_old_data_leaves_the_files_and_no_data_is_logged(net):
    host, other = pair(net, log__level="debug", store__sync="1h")
    old = {"small": "secret-1", "large": "secret-2" * 5000, "gone": "secret-3" * 100}
    host.put({**old, "kept": "secret-0"})
    wait_until(lambda: all("values.db" in m.files_with(b"secret-3") for m in (host, other)))
    host.put({"small": "secret-4"})
    host.put({"small": "new", "large": "new"})
    host.succeeds("--delete", "gone")
    wait_until(lambda: not any(machine.files_with(b"secret-%d" % i)
                               for machine in (host, other) for i in range(1, 5)), 10)
    assert host.files_with(b"secret-0") and other.files_with(b"secret-0")
    host.process.wait_log(r"put +small")
    host.process.wait_log(r"delete +gone")
    for machine in host, other:
        machine.down()
        assert "secret" not in machine.process.log_text() + machine.process.err()


def test_a_confirmed_write_survives_a_power_loss_of_its_receiver(net):
    host, writer = pair(net, faulty_disk=True, store__sync="1h")
    with host.power_loss_after():
        writer.succeeds("--put", "a", "1", "--confirm", "--all")
    writer.down()
    assert host.up().status()["values"] == 1


def test_a_failing_disk_gives_no_receipt_and_its_writers_are_warned(net):
    host, other = pair(net, faulty_disk=True)
    with host.disk("errno", errno.ENOSPC):
        assert UNSAVED in host.put({"ours": "1"})
        assert host.call("PUT", "/v1/values/web", "x") == (200, {"queued": False, "unsaved": True})

        def is_unconfirmed(done):
            assert UNSAVED.encode() not in done.stderr
            return (b"1 of 2 members confirmed" in done.stderr
                    and re.search(b"unconfirmed  values.db: .*with free space", done.stdout))
        run_into_deadline(partial(other.run, "--put", "theirs", "2", "--confirm", "--all"),
                          is_unconfirmed)
        host.wait_values({"ours": "1", "web": "x", "theirs": "2"})
    other.succeeds("--put", "theirs", "3", "--confirm", "--all")
    assert UNSAVED not in host.put({"ours": "2"})
    wait_until(lambda: host.put({"ours": "2"}) == "")  # it is queued if the neighbor is late


@slow
def test_a_failed_commit_does_not_forget_that_the_hook_has_run(net):
    host = single(net, faulty_disk=True, **WITH_HOOK)
    with host.slow_run("a"):
        (host.directory / "disk.write").touch()
    host.wait_status(values_file="ok", values_file_failures=1)
    host.restart()
    host.put({"b": "later"})
    host.wait_runs("a slow", "b later")


@pytest.mark.parametrize("killed", [False, pytest.param(True, marks=slow)])
def test_values_are_served_from_a_read_only_disk(net, killed):
    host, values = single(net), {**some("small", 1), **some("large", 1, 60000)}
    host.put(values)
    host.process.kill() if killed else host.down()
    with host.read_only():
        assert host.up().lookup(values) == values
        assert host.status()["values_file"] == "Permission denied"
    host.put({"later": "1"})
    host.process.kill()
    assert host.up().values() == {**values, "later": "1"}


def free_mib(path):
    disk = os.statvfs(path)
    return disk.f_bavail * disk.f_frsize / 2**20


@slow
@pytest.mark.parametrize("local", [True, False], ids=["its own import", "a neighbor's import"])
def test_replacing_more_data_than_the_disk_has_room_for_frees_space(net, local):
    other, host, values = single(net, name="other"), ValueHost(net), some("a", 120, 60000)
    disk = host.up_on_tmpfs(10)
    other.put(values)
    wait_until(lambda: net.known() == {host.listen, other.listen})
    other.succeeds("--put", "last", "x", "--confirm", "--expect", "2")
    assert free_mib(disk) < 3
    (host if local else other).put(dict.fromkeys(values, ""))
    wait_until(lambda: free_mib(disk) > 9, 30, "the space is free")
    host.wait_status(values_file_failures=0, journal_failures=0)


@slow
@pytest.mark.parametrize("stale", [False, True], ids=["true free space", "stale as on btrfs"])
def test_deletions_make_room_for_earlier_writes_that_did_not_fit(net, stale):
    other, host = single(net, name="other"), ValueHost(net, faulty_disk=True)
    old = some("old", 40, 60000)
    if stale:
        (host.directory / "disk.stale").touch()
    host.up_on_tmpfs(4)
    other.put(old)
    wait_until(lambda: net.known() == {host.listen, other.listen})
    other.succeeds("--put", "last", "x", "--confirm", "--expect", "2")
    other.put(some("new", 40, 60000))
    host.wait_status(values_file_up=0, values=81)
    with Session(other) as session:
        for key in old:
            assert session.request(action="delete", keys=key, wait_ms=30000)["status"] == "ok"
    other.succeeds("--put", "last", "y", "--confirm", "--expect", "2")
    host.wait_status(values_file="ok", values=41)


@slow
@pytest.mark.parametrize("step", [1, 8], ids=["single writes", "imports"])
def test_a_single_machine_that_has_filled_its_disk_can_still_delete(net, step):
    net.start_seeds(1)
    host = ValueHost(net, **WITH_HOOK)
    host.up_on_tmpfs(2)
    for count in range(50):  # more than the disk can hold
        done = host.run("--put", "--json", "--wait", str(3 * SLOW),
                        input=as_import(some(f"k{count}", step, 60000)))
        # The write that fills the disk may be unconfirmed instead of refused.
        if b"disk is full" in done.stderr and b"unconfirmed" not in done.stderr:
            break
    assert done.returncode == 69 and b"not written" in done.stderr
    wait_until(lambda: len(host.runs()) >= host.status()["values"], 30, "the hook has run")
    host.succeeds("--delete", "k0.0")
    host.wait_status(values_file="ok")


@slow
def test_the_documented_statement_erases_deleted_data_from_the_file(net):
    manual = (Path(__file__).parents[3] / "docs" / "security.md").read_text()
    host = single(net)
    host.put({"kept": "secret-0"})
    host.down()
    content = host.journal.read_bytes()
    # A stale copy lies in the unused middle of a page, as SQLite leaves it in a rebuilt one.
    overwrite(host.journal, content.index(b"secret-0") // 4096 * 4096 + 2000, b"secret-1")
    host.sql(re.search(r"sqlite3 \S*values.db '(.*)'", manual)[1])
    assert host.files_with(b"secret-1") == []
    assert host.up().values() == {"kept": "secret-0"} and host.set_aside() == []


@slow
def test_kills_during_writes(net):
    host = single(net, **WITH_HOOK)
    final, _ = crash_during_writes(host, 8, lambda: host.process.kill())
    check_hook_order(host, final)


@slow
def test_power_losses_during_queued_writes(net):
    host, _ = cut_off(net, faulty_disk=True, store__sync="1h", **WITH_HOOK)
    with host.disk("volatile"):
        final, _ = crash_during_writes(host, 2, host.lose_power)
    check_hook_order(host, final)
