"""Gives every process test the shared fixtures of tests/support."""

from fixtures import *  # noqa: F401,F403
from start_order import site  # noqa: F401
