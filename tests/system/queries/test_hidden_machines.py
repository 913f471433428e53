"""Pipelines that have the name of a machine do not hide that its daemon is absent."""

import signal
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest
from deadlines import run_into_deadline
from machine_helpers import gather, machine, ping, rows, switch_off, verdicts
from net import freeze, wait_until

BOTH = "--machine", "a", "--machine", "b"
HOOK = {"hooks__value": "/bin/true"}


def add_reader(net, host, address=None, options=()):
    """Starts a reader that joins by itself, under the name of the host."""
    before = net.known()
    reader = host.pipeline("--receive", "--set", "peer.name=b", "--set", "control.clients=no",
                           "-l", address or f"{net.host}:0", *options)
    wait_until(lambda: all(listed - before for listed in map(set, net.lists())))
    return reader


def hide(net, readers):
    """Returns the machines a and b, and the readers that have replaced the daemon of b."""
    net.start_seeds(1, liveness__timeout="10m")
    a, b = gather(net, machine(net, "a", **HOOK), machine(net, "b", **HOOK))
    switch_off(net, b)
    return a, b, [add_reader(net, b) for _ in range(readers)]


def absent(done):
    return [row["name"] for row in rows(done) if row["result"] == "absent"]


@pytest.mark.parametrize("batch", [[], ["--batch", "1"]], ids=["at once", "in batches"])
@pytest.mark.parametrize("readers", [1, 3])
def test_a_query_calls_the_machine_absent_once(net, readers, batch):
    def passes_with_a_note():
        """The plan of a batch gives each reader only a second to answer."""
        done = a.run("query", "ping", "--json", *batch)
        assert verdicts(done) == (0, ["a ok"] + ["b skipped"] * readers)
        return b"absent: b (counted only with --all)" in done.stderr
    a, _, _ = hide(net, readers)
    done = a.run("query", "ping", *BOTH, "--json", *batch)
    assert (done.returncode, absent(done), len(rows(done))) == (1, ["b"], 1 + readers)
    wait_until(passes_with_a_note)


def test_applied_fails_beside_two_readers_and_succeeds_once_the_daemon_is_back(net):
    a, b, _ = hide(net, 2)
    assert a.run("put", "k", "1").returncode == 0
    done = run_into_deadline(partial(a.run, "applied", "k", *BOTH, "--json"), absent)
    assert (done.returncode, absent(done)) == (1, ["b"])
    waiting = a.pipeline("applied", "k", *BOTH, "--wait", "100")
    b.up()
    assert waiting.wait(60) == 0


def test_a_programs_receipt_waits_for_the_daemon(net, seedpeer, monkeypatch):
    def is_absent():
        results = peer.confirm(receipt, machine=["a", "b"], timeout=1)
        assert not results
        return sorted(member.result for member in results.members) == ["absent", "ok", "ok"]
    a, b, _ = hide(net, 2)
    monkeypatch.chdir(a.directory)
    with seedpeer.Peer({"receive": False}) as peer, ThreadPoolExecutor() as pool:
        receipt = peer.publish("x")
        wait_until(is_absent)
        waiting = pool.submit(peer.confirm, receipt, machine=["a", "b"], timeout=60)
        time.sleep(0.5)  # so that its first round finds only the readers
        b.up()
        assert waiting.result()


def test_a_reader_at_the_daemons_address_hides_nothing_beside_another(net):
    a, b, _ = hide(net, 1)
    add_reader(net, b, b.listen)
    assert ping(a, *BOTH) == (1, ["a ok", "b absent", "b skipped"])


def test_a_batch_notices_the_absence_if_a_reader_was_silent_at_the_start(net):
    a, _, (_, slow) = hide(net, 2)
    a.restart(queries__wake=f"kill -{signal.SIGCONT.value} {slow.pid}")
    wait_until(lambda: a.listen in net.known())
    freeze(slow.pid)
    done = a.run("query", "wake", *BOTH, "--batch", "1", "--json")
    assert verdicts(done) == (1, ["a ok", "b absent", "b skipped"])


def test_readers_beside_their_running_daemon_are_only_skipped(net):
    a, b, _ = hide(net, 2)
    b.up()
    wait_until(lambda: b.listen in net.known())
    for batch in [], ["--batch", "1"]:
        done = a.run("query", "ping", *BOTH, "--json", *batch)
        assert verdicts(done) == (0, ["a ok", "b ok", "b skipped", "b skipped"])
        assert b"absent" not in done.stderr


def test_a_daemon_that_is_not_selected_is_not_dialed(net):
    net.start_seeds(1)
    a, b = gather(net, machine(net, "a"), machine(net, "b", log__level="debug"))
    add_reader(net, b, options=["--set", "peer.tags=role=log"])
    assert ping(a, "--tag", "role=log") == (1, ["b skipped"])
    assert " Look " not in b.process.synced_log()
