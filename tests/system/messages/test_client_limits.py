"""No client locks out the others, and none costs more than its job needs."""

import contextlib
import http.client
import json
import re
import resource
import signal
import socket
from pathlib import Path

import client
import procfs
import pytest
from api_host import MESSAGES
from fixtures import preloaded
from net import PEER, SLOW, wait_until
from value_host import WITH_HOOK, Session, short_path, single

PLACES = 512
LIST = "/v1/values"


@pytest.fixture
def stack():
    with contextlib.ExitStack() as opened:
        yield opened


def with_descriptors(net, limit, **options):
    host = single(net, **options)
    host.put({"a": "1"})
    resource.prlimit(host.process.pid, resource.RLIMIT_NOFILE, (limit, limit))
    return host


# --- clients that stay; each function returns whether the daemon has let one do so ---


def follower(host, stack):
    reply = stack.enter_context(Session(host)).request(action="follow")
    host.refusal = reply.fields.get("reason")
    return reply["status"] == "ok"


def idler(host, stack):
    session = stack.enter_context(Session(host))
    assert session.request(action="get", keys="a")["status"] == "ok"
    try:
        session.sock.send(b"")
    except BrokenPipeError:
        return False
    return True


def guest(host, stack, **follow):
    sock = stack.enter_context(socket.socket(socket.AF_UNIX))
    sock.settimeout(30 * SLOW)
    with short_path(host.socket) as path:
        sock.connect(path)
    with contextlib.suppress(ConnectionError):
        sock.sendall(client.frame({"type": "Follow", "seeds": host.net.seeds[0], **follow}))
        return b"accepted" in sock.recv(4096)
    return False


def reader(host, stack):
    return guest(host, stack, receive=True, age=0)


def http_follower(host, stack):
    return stack.enter_context(host.request("GET", LIST + "?follow=yes")).status == 200


def http_reader(host, stack):
    return stack.enter_context(host.request("GET", MESSAGES)).status == 200


def fill(host, stack, kind):
    """Adds such clients until one cannot stay, and returns their number."""
    return next(count for count in range(PLACES + 1) if not kind(host, stack))


@pytest.mark.slow
@pytest.mark.parametrize("kind", [follower, idler, reader])
def test_clients_that_stay_have_places_of_their_own(net, stack, kind):
    host = with_descriptors(net, 4096 if kind != idler else 8192)
    with contextlib.ExitStack() as first:
        assert kind(host, first)
        assert fill(host, stack, kind) == PLACES - 1
        host.put({"a": "2"})
        assert host.values() == {"a": "2"}
        if kind == follower:
            host.fails(69, "too many followers: the daemon serves at most 512",
                       "--values", "--follow", "--wait", "1000")
    wait_until(lambda: kind(host, stack), what="the place is free again")


@pytest.mark.parametrize("kind, eighths", [(idler, 2), (follower, 5), (reader, 5), (guest, 6),
                                           (http_follower, 5), (http_reader, 5)])
def test_clients_that_stay_leave_descriptors_to_writers_and_hooks(net, stack, kind, eighths):
    host = with_descriptors(net, 256, **WITH_HOOK)
    host.wait_runs("a 1")
    assert fill(host, stack, kind) > 0
    wait_until(lambda: host.status()["fds"] <= 32 * eighths + 4)
    assert kind != follower or "limit of descriptors" in host.refusal
    assert kind == guest or guest(host, stack)
    host.put({"a": "2"})
    host.wait_runs("a 1", "a 2")


@pytest.mark.slow
def test_silent_clients_leave_descriptors_to_hooks_and_lose_their_places(net, stack):
    host = with_descriptors(net, 256, **WITH_HOOK)
    host.wait_runs("a 1")
    assert fill(host, stack, lambda *args: guest(*args, values=True)) > 0
    wait_until(lambda: host.status()["fds"] <= 32 * 7 + 4)
    assert host.call("PUT", LIST + "/a", "2")[0] == 200
    host.wait_runs("a 1", "a 2")
    wait_until(lambda: host.status()["fds"] <= 32 * 2 + 4)


def test_a_handle_without_a_place_connects_for_each_call(net, stack, seedpeer, monkeypatch):
    host = with_descriptors(net, 256)
    monkeypatch.chdir(host.directory)
    fill(host, stack, follower)
    with seedpeer.Peer({"wait": 60, "receive": "no"}) as peer:
        for data in b"2", b"3", bytes(65536):
            peer.put("a", data)
            assert peer.get("a") == data


# --- lists by HTTP ---


def body_of(host, query=""):
    with host.request("GET", LIST + query) as response:
        assert (response.status, response.getheader("Content-Type")) == (200, "application/json")
        assert response.getheader("Transfer-Encoding") is None
        return response.read()


@pytest.mark.sanitize
def test_a_list_has_the_lines_of_the_command(net):
    host = single(net)
    host.put({f"k.{i}": "é\n" * (i % 20) for i in range(5000)})
    host.put({"a": "last written", "k.7": "again"})
    host.succeeds("--delete", "k.8")
    for pattern, count in ("", 5000), ("k.*", 4999), ("a", 1), ("k.8", 0):
        lines = host.succeeds("--json", "--values", *pattern.split()).stdout.splitlines(True)
        assert len(lines) == count
        assert body_of(host, pattern and f"?key={pattern}") == (
            b'{"values":[' + b",".join(lines) + b"]}\n")


def with_large_table(net):
    """Its list of 24 MB does not fit into the buffers of a socket."""
    host = single(net)
    host.put({f"k.{i:03}": "x" * 60000 for i in range(400)})
    return host


def resident_mib(host):
    status = Path(f"/proc/{host.process.pid}/status").read_text()
    return int(re.search(r"VmRSS:\s+(\d+)", status)[1]) >> 10


@pytest.mark.slow
def test_lists_that_are_not_read_hold_no_copy_of_the_table(net, stack):
    host = with_large_table(net)
    before = resident_mib(host)
    for _ in range(20):
        assert stack.enter_context(host.request("GET", LIST)).read(11) == b'{"values":['
    assert resident_mib(host) - before < 48


@pytest.mark.slow
def test_a_list_omits_what_is_deleted_before_its_turn(net):
    host = with_large_table(net)
    with Session(host) as session, host.request("GET", LIST) as response:
        assert session.request(action="delete", keys="k.399", wait_ms=30000)["status"] == "ok"
        session.put("k.398", "new")
        rows = json.load(response)["values"]
    assert [row["key"] for row in rows] == [f"k.{i:03}" for i in range(399)]
    assert rows[-1]["data"] == "new"


@pytest.mark.slow
@pytest.mark.parametrize("killed", [False, True])
def test_a_list_that_a_stop_cuts_short_is_an_error(net, killed):
    host = with_large_table(net)
    with host.request("GET", LIST) as response:
        assert response.read(1) == b"{"
        (host.process.kill if killed else host.down)()
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            response.read()


@pytest.mark.slow
@pytest.mark.parametrize("cause", ["stop", "timeout"])
def test_a_cut_list_is_an_error_even_before_the_daemon_closes_the_socket(net, stack, cause):
    host = with_large_table(net)
    host.env.update(preloaded("pause_shim", net.directory), PAUSE_PORT=host.web.split(":")[-1])
    host.restart()
    stack.callback(host.process.send_signal, signal.SIGCONT)
    with host.request("GET", LIST) as response:
        assert response.read(1) == b"{"
        if cause == "stop":
            host.process.send_signal(signal.SIGTERM)
        wait_until(lambda: (host.directory / "paused").exists()
                   and procfs.states(host.process.pid) == {"T"})
        with pytest.raises(ConnectionError):
            response.read()
    stack.close()
    if cause == "stop":
        wait_until(lambda: not host.process.running())


# --- imports ---


def test_an_import_has_lines_of_up_to_1_mib(net):
    host = single(net)
    line = b'{"key":"a","data":"1"}'.ljust((1 << 20) - 1) + b"\n"
    host.fails(1, "nothing was imported: line 2: it is longer than 1 MiB", "--put", "--json",
               input=line + b" " + line)
    assert host.values() == {}
    host.succeeds("--put", "--json", input=line + b'\n{"key":"b","data":"2"}')
    assert host.values() == {"a": "1", "b": "2"}
    done = net.run(*host.prefix, "sh", "-c", 'exec "$0" --put --json </dev/zero', PEER)
    assert done.returncode == 1 and b"longer than 1 MiB" in done.stderr


def test_an_import_warns_once_of_a_ttl(net):
    host = single(net)
    for field, warnings in ('"ttl":"1s"', 1), ('"ttl_ms":5', 1), ('"ttl":null', 0):
        lines = "".join(f'{{"key":"{key}","data":"x",{field}}}\n' for key in "ab")
        done = host.succeeds("--put", "--json", input=f'{lines}{{"key":"c","data":"x"}}'.encode())
        assert done.stderr.count(b"values do not expire") == warnings
    assert host.values() == dict.fromkeys("abc", "x")
