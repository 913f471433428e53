"""A neighbor that was accepted and abuses it: it announces, asks and says what is useless, in
floods, or does not take what it wanted. It may waste its own link."""

import contextlib

import pytest
from net import ms, wait_until
from town import MIB, PATIENCE, Neighbor, Town, nowhere, said_by

import client
from client import SPREAD, frame, message

SEQ_MAX = (1 << 53) - 1
RANGES_MAX, RUNS_MAX = 800, 1000


def runs(n, *more):
    """Runs that nobody started, each followed by the numbers given."""
    return [[nowhere(), 1, *more] for _ in range(n)]


def pieces(n):
    """As many ranges of one run, with holes between them."""
    who = nowhere()
    return [[who, 1, 3 * i + 1, 3 * i + 2] for i in range(n)]


def flood(kind, n, **fields):
    return frame(message(kind, **fields)) * n


def forged(n, data="", flags=0):
    """Messages of as many runs."""
    return b"".join(said_by({"address": nowhere(), "incarnation": 1}, 1, data, flags)
                    for _ in range(n))


def one_run(n, seq=lambda i: i + 1, who=None):
    who = who or {"address": nowhere(), "incarnation": 1}
    return b"".join(said_by(who, seq(i), f"flood {i}") for i in range(n))


def named(address):
    return dict(zip(("address", "incarnation"), client.identity(address, PATIENCE)))


# By group and name: the bytes, made of the town they are for.
FLOODS = {
    "announcements": {
        "all there could ever be": lambda town: b"".join(
            flood("Have", 1, ranges=runs(RANGES_MAX, 1, SEQ_MAX), all=True) for _ in range(20)),
        "the same pieces": lambda town: flood("Have", 100, ranges=pieces(RANGES_MAX)),
        "other pieces": lambda town: b"".join(
            flood("Have", 1, ranges=pieces(RANGES_MAX)) for _ in range(20)),
        "the victim's own run": lambda town: flood(
            "Have", 500, ranges=[[*named(town.victim.address).values(), 1, SEQ_MAX]]),
        "the future of an honest run": lambda town: flood(
            "Have", 300, ranges=[[*town.mouth.who.values(), 1, 100000]]),
        "and then not found": lambda town: b"".join(
            flood("Have", 1, ranges=[run]) + flood("Not Found", 1, ranges=[run])
            for run in runs(200, 1, 5000)),
    },
    "questions": {
        "for everything": lambda town: b"".join(
            flood("getData", 1, ranges=[run], graft=True) for run in runs(1000, 1, SEQ_MAX)),
        "for 800 ranges": lambda town: flood("getData", 50, ranges=runs(RANGES_MAX, 1, SEQ_MAX)),
        "for an id": lambda town: flood("getData", 2000, id="0" * 32),
        "whether it lives": lambda town: flood("Liveliness", 5000, nonce=0),
        "to send unknown runs": lambda town: flood("Graft", 50, runs=runs(RUNS_MAX)),
        "to send an honest run, or not": lambda town: 1000 * (
            flood("Graft", 1, runs=[[*town.mouth.who.values()]], all=True) +
            flood("Prune", 1, runs=[[*town.mouth.who.values()]])),
        "of unknown types": lambda town: frame({"type": "Gossip", "x": [[{}]]}) * 2000,
        "that belong elsewhere": lambda town: flood("Get Peer List", 2000) + flood(
            "Peer List", 50, count=1000, peers=[nowhere() for _ in range(1000)]),
    },
    "messages": {
        "of 3,000 runs, for everybody": lambda town: forged(3000, flags=SPREAD),
        "of one run": lambda town: one_run(5000),
        "every other one": lambda town: one_run(1000, lambda i: 2 * i + 1),
        "the last one first": lambda town: one_run(1000, lambda i: i or SEQ_MAX),
        "one number, other texts": lambda town: one_run(2000, lambda i: 1),
        "the same again": lambda town: forged(1) * 5000,
        "in the victim's name": lambda town: one_run(1000, who=named(town.victim.address)),
        "the honest ones again": lambda town: b"".join(
            said_by(town.mouth.who, i + 1, text) for i, text in enumerate(town.said)) * 20,
        "larger than the store": lambda town: forged(20, "m" * MIB),
    },
}


@pytest.mark.sanitize
@pytest.mark.parametrize("group", FLOODS)
def test_a_flood_of_a_neighbor_wastes_its_own_link(net, group):
    town = Town(net, gossip__store_bytes="8M")

    def attack():
        link = Neighbor(town.victim.address)
        for name, make in FLOODS[group].items():
            try:
                link.send_bytes(make(town))
            except client.Ended:
                pytest.fail(f"the link was ended: {name}")
            link.ping(name)
    town.endure(attack, (64 if group == "messages" else 16) * MIB)
    assert not town.ear.heard.keys() - client.FIELDS, "what is unknown is not passed on"


@pytest.mark.sanitize
def test_who_never_reads_holds_up_nobody(net):
    """It could stay for an hour. 40 MB go past it, of which a bounded part waits for it."""
    town = Town(net, gossip__store_bytes="8M", gossip__max_outbox="1M")
    deaf = [Neighbor(town.victim.address, deaf=True) for _ in range(4)]

    def attack():
        for link in deaf:
            link.send("Graft", runs=[], all=True)
        source = Neighbor(town.victim.address)
        for _ in range(40):
            source.send_bytes(forged(20, "d" * 50000))
            source.ping()
    town.endure(attack, 24 * MIB)
    assert {link.who["address"] for link in deaf} <= town.victim.neighbors()


def test_a_frame_that_does_not_go_on_ends_the_link_and_a_slow_one_does_not(net):
    """What was begun has to come at slow_bytes in the slow time."""
    town = Town(net, gossip__slow=ms(2500), gossip__slow_bytes="1K")
    big = forged(1, "x" * MIB)

    def attack():
        steady, *stalled = (Neighbor(town.victim.address) for _ in range(4))
        for link, size in zip(stalled, (5, 5000, 50000)):
            link.send_bytes(big[:size])
        rest = iter(range(0, len(big), 512))

        def goes_on():
            at = next(rest)
            steady.send_bytes(big[at:at + 512])
            with contextlib.suppress(client.Ended):
                stalled[1].send_bytes(b" ")
            return all(link.over for link in stalled)
        wait_until(goes_on, what="those that stall are ended")
        for at in rest:
            steady.send_bytes(big[at:at + 512])
        steady.ping("the slow one has its link")
    town.endure(attack)
    assert town.rejected(town.victim, 3, "stalled")["stalled"] == 3
