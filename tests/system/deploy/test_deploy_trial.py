"""A machine that says nothing about a release does not keep it from the others."""

import contextlib
import os
import signal

import pytest
from deploy_fleet import SHORT_WAIT, DeployFleet
from deploy_operator import OperatedFleet, finish, signal_family
from deploy_solo import Release, Solo, entry
from hosts import Hosts, run
from late import stretch
from machine_helpers import switch_off
from net import SLOW, holds, wait_until

pytestmark = [pytest.mark.hosts, pytest.mark.slow]


@contextlib.contextmanager
def frozen(*hosts):
    for host in hosts:
        signal_family(host.agent.pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for host in hosts:
            signal_family(host.agent.pid, signal.SIGCONT)


@pytest.mark.sanitize
def test_the_trial_passes_over_a_machine_that_goes_off_before_it_begins(net):
    fleet = OperatedFleet(net, "a", "b", "c")
    a, _, c = fleet.hosts
    c.wait_agent(a)
    with frozen(a):
        push = fleet.begin("1", on=c)
        wait_until(lambda: c.stored("release"), 30, "the trial is offered")
        switch_off(net, a)
        finish(push).expect("0 absent applied applied")


def test_a_machine_that_goes_off_during_the_trial_stops_it(net):
    fleet = OperatedFleet(net, "a", "b")
    a, b = fleet.hosts
    b.wait_agent(a)
    with fleet.held_at(a, "1", "--wait", 6 * SLOW, on=b) as push:
        switch_off(net, a)
        finish(push).expect("1 no-answer skipped")
        a.up()


def test_a_machine_that_goes_off_once_another_has_the_release_is_not_absent(net):
    """The release may have cut it off, for example as its router."""
    fleet = OperatedFleet(net, "a", "b", "c")
    a, b, _ = fleet.hosts
    with frozen(b):
        with fleet.held_at(a, "2", "--batch=2", "--wait", SHORT_WAIT + 3 * SLOW) as push:
            switch_off(net, b)
            holds(push.running, 3)
        finish(push).expect("1 applied no-answer applied")


def test_only_a_trial_that_can_move_on_is_announced(net):
    fleet = OperatedFleet(net, "a", "b")
    serial = str(fleet.release("1", "--machine=a", "--machine=b")["a"]["serial"])
    assert [serial in text for text in fleet.first.stored("progress").values()] == [True, False]
    fleet.first.stop_agent()
    assert [len(text.split()) for text in fleet.first.stored("progress").values()] == [2, 3]


def test_the_trial_passes_over_a_machine_that_shuts_down_before_its_download(net):
    fleet = OperatedFleet(net, "a", "b", settings={"a": {"store__keep_files": "none"}})
    a, b = fleet.hosts
    b.wait_agent(a)
    with frozen(a):
        push = fleet.begin("1", on=b)
        wait_until(lambda: a.stored("release"), 30, "the trial is offered")
        a.agent.popen.terminate()
        os.kill(a.agent.pid, signal.SIGCONT)  # only root, which then tells the courier to stop
        holds(push.running, 0.5)
    assert a.agent.wait(30) == 0
    switch_off(net, a)
    finish(push).expect("0 absent applied")


def test_the_trial_passes_over_a_frozen_agent_but_not_over_three(net):
    fleet = OperatedFleet(net, "a", "b", "c", "d")
    wait = "--wait", SHORT_WAIT
    with frozen(fleet.first):
        fleet.release("1", *wait).expect("1 no-answer applied applied applied")
        fleet.release("bad", *wait).expect("1 no-answer failed skipped skipped")
        risky = fleet.target("risky", stay_connected="no")
        fleet.release("1", *wait, target=risky).expect("1 no-answer skipped skipped skipped")
    fleet.wait_files("1", "1", "1", "1")
    with frozen(*fleet.hosts[:3]):
        fleet.release("2", *wait).expect("1 no-answer no-answer no-answer skipped")


def test_the_trial_passes_over_a_machine_that_cannot_store_the_content(net):
    fleet = OperatedFleet(net, "a", "b", "c", settings={"a": {"store__files_quota": "1M"}})
    fleet.hosts[1].wait_agent(fleet.hosts[2])
    for options in [], ["--batch=1"]:
        outcome = fleet.release("x" * 2_000_000, *options, on=fleet.hosts[1])
        assert outcome.expect("1 failed applied applied")["a"]["error"].startswith("content: ")


def test_a_full_disk_is_read_from_the_error_and_also_measured(net):
    fleet = OperatedFleet(net, "a", "b")
    a, disk = fleet.first, fleet.work / "disk"
    disk.mkdir()

    def push(prepare):
        target = fleet.target("app", path=disk / "app", prepare=prepare)
        return fleet.release("1", target=target)
    push("echo No such file; false").expect("1 failed skipped")
    push("[ $MACHINE != a ] || LC_ALL=C cat /bin/sh > /dev/full").expect("1 failed applied")
    tmp = f"; mount --rbind {net.directory} {net.directory}; mount --rbind /tmp /tmp"
    for options, more, step in (("size=1m", "", "prepare"), ("ro", "", "path"),
                                ("rw", f"{tmp}; mount -o remount,bind,ro /tmp", "prepare")):
        a.stop_agent()
        a.enter = ["unshare", "-m", "sh", "-ec",
                   f'mount -t tmpfs -o {options},mode=755 small {disk}{more}; exec "$@"', "sh"]
        a.start_agent()
        outcome = push("test -w /tmp && head -c 2M /dev/zero 2> /dev/null > large || "
                       "{ rm large; false; }")
        assert outcome.expect("1 failed applied")["a"]["error"].startswith(step)


def test_a_slow_clock_yields_to_most_neighbors(net, clock):
    fleet = DeployFleet(net, "a", "b", "c")
    a, _, c = fleet.hosts
    c.stop_agent()
    c.down()
    os.utime(c.directory / "signers", (0, 0))
    clock(-86400)
    c.env = clock.env
    c.up()
    c.start_agent(env=clock.env)
    wait_until(lambda: c.ask("status")[0]["clock_behind_ms"] > 86e6, 30, "it compares the clocks")
    assert a.ask("status")[0]["clock_behind_ms"] == 0
    a.wait_agent(c)
    fleet.push(fleet.target("app"), fleet.source("1")).expect("0 applied applied applied")
    now = Release(fleet.target("app"), entry("f", ".", "2"), fleet.key).serial
    ahead = Release(fleet.target("app"), entry("f", ".", "2"), fleet.key, now + 3600 * 10**6)
    assert a.deploy("push", "-", input=bytes(ahead)).stdout.count(b"clock: ") == 1
    assert b"clock: " in a.deploy("push", "-", "--machine=c", input=bytes(Release(
        fleet.target("app"), entry("f", ".", "2"), fleet.key, ahead.serial + 1))).stdout


def test_a_download_after_the_trial_extends_the_wait(net):
    scale = SLOW * stretch()
    with Hosts(1):
        fleet = DeployFleet(net, "a", "b", settings={"b": {"store__keep_files": "none"}})
        source = fleet.work / "large"
        source.write_bytes(os.urandom(int(6e6 * scale)))
        run("ip link set lo mtu 1500".split())
        run("tc qdisc add dev lo root tbf rate 2mbit burst 3000 limit 16000".split())
        fleet.push(fleet.target("app"), source, "--wait", 12 * scale,
                   timeout=20 * scale).expect("0 applied applied")
        run("tc qdisc del dev lo root".split())


def test_a_final_failure_is_not_retried_for_a_later_push(net):
    solo = Solo(net)
    job = solo.target("job", reload=f"[ ! -e {solo.root}/job ] || {solo.note('ran')}; false")
    release = Release(job, entry("f", ".", "1"), solo.key)
    solo.offer(release)
    solo.wait_error(release)
    solo.applies(solo.target("app"), "1")
    solo.first.stop_agent()
    solo.offer(Release(solo.target("app"), entry("f", ".", "2"), solo.key))
    solo.first.start_agent()
    wait_until(lambda: solo.read("app") == ["2"], 30, "it catches up")
    holds(lambda: solo.notes() == "ran", 2)
