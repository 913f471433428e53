"""Fixtures of the tests that compare this version with the releases."""

from releases import released, releases  # noqa: F401
