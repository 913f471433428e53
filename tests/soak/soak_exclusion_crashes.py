"""A kill, a power loss or a disk error at every call that changes a file during an exclusion.

Run by `scripts/soak.sh exclusion`. A power loss either undoes all that POSIX permits, or leaves
what has reached the device of a real file system.
"""

import contextlib

import pytest
import real_disk
from exclusion_crashes import STORIES, Rehearsal

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("story", STORIES)]


def sweep(rehearsal, fault):
    for at in range(1, len(rehearsal.calls) + 1):
        rehearsal.play(fault, at)
    assert rehearsal.counts[fault] > len(rehearsal.calls) / 2
    return f"{len(rehearsal.calls)} calls, {dict(rehearsal.counts)}"


@pytest.mark.parametrize("fault", ["kill", "power", "error"])
def test_a_fault_at_every_call(net, story, fault, figures):
    figures(f"{story}, {fault}: {sweep(Rehearsal(net, story), fault)}")


def test_a_power_loss_of_a_real_disk_at_every_call(net, story, figures):
    if reason := real_disk.enter_namespace() or real_disk.why_not("ext4"):
        pytest.skip(reason)
    with contextlib.ExitStack() as cleanup:
        disk = real_disk.Disk("ext4", net.directory, cleanup)
        figures(f"{story}, power on ext4: {sweep(Rehearsal(net, story, disk), 'power')}")
