"""The start of a machine behind a router, with default settings."""

import signal
import time

import bad_days_fleet
import pytest
from net import wait_until
from routers import all_answer, shops

pytestmark = [pytest.mark.slow, pytest.mark.hosts]


def test_the_first_read_is_current_although_the_router_has_to_be_discovered(net):
    with shops(net, 1, 1) as (network, servers, (till,)):
        servers[0].prepare("put", "price", "1")
        till.up()
        wait_until(lambda: till.get("price") == "1", 40)
        till.down()
        (till.state / "memory").unlink()
        servers[0].prepare("put", "price", "2")
        network.delay_line(till.number, 40, 0)
        till.up()
        done = till.run("get", "price", "--wait=30")
        assert (done.returncode, done.stdout, done.stderr) == (0, b"2", b"")


def test_the_first_read_awaits_slow_servers_once_a_seed_has_answered(net):
    with shops(net, 1, 0) as (network, servers, _):
        edge = bad_days_fleet.HookedHost(net, network, len(servers), "edge")
        edge.configure({"overlay.dial_timeout": "30s"})
        servers[0].prepare("put", "price", "1")
        edge.up()
        wait_until(lambda: edge.get("price") == "1", 40)
        edge.down()
        servers[0].prepare("put", "price", "2")
        for server in servers:
            server.process.send_signal(signal.SIGSTOP)
        edge.up()
        reader = edge.command("get", "price", "--wait=30")
        time.sleep(3.5)  # offline, it would answer after 3 s
        for server in servers:
            server.process.send_signal(signal.SIGCONT)
        assert (reader.wait(40), reader.out()) == (0, b"2")


def test_a_restart_is_relayed_at_once_and_direct_when_the_port_is_open(net):
    with shops(net, 1, 1) as (network, servers, (till,)):
        till.up()
        wait_until(till.is_relayed, 40)
        wait_until(lambda: "\ndialed " in till.file("state/memory"), 40, "it has a neighbor")
        till.down()
        servers[0].prepare("put", "price", "2")
        network.forward_port(till.number, till.port)
        for server in servers:
            server.seed.send_signal(signal.SIGSTOP)
        till.up()
        wait_until(lambda: till.get("price") == "2", 40)
        assert till.is_relayed()
        withdrawal = f"address={till.status()['address']} left"
        earlier = till.process.synced_log().count(withdrawal)
        for server in servers:
            server.seed.send_signal(signal.SIGCONT)
        wait_until(lambda: till.status()["address"] == till.address(), 60, "it is direct")
        wait_until(lambda: till.process.synced_log().count(withdrawal) > earlier)
        wait_until(lambda: all_answer(servers[0], 4), 30)
        wait_until(lambda: not any(s.seed.status()["relay_lines"] for s in servers), 30)
        wait_until(lambda: "relayed" not in till.file("state/memory"))


def test_calls_from_the_shop_itself_are_not_taken_for_an_open_port(net):
    with shops(net, 1, 1) as (_, _, (till,)):
        till.up()
        wait_until(lambda: "\nrelayed " in till.file("state/memory"), 40)
        till.down()
        till.up()
        earlier = till.process.synced_log().count("gave up this address")
        until = time.monotonic() + 7  # the seeds' four dials take a second each
        while time.monotonic() < until:
            till.run("doctor")
            till.run("query", "ping")
        assert till.is_relayed()
        assert till.process.synced_log().count("gave up this address") == earlier


def test_a_server_fetches_an_upload_from_a_machine_without_a_record(net):
    with shops(net, 1, 1) as (_, _, (laptop,)):
        laptop.configure({"peer.remember": "no"})
        laptop.up()
        wait_until(laptop.is_relayed, 40)
        wait_until(lambda: laptop.status()["neighbors"] >= 2, 40)
        (laptop.directory / "data").write_bytes(bytes(100000))
        done = laptop.run("upload", "data", "data", "--wait=6")  # others are asked after 8 s
        assert (done.returncode, done.stderr) == (0, b"")
