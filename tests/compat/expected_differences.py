"""The pytest plugin of `scripts/soak.sh released`: tests of 0.2.0 that fail with today's programs.

A listed test must fail. If it passes, is skipped or does not exist, the whole run fails."""

import os

import pytest

# "FILE::TEST[PARAMETERS]": why its failure breaks no program that was written for 0.2.0
EXPECTED = {}
if os.geteuid() != 0:
    EXPECTED["test_security.py::test_members_hear_each_other_and_the_key_is_nowhere_to_be_seen"] = (
        "only root may read the environment of a daemon that has a key; 0.2.0 fails it too")


def name_of(test):
    return test.nodeid.split("tests/system/", 1)[-1]


def pytest_collection_modifyitems(items):
    for item in items:
        if reason := EXPECTED.get(name_of(item)):
            item.add_marker(pytest.mark.xfail(reason=reason))


def pytest_sessionfinish(session):
    if hasattr(session.config, "workerinput"):  # a worker of xdist sees only some of the tests
        return
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    failed = {name_of(report) for report in reporter.getreports("xfailed")}
    for name in sorted(EXPECTED.keys() - failed):
        reporter.write_line(f"\n{name} is listed in {__file__}, but did not fail")
        session.exitstatus = session.exitstatus or pytest.ExitCode.TESTS_FAILED
