"""Fixtures of the tests that compare this version with the releases."""

from releases import released, releases  # noqa: F401


def pytest_terminal_summary(terminalreporter):
    """pytest -q does not say why it skipped a test."""
    for reason in {report.longrepr[2] for report in terminalreporter.getreports("skipped")}:
        terminalreporter.write_line(reason)
