"""The delays and hold points of tests/late work. The times here are lower bounds, which a busy
machine cannot break."""

import contextlib
import os
import subprocess
import sys
import time

import client
import pytest
from build_helpers import CC, ROOT
from journal_host import JournalHost
from late import SWITCH, is_linked
from local_host import listens
from net import BIN, holds, wait_until, within

pytestmark = pytest.mark.skipif(not is_linked(SWITCH), reason="needs `make INVARIANTS=yes`")
# Calls each sync, and prints the delays instead of sleeping.
SYNCS = r"""#include <stdio.h>
#include <time.h>
#include <unistd.h>
void spawn_run(void) {}
void log_open(void) {}
void cond_wait_until(void) {}
void clock_ms(void) {}
int nanosleep(const struct timespec *t, struct timespec *left)
{
    return printf("%ld\n", (long)t->tv_nsec / 1000000) < 0;
}
int main(void) { return fsync(-1) + fdatasync(-1) + syncfs(-1) != -3; }
"""
LATE = {SWITCH: "yes"}
SAMPLE = """import os, pytest
def test_switch(): assert os.environ["SPTEST_LATE"]
@pytest.mark.timed(reason="it has a stopwatch")
def test_timed(): assert False
@pytest.mark.timed
def test_without_reason(): pass
"""


def seconds(action, times=1):
    began = time.monotonic()
    for _ in range(times):
        action()
    return time.monotonic() - began


@pytest.mark.parametrize("switch, count", [("yes", 3), ("", 0)])
def test_each_kind_of_sync_is_late_but_only_with_the_switch(tmp_path, switch, count):
    (tmp_path / "syncs.c").write_text(SYNCS)
    subprocess.run([*CC, "-D_GNU_SOURCE", "-Isrc", "-Itests", "-o", tmp_path / "syncs",
                    tmp_path / "syncs.c", "tests/late/late.c", "-pthread", "-ldl",
                    "-Wl,--wrap=pthread_create,--wrap=pthread_sigmask,--wrap=spawn_run",
                    "-Wl,--wrap=log_open,--wrap=cond_wait_until"],
                   cwd=ROOT, check=True)
    delays = subprocess.check_output([tmp_path / "syncs"], env={SWITCH: switch}).split()
    assert [120 <= int(ms) <= 200 for ms in delays] == [True] * count


def test_threads_start_late(net):
    """Each open connection needs a thread of its own, which waits 9.5 ms on average."""
    def connect():
        conn = connections.enter_context(client.Conn(address))
        conn.send_bytes(client.frame({"type": "Liveliness", "nonce": 1}))
        conn.recv()

    address, = net.set_up(1)
    net.seed(0, env=LATE)
    with contextlib.ExitStack() as connections:
        assert seconds(connect, 60) > 0.3


def test_the_syncs_of_sqlite_are_late(net):
    """SQLite syncs each post, and a sync waits at least 120 ms."""
    net.start_seeds(1)
    host = JournalHost(net, peer__name="shop")
    host.env = LATE
    post = "post", "log", "reading", "--machine=shop", "--wait=60"
    assert host.up().run(*post).returncode == 0
    assert min(seconds(lambda: host.run(*post).check_returncode()) for _ in range(3)) > 0.12


def test_a_daemon_goes_on_late_after_it_has_started_a_command(net):
    net.start_seeds(1)
    host = JournalHost(net, peer__name="shop", queries__quick="true")
    host.env = LATE
    host.up()
    wait_until(net.known)
    query = "query", "quick", "--machine=shop", "--wait=60"
    assert min(seconds(lambda: host.run(*query).check_returncode()) for _ in range(3)) > 0.3


def test_the_log_is_late_until_a_test_has_looked_at_it(net, monkeypatch):
    monkeypatch.setenv(SWITCH, "yes")
    seed, = net.start_seeds(1)
    holds(lambda: not seed.log_path.read_text(), 0.5)
    with within(10):  # without a look, it takes 15 s
        seed.wait_log(" start ")


def test_a_daemon_stays_at_a_hold_point_until_the_block_ends(net):
    net.start_seeds(1)
    host = JournalHost(net)
    control = host.socket.with_name(f"peer-{host.port}.sock")
    with host.held("before the control socket") as reached:
        host.up(wait=False)
        reached()
        holds(lambda: not listens(control), 0.5)
    wait_until(host.status)
    with pytest.raises(AssertionError, match="no point 'before'"), host.held("before"):
        pass


def run_sample(net, programs, *options):
    (net.directory / "test_sample.py").write_text(SAMPLE)
    return net.run(sys.executable, "-m", "pytest", "-p", "late", *options, "-rfsE",
                   "--basetemp=scratch", "test_sample.py",
                   env={"PYTHONPATH": os.pathsep.join(map(str, ROOT.glob("tests/support/*"))),
                        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "SEEDPEER_BIN": str(programs),
                        SWITCH: ""})


def test_the_option_sets_the_switch_and_skips_timed_tests(net):
    printed = run_sample(net, BIN, "--late").stdout.decode()
    assert "timed: it has a stopwatch" in printed and "needs reason=" in printed
    assert "1 passed, 1 skipped" in printed and "1 error" in printed


def test_without_the_option_a_timed_test_runs(net):
    assert b"FAILED test_sample.py::test_timed" in run_sample(net, BIN).stdout


def test_the_option_refuses_programs_without_the_delays(net):
    (net.directory / "peer").write_text("a plain build")
    done = run_sample(net, net.directory, "--late")
    assert done.returncode == pytest.ExitCode.USAGE_ERROR and b"INVARIANTS=yes" in done.stderr
