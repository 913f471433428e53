"""Machines whose round trip to the servers exceeds the time limits for a LAN."""

import os
import re
import signal
import time

import bad_days_fleet
import pytest
from net import wait_until
from routers import all_answer, shops

pytestmark = [pytest.mark.slow, pytest.mark.hosts,
              pytest.mark.skipif(not os.access("/dev/net/tun", os.R_OK | os.W_OK),
                                 reason="needs /dev/net/tun")]


def test_slow_is_not_reported_as_absent_queued_or_dead(net):
    with shops(net, 1, 0) as (network, servers, _):
        servers[0].prepare("put", "greeting", "hello")
        edge = bad_days_fleet.HookedHost(net, network, len(servers), "edge")
        network.delay_line(edge.number, 550, loss_percent=0)
        edge.up()

        def has_value():
            done = edge.run("get", "greeting", "--wait=0")
            assert b"absent" not in done.stderr
            return done.stdout == b"hello"
        wait_until(has_value, 60)
        wait_until(lambda: edge.status()["machines"] == 4, 30)
        commands = [edge.command(*words) for words in (
            ["members", "--all"], ["send", "x"], ["put", "k", "1"],
            ["upload", "config.ini", "file", "--wait=40"])]
        assert [(c.wait(60), c.err()) for c in commands] == [(0, "")] * len(commands)
        assert commands[0].out().count(b"\n") == 4 and b"absent" not in commands[0].out()

        follower = servers[0].command("members", "--follow")
        wait_until(lambda: "following 4" in follower.err(), 30)
        edge.down()
        wait_until(lambda: b"edge" in follower.out(), 30)
        assert b"  left  edge" in follower.out()


def test_distance_adds_no_wait_for_those_who_cannot_answer(net):
    def seconds(*words):
        began = time.monotonic()
        assert edge.run(*words).returncode == 0
        return time.monotonic() - began
    with shops(net, 1, 0) as (network, servers, _):
        edge = bad_days_fleet.HookedHost(net, network, len(servers), "edge")
        network.delay_line(edge.number, 500, loss_percent=0)
        edge.up()
        wait_until(lambda: edge.status()["machines"] == 4, 60)
        for server in servers:
            server.down()
        wait_until(lambda: edge.status()["neighbors"] == 0, 30)
        wait_until(lambda: seconds("send", "x", "--wait=60") < 4, 40, "a quick send")
        for server in servers:
            server.seed.send_signal(signal.SIGSTOP)
        wait_until(lambda: seconds("members", "--all", "--wait=1") < 8, 40, "a quick list")
        for server in servers:
            server.seed.send_signal(signal.SIGCONT)


def test_a_laptop_notices_that_its_line_has_become_long(net):
    with shops(net, 1, 0) as (network, servers, _):
        laptop = bad_days_fleet.HookedHost(net, network, len(servers), "laptop")
        # As in a large network, it does not ask the seeds for more neighbors.
        laptop.configure({"liveness.interval": "1s", "peer.remember": "no",
                          "overlay.repair": "1h", "overlay.repair_max": "1h"})
        laptop.up()
        wait_until(lambda: all_answer(laptop, 4), 40)
        network.delay_line(laptop.number, 400, loss_percent=0)
        wait_until(lambda: not laptop.run("members", "--all").stderr, 30, "a complete list")


def test_a_trace_in_a_distant_shop_is_relayed_at_once(net):
    with shops(net, 1, 1) as (network, _, (till,)):
        network.delay_line(till.number, 20, loss_percent=0)
        till.up()
        wait_until(lambda: till.is_relayed() and all_answer(till, 4), 40)
        traced = till.run("trace", "x")
        assert (traced.returncode, traced.stderr) == (0, b"")
        assert re.match(rb"\d of \d peers have it.*\n\[febf:\S+ +0 hops", traced.stdout)
