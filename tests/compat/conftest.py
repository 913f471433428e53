"""Fixtures of the tests that compare this version with the releases."""

import pytest
from releases import VERSIONS, released, releases  # noqa: F401


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    """Marks the tests with any release but the latest as slow, because each has to be built."""
    for item in items:
        if hasattr(item, "callspec") and item.callspec.params.get("released") in VERSIONS[:-1]:
            item.add_marker(pytest.mark.slow)
