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
