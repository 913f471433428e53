"""The deploy agent is killed, or its disk fails. tests/soak has every call of every story."""

import json
import os
import shutil

import pytest
from build_helpers import ROOT
from deploy_crashes import PushRehearsal
from deploy_fleet import DeployFleet
from net import wait_until

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("story, shape", [
    ("first", "folder"), ("update", "file"), ("failure", "folder"), ("first_failure", "file"),
    ("adoption", "folder"), ("removal", "file"), ("update", "kept"), ("failure", "kept")])
def test_a_kill_after_each_rename_leaves_the_last_version_that_passed(net, story, shape):
    rehearsal = PushRehearsal(net, story, shape)
    for number, (call, *_) in enumerate(rehearsal.calls, 1):
        if call in ("save", "swap", "merge", "retire"):
            rehearsal.crash(number + 1, again=number % 7 + 1)


def test_the_recovery_survives_a_kill_at_each_call(net):
    assert PushRehearsal(net, "update", "file").crash_in_recovery() > 10


@pytest.mark.parametrize("fault, calls", [("full", "mkdir write"), ("error", "fsync swap")])
def test_a_failing_disk_gives_a_true_report(net, fault, calls):
    rehearsal = PushRehearsal(net, "update", "file")
    for number, (call, *_) in enumerate(rehearsal.calls, 1):
        if call in calls.split():
            rehearsal.fail(fault, number)


def test_an_unchanged_release_that_cannot_be_recorded_does_not_end_the_trial(net):
    fleet = DeployFleet(net, "a", "b")
    state, trap = fleet.first.directory / "agent/app.state", fleet.work / "trap"
    target = fleet.target("app", health=f"if rm {trap}-$MACHINE; then "
                                        f"rm {state}; mkdir {state}; fi")
    fleet.push(target, fleet.source("1")).expect("0 applied applied")
    trap.with_name("trap-a").touch()
    outcome = fleet.push(target, fleet.source("1")).expect("1 failed applied")
    assert "cannot write" in outcome["a"]["error"]


def offer(fleet, target, source):
    """Leaves a stable release for the next agent."""
    fleet.first.stop_agent()
    fleet.push(target, source, "--at-once").expect("1 no-agent")


def start_and_die(host):
    host.start_agent(wait=False, expect=None)
    assert host.agent.wait(60) == -9


def test_a_reload_that_always_kills_the_agent_ends_at_the_third_time(net):
    fleet = DeployFleet(net, "a")
    target = fleet.target("app", reload=f"cd {fleet.root}; cat app >>loads; "
                                        "test ! -e deadly || kill -KILL $PPID")
    fleet.push(target, fleet.source("1")).expect("0 applied")
    (fleet.root / "deadly").touch()
    offer(fleet, target, fleet.source("2"))
    for _ in range(3):
        start_and_die(fleet.first)
    fleet.first.start_agent()
    assert fleet.wait_status("1 failed")["a"]["error"].endswith("; NOT restored")
    fleet.push(fleet.target("other"), fleet.source("x")).expect("0 applied")
    assert fleet.read("app") + fleet.read("loads") == ["1", "1211"]


def test_a_bad_release_that_restarts_the_daemon_is_not_tried_again(net):
    fleet = DeployFleet(net, "a")
    host, request = fleet.first, fleet.root / "restart"
    # Only a change of this target would permit another try.
    fleet.push(fleet.target("other"), fleet.source("x")).expect("0 applied")
    (fleet.root / "app").write_text("1")
    offer(fleet, fleet.target("app", reload=f"cd {fleet.root}; cat app >>loads; touch restart; "
                              "while [ -e restart ]; do sleep 0.02; done; grep 1 app"),
          fleet.source("2"))
    host.start_agent()
    for _ in range(2):
        wait_until(request.exists, 30, "reload runs")
        host.down()
        host.up()
        request.unlink()
    assert fleet.wait_status("1 failed", "app")["a"]["error"].endswith("; restored")
    host.stop_agent()
    host.start_agent()
    fleet.push(fleet.target("other"), fleet.source("x")).expect("0 applied")
    assert fleet.read("app") + fleet.read("loads") == ["1", "21"]


def test_a_broken_configuration_is_restored_before_it_is_read(net):
    fleet = DeployFleet(net, "a")
    config = fleet.first.directory / "config.ini"
    good = config.read_text()
    check = f"mkdir {fleet.root}/once; echo broken >{config}; kill -KILL $PPID"
    offer(fleet, fleet.target("config", path=config, check=check), fleet.source(good))
    start_and_die(fleet.first)
    assert config.read_text() == "broken\n"
    fleet.first.start_agent()
    fleet.first.stop_agent()
    assert config.read_text() == good and "config.ini:1" not in fleet.first.agent.err()


def assert_not_restored(outcome):
    assert outcome.expect("1 failed")["a"]["error"].endswith("; NOT restored")


@pytest.mark.parametrize("old", ["1", None])
def test_a_rollback_waits_for_its_folder(net, old):
    fleet = DeployFleet(net, "a")
    path = fleet.root / "disk/app"
    path.parent.mkdir(0o755)
    if old:
        path.write_text(old)
    target = fleet.target("app", path=path, check=f"mv {path.parent} {fleet.root}/away; false")
    assert_not_restored(fleet.push(target, fleet.source("2")))
    path.parent.mkdir(0o755)  # an empty mount point
    for source in fleet.source("3"), "--remove":
        assert_not_restored(fleet.push(fleet.target("app", path=path), source))
    (fleet.root / "away").rename(path.parent)
    wait_until(lambda: fleet.first.record("app")["phase"] == "0", 60, "the rollback is repeated")
    assert fleet.read("disk/app") == [old]


def test_a_late_rollback_withdraws_its_error(net):
    rehearsal = PushRehearsal(net, "update", "file")
    rehearsal.reset()
    assert rehearsal.start(fault="kill", at=rehearsal.after_reload()).wait(60) == -9
    away = rehearsal.path.parent.rename(rehearsal.work / "away")
    rehearsal.recover()
    assert rehearsal.record()["result"]["error"].endswith("; NOT restored")
    away.rename(rehearsal.path.parent)
    rehearsal.recover()
    assert (rehearsal.version(), rehearsal.record()["result"]["error"]) == ("old", "")


@pytest.mark.parametrize("check, error", [
    ("kill -KILL $PPID", ""), ("false", "check: status 1; restored")])
def test_a_late_rollback_withdraws_its_error_from_a_blocked_release(net, check, error):
    fleet = DeployFleet(net, "a")
    host, path = fleet.first, fleet.root / "disk/app"
    fleet.push(fleet.target("app", path=path), fleet.source("1")).expect("0 applied")
    check = f"mv {path.parent} {fleet.root}/away; {check}"
    offer(fleet, fleet.target("app", path=path, check=check), fleet.source("2"))
    if not error:
        start_and_die(host)
    host.start_agent()
    assert_not_restored(fleet.wait_status("1 failed"))
    assert host.run("--delete", "--matching", "seedpeer.deploy.release.>").returncode == 0
    assert_not_restored(fleet.push(fleet.target("app", path=path), fleet.source("3")))
    (fleet.root / "away").rename(path.parent)
    wait_until(lambda: json.loads(host.stored("result")["app.a"])["error"] == error, 30,
               "the rollback is reported")
    assert path.read_text() == "1"


def test_lost_old_content_is_reported_until_a_release_succeeds(net):
    fleet = DeployFleet(net, "a")
    fleet.push(fleet.target("app"), fleet.source("1")).expect("0 applied")
    for check in f"rm -r {fleet.root}/.seedpeer-app; false", "false":
        assert_not_restored(fleet.push(fleet.target("app", check=check), fleet.source("2")))
    fleet.push(fleet.target("app"), fleet.source("3")).expect("0 applied")


def test_an_interrupted_release_does_not_hide_that_old_content_is_lost(net):
    fleet = DeployFleet(net, "a")
    host, check = fleet.first, f"rm -r {fleet.root}/.seedpeer-app; false"
    fleet.push(fleet.target("app"), fleet.source("1")).expect("0 applied")
    assert_not_restored(fleet.push(fleet.target("app", check=check), fleet.source("2")))
    offer(fleet, fleet.target("app", prepare="kill -KILL $PPID"), fleet.source("3"))
    start_and_die(host)
    assert host.run("--delete", "--matching", "seedpeer.deploy.release.>").returncode == 0
    host.start_agent()
    fleet.push(fleet.target("other"), fleet.source("x")).expect("0 applied")
    assert "; NOT restored" in (host.directory / "agent/app.state").read_text()


def test_no_command_runs_if_the_interruption_cannot_be_counted(net):
    rehearsal = PushRehearsal(net, "update", "file")
    rehearsal.reset()
    assert rehearsal.start(fault="kill", at=rehearsal.after_reload()).wait(60) == -9
    rehearsal.recover(fault="full", at=1)
    assert (rehearsal.version(), rehearsal.loads.read_text()) == ("old", "old\nnew\n")
    rehearsal.finish()


@pytest.mark.hosts
@pytest.mark.parametrize("late_disk", [False, True])
def test_a_release_waits_for_the_boot_and_survives_a_shutdown(net, late_disk):
    fleet = DeployFleet(net, "a")
    host, log = fleet.first, fleet.root / "log"
    (fleet.work / "systemctl").write_text(f'#!/bin/sh\necho "$*" >>{log}; echo stopping\n')
    (fleet.work / "systemctl").chmod(0o755)
    offer(fleet, fleet.target("app", reload=f"echo reload >>{log}; test -z $DOWN",
                              prepare=f"test ! -s {fleet.root}/app"), fleet.source("1"))
    host.enter = ["unshare", "-m", "sh", "-ec",
                  'mount -t tmpfs run /run; mkdir -p /run/systemd/system; exec "$@"', "sh"]
    env = {"PATH": f"{fleet.work}:{os.environ['PATH']}"}
    host.start_agent(wait=False, env=env | {"DOWN": "1"})
    assert host.agent.wait(60) == 0
    # The installer asks about the shutdown, and then the responder, which ends after it.
    expected = "is-system-running --wait\nreload\n" + "is-system-running\n" * 2
    wait_until(lambda: log.read_text() == expected)
    # During the next boot, the files appear late, or another program creates the path.
    if late_disk:  # it has the old content too, which is hidden during `reload`
        fleet.root.joinpath("app").rename(fleet.work / "app")
        next(host.directory.glob("agent/.seedpeer-app.*")).rename(fleet.work / ".seedpeer-app")
    boot = f"mv app .seedpeer-app {fleet.root}" if late_disk else f"touch {fleet.root}/app"
    (fleet.work / "systemctl").write_text(f"#!/bin/sh\ncd {fleet.work}; {boot}\n")
    host.start_agent(env=env)
    fleet.wait_status("0 applied")


def test_nothing_is_deleted_through_a_parent_that_others_can_now_change(net):
    fleet = DeployFleet(net, "a")
    fleet.push(fleet.target("app"), fleet.source("1")).expect("0 applied")
    (fleet.root / ".seedpeer-app").mkdir()
    for mode, left in (0o777, [".seedpeer-app", "app"]), (0o755, ["app"]):
        fleet.root.chmod(mode)
        fleet.first.stop_agent()
        fleet.first.start_agent()
        assert sorted(os.listdir(fleet.root)) == left


def test_a_state_of_format_1_opens_and_a_newer_one_stops_only_its_target(net):
    fleet = DeployFleet(net, "a")
    fleet.first.stop_agent()
    state = fleet.first.directory / "agent"
    shutil.copyfile(ROOT / "tests/fuzz/corpus/deploy/state-1", state / "app.state")
    newer = (state / "app.state").read_text().replace("state 1", "state 2")
    (state / "newer.state").write_text(newer)
    for path in state.iterdir():
        path.chmod(0o600)
    fleet.first.start_agent()
    row = fleet.status("app").expect("1 edited")["a"]
    assert (row["serial"], row["signer"], row["version"]) == (7, "ann", "0123456789ab")
    failed = fleet.push(fleet.target("newer"), fleet.source("1")).expect("1 failed")
    assert "newer.state" in failed["a"]["error"] and (state / "newer.state").read_text() == newer
    fleet.push(fleet.target("app"), fleet.source("1")).expect("0 applied")
