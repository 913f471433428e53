"""A crowd of members is not evicted, and replayed handshakes hold few threads."""

import contextlib
import os
import signal
import socket

import client
import noise
import pytest
from net import freeze, wait_until
from relayed import machine, start_seeds

SLOTS, TRIALS = 4, 256
LIMITS = {"peer.max_connections": SLOTS, "liveness.handshake": "10m", "liveness.idle": "10m"}


@pytest.fixture
def keep():
    with contextlib.ExitStack() as stack:
        yield stack.enter_context


def open_office(net, relay):
    seed, = start_seeds(net, seed__handshake="10m", seed__idle="10m")
    office = machine(net, "office", relay, LIMITS)
    wait_until(lambda: client.request(seed.address, "Get Peer List")["count"] == 1)
    return seed, office, client.identity(office.address)[0]


def answers(conn):
    return conn.ask("Liveliness", nonce=7)["nonce"] == 7


def replay(address, keep, count):
    hello = noise.Handshake(client.membership.key, noise.TO_PEER).first()
    for _ in range(count):
        sock = keep(socket.create_connection(client.split_address(address), client.TIMEOUT))
        sock.sendall(hello)
        assert sock.recv(1)


def test_callers_keep_their_connections_between_frames(net, keep):
    _, office, address = open_office(net, "no")
    callers = [keep(client.Conn(address)) for _ in range(10 * SLOTS)]
    assert all(map(answers, callers))
    for _ in range(3 * SLOTS):
        keep(socket.create_connection(client.split_address(address)))
    wait_until(lambda: office.status()["rejected"]["evicted"] >= 2 * SLOTS)
    assert all(map(answers, callers))


def test_replays_hold_only_the_trial_seats_and_lock_nobody_out(net, keep):
    _, office, address = open_office(net, "no")
    member = keep(client.Conn(address))
    assert answers(member)
    replay(address, keep, TRIALS + SLOTS)
    assert office.status()["rejected"]["evicted"] == 0
    replay(address, keep, 20)
    wait_until(lambda: office.status()["rejected"]["evicted"] == 20)
    assert answers(member) and answers(keep(client.Conn(address)))


def test_rings_wait_and_their_callers_are_not_evicted(net, keep):
    seed, office, address = open_office(net, "yes")
    calls = [keep(client.Conn(seed.address)) for _ in range(150)]
    freeze(office.pid)  # so that all rings arrive at once
    for call in calls:
        call.send_bytes(client.frame({"type": "Connect", "address": address}))
    assert {call.recv()["verdict"] for call in calls} == {"ringing"}
    os.kill(office.pid, signal.SIGCONT)
    for call in calls:
        while call.recv()["verdict"] != "ok":
            pass
    for call in calls:
        inner = noise.Keyed(call.sock.raw, client.membership.key, noise.TO_PEER)
        assert answers(client.Conn(sock=inner))


def test_an_urgent_byte_is_part_of_the_handshake(net, keep):
    """Otherwise the handshake would seem to wait for the processor, and hold up all newcomers."""
    *_, address = open_office(net, "no")
    hello = noise.Handshake(client.membership.key, noise.TO_PEER).first()
    sock = keep(socket.create_connection(client.split_address(address), client.TIMEOUT))
    sock.sendall(hello, socket.MSG_OOB)
    assert sock.recv(1)
