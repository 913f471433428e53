"""No fault of the disk and no kill loses an acknowledged value, or turns a hook back."""

import contextlib
import errno
import itertools
import os
import random
import signal
import threading
import time

import client
import pytest
from journal_host import QUEUED, overwrite
from local_host import KEY
from net import SLOW, wait_until
from value_host import WITH_HOOK, Session, ValueHost, as_import, cut_off, pair, single

PAGE = 4096
slow = pytest.mark.slow


def some(prefix, count, size=10):
    return {f"{prefix}.{i}": f"<{prefix}{i}>".ljust(size, ".") for i in range(count)}


def check_report(host, working):
    def report():
        status = host.status()
        return [status["values_file_up"] == 1, status["values_file"] == "ok",
                all("memory only" not in finding["text"] for finding in host.diagnosis("values"))]
    host.wait_status(values_file_up=int(working))
    wait_until(lambda: report() == [working] * 3, 10, "the status and --doctor agree")


def provoke(host, call, running, values, wait):
    """Makes the daemon use that call, and returns what it acknowledged meanwhile."""
    if call == "rename":
        overwrite(host.journal, 0)
    if not running:
        host.up()
    elif call in ("read", "rename"):  # only a repair makes these calls
        host.journal.with_name("values.db-wal").unlink()
    done = host.run("--put", "--json", "--wait", str(wait), input=as_import(values))
    assert done.returncode in (0, 69), done.stderr
    return {} if done.returncode else values


def check_failing_call(net, call, lasting, running, size):
    host, _ = cut_off(net, faulty_disk=True)
    acknowledged = some("before", 20, size)
    assert QUEUED in host.put({**acknowledged, "deleted": "x"})
    host.succeeds("--delete", "deleted")
    if not running and call == "rename":
        host.down()  # which empties the log, so that the damage counts
    elif not running:
        host.process.kill()
    with host.disk("volatile"):
        with host.disk(call, lasting):
            during = some("during", 1, size)
            acknowledged.update(provoke(host, call, running, during, 2 if lasting else 30))
            wait_until((host.directory / "disk.failed").exists, 30, "the call fails")
            if lasting and call != "truncate":  # which lets each retry succeed
                check_report(host, working=False)
                host.fails(69, "not written: values.db", "--put", "refused", "x", "--wait", "1")
                check_report(host, working=False)
        check_report(host, working=True)
        acknowledged.update(some("after", 1, size))
        host.put(some("after", 1, size))
        host.lose_power()
    assert host.up().lookup(acknowledged) == acknowledged
    for key in "deleted", "refused":
        assert host.run("--get", key, "--wait", "0.1").returncode in (1, 69)
    check_report(host, working=True)
    assert host.set_aside() == ["values.db.damaged-1"] * (call == "rename")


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


def check_cleared_file(net, harm, name, failing):
    host = single(net, faulty_disk=True)
    host.put({"before": "1"})
    with host.disk("write", 1) if failing else contextlib.nullcontext():
        if failing:
            host.fails(69, "not written", "--put", "refused", "x", "--wait", "1")
        harm(host.journal.with_name(name))
    host.put({"after": "2"})
    host.process.kill()
    assert host.up().values() == {"before": "1", "after": "2"}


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
        assert host.put({"ours": "1"}) == ""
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


def check_other_network(net, keyed, change, reason):
    net.set_up(1)
    if keyed:
        net.set_key(KEY)
    host = ValueHost(net, peer__network="red").up()
    host.put({"a": "private"})
    if change == "seeds":
        net.set_up(1)
        change = {}
    host.restart(**change)
    host.wait_status(values_file="ok", values=0 if reason else 1)
    if reason:
        wait_until(lambda: host.process.log_has(f"values.db: .*{reason}"))
        assert host.files_with(b"private") == ["values.db.foreign-1"]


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
def test_old_data_leaves_the_files_and_no_data_is_logged(net):
    host, other = pair(net, log__level="debug", store__sync="1h")
    old = {"small": "secret-1", "large": "secret-2" * 5000, "gone": "secret-3" * 100}
    host.put({**old, "kept": "secret-0"})
    wait_until(lambda: all(m.files_with(b"secret-3") == ["values.db"] for m in (host, other)))
    host.put({"small": "secret-4"})
    host.put({"small": "new", "large": "new"})
    host.succeeds("--delete", "gone")
    wait_until(lambda: not any(machine.files_with(b"secret-%d" % i)
                               for machine in (host, other) for i in range(1, 5)), 2)
    assert host.files_with(b"secret-0") and other.files_with(b"secret-0")
    host.process.wait_log(r"put +small")
    host.process.wait_log(r"delete +gone")
    for machine in host, other:
        machine.down()
        assert "secret" not in machine.process.log_text() + machine.process.err()


class Writer(threading.Thread):
    """Counts up under its key until the daemon dies."""

    def __init__(self, host, key, start, size):
        super().__init__(daemon=True)
        self.session, self.key, self.size = Session(host), key, size
        self.acknowledged = self.first = start
        self.error = None
        self.start()

    def run(self):
        with self.session:
            try:
                for number in itertools.count(self.first + 1):
                    self.session.put(self.key, str(number).ljust(self.size))
                    self.acknowledged = number
            except Exception as error:
                self.error = error

    def result(self):
        self.join(60)
        assert isinstance(self.error, client.Ended), self.error
        return self.acknowledged


def check_hook_order(host, final):
    """Waits until the hook has caught up, and returns how often it ran."""
    def history():
        runs = [run.split() for run in host.runs()]
        assert [run for run in runs if len(run) != 2] == []
        return {key: [int(number) for name, number in runs if name == key] for key in final}
    wait_until(lambda: all(final[key] in seen for key, seen in history().items()), 30,
               "the hook has the last values")
    for key, seen in history().items():
        assert [(key, a, b) for a, b in zip(seen, seen[1:]) if a > b] == []
    return len(host.runs())


def crash_during_writes(host, rounds, crash, loses=False):
    """Returns the last value of each key, and the number of acknowledged writes."""
    sizes = {"a": 0, "b": 300, "c": 6000}
    chance, counts, held, writes = random.Random(1), dict.fromkeys(sizes, 0), {}, 0
    for _ in range(rounds):
        writers = [Writer(host, key, counts[key], size) for key, size in sizes.items()]
        wait_until(lambda: all(w.acknowledged > w.first for w in writers), 30, "writes succeed")
        time.sleep(chance.choice([0.02, 0.1, 0.1, 1.2]) * chance.random())
        crash()
        acknowledged = {writer.key: writer.result() for writer in writers}
        writes += sum(acknowledged.values()) - sum(counts.values())
        counts = {key: number + 1 for key, number in acknowledged.items()}  # one is in doubt
        held = {key: int(data) for key, data in host.up().lookup(sizes).items()}
        assert loses or all(acknowledged[key] <= held[key] <= counts[key] for key in sizes)
    assert host.set_aside() == []
    return held, writes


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
