"""The map of a network in which some daemons are of a release."""

import contextlib
import json
import urllib.request

import hosts
import pytest
from net import PEER, free_port, wait_until
from releases import NEW, OLD, only


@pytest.mark.parametrize("keyed", [False, True], ids=["plain", "with-keys"])
def test_old_daemons_are_in_the_map(net, releases, released, keyed):
    net.set_up(2)
    if keyed:
        net.set_key(releases.run(OLD, "peer", "--genkey").stdout.decode().strip())
    releases.seed(OLD, 0)
    releases.seed(NEW, 1)
    peers = {version: [releases.peer(version) for _ in range(2)] for version in (OLD, NEW)}
    everybody = peers[OLD] + peers[NEW]
    net.wait_connected(everybody, 30)
    wait_until(lambda: all(len(known) == 4 for known in net.lists()), 30, "both seeds list all")

    def complete():
        done = releases.run(NEW, "peer", "-c", str(net.config), *net.options({}), "--map", "--json")
        picture = json.loads(done.stdout)
        addresses = [peer["a"] for peer in picture["peers"]]
        links = {peer["a"]: {addresses[i] for i in peer["links"]} for peer in picture["peers"]}
        return links == net.edges(everybody) and picture
    picture = wait_until(complete, what="the map is what the peers say themselves")
    assert all(seed["up"] and seed["count"] == 4 for seed in picture["seeds"])
    old = {peer["a"] for peer in picture["peers"] if "version" not in peer}
    traced = net.run(PEER, "-c", str(net.config), *net.options({}), "--trace", input=b"hello\n")
    if released.name == "0.1.0":
        assert old == {p.address for p in peers[OLD]}
        assert b"3 of 5 peers have it; 2 of an older version cannot tell" in traced.stdout
    else:
        assert old == set()
        assert b"5 of 5 peers have it" in traced.stdout


@pytest.mark.hosts
@only("0.1.0")
def test_the_check_of_an_address_does_not_need_look(net, releases):
    """Callers with a key check who answers, except on loopback."""
    if reason := hosts.why_not():
        pytest.skip(reason)
    with hosts.Hosts(1), contextlib.closing(net):
        net.host = hosts.ROUTER
        net.set_up(1)
        net.set_key(releases.run(OLD, "peer", "--genkey").stdout.decode().strip())
        releases.seed(NEW, 0)
        releases.peer(OLD)
        wait_until(lambda: all(net.lists()), what="it is listed")
        done = releases.run(NEW, "peer", "-c", str(net.config), *net.options({}), "--map", "--json")
        assert [peer["up"] for peer in json.loads(done.stdout)["peers"]] == [True]


@only("0.1.0")
def test_who_keeps_looking_fills_no_old_log(net, releases):
    """An old daemon counts and logs each Look as something it cannot read."""
    net.set_up(1)
    at = f"127.0.0.1:{free_port('127.0.0.1')}"
    old = [releases.seed(OLD, 0), releases.peer(OLD, wait=True)]
    new = releases.peer(NEW, settings={"http.listen": at, "http.page": "look"})
    net.wait_connected([old[1], new])
    rounds = set()

    def looked_often():
        with urllib.request.urlopen(f"http://{at}/map") as answer:
            picture = json.load(answer)
        up = [peer for peer in picture.get("peers", ()) if peer["up"] and peer["a"] != new.address]
        rounds.update(peer["rtt_us"] for peer in up)
        return len(rounds) > 3
    wait_until(looked_often, what="several rounds")
    assert [daemon.status()["rejected"]["unknown"] for daemon in old] == [1, 1]
