"""A kill after every step of each process that takes part in `deploy run`.

Run by `scripts/soak.sh deploy`. The tests wait most of the time, so many can run at once.
"""

import pytest
from deploy_run_crashes import VICTIMS, RunRehearsal

PARTS = 4  # of each sweep, so that no test reaches its time limit
# Each process makes more calls than this in any run.
MIN_STEPS = {"command": 40, "own_daemon": 80, "daemon": 48, "messenger": 48, "responder": 16,
             "worker": 48}

pytestmark = [pytest.mark.slow, pytest.mark.hosts, pytest.mark.parametrize("part", range(PARTS))]


def sweep(net, victim, part, late, installing=False):
    rehearsal = RunRehearsal(net, installing=installing)
    rehearsal.sweep(victim, part + 1, PARTS, late)
    summary = rehearsal.conclude()
    assert sum(rehearsal.kills.values()) >= MIN_STEPS[victim] // PARTS, summary
    if victim.endswith(("daemon", "messenger")) and not late:  # the others outlast a short gap
        assert "ok, ran" in rehearsal.outcomes, summary
    else:
        assert len(rehearsal.outcomes) > 1, summary
    return (f"{victim}{', late restart' * late}{', installing' * installing}, part {part + 1}: "
            f"{summary}")


@pytest.mark.parametrize("victim", VICTIMS)
def test_a_kill_after_each_step(net, victim, part, figures):
    figures(sweep(net, victim, part, late=False))


@pytest.mark.parametrize("victim", ["daemon", "messenger", "responder", "worker"])
def test_a_kill_during_an_installation(net, victim, part, figures):
    figures(sweep(net, victim, part, late=False, installing=True))


@pytest.mark.parametrize("victim", ["own_daemon", "daemon", "responder"])
def test_a_restart_only_after_the_wait(net, victim, part, figures):
    figures(sweep(net, victim, part, late=True))
