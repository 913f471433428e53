"""The option --late, which turns on the delays of tests/late/late.c, and the marker `timed`."""

import os

import pytest
from net import PEER

SWITCH = "SPTEST_LATE"


def has_delays():
    """Whether the programs were built with INVARIANTS=yes."""
    with open(PEER, "rb") as program:
        return SWITCH.encode() in program.read()


def pytest_addoption(parser):
    parser.addoption("--late", action="store_true",
                     help="the programs are late at syncs, spawns and thread starts")


def pytest_configure(config):
    if config.getoption("late"):
        if not has_delays():
            raise pytest.UsageError(f"--late: build {PEER} with `make INVARIANTS=yes` first")
        os.environ[SWITCH] = "yes"


def pytest_runtest_setup(item):
    for marker in item.iter_markers("timed"):
        if not marker.kwargs.get("reason"):
            pytest.fail("the marker `timed` needs reason=", pytrace=False)
        if os.environ.get(SWITCH):
            pytest.skip(f"timed: {marker.kwargs['reason']}")
