"""A kill, a power loss or a disk error at every call that changes a file during an exclusion.

Run by `scripts/soak.sh exclusion`. A power loss either undoes all that POSIX permits, or leaves
what has reached the device of a real file system.
"""

import contextlib

import pytest
import real_disk
from exclusion import ExclusionSite
from exclusion_crashes import STORIES, ExclusionRehearsal

pytestmark = pytest.mark.slow


@pytest.fixture
def disk(tmp_path):
    if reason := real_disk.enter_namespace() or real_disk.why_not("ext4"):
        pytest.skip(reason)
    with contextlib.ExitStack() as cleanup:
        yield real_disk.Disk("ext4", tmp_path, cleanup)


def sweep(rehearsal, fault):
    for at in range(1, len(rehearsal.calls) + 1):
        rehearsal.play(fault, at)
    assert rehearsal.counts[fault] > len(rehearsal.calls) / 2
    return f"{len(rehearsal.calls)} calls, {dict(rehearsal.counts)}"


@pytest.mark.parametrize("story", STORIES)
@pytest.mark.parametrize("fault", ["kill", "power", "error"])
def test_a_fault_at_every_call(net, story, fault, figures):
    figures(f"{story}, {fault}: {sweep(ExclusionRehearsal(net, story), fault)}")


@pytest.mark.parametrize("story", STORIES)
def test_a_power_loss_of_a_real_disk_at_every_call(disk, net, story, figures):
    figures(f"{story}, power on ext4: {sweep(ExclusionRehearsal(net, story, disk), 'power')}")


def test_a_real_disk_is_full(disk, net):
    site = ExclusionSite(net, "alpha", "shop", start=False)
    for host in site.hosts:
        host.move_to(disk.path)
    site.boot()
    disk.fill()
    with site.unchanged():
        outcome = site.rekey()
    assert outcome.status != 0 and "No space left" in outcome.stderr
    disk.make_room()
    site.rekey().expect("0 applied applied")


def test_the_real_disk_of_another_machine_is_full(disk, net):
    site = ExclusionSite(net, "alpha", "shop", start=False)
    shop = site.hosts[1]
    shop.move_to(disk.path)
    site.boot()
    disk.fill()
    assert site.rekey(wait=5).status == 1
    shop.wait_said("No space left")
    assert shop.key() == site.first_key
    disk.make_room()
    site.wait_applied().expect("0 applied applied")
