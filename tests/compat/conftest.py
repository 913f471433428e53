"""Fixtures of the tests that compare this version with the releases.

Real daemons are started and stopped by what the system tests use for that."""

import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).parent.parent / "system"))

from fixtures import *  # noqa: E402,F401,F403
from releases import released, releases  # noqa: E402,F401


def pytest_terminal_summary(terminalreporter):
    """pytest -q does not say why it skipped a test."""
    for reason in {report.longrepr[2] for report in terminalreporter.getreports("skipped")}:
        terminalreporter.write_line(reason)
