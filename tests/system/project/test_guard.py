"""The time limit of each test, and the workers that run tests side by side."""

import signal
import sys

import pytest
from build_helpers import ROOT, once

pytestmark = once

TESTS = """import signal, time
def test_passes(): pass
def test_hangs():
    assert signal.alarm(1) > 0  # shortens the limit
    while True:  # after a stop, another thread may get the signal, which then ends no sleep
        time.sleep(0.1)
"""
OUTCOMES = """import os, pytest, signal, warnings
@pytest.mark.parametrize("n", range(9))
def test_passes(n, tmp_path): assert not list(tmp_path.iterdir())
def test_dies(): os.kill(os.getpid(), signal.SIGKILL)
def test_fails():
    print("its output")
    assert [1] == [2]
def test_skips(): pytest.skip("no")
def test_warns(): warnings.warn("beware")
@pytest.fixture
def leaky():
    yield
    raise OSError("left over")
def test_leaks(leaky): pass
"""
INTERRUPTED = """import os, pathlib, pytest, signal, time
@pytest.fixture
def daemon():
    yield
    time.sleep(0.2)
    pathlib.Path("stopped").touch()
def test_waits(daemon):
    %s
    while True:
        time.sleep(0.1)
"""
SIDE_BY_SIDE = """import os, pytest
@pytest.mark.parametrize("n", range(3))
def test_has_its_own_ports(n):
    open("{PYTEST_XDIST_WORKER} of {PYTEST_XDIST_WORKER_COUNT}".format(**os.environ), "x").close()
"""
IN_A_THREAD = """import pytest, threading
threading.Thread(target=pytest.main, args=[["-sv"]]).start()
threading.Event().wait(60)
"""


def run_tests(net, *arguments, tests=TESTS):
    (net.directory / "conftest.py").write_text("from fixtures import *")
    (net.directory / "test_two.py").write_text(tests)
    return net.run(sys.executable, *arguments, start_new_session=True, env={
        "PYTHONPATH": ":".join(map(str, [net.directory, *ROOT.glob("tests/support/*")])),
        "PYTEST_ADDOPTS": "--basetemp=scratch",  # or it deletes the large folders of earlier runs
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"})


def with_workers(net, count, tests, *options):
    done = run_tests(net, "-m", "pytest", "-p", "workers", "-n", str(count), *options, tests=tests)
    return done.returncode, done.stdout.decode()


def test_a_worker_fails_only_the_test_that_hangs(net):
    _, said = with_workers(net, 1, TESTS)
    assert "1 failed, 1 passed" in said and "TimeoutError: this test takes too long" in said, said


def test_outside_the_main_thread_a_hang_ends_the_process(net):
    done = run_tests(net, "-c", IN_A_THREAD)
    assert done.returncode == -signal.SIGALRM and b"test_passes PASSED" in done.stdout, done
    assert b"in test_hangs" in done.stderr


@pytest.mark.parametrize("count", [1, 4])
def test_workers_report_each_test_once_even_if_one_dies(net, count):
    status, said = with_workers(net, count, OUTCOMES)
    assert status == 1 and "2 failed, 11 passed, 1 skipped, 1 warning, 1 error" in said, said
    for text in "worker ended with status -9", "its output", "assert [1] == [2]", "left over":
        assert text in said


def test_each_worker_knows_its_number(net):
    status, said = with_workers(net, 3, SIDE_BY_SIDE)
    assert status == 0, said
    assert sorted(path.name for path in net.directory.glob("gw*")) == [
        "gw0 of 3", "gw1 of 3", "gw2 of 3"]


def test_a_test_that_a_worker_skips_fails_with_no_skips(net):
    status, said = with_workers(net, 2, "import pytest\ndef test(): pytest.skip()", "--no-skips")
    assert status == 1 and "1 failed" in said, said


@pytest.mark.parametrize("how", ["os.kill(os.getppid(), signal.SIGINT)",
                                 "os.killpg(0, signal.SIGINT)"], ids=["timeout", "Ctrl-C"])
def test_an_interrupted_run_ends_its_fixtures(net, how):
    status, said = with_workers(net, 1, INTERRUPTED % how)
    assert status == pytest.ExitCode.INTERRUPTED and (net.directory / "stopped").exists(), said
