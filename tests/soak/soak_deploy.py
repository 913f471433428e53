"""200 pushes under faults, in four networks. DEPLOY_SEED repeats a plan."""

import os
import random

import deploy_faults
import pytest
from deploy_lifeline import push_while_seeds_restart


@pytest.mark.slow
@pytest.mark.hosts
@pytest.mark.parametrize("part", range(4))
def test_status_0_is_never_false_and_the_fleet_converges(net, figures, part):
    seed = int(os.environ.get("DEPLOY_SEED", random.randrange(10**6)))
    print(f"DEPLOY_SEED={seed}")
    counts = deploy_faults.run(net, seed + part, 50)
    assert counts["push 0"] >= 10 and counts["push 1"] > 0 and counts["status 0"] > 0
    figures(f"deploy: {dict(sorted(counts.items()))}")


@pytest.mark.slow
@pytest.mark.hosts
@pytest.mark.parametrize("seeds", [1, 2])
def test_restarting_seeds_roll_nothing_back(net, seeds):
    push_while_seeds_restart(net, seeds, 50)
