"""What people see of machines that are relayed, or that cannot be dialed."""

import signal

import pytest
from machine_helpers import gather, machine, ping, rows, verdicts
from net import PEER, free_port, wait_until
from rollout_helpers import Command


@pytest.fixture
def server(net):
    net.set_key(net.run(PEER, "genkey").stdout.decode().strip())
    net.start_seeds(1)
    return gather(net, machine(net, "server"))[0]


def text(host, *options):
    return host.run(*options).stdout.decode()


def wrong(host, *options):
    return [f"{r['about']}: {r['text']}; {r.get('cure')}"
            for r in rows(host.run("doctor", "--json", *options)) if r["finding"] == "wrong"]


def test_a_relayed_machine_is_shown_by_its_name(net, server):
    shop = machine(net, "shop", store__use_relay="yes")
    assert "offers to relay" in text(shop, "doctor")
    shop.up().wait_status(relayed=1, relay_lines=1)
    server.wait_status(relayed=0, relay_lines=0, neighbors=1)
    wait_until(lambda: ping(server, "--all") == (0, ["server ok", "shop ok"]), 20)
    for command in (["members"], ["query", "ping"]):
        places = dict(line.split()[:2] for line in text(server, *command).splitlines())
        assert places == {"server": server.listen, "shop": "relayed"}
        marks = {r["name"]: r.get("relayed") for r in rows(server.run(*command, "--json"))}
        assert marks == {"server": None, "shop": True}
    assert "relayed" in text(server, "to", "peers")
    assert r'"shop\nrelayed"' in text(server, "map")
    assert "has a line to the relayed daemon" in text(shop, "doctor")
    assert ["leave it out" in text(host, "doctor") for host in (shop, server)] == [True, False]
    assert wrong(shop) == wrong(server) == []


@pytest.mark.slow
@pytest.mark.parametrize("limit, finding", [(0, "does not relay"), (1, "has no usable line")])
def test_doctor_names_a_seed_without_a_line(net, limit, finding):
    net.set_key(net.run(PEER, "genkey").stdout.decode().strip())
    net.start_seeds(1, seed__max_relayed=limit)
    machine(net, "first", store__use_relay="yes").up(wait=False).wait_status(relay_lines=limit)
    shop = machine(net, "shop", store__use_relay="yes").up(wait=False)
    shop.wait_status(relayed=1, relay_lines=0)
    assert any(line.startswith("seed ") and finding in line for line in wrong(shop))


@pytest.mark.slow
def test_a_neighbor_that_cannot_be_dialed_is_absent_only_when_it_is_off(net, server):
    closed = f"{net.host}:{free_port(net.host)}"
    device = machine(net, "device", peer__advertise=closed).up(wait=False)
    server.wait_status(neighbors=1, machines=2)
    wait_until(lambda: "unreachable" in text(server, "members", "--all"), 20)
    for command in (["query", "ping"], ["--applied"], ["send", "x", "--confirm", "--wait", "5"]):
        done = server.run(*command, "--all", "--json")
        assert done.returncode == 1 and "device unreachable" in verdicts(done)[1]
        assert b"relay = yes" in done.stderr
    for host in server, device:
        assert any(closed in line and "relay = yes" in line for line in wrong(host))
    device.down()
    server.wait_status(neighbors=0)
    assert ping(server, "--all") == (1, ["device absent", "server ok"])
    assert wrong(server) == []


def undialable(net, server, address):
    device = machine(net, "device", peer__advertise=address).up(wait=False)
    wait_until(lambda: "unreachable" in text(server, "members", "--all"), 20)
    return device


@pytest.mark.slow
def test_a_neighbor_that_cannot_be_dialed_stops_no_batch_and_is_awaited(net, server):
    device = undialable(net, server, f"{net.host}:{free_port(net.host)}")
    assert ping(server, "--all", "--batch=1") == (1, ["device unreachable", "server ok"])
    asked = Command(server, True, "put", "k", "1", "--confirm", "--all", "--json", "--wait=1m")
    wait_until(asked.rows, 30, "the round has begun")
    device.restart(peer__advertise=device.listen)
    assert asked.end() == (0, ["device ok", "server ok"])
    assert "dialed" not in asked.process.err()


@pytest.mark.slow
@pytest.mark.parametrize("listed", [False, True])
def test_no_machine_confirms_for_the_previous_owner_of_its_address(net, server, listed):
    other = machine(net, "other")
    if listed:
        device, = gather(net, machine(net, "device"), machines=2)
        other.configure({"peer.listen": device.listen})
        device.process.send_signal(signal.SIGSTOP)
    else:
        device = undialable(net, server, other.listen)
    asked = Command(server, True, "put", "k", "1", "--confirm", "--all", "--json", "--wait=15")
    wait_until(asked.rows, 30, "the round has begun")
    device.process.kill()
    other.up(wait=False)
    assert asked.end() == (1, ["device unreachable", "server ok"])
