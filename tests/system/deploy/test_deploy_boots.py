"""A machine that forgets at each boot is recognized, and a missed release waits for its disk."""

import os
import shutil
import subprocess

import pytest
from deploy_fleet import Outcome
from deploy_reboots import Systemd
from deploy_solo import Release, Solo, entry, folder, public
from exclusion import ExclusionSite, assert_refusal
from net import wait_until

MARKS = "agent/mark", "notice.lock"


def age(host):
    """Makes the marks those of an earlier boot, whose ID comes first in them."""
    for name in MARKS:
        with open(host.directory / name, "r+b") as file:
            file.write(b"x")


def freeze(host, image):
    host.stop_agent()
    age(host)
    shutil.copytree(host.directory / "agent", image / "agent")
    shutil.copy(host.directory / "notice.lock", image)


def thaw(host, image, configuration=False):
    age(host)
    shutil.rmtree(host.directory / "agent")
    shutil.copytree(image / "agent", host.directory / "agent")
    if configuration:
        shutil.copy(image / "notice.lock", host.directory)


def offer(fleet, text, stage="stable", **keys):
    release = Release(fleet.target("app", **keys), entry("f", ".", text, "600"), fleet.key)
    fleet.offer(release, stage)
    return release


@pytest.mark.parametrize("configuration", [False, True])
def test_the_folders_that_forget_are_named_until_they_last(net, configuration):
    site = ExclusionSite(net, "alpha", "board")
    alpha, board = site.hosts
    image, bob = site.work / "image", site.new_key("bob")

    def start():
        board.start_agent(wait=True)

    def remarks():
        done = alpha.deploy("check", "--machine=board")
        assert (done.returncode, done.stdout) == (0, b""), done
        return [line for line in done.stderr.decode().splitlines() if "forgets" in line]

    wait_until(lambda: "board" in board.stored("boots"))
    freeze(board, image)
    for boot in range(3):
        assert not board.stored("forgets")
        thaw(board, image, configuration)
        start()
        board.stop_agent()
    for host in site.hosts:
        host.write("signers", f"{host.file('signers')}* {public(bob)}", 0o644)
    start()  # in the same boot
    folders = f"{board.directory} and " * configuration + f"{board.directory}/agent"
    text = f"forgets the changes to {folders} at each boot"
    assert wait_until(remarks) == [f"deploy: board {text}"]
    assert text in board.peer("doctor").stdout.decode()
    assert "forgets" not in alpha.peer("doctor").stdout.decode()
    assert b"seedpeer.deploy" not in alpha.peer("values").stdout

    def has_report():
        words = alpha.stored("machine")["board"].split()
        return "forgets" in words if configuration else "," in words[4]
    wait_until(has_report)
    wait_until(lambda: "," in alpha.stored("machine")["alpha"].split()[4], what="two signers")
    site.wait_applied()
    if configuration:
        assert_refusal(site.rekey(key=bob), "board does not list this signer under * in the image")
    site.rekey(key=site.key if configuration else bob).expect("0 applied applied")

    board.stop_agent()
    age(board)
    start()
    board.wait_status(neighbors=1)
    board.stop_agent()
    wait_until(lambda: not alpha.stored("forgets"))


@pytest.mark.hosts
def test_a_release_reboots_a_machine_without_neighbors_three_times(net):
    fleet = Solo(net)
    host, image, systemd = fleet.first, fleet.work / "image", Systemd(fleet.work)
    (host.directory / "notice.lock").touch()
    freeze(host, image)
    quiet = fleet.work / "quiet"
    release = offer(fleet, "1", reload=f"[ -e {quiet} ] || {{ {systemd.reboot}; }}")
    for boot in range(5):  # The second is quiet, so the count begins anew.
        quiet.touch() if boot == 1 else quiet.unlink(missing_ok=True)
        agent = systemd.start(host)
        if boot == 1:
            wait_until(lambda: host.stored("tries") == {"app.a": f"0 {release.serial}"})
            host.stop_agent()
        assert agent.wait(60) == 0
        fleet.app.unlink()
        thaw(host, image)
    systemd.start(host)
    assert "forgets its state" in fleet.wait_error(release)
    Outcome(host.deploy("status", "--json")).expect("1 failed")
    fleet.applies(fleet.target("app"), "2")
    wait_until(lambda: [v.split()[0] for v in host.stored("tries").values()] == ["0"])


@pytest.mark.hosts
def test_a_reboot_counts_although_its_release_was_committed(net):
    fleet = Solo(net)
    host, image, systemd = fleet.first, fleet.work / "image", Systemd(fleet.work)
    (host.directory / "notice.lock").touch()
    freeze(host, image)
    offer(fleet, "1", reload=systemd.schedule(600))
    fleet.offer(Release(fleet.target("other"), entry("f", ".", "1", "600"), fleet.key))
    for _ in range(3):
        systemd.start(host)
        wait_until(lambda: "other: applied" in host.agent.err(), 30)
        host.stop_agent()
        systemd.start(host)  # before the reboot
        wait_until(lambda: "is ready" in host.agent.err(), 30)
        host.stop_agent()
        systemd.logind.write_text("")
        fleet.app.unlink()
        thaw(host, image)
    systemd.start(host)
    wait_until(lambda: "forgets its state" in host.agent.err(), 30)
    wait_until(lambda: "other: applied" in host.agent.err(), 30)
    assert not fleet.app.exists()


def set_up_anew(fleet, image):
    """Gives the next boot a state with a mark that no boot has found or left."""
    fleet.app.unlink(missing_ok=True)
    thaw(fleet.first, image)
    with open(fleet.first.directory / MARKS[0], "r+b") as file:
        file.seek(56)
        file.write(os.urandom(8))


@pytest.mark.hosts
def test_a_setup_at_each_boot_ends_a_loop_and_a_rebuilt_server_gets_the_release(net):
    fleet = Solo(net)
    host, image, systemd = fleet.first, fleet.work / "image", Systemd(fleet.work)
    (host.directory / "notice.lock").touch()
    freeze(host, image)
    release = offer(fleet, "1", reload=systemd.reboot)
    for _ in range(3):
        assert systemd.start(host).wait(60) == 0
        set_up_anew(fleet, image)
    for _ in "the boot", "a restart of the agent":
        systemd.start(host)
        wait_until(lambda: "forgets its state" in host.agent.err(), 30)
        host.stop_agent()
    for _ in range(4):  # Each installation lasts across its reboot.
        set_up_anew(fleet, image)
        assert systemd.start(host).wait(60) == 0
        age(host)
        systemd.start(host)
        wait_until(lambda: host.stored("tries") == {"app.a": f"0 {release.serial}"}, 30)
        host.stop_agent()
        assert fleet.app.read_text() == "1" and not host.stored("forgets")


def test_a_renewal_remembers_that_a_release_needs_no_reboot(net):
    fleet = Solo(net)
    host, image, hold = fleet.first, fleet.work / "image", fleet.work / "hold"
    (host.directory / "notice.lock").touch()
    freeze(host, image)
    release = offer(fleet, "1", reload=f"while [ -e {hold} ]; do sleep 0.05; done")
    for tries in None, "2", "0":
        hold.touch()
        host.start_agent(wait=True)
        wait_until(fleet.app.exists, 30)
        during = host.stored("tries").get("app.a")
        hold.unlink()
        assert (during and during.split()[0]) == tries
        wait_until(lambda: "app: applied" in host.agent.err(), 30)
        host.stop_agent()
        set_up_anew(fleet, image)
    assert host.stored("tries") == {"app.a": f"0 {release.serial}"}


def test_only_a_missed_release_waits_for_its_disk(net):
    fleet = Solo(net)
    host, disk, away = fleet.first, fleet.root / "disk", fleet.work / "away"
    disk.mkdir(0o755)
    fleet.applies(fleet.target("app", path=disk / "app"), "1")

    def boot_without_the_disk(text, said="waiting for its disk", stage="stable"):
        host.stop_agent()
        disk.rename(away)
        offer(fleet, text, stage, path=disk / "app")
        host.down()
        host.up()
        host.start_agent()
        wait_until(lambda: said in host.agent.err())

    boot_without_the_disk("2")
    fleet.applies(fleet.target("other"), "1")
    assert not disk.exists()
    away.rename(disk)
    wait_until(lambda: (disk / "app").read_text() == "2")
    boot_without_the_disk("3")
    fleet.applies(fleet.target("app", path=disk / "app"), "4")

    # Earlier boots have used up the two minutes.
    shutil.rmtree(away)
    (host.directory / "agent/waited").write_text("." * 59)
    boot_without_the_disk("5", "app: applied")
    assert "waiting for its disk" in host.agent.err()
    wait_until(lambda: not (host.directory / "agent/waited").exists())

    shutil.rmtree(away)
    boot_without_the_disk("6", "app: applied", "trial a")
    assert "waiting for its disk" not in host.agent.err()


def boot_after_a_release(fleet, target):
    host = fleet.first
    host.stop_agent()
    fleet.offer(Release(target, entry("d", ".") + entry("f", "data", "2", "644"), fleet.key))
    host.down()
    host.up()
    host.start_agent()


@pytest.mark.parametrize("deleted", ["in", "in/app/data"])
def test_files_that_a_step_has_deleted_cause_no_wait(net, deleted):
    fleet = Solo(net)
    target = fleet.target("app", path=folder(fleet.root / "in") / "app",
                          reload=f"rm -r {fleet.root / deleted}")
    fleet.applies(target, folder(fleet.work / "one", data="1"))
    boot_after_a_release(fleet, target)
    wait_until(lambda: "app: applied" in fleet.first.agent.err(), 30)
    assert "waiting for its disk" not in fleet.first.agent.err()


@pytest.mark.hosts
@pytest.mark.parametrize("same_id", [False, True])
def test_empty_folders_below_the_mount_point_do_not_end_the_wait(net, same_id):
    fleet = Solo(net)
    host, target = fleet.first, fleet.target("app")
    disk = fleet.root if same_id else folder(fleet.work / "disk")

    def mount():
        subprocess.run(["nsenter", "-m", "-t", str(host.agent.pid),
                        "mount", "--bind", disk, fleet.root], check=True)

    fleet.restart_agent(prefix=["unshare", "-m"])
    mount()
    fleet.applies(target, folder(fleet.work / "one", data="1"))
    shutil.rmtree(fleet.app, ignore_errors=True)
    folder(folder(fleet.app) / "cache")
    boot_after_a_release(fleet, target)
    wait_until(lambda: "waiting for its disk" in host.agent.err(), 30)
    mount()
    wait_until(lambda: "app: applied" in host.agent.err(), 30)
    assert (disk / "app/data").read_text() == "2"


def test_files_in_a_restored_folder_cause_no_wait(net):
    fleet = Solo(net)
    parent = folder(fleet.root / "in")
    target = fleet.target("app", path=parent / "app")
    fleet.applies(target, folder(fleet.work / "one", data="1"))
    shutil.copytree(parent.rename(fleet.work / "old"), parent)
    boot_after_a_release(fleet, target)
    wait_until(lambda: "app: applied" in fleet.first.agent.err(), 30)
    assert "waiting for its disk" not in fleet.first.agent.err()
