"""Gives every process test the shared fixtures of tests/support."""

from pathlib import Path

import pytest

# Failed assertions in the helpers then show their values, like those in tests.
pytest.register_assert_rewrite(
    *(path.stem for path in Path(__file__).parent.glob("support/*/*.py")))

from fixtures import *  # noqa: E402,F401,F403
from start_order import site  # noqa: E402,F401
from tiers import pytest_collection, pytest_collection_modifyitems  # noqa: E402,F401

pytest_plugins = ["late", "workers"]
