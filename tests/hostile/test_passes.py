"""A pass gives access to the notice, and to nothing else."""

import contextlib
import socket
import time

import client
import noise
import pytest
from net import SLOW, ms, wait_until
from passes import NOTICE_MAX, ask, call, fetch, notice, rest, save

pytestmark = pytest.mark.sanitize
KEY = noise.make_key()
PASS, LISTED = noise.pass_of(KEY), noise.pass_of(noise.make_key())
REQUEST = client.frame({"type": "Get Notice", "serial": 0})


def start(net, size=0, **settings):
    net.set_up(1, **settings)
    net.set_key(KEY)
    save(net, notice(1, LISTED, PASS, size=size))
    return net.seed(0)


def received(conn):
    """Counts the bytes up to the end of the connection, without decrypting them."""
    count = len(conn.sock.held)
    with contextlib.suppress(ConnectionResetError):
        while more := conn.sock.raw.recv(1 << 16):
            count += len(more)
    return count


def test_keys_and_passes_do_not_replace_each_other(net):
    seed, peer = start(net), net.peer(wait=True)
    forged = noise.Handshake(LISTED, noise.FOR_NOTICE).hello + noise.Handshake(
        noise.make_key(), noise.FOR_NOTICE).first()[16:]
    with socket.create_connection(client.split_address(seed.address), client.TIMEOUT) as sock:
        sock.sendall(forged)
        assert sock.recv(1) == b""
    for daemon, secret, role in [
            (seed, noise.make_key(), noise.FOR_NOTICE), (seed, KEY, noise.FOR_NOTICE),
            (seed, PASS, noise.TO_SEED), (seed, LISTED, noise.TO_SEED), (seed, PASS, 4),
            (peer, PASS, noise.FOR_NOTICE), (peer, KEY, noise.FOR_NOTICE),
            (peer, PASS, noise.TO_PEER)]:
        with pytest.raises(ConnectionError):
            call(daemon.address, secret, role)
    with client.Conn(seed.address) as member, pytest.raises(client.Ended):
        ask(member)
    wait_until(lambda: seed.status()["rejected"]["key"] == 6)


def test_other_frames_end_the_connection_without_an_answer(net):
    seed = start(net)
    who = {"address": "127.0.0.1:9", "incarnation": 1}
    frames = [{"type": "Get Peer List"}, {"type": "Look"}, {"type": "Liveliness", "nonce": 1},
              {"type": "Register", **who}, {"type": "Death", **who, "reason": "left"},
              {"type": "Listen", **who, "timeout_ms": 1000}, {"type": "Connect", **who},
              {"type": "Notice", "serial": 0, "length": 0}, {"type": "Novelty"}]
    for frame in frames:
        with call(seed.address, LISTED) as conn, pytest.raises(client.Ended):
            conn.send_bytes(client.frame(frame) + REQUEST)
            conn.recv()
    wait_until(lambda: seed.status()["rejected"]["unexpected"] == len(frames))
    status = seed.status()
    assert status["registers"] == status["lists"] == status["deaths"] == 0


@pytest.mark.parametrize("second", ["Get Notice", "Get Peer List"])
def test_a_second_request_gets_no_answer(net, second):
    seed = start(net)
    with call(seed.address, PASS) as conn:
        conn.send_bytes(REQUEST + client.frame({"type": second, "serial": 0}))
        assert conn.recv()["length"] == len(rest(conn))


def test_a_caller_with_a_pass_is_evicted_before_a_member(net):
    seed = start(net, NOTICE_MAX, seed__max_connections=4, seed__idle="100s")
    with contextlib.ExitStack() as stack:
        member = stack.enter_context(client.Conn(seed.address))
        member.ask("Liveliness", nonce=1)
        for _ in range(8):
            caller = stack.enter_context(call(seed.address, LISTED))
            assert ask(caller)["length"] == NOTICE_MAX
            time.sleep(0.03)  # the grace of a new connection
        assert member.ask("Liveliness", nonce=2)["nonce"] == 2
        wait_until(lambda: seed.status()["rejected"]["evicted"] >= 5)


def test_a_request_that_trickles_is_cut_off(net):
    seed = start(net, seed__handshake=ms(2000))
    with call(seed.address, PASS) as conn, pytest.raises(client.Ended):
        for byte in REQUEST:
            conn.send_bytes(bytes([byte]))
            time.sleep(0.1 * SLOW)
        conn.recv()


@pytest.mark.slow
def test_a_caller_that_stops_reading_is_dropped(net):
    seed = start(net, NOTICE_MAX)
    with call(seed.address, PASS) as conn:
        conn.send_bytes(REQUEST)
        seed.wait_log(r"out Notice .*: timed out", 80)
        assert received(conn) < NOTICE_MAX


@pytest.mark.slow
def test_a_slow_reader_gets_the_version_that_it_began_with(net):
    seed = start(net, NOTICE_MAX, seed__idle=ms(500))
    with call(seed.address, PASS) as conn:
        assert ask(conn)["length"] == NOTICE_MAX
        save(net, content := notice(2, LISTED, PASS))
        assert fetch(seed.address, PASS) == (2, content)
        count = len(conn.held) + len(conn.sock.plain)
        for _ in range(170):  # longer than the timeouts of requests
            time.sleep(0.1)
            count += len(conn.sock.raw.recv(1 << 14))
        assert count + received(conn) > NOTICE_MAX
    seed.wait_log(rf"out Notice .*serial 1, {NOTICE_MAX} bytes: sent")
