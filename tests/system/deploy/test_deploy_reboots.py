"""A release is judged after its reboot, and is not blamed for a line that is down."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest
from deploy_fleet import DEPLOY
from deploy_reboots import RebootRehearsal, Systemd
from deploy_solo import Release, Solo, entry
from machine_helpers import needs_root
from net import PEER, SLOW, holds, wait_until

pytestmark = [pytest.mark.hosts, pytest.mark.slow]


def under_systemd(fleet):
    systemd = Systemd(fleet.work)
    fleet.first.stop_agent()
    systemd.start(fleet.first)
    return systemd


def offer(fleet, text, **keys):
    release = Release(fleet.target("app", **keys), entry("f", ".", text, "600"), fleet.key)
    fleet.offer(release)
    return release


def installed(fleet):
    return int(json.loads(fleet.first.stored("result").get("app.a", "{}")).get("serial", 0))


def with_own_key(net):
    """Returns a machine whose key file is the target's path, and a key of another network."""
    net.set_key(net.run(PEER, "genkey").stdout.decode().strip())
    key = shutil.copy(net.directory / "key", net.directory / "own-key")
    return Solo(net, security__key_file=key), key, net.run(PEER, "genkey").stdout.decode()


@pytest.mark.sanitize
def test_a_release_counts_only_after_its_reboot(net):
    fleet = Solo(net)
    systemd = under_systemd(fleet)
    release = offer(fleet, "1", reload=f"{fleet.note('reload')}; {systemd.reboot}",
                    health=f"{fleet.note('$MACHINE')}; grep running {systemd.state}")
    assert fleet.first.agent.wait(60) == 0
    assert (installed(fleet), fleet.notes()) == (0, "reload")
    systemd.boot(fleet.first)
    assert fleet.wait_status("0 applied")["a"]["signer"] == "ann"
    assert (installed(fleet), fleet.notes()) == (release.serial, "reload a")
    assert [path.name for path in fleet.root.iterdir()] == ["app"]


def test_a_wrong_key_is_restored_after_the_reboot_with_one_more(net):
    fleet, key, wrong = with_own_key(net)
    right, systemd = key.read_text(), under_systemd(fleet)
    release = offer(fleet, wrong, path=key, timeout=10,
                    reload=f"{fleet.note('reload')}; {systemd.reboot}")
    systemd.boot(fleet.first)
    assert key.read_text() == wrong
    systemd.boot(fleet.first)
    error = fleet.wait_error(release)
    assert error.startswith("network: ") and error.endswith("; restored") and "again" not in error
    holds(lambda: (key.read_text(), fleet.notes()) == (right, "reload reload"), 2)


def test_a_scheduled_reboot_counts_if_it_is_near(net):
    fleet = Solo(net)
    systemd = under_systemd(fleet)
    idle = systemd.logind.read_text()
    late = offer(fleet, "late", reload=systemd.schedule(3600))
    wait_until(lambda: installed(fleet) == late.serial, 30, "it does not wait for an hour")
    steps = systemd.schedule(60), f"echo 'b true' >{systemd.logind}"
    for number, step in enumerate(steps, 1):
        release = offer(fleet, str(number), reload=step)
        wait_until(lambda n=number: fleet.first.agent.err().count("after the reboot") == n, 30)
        holds(lambda r=release: installed(fleet) != r.serial, 1)
        systemd.logind.write_text(idle)  # it is cancelled
        wait_until(lambda r=release: installed(fleet) == r.serial, 30, "it is tested now")
    assert fleet.first.record("app")["final"] == ""


def test_a_release_that_keeps_crashing_after_its_reboot_is_restored(net):
    fleet = Solo(net)
    systemd = under_systemd(fleet)
    release = offer(fleet, "1", reload=f"[ ! -e {fleet.app} ] || {systemd.reboot}",
                    health=f"{fleet.note('health')}; kill -KILL $PPID")
    assert fleet.first.agent.wait(60) == 0
    for _ in range(3):
        assert systemd.start(fleet.first, expect=None).wait(60) == -9
    systemd.start(fleet.first)
    assert fleet.wait_error(release) == "agent: interrupted 3 times after the reboot; restored"
    assert (fleet.read("app"), fleet.notes()) == ([None], "health health health")


def test_old_content_that_is_back_after_the_reboot_does_not_pass_for_the_release(net):
    fleet = Solo(net)
    fleet.applies(fleet.target("app"), "old")
    systemd = under_systemd(fleet)
    release = offer(fleet, "new", reload=f"[ $(cat {fleet.app}) = old ] || {systemd.reboot}")
    assert fleet.first.agent.wait(60) == 0
    (fleet.root / ".seedpeer-app/app").rename(fleet.app)
    systemd.boot(fleet.first)
    assert "has changed during the reboot" in fleet.wait_error(release)


@pytest.mark.parametrize("story, shape", [("update", "kept"), ("failure", "folder")])
def test_a_kill_around_the_reboot_leaves_one_whole_version(net, story, shape):
    rehearsal = RebootRehearsal(net, story, shape)
    assert len(rehearsal.runs) == (2 if story == "update" else 3)
    assert rehearsal.sweep(("save", "swap")) > 5


@needs_root
def test_a_copy_of_the_agent_restores_a_broken_successor_after_the_reboot(net):
    fleet = Solo(net, control__directory=net.directory / "a/run")
    host, etc, state = fleet.first, fleet.work / "etc", fleet.first.directory / "agent"
    host.stop_agent()
    shutil.copytree(host.directory, etc / "seedpeer",
                    ignore=shutil.ignore_patterns("run", "agent", "state"))
    (fleet.work / "overlay").mkdir()
    layers = f"lowerdir=/etc,upperdir={etc},workdir={fleet.work}/overlay"
    systemd = Systemd(fleet.work, f"mount -t overlay etc /etc -o {layers}")
    shutil.copy(DEPLOY, fleet.app)
    fleet.app.chmod(0o755)
    agent = net.start([*systemd.enter, str(fleet.app), "agent", "--state", str(state)], "agent",
                      env=systemd.env)
    release = offer(fleet, "#!/bin/sh\nexit 3\n", timeout=10,
                    reload=f"grep -q ELF {fleet.app} || {systemd.reboot}")
    assert agent.wait(60) == 0

    unit = etc / "systemd/system/seedpeer-deploy-stand-in.service"
    assert (unit.parent / "multi-user.target.wants" / unit.name).is_symlink()
    copy, *argv = unit.read_text().split("ExecStart=")[1].split("\n")[0].replace('"', "").split()
    subprocess.run([*systemd.enter, "bash", "-c", 'exec -a "$1" "$0" "${@:2}"', copy[1:], *argv],
                   env=systemd.env, cwd=net.directory, check=True, timeout=60 * SLOW)
    assert fleet.app.read_bytes() == Path(DEPLOY).read_bytes()
    assert not list(etc.rglob("*stand-in*")) and not Path(copy[1:]).exists()
    host.start_agent()
    assert fleet.wait_error(release) == "network: the agent cannot work: status 3; restored"


def drop_the_line(fleet, runs):
    """Ends the only seed during that run of the release's `reload`."""
    wait_until(lambda: fleet.notes().count("new") == runs, 40, "the release is loaded")
    fleet.seed.kill()
    (fleet.work / "hold").unlink()
    wait_until(lambda: fleet.first.record("app")["phase"] == "0", 40, "it is restored")
    (fleet.work / "hold").touch()
    return fleet.first.record("app")["result"]["error"]


def test_the_line_is_not_blamed_if_the_old_content_was_not_loaded(net):
    fleet = Solo(net)
    hold = fleet.work / "hold"
    hold.touch()
    offer(fleet, "new", timeout=10, reload=f"cat {fleet.app}; {fleet.note('new')}; "
          f"while [ -e {hold} ]; do sleep 0.02; done")
    error = drop_the_line(fleet, 1)
    assert error.endswith("; NOT restored") and "tried again" not in error


@pytest.mark.parametrize("outages", [1, 3])
def test_a_release_is_tried_again_when_the_line_is_back_but_not_for_ever(net, outages):
    fleet = Solo(net)
    fleet.app.write_text("old")
    hold = fleet.work / "hold"
    hold.touch()
    offer(fleet, "new", timeout=10, reload=f"{fleet.note(f'$(cat {fleet.app})')}; "
          f"while grep -q new {fleet.app} && [ -e {hold} ]; do sleep 0.02; done")
    for run in range(1, outages + 1):
        assert ("tried again" in drop_the_line(fleet, run)) == (run < 3)
        if run == 1:
            fleet.first.stop_agent()
            fleet.first.start_agent(wait=False)
            wait_until(lambda: "is ready" in fleet.first.agent.err(), 30)
            holds(lambda: "installing" not in fleet.first.agent.err(), 3, "it awaits the line")
        if run == outages:
            hold.unlink()
        fleet.seed = net.seed(0)
    if outages == 1:
        wait_until(lambda: installed(fleet), 60, "the release is installed")
    else:
        holds(lambda: fleet.read("app") == ["old"], 3)
