"""A run of scripts/test.sh reports its failed stages, and fails if there is one."""

import pytest
from build_helpers import ROOT, once

pytestmark = once


def run_stages(net, script):
    """Returns the status, the output before the summary, and the stages that are called failed."""
    done = net.run("bash", "-c", 'set -euo pipefail; cd "$0"; . scripts/stages.sh\n'
                   f"{script}\nawait; summary", str(ROOT))
    output, _, failed = done.stdout.decode().partition("FAILED:")
    return done.returncode, output, [line.strip() for line in failed.strip().splitlines()]


def test_the_first_failure_ends_a_plain_run(net):
    status, output, failed = run_stages(net, "stage a false; stage b echo reached")
    assert (status, failed) == (1, ["a"]) and "reached" not in output


def test_a_run_that_keeps_going_lists_each_failed_stage_once(net):
    status, output, failed = run_stages(net, """keep_going=yes
        background broken false; background built true; background lint false
        stage a false
        after broken stage b echo without-build
        after built stage c echo with-build
        stage d false""")
    assert (status, failed) == (1, ["a", "broken (background)", "d", "lint (background)"])
    assert "with-build" in output and "without-build" not in output and "0 failed" not in output


@pytest.mark.parametrize("keep_going", ["", "yes"])
def test_a_run_without_a_failure_passes(net, keep_going):
    status, output, failed = run_stages(
        net, f"keep_going={keep_going}; background a true; stage b true")
    assert (status, failed) == (0, []) and "0 failed" in output


def test_the_inputs_of_all_fuzz_targets_run_after_a_failure(net):
    status, output, _ = run_stages(net, "wrap=(false); stage inputs replay none")
    assert status == 1
    assert {pack.stem for pack in ROOT.glob("tests/fuzz/corpus/*.pack")} < set(output.split())
