"""The hook `value` waits for current values after a start."""

import time

import pytest
from net import wait_until
from value_host import WITH_HOOK, answer_as_neighbor, cut_off, record, single

FAILED = "ended with status 1"
GAVE_UP = "which may be stale"


def restarted_with_stale_value(net, env=None):
    """Returns a machine that has just started without a neighbor or a seed. Its hook is new, so
    it has not handled the stored value."""
    host, _ = cut_off(net)
    host.put({"version": "withdrawn"})
    host.env.update(env or {})
    host.restart(**WITH_HOOK)
    return host


@pytest.mark.slow
@pytest.mark.sanitize
def test_only_local_writes_run_until_a_neighbor_has_answered(net):
    host = restarted_with_stale_value(net)
    host.put({"local": "1"})
    host.wait_runs("local 1")
    host.reload()
    host.put({"local": "2"})
    host.wait_runs("local 1", "local 2")
    answer_as_neighbor(host, record(b"version", b"current", version=2 ** 50))
    host.wait_runs("local 1", "local 2", "version current")
    host.down()
    assert GAVE_UP not in host.process.log_text()


def test_a_single_machine_waits_only_for_the_seeds(net):
    host = single(net)
    host.put({"a": "1"})
    host.restart(**WITH_HOOK)
    host.wait_runs("a 1")
    host.down()
    assert GAVE_UP not in host.process.log_text()


@pytest.mark.slow
def test_the_end_of_the_wait_runs_stored_values_beside_a_failure(net):
    host = restarted_with_stale_value(net)
    (host.directory / "ending").write_text("exit 1\n")
    host.put({"local": "1"})
    host.process.wait_log(FAILED)
    answer_as_neighbor(host)
    host.wait_status(values_failed=2)
    (host.directory / "ending").unlink()
    host.wait_status(values_failed=0)
    assert host.runs()[0] == "local 1" and set(host.runs()) == {"local 1", "version withdrawn"}


@pytest.mark.slow
def test_the_wait_ends_after_a_minute(net, clock):
    begun, skipped = time.monotonic(), 55
    host = restarted_with_stale_value(net, clock.env)
    clock(0, uptime=skipped)
    host.reload()  # so that the daemon looks at its clock
    wait_until(host.runs, what="the hook runs")
    assert time.monotonic() - begun + skipped >= 60
    assert host.runs() == ["version withdrawn"]
    host.process.wait_log(GAVE_UP)
