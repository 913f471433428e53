"""The time limit of each test, also on a busy machine."""

import signal
import sys

from build_helpers import ROOT, once

pytestmark = once

TESTS = """import signal, time
def test_passes(): pass
def test_hangs():
    assert signal.alarm(1) > 0  # shortens the limit
    while True:  # after a stop, another thread may get the signal, which then ends no sleep
        time.sleep(0.1)
"""
# As on a busy machine, a worker's main thread is late to become idle after a task.
LATE = """import time
from execnet.gateway_base import WorkerPool
perform = WorkerPool._perform_spawn
WorkerPool._perform_spawn = lambda *task: (perform(*task), time.sleep(0.3))
"""
IN_A_THREAD = """import pytest, threading
threading.Thread(target=pytest.main, args=[["-sv"]]).start()
threading.Event().wait(60)
"""


def run_tests(net, *arguments):
    (net.directory / "conftest.py").write_text("from fixtures import *")
    (net.directory / "test_two.py").write_text(TESTS)
    return net.run(sys.executable, *arguments, env={
        "PYTHONPATH": ":".join(map(str, [net.directory, *ROOT.glob("tests/support/*")])),
        "PYTEST_ADDOPTS": "--basetemp=scratch",  # or it deletes the large folders of earlier runs
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"})


def test_a_late_worker_fails_only_the_test_that_hangs(net):
    (net.directory / "sitecustomize.py").write_text(LATE)
    said = run_tests(net, "-m", "pytest", "-p", "xdist.plugin", "-v", "-n", "1").stdout.decode()
    assert "1 failed, 1 passed" in said and "TimeoutError: this test takes too long" in said, said


def test_outside_the_main_thread_a_hang_ends_the_process(net):
    done = run_tests(net, "-c", IN_A_THREAD)
    assert done.returncode == -signal.SIGALRM and b"test_passes PASSED" in done.stdout, done
    assert b"in test_hangs" in done.stderr
