"""The relay is bounded, and never keeps a seed from registering peers (R28)."""

import contextlib
import resource
import select
import socket
import struct
import time

import client
import pytest
from net import passed, wait_until
from relayed import ADDRESS, listen, start_seeds, tell

pytestmark = pytest.mark.slow


@pytest.fixture
def keep():
    with contextlib.ExitStack() as stack:
        yield stack.enter_context


def open_line(seed, keep, **fields):
    line = keep(listen(seed, **fields))
    assert line.recv()["verdict"] == "ok"
    return line


def calls(seed, keep, count):
    """A call rings for only 15 s. So the handshakes come first, and all but the last call are
    made at once."""
    conns, verdicts = [keep(client.Conn(seed.address)) for _ in range(count)], []
    for group in conns[:-1], conns[-1:]:
        for call in group:
            call.send_bytes(client.frame({"type": "Connect", "address": ADDRESS}))
        verdicts += [call.recv()["verdict"] for call in group]
    return verdicts


def splice(seed, keep, line):
    """Returns the sockets of the caller and of the member."""
    caller = keep(tell(seed, "Connect", address=ADDRESS))
    member = keep(tell(seed, "Accept", token=line.recv()["token"]))
    while caller.recv()["verdict"] != "ok":
        pass
    return caller.sock.raw, member.sock.raw


def test_a_line_has_at_most_64_unanswered_rings(net, keep):
    seed, = start_seeds(net, seed__handshake="10m")
    line = open_line(seed, keep)
    splice(seed, keep, line)
    assert calls(seed, keep, 65) == ["ringing"] * 64 + ["full"]


def test_a_late_listen_counts_as_distance_until_an_accept_is_quick(net, keep):
    def round_trip_ms():
        caller = keep(tell(seed, "Connect", address=ADDRESS))
        keep(tell(seed, "Accept", token=line.recv()["token"]))
        return caller.recv().fields.get("rtt_ms", 0)

    seed, = start_seeds(net, seed__handshake="10m")
    line = keep(client.Conn(seed.address))
    time.sleep(0.5)
    line.send_bytes(client.frame({"type": "Listen", "address": ADDRESS, "incarnation": 1,
                                  "timeout_ms": 60000}))
    assert line.recv()["verdict"] == "ok"
    assert round_trip_ms() >= 450
    wait_until(lambda: round_trip_ms() < 100)


@pytest.mark.parametrize("announced, allowed", [(3, 3), (2**32, 512)])
def test_a_member_may_announce_up_to_512_rings(net, keep, announced, allowed):
    seed, = start_seeds(net, seed__handshake="10m")
    open_line(seed, keep, rings=announced)
    assert calls(seed, keep, allowed + 1) == ["ringing"] * allowed + ["full"]


@pytest.mark.parametrize("limit", [resource.RLIMIT_NOFILE, resource.RLIMIT_NPROC])
def test_a_quarter_of_the_descriptors_and_threads_is_left(net, keep, limit):
    seed, = start_seeds(net, seed__handshake="10m")
    open_line(seed, keep)
    assert calls(seed, keep, 30) == ["ringing"] * 30
    with client.Conn(seed.address) as call:  # gets its thread first: the user may have many
        resource.prlimit(seed.pid, limit, (80, resource.prlimit(seed.pid, limit)[1]))
        call.send_bytes(client.frame({"type": "Connect", "address": ADDRESS}))
        assert call.recv()["verdict"] == "full"
    seed.kill()


def test_runs_that_contest_a_silent_line_are_limited(net, keep):
    seed, = start_seeds(net, seed__max_relayed=1)
    line = open_line(seed, keep)
    wait_until(passed(0.02))  # a line that opened in the same millisecond is not silent
    first = keep(listen(seed, incarnation=2))
    assert line.recv()["type"] == "Liveliness"
    assert keep(listen(seed, incarnation=3)).recv()["verdict"] == "full"
    assert first.recv()["verdict"] == "ok"


@pytest.mark.sanitize
def test_a_reset_ends_a_splice_and_a_half_close_does_not(net, keep):
    seed, = start_seeds(net)
    line = open_line(seed, keep)
    caller, member = splice(seed, keep, line)
    caller.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    caller.close()
    wait_until(lambda: seed.status()["relay_splices"] == 0, 10)  # an idle one ends after 15 s
    caller, member = splice(seed, keep, line)
    caller.shutdown(socket.SHUT_WR)
    assert member.recv(1) == b""
    member.sendall(b"x")
    assert caller.recv(1) == b"x"


def test_stalled_and_busy_splices_delay_no_registration(net, keep):
    seed, = start_seeds(net, seed__max_connections=4)
    line = open_line(seed, keep)
    for _ in range(3):
        stalled, _ = splice(seed, keep, line)
        while select.select([], [stalled], [], 0.2)[1]:
            stalled.send(bytes(65536))
    caller, member = splice(seed, keep, line)
    web = net.peer()

    def listed_while_busy():
        for _ in range(100):
            left = caller.send(bytes(65536))
            while left:
                left -= len(member.recv(left))
        return web.address in net.known()
    wait_until(listed_while_busy)
    assert seed.status()["relay_splices"] == 4
