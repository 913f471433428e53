"""Releases reach machines that are slow, were off, or have other tags or clocks."""

import os
import signal
import subprocess
import sys
import time

import pytest
from deploy_fleet import SHORT_WAIT, DeployFleet
from deploy_operator import signal_family
from deploy_solo import Release, Solo, entry, snapshot
from hosts import Hosts, run
from late import stretch
from net import SLOW, wait_until

pytestmark = pytest.mark.slow


def test_trees_with_outside_links_arrive_equal(net):
    solo = Solo(net)
    source = solo.work / "tree"
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", source], check=True)
    (source / "enabled").symlink_to("../available/site")
    subprocess.run(["chmod", "-R", "go-w", source], check=True)
    assert "outside_links = yes" in solo.push(solo.target("app"), source).expect("2").stderr
    solo.applies(solo.target("app", outside_links="yes"), source)
    assert snapshot(solo.app) == snapshot(source)


def test_a_returning_machine_keeps_the_order_and_retries_after_a_change(net):
    solo = Solo(net)
    solo.first.stop_agent()
    for name in "bca":
        health = f"test -e {solo.root}/a" if name == "b" else "true"
        target = solo.target(name, prepare=solo.note(name), reload=health)
        solo.offer(Release(target, entry("f", ".", "1"), solo.key))
    solo.first.start_agent()
    solo.wait_status("0 applied applied applied")
    assert solo.notes() == "b c a b"


@pytest.mark.hosts
def test_groups_of_machines_share_a_name(net):
    fleet = DeployFleet(net, "a", "b",
                        settings={name: {"peer__tags": f"env={name}"} for name in "ab"})
    fleet.push(fleet.target("app", check="false"), fleet.source("0")).expect("1 failed skipped")
    fleet.push(fleet.target("app", tags="env=b"), fleet.source("1")).expect("0 applied")
    fleet.status().expect("0 applied")
    fleet.push(fleet.target("app", tags="env=a"), fleet.source("2")).expect("0 applied")
    fleet.status().expect("0 applied applied")
    assert len(fleet.first.stored("content")) == 2


def test_a_push_deletes_a_release_from_the_future(net):
    solo = Solo(net)
    target = solo.target("app")
    solo.offer(Release(target, entry("f", ".", "1"), solo.key, int(time.time() + 9999) * 10**6))
    serial = solo.applies(target, "2")["serial"]
    assert list(solo.first.stored("release")) == [f"app.{serial}"]


@pytest.mark.hosts
def test_a_machine_whose_clock_is_ahead_signs_nothing(net, clock):
    fleet = DeployFleet(net, "a", "b")
    a = fleet.first
    a.down()
    clock(86400)
    a.env = clock.env
    a.up()
    wait_until(lambda: a.ask("status")[0]["clock_ahead_ms"], 30, "it compares the clocks")
    assert "ahead of all" in fleet.push(fleet.target("app"), fleet.source("1")).expect("1").stderr


@pytest.mark.hosts
def test_a_slow_download_extends_the_wait_and_outlives_a_push(net):
    with Hosts(1):
        fleet = DeployFleet(net, "a", "b", "c", settings={"b": {"store__keep_files": "none"}})
        target, source = fleet.target("app"), fleet.work / "large"
        source.write_bytes(os.urandom(int(6e6 * SLOW * stretch())))
        assert fleet.first.run("upload", str(source), "--confirm").returncode == 0
        signal_family(fleet.hosts[1].agent.pid, signal.SIGSTOP)
        try:
            fleet.push(target, source, "--machine=b", "--wait", SHORT_WAIT).expect("1 no-answer")
        finally:
            signal_family(fleet.hosts[1].agent.pid, signal.SIGCONT)
        run("ip link set lo mtu 1500".split())
        run("tc qdisc add dev lo root tbf rate 2mbit burst 3000 limit 16000".split())
        assert [text[:7] for text in fleet.first.stored("release").values()] == ["trial \n"]
        assert fleet.first.stored("content")
        fleet.push(target, source, "--machine=b", "--wait", 12 * SLOW * stretch()).expect(
            "0 applied")
        assert not fleet.first.stored("content")
        run("tc qdisc del dev lo root".split())
