"""The tests' side of tests/late: the option --late, the marker `timed`, and hold points."""

import contextlib
import functools
import os
from pathlib import Path

import pytest
from net import LATE_SWITCH as SWITCH
from net import PEER, wait_until

REMEDY = f"build {PEER} with `make INVARIANTS=yes`"


def stretch():
    """The factor for a limit on a whole series of steps: late programs need longer for those."""
    return 3 if os.environ.get(SWITCH) else 1


@functools.cache
def is_linked(text):
    return text.encode() + b"\0" in Path(PEER).read_bytes()


def pytest_addoption(parser):
    parser.addoption("--late", action="store_true",
                     help="the programs are late at syncs, spawns, thread starts and log writes")


def pytest_configure(config):
    if config.getoption("late"):
        if not is_linked(SWITCH):
            raise pytest.UsageError(f"--late: {REMEDY}")
        os.environ[SWITCH] = "yes"


def pytest_runtest_setup(item):
    for marker in item.iter_markers("timed"):
        if not marker.kwargs.get("reason"):
            pytest.fail("the marker `timed` needs reason=", pytrace=False)
        if os.environ.get(SWITCH):
            pytest.skip(f"timed: {marker.kwargs['reason']}")


@contextlib.contextmanager
def held(directory, point):
    """Holds the programs that run in the directory at a point of tests/late/holds.c, until the
    block ends. Yields a function that waits until one of them is there."""
    if not is_linked(SWITCH):
        pytest.skip(f"needs a hold point: {REMEDY}")
    order, sign = directory / f"hold {point}", directory / f"held {point}"
    assert is_linked(order.name), f"tests/late/holds.c has no point {point!r}"
    sign.unlink(missing_ok=True)
    order.touch()
    try:
        yield lambda: wait_until(sign.exists, what=f"the hold point {point!r} is reached")
    finally:
        order.unlink()
