"""A seed that gets false requests from strangers, and a peer that gets false seed replies."""

import random
from concurrent.futures import ThreadPoolExecutor

import hosts
import pytest
from frames import BREACHES
from net import ms, wait_until
from town import PATIENCE, Town, nowhere

import client
from client import Conn, frame, message


def ask_all(seed, requests):
    """Sends requests on four connections at once and returns the answers."""
    def run(part):
        with Conn(seed.address, timeout=PATIENCE) as conn:
            for at in range(0, len(part), 50):
                conn.send_bytes(b"".join(part[at:at + 50]))
                yield from [conn.recv() for _ in part[at:at + 50]]
    with ThreadPoolExecutor(4) as pool:
        parts = pool.map(lambda i: list(run(requests[i::4])), range(4))
        return [answer for part in parts for answer in part]


def register(who, **more):
    return frame(message("Register", **who, **more))


def death(who, **more):
    return frame(message("Death", **who, **more))


def forged(peers, n, rng):
    """False death reports for live peers, with every reason, false leases and reporters."""
    return [death({**rng.choice(peers).who, **rng.choice(({}, {"incarnation": 0}))},
                  reason=rng.choice(("left", "silent", "reset", "refused")),
                  reporter=rng.choice((None, nowhere())),
                  lease=rng.choice((None, "f" * 32, f"{rng.getrandbits(128):032x}")))
            for _ in range(n)]


@pytest.mark.sanitize
def test_a_flood_of_lies_removes_nobody_from_the_list(net):
    town = Town(net)
    peers = [net.fake() for _ in range(30)]
    for peer in peers:
        assert peer.register(town.seed.address, timeout=PATIENCE)["reachable"]
    floods = {
        "forged Deaths": (forged(peers, 5000, random.Random(1)),
                          {"verifying", "alive", "busy", "unknown"}),
        "Deaths of nobody": ([death({"address": nowhere(), "incarnation": 1}, reason="silent")
                              for _ in range(2000)], {"unknown"}),
        "others registered again": ([register(peer.who) for peer in peers] * 50, {client.NO_LEASE}),
        "addresses at which nobody listens": (
            [register({"address": nowhere(), "incarnation": 1}) for _ in range(1000)],
            {client.NO_LEASE}),
    }

    def attack():
        for name, (requests, allowed) in floods.items():
            answers = ask_all(town.seed, requests)
            assert {got.fields.get("verdict") or got["lease"] for got in answers} <= allowed, name
    town.endure(attack)
    everybody = {peer.address for peer in peers} | {town.victim.address}
    wait_until(lambda: net.listed(0) == everybody, what="all who live are listed, and nobody else")


@pytest.mark.sanitize
def test_peers_that_hang_hold_up_no_others(net):
    """The seed probes them, with a timeout of an hour."""
    town = Town(net, seed__dial_back="1h", seed__verify_reply="1h", seed__max_verify=4)
    hung = [net.fake() for _ in range(20)]
    for peer in hung:
        peer.register(town.seed.address, timeout=PATIENCE)
        peer.mute = True
    waiting = []

    def attack():
        verdicts = {got["verdict"] for got in
                    ask_all(town.seed, [death(peer.who, reason="silent") for peer in hung] * 20)}
        assert verdicts == {"verifying"}
        for born in range(1, 101):
            waiting.append(Conn(town.seed.address))
            waiting[-1].send("Register", address=hung[0].address, incarnation=1 << 50 | born)
    town.endure(attack)
    honest = net.fake()
    assert honest.register(town.seed.address, timeout=PATIENCE)["reachable"]
    assert honest.address in net.listed(0)


def liars(net):
    """Seeds that break the protocol, each in its own way, and one that names 50 peers which
    accept and never answer."""
    answers = [*BREACHES.values(), b"", frame(message("Bye", reason="slow")),
               frame({"type": "Gossip"}) * 1000, frame(message("Peer List", count=1, peers=[]))]
    for data in answers:
        liar = net.fake()
        liar.answer = lambda link, got, data=data: (link.send_bytes(data), link.finish())
        yield liar
    hung = [net.fake() for _ in range(50)]
    for peer in hung:
        peer.mute = True
    liar = net.fake()
    liar.answer = lambda link, got: link.send(
        "Peer List", count=50, peers=random.sample([peer.address for peer in hung], 32),
        you=liar.address, reachable=True, period_ms=60000, lease=client.NO_LEASE)
    yield liar


def test_a_peer_finds_the_honest_among_seeds_that_lie(net):
    town = Town(net)
    seeds = [town.seed.address, *(liar.address for liar in liars(net))]
    config = net.directory / "liars.ini"
    config.write_text("[seeds]\n" + "".join(f"s{i} = {at}\n" for i, at in enumerate(seeds)))
    threads = []

    def attack():
        peer = net.peer("-c", str(config), wait="answers", settings={
            "overlay.dial_timeout": ms(300), "overlay.repair": ms(100),
            "overlay.repair_max": ms(200)})

        def found():
            threads.append(peer.threads())
            return town.victim.address in peer.neighbors()
        wait_until(found, 90, "it finds the honest peer")
    town.endure(attack)
    assert max(threads) < 64


@pytest.mark.hosts
def test_one_host_gets_so_many_places_and_entries(net):
    """Loopback has no such limits, so the daemons are on a host of their own."""
    if why := hosts.why_not():
        pytest.skip(why)
    with hosts.Hosts(1):
        net.host = hosts.ROUTER
        town = Town(net, security__insecure="yes", peer__max_per_source=8, seed__max_per_source=8,
                    seed__max_per_host=5, overlay__max_per_host=15)
        crowd = []
        town.endure(lambda: crowd.extend(Conn(daemon.address) for _ in range(40)
                                         for daemon in town.daemons))
        for daemon in town.daemons:
            assert town.rejected(daemon, 30, "source", "evicted")
        answers = [net.fake().register(town.seed.address, timeout=PATIENCE) for _ in range(10)]
        assert sum(got["reachable"] for got in answers) == 4, "the victim is listed, too"
        assert town.rejected(town.seed, 6, "full")["full"] == 6
        assert town.victim.address in net.listed(0)
        assert net.close() == []
