"""Helpers for the tests of values.db under faults."""

import contextlib
import itertools
import random
import threading
import time

import client
from journal_host import QUEUED, overwrite
from local_host import KEY
from net import wait_until
from value_host import Session, ValueHost, answer_as_neighbor, as_import, cut_off, single

PAGE = 4096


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


class ValueWriter(threading.Thread):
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
    if host.status()["neighbors"] == 0:
        answer_as_neighbor(host)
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
        writers = [ValueWriter(host, key, counts[key], size) for key, size in sizes.items()]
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
