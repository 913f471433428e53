"""Strangers: what they say breaks the rules, they say nothing, they are too many, they never
read, they go at the worst moment. Each harms his own connection."""

import contextlib
from collections import Counter

import pytest
from frames import BREACHES, GOOD, head
from net import ms, wait_until
from town import PATIENCE, Neighbor, Town, said_by

import client
from client import Conn, frame, message

PLACES = 64  # of a peer by default; the seeds of these tests have as many
SPARE = 32  # threads and descriptors that a daemon has besides
ROUNDS = 5
LIFE = frame(GOOD)
NAMES = pytest.mark.parametrize("name", ["seed", "victim"])


def dial(daemon, first=b""):
    conn = Conn(daemon.address, timeout=PATIENCE)
    with contextlib.suppress(client.Ended):
        conn.send_bytes(first)
    return conn


def is_over(conn, more=b""):
    """Says more, without waiting, and looks whether the daemon has ended it."""
    conn.sock.setblocking(False)
    try:
        if more:
            conn.sock.send(more)
        return conn.sock.recv(1 << 16) == b""
    except BlockingIOError:
        return False
    except OSError:
        return True


def sizes(daemon):
    return daemon.threads(), daemon.fds()


def back_to(daemon, before, after):
    """Of what came ROUNDS times nothing is left. A few threads may wait for more work."""
    wait_until(lambda: all(now < then + ROUNDS for now, then in zip(sizes(daemon), before)),
               what=f"{daemon.name} has hardly more threads and descriptors than {before}: {after}")


def test_a_breach_ends_its_own_connection_and_is_logged(net):
    """At once: whoever waits for the rest of it would wait for an hour."""
    town = Town(net, seed__handshake="1h", liveness__handshake="1h")
    too_long = {"a byte more than a stranger may": head(client.STRANGER_MAX + 1)}

    def attack():
        for name, data in {**BREACHES, **too_long}.items():
            for daemon in town.daemons:
                with dial(daemon, data) as conn:
                    assert conn.ends(PATIENCE), f"{daemon.name} takes {name}"
        for name, data in BREACHES.items():
            link = Neighbor(town.victim.address)
            with contextlib.suppress(client.Ended):
                link.send_bytes(data)
            link.wait(lambda link=link: link.over, f"the end of a link after {name}")
            link.close()
    town.endure(attack)
    for daemon, times in (town.seed, 1), (town.victim, 2):
        counted = town.rejected(daemon, times * len(BREACHES) + 1)
        for reason in "malformed", "oversized", "version":
            assert counted[reason], reason
            daemon.wait_log(f"in  reject .* {reason}: ")


# --- silent, slow, too many --------------------------------------------------

UNKNOWN = frame({"type": "Gossip", "x": "y" * 480})
SILENT = {  # what they say first, and then on and on
    "nothing": (b"", b""),
    "half a header": (LIFE[:4], b""),
    "half a body": (LIFE[:20], b""),
    "a byte now and then": (head(500) + b"{", b" "),
    "unknown types": (UNKNOWN, UNKNOWN),
}


@NAMES
def test_who_never_says_anything_whole_is_cut_off(net, name):
    """An unknown type is no introduction either, and counted as such."""
    town = Town(net, seed__handshake=ms(2000), liveness__handshake=ms(2000))
    daemon = getattr(town, name)
    before = sizes(daemon)

    def attack():
        left = [(what, dial(daemon, SILENT[what][0])) for what in SILENT for _ in range(40)]

        def still_there():
            left[:] = [(what, conn) for what, conn in left if not is_over(conn, SILENT[what][1])]
            return Counter(what for what, _ in left)
        wait_until(lambda: not still_there(), what="all are cut off")
    town.endure(attack)
    assert town.rejected(daemon, 40 * (len(SILENT) - 1), "handshake", "evicted")
    assert town.rejected(daemon, 40, "unknown")
    back_to(daemon, before, "the silent")


@pytest.mark.sanitize
@NAMES
def test_a_crowd_at_the_door_shuts_out_nobody(net, name):
    """Silent ones and some that have asked something: all would stay for an hour, but they make
    way. Links do not."""
    town = Town(net, seed__max_connections=PLACES, seed__handshake="1h", seed__idle="1h",
                liveness__handshake="1h", liveness__idle="1h")
    daemon = getattr(town, name)
    crowd = []  # all of them hold on until the end
    town.endure(lambda: crowd.extend(dial(daemon, first) for first in (b"", LIFE)
                                     for _ in range(4 * PLACES)))
    wait_until(lambda: max(sizes(daemon)) <= PLACES + SPARE, what="places are limited")
    assert town.rejected(daemon, 6 * PLACES, "evicted")


# --- ends in every state -----------------------------------------------------

STRANGERS = {
    "connected": b"",
    "half a header said": LIFE[:5],
    "half a body said": LIFE[:20],
    "answers under way": frame(message("Get Peer List", want=1000)) * 1000,
}


def ask_for_much(link):
    link.send_bytes(b"".join(said_by(link.who, i + 1, "z" * 5000) for i in range(200)))
    link.send("getData", ranges=[[*link.who.values(), 1, 200]], graft=True)


NEIGHBORS = {
    "linked": lambda link: None,
    "half a Message said": lambda link: link.send_bytes(said_by(link.who, 1, "x" * 1000)[:500]),
    "a Bye said": lambda link: link.send("Bye", reason="rotate"),
    "messages under way": ask_for_much,
}


def half_close(conn):
    conn.finish()
    assert conn.ends(PATIENCE)
    conn.close()


ENDS = {"reset": Conn.reset, "end of stream": Conn.close, "half-close": half_close}


@pytest.mark.sanitize
@pytest.mark.parametrize("end", ENDS)
def test_a_connection_may_end_in_any_state(net, end):
    """Also the one on which a seed asks whether a peer lives."""
    town = Town(net)
    before = {daemon: sizes(daemon) for daemon in town.daemons}
    dialed = net.fake()
    dialed.answer = lambda link, got: ENDS[end](link)

    def attack():
        for _ in range(ROUNDS):
            for daemon in town.daemons:
                for first in STRANGERS.values():
                    ENDS[end](dial(daemon, first))
            for state, enter in NEIGHBORS.items():
                link = Neighbor(town.victim.address, deaf=True)
                enter(link)
                ENDS[end](link)
                wait_until(lambda: len(town.victim.neighbors()) == 2, what=f"no link: {state}")
            assert not dialed.register(town.seed.address, timeout=PATIENCE)["reachable"]
    town.endure(attack)
    for daemon in town.daemons:
        back_to(daemon, before[daemon], end)
