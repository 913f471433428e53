"""`deploy check` on a machine with several targets."""

import pytest
from deploy_fleet import Outcome
from deploy_solo import Solo
from lanes import turn  # noqa: F401


@pytest.mark.slow
def test_each_target_with_a_problem_has_a_line(net):
    """The unhealthy target is examined last, because a finding limits the time for the rest."""
    fleet = Solo(net)
    down = fleet.work / "down"
    fleet.applies(fleet.target("web", health=f"! cat {down}"), "1")
    fleet.applies(fleet.target("app"), "1")
    for name in "cache", "db":
        fleet.fails(fleet.target(name, check="false"), "1")
    down.touch()
    outcome = Outcome(fleet.first.deploy("check", "--json"))
    assert outcome.status == 1
    assert [(row["target"], row["result"]) for row in outcome.rows] == [
        ("cache", "failed"), ("db", "failed"), ("web", "unhealthy")], outcome.stderr
