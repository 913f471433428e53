"""Limits how many tests run at once, among all files that import `turn`.

Machines of one name in one network namespace share eight lanes for `deploy run`, and eight for
`deploy check`, even if they belong to different tests. A failed push can take a lane of `run`."""

import contextlib
import fcntl
import os

import pytest
from net import wait_until

TESTS_AT_ONCE = 4  # they use at most 3 + 2 + 1 + 1 lanes, which leaves one for other files


@pytest.fixture(autouse=True)
def turn(tmp_path):
    def take(file):
        with contextlib.suppress(BlockingIOError):
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return True
        return False

    shared = tmp_path.parents["PYTEST_XDIST_WORKER" in os.environ]
    with contextlib.ExitStack() as stack:
        files = [stack.enter_context(open(shared / f"lanes.{i}.lock", "w"))
                 for i in range(TESTS_AT_ONCE)]
        # Without a queue, a worker that frees a turn takes it again before any waiter looks.
        with open(shared / "lanes.queue.lock", "w") as queue:
            fcntl.flock(queue, fcntl.LOCK_EX)
            wait_until(lambda: any(map(take, files)), 300, "another test with lanes ends")
        yield
