"""A kill, a power loss or a disk fault at every call of the deploy agent's root process.

Run by `scripts/soak.sh deploy`. For a power loss, the path and the state are on two real file
systems, which keep only what has reached their devices.
"""

import pytest
from deploy_crashes import SHAPES, STORIES, PushRehearsal, real_disks
from deploy_reboots import RebootRehearsal

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("story", STORIES),
              pytest.mark.parametrize("shape", SHAPES)]


def sweep(rehearsal):
    for at in range(1, len(rehearsal.calls) + 1):
        rehearsal.crash(at, again=at % 11 + 1)
    return f"{len(rehearsal.calls)} calls, and {rehearsal.crash_in_recovery()} of the recovery"


def test_kills_and_disk_faults(net, story, shape, figures):
    rehearsal = PushRehearsal(net, story, shape)
    figures(f"kills, {story} of a {shape}: {sweep(rehearsal)}")
    for at, (call, *_) in enumerate(rehearsal.calls, 1):
        rehearsal.fail("error", at)
        if call in ("mkdir", "write"):
            rehearsal.fail("full", at)


@pytest.mark.parametrize("overlay", [False, True])
def test_power_losses(net, story, shape, overlay, figures):
    kind = "overlay" if overlay else {"update": "btrfs", "failure": "xfs"}.get(story, "ext4")
    with real_disks(net, kind) as disks:
        counts = sweep(PushRehearsal(net, story, shape, disks))
    figures(f"power losses, {story} of a {shape} on {kind}: {counts}")


def test_power_losses_around_a_reboot(net, story, shape, figures):
    with real_disks(net, "ext4") as disks:
        count = RebootRehearsal(net, story, shape, disks).sweep()
    figures(f"power losses around a reboot, {story} of a {shape}: {count} calls")
