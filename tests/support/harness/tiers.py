"""Hooks that decide which run of scripts/test.sh a test belongs to, and when it starts."""

import gc
import os
from pathlib import Path

import pytest

TESTS = Path(__file__).parents[2]
QUICK_FILES = {TESTS / line for line in (TESTS / "quick.txt").read_text().splitlines()
               if not line.startswith("#")}


@pytest.hookimpl(hookwrapper=True)
def pytest_collection():
    """Keeps the garbage collector from scanning the collected tests again and again."""
    gc.disable()
    yield
    gc.freeze()
    gc.enable()


@pytest.hookimpl(hookwrapper=True)
def pytest_collection_modifyitems(items):
    """Adds the marker `quick`. Starts the slow tests first, so that short ones fill the end."""
    for item in items:
        markers = {marker.name for marker in item.iter_markers()}
        if item.path in QUICK_FILES and not markers & {"slow", "hosts", "root"}:
            item.add_marker(pytest.mark.quick)
        if "root" in markers and os.geteuid() != 0:
            item.add_marker(pytest.mark.skip(reason="needs root"))
    yield
    items.sort(key=lambda item: item.get_closest_marker("slow") is None)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config, log):
    """Gives a worker only its next test. By default it gets a long run of neighboring tests, and
    one worker is left with a whole file of slow ones while the others are idle."""
    from xdist.scheduler import LoadScheduling

    class OneByOne(LoadScheduling):
        def _send_tests(self, node, num):
            super()._send_tests(node, min(num, 2 - len(self.node2pending[node])))
    return OneByOne(config, log) if config.getvalue("dist") == "load" else None
