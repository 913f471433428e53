"""Limits how many tests of one file run at once.

Machines of one name in one network namespace share eight lanes for `deploy run`, and eight for
`deploy check`, even if they belong to different tests."""

import contextlib
import fcntl
import os

import pytest
from net import wait_until

TESTS_AT_ONCE = 4  # one may use three lanes and another two, which leaves one for other files


@pytest.fixture(autouse=True)
def turn(request, tmp_path):
    def take(file):
        with contextlib.suppress(BlockingIOError):
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return True
        return False

    shared = tmp_path.parents["PYTEST_XDIST_WORKER" in os.environ]
    with contextlib.ExitStack() as stack:
        files = [stack.enter_context(open(shared / f"{request.path.stem}.{i}.lock", "w"))
                 for i in range(TESTS_AT_ONCE)]
        wait_until(lambda: any(map(take, files)), 300, "another test of this file ends")
        yield
