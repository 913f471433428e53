"""A machine whose round trip to the servers exceeds every fixed limit of a second."""

import os

import bad_days_fleet
import pytest
from net import wait_until
from routers import shops

pytestmark = [pytest.mark.slow, pytest.mark.hosts]


def test_slow_is_not_reported_as_absent_queued_or_dead(net):
    if not os.access("/dev/net/tun", os.R_OK | os.W_OK):
        pytest.skip("needs /dev/net/tun")
    with shops(net, 1, 0) as (network, servers, _):
        servers[0].prepare("put", "greeting", "hello")
        edge = bad_days_fleet.Machine(net, network, len(servers), "edge")
        network.delay_line(edge.number, 550, loss_percent=0)
        edge.up()

        def has_value():
            done = edge.run("get", "greeting", "--wait=0")
            assert b"absent" not in done.stderr
            return done.stdout == b"hello"
        wait_until(has_value, 60)
        wait_until(lambda: edge.status()["machines"] == 4, 30)
        commands = [edge.command(*words) for words in (
            ["members", "--all"], ["send", "x"], ["put", "k", "1"])]
        assert [(c.wait(60), c.err()) for c in commands] == [(0, "")] * len(commands)
        assert commands[0].out().count(b"\n") == 4 and b"absent" not in commands[0].out()

        follower = servers[0].command("members", "--follow")
        wait_until(lambda: "following 4" in follower.err(), 30)
        edge.down()
        wait_until(lambda: b"edge" in follower.out(), 30)
        assert b"  left  edge" in follower.out()
