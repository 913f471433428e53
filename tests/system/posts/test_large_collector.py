"""Large posts at a collector: gathering, resuming, each kind of handler, and memory."""

import base64
import json
import os
import socket
import time

import pytest
from file_posts import ReportHost
from net import wait_until
from post_batches import (OLDEST, PIECE, answer, batch, collected, deliver, large_pieces, offer,
                          stream)

KEY = "queries__post/readings"
TEXT = "".join(f"line {i}\n" for i in range(60000))  # more than a socket's buffer holds
PIECES = large_pieces(1, TEXT.encode())
MIB = 1 << 20


def start(net, script=None, shims=False, **settings):
    """Starts a collector whose handler is that script, or else the file `readings`."""
    net.start_seeds(1)
    host = ReportHost(net, "office", shims)
    (host.directory / "handler").write_text(script or "")
    host.set(**{KEY: "sh handler" if script else f"'file:{host.directory}/readings'", **settings})
    return host.up()


def send(host, pieces):
    return answer(stream(host, pieces))


def rests(host):
    return list(host.state.glob(".partial-*"))


@pytest.mark.sanitize
def test_a_large_post_resumes_after_a_kill_and_is_stored_once(net):
    host = start(net)
    lacking = len(TEXT) - 2 * PIECE
    assert send(host, PIECES[:2]) == (1, 0, lacking)
    host.process.kill()
    host.up()
    assert send(host, PIECES[:1]) == send(host, PIECES[-1:]) == (1, 0, lacking)
    assert collected(host) == []
    assert send(host, PIECES[2:]) == send(host, PIECES[:1]) == send(host, PIECES[-1:]) == (1, 1)
    assert send(host, large_pieces(1, b"early" * 20000, after=2)[:1]) == (1, 1)
    assert (collected(host), rests(host)) == ([TEXT], [])


def test_a_damaged_post_reaches_no_handler_and_starts_again(net):
    host = start(net)
    send(host, PIECES[:-1])
    with open(*rests(host), "r+b") as rest:
        rest.write(b"\0")
    assert "arrived damaged" in send(host, PIECES[-1:])
    assert send(host, PIECES[-1:]) == (1, 0, len(TEXT))
    assert send(host, PIECES) == (1, 1) and collected(host) == [TEXT]


def test_a_failing_handler_costs_one_piece_for_each_retry(net):
    host, data = start(net, "[ -e mended ] && cat >>readings"), os.urandom(3 * PIECE)
    pieces = large_pieces(1, data, after=5, flags=OLDEST)
    assert send(host, pieces).startswith("failed")
    assert send(host, pieces[:1]) == (1, 0, 1)  # only the last piece runs the handler
    (host.directory / "mended").touch()
    assert send(host, pieces[-1:]) == (1, 6)
    assert [base64.b64decode(text) for text in collected(host)] == [data]
    assert (collected(host, "after_gap"), rests(host)) == ([True], [])


def test_a_torn_line_of_a_large_post_is_removed(net):
    host = start(net)
    assert send(host, PIECES) == (1, 1)
    file = host.directory / "readings"
    file.write_bytes(file.read_bytes()[:-1])  # whole, but for its newline
    assert send(host, large_pieces(2, TEXT.encode())) == (2, 1)
    file.write_bytes(file.read_bytes()[:-9])
    assert deliver(host, 3, 0, b"x") == (3, 1) and collected(host) == [TEXT, "x"]


def test_pieces_leave_32_mib_of_the_disk_free(net):
    net.start_seeds(1)
    host = ReportHost(net, "office", **{KEY: "true"})
    host.up_on_tmpfs(36)
    assert "no room for a large post" in send(host, large_pieces(2, bytes(5 * MIB))[:1])
    assert "post/readings fails" in host.findings()
    assert send(host, PIECES) == (1, 1)


@pytest.fixture
def served(net):
    """Yields a collector, and the socket on which its handler listens."""
    path = net.directory / "handler.sock"
    with socket.socket(socket.AF_UNIX) as server:
        server.settimeout(60)
        server.bind(str(path))
        server.listen()
        yield start(net, **{KEY: f"'unix:{path}'"}), server


@pytest.mark.parametrize("answers_first", [False, True])
def test_a_socket_handler_gets_the_whole_post(served, answers_first):
    host, server = served
    ok = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
    conn = stream(host, PIECES)
    with server.accept()[0] as call, call.makefile("rb") as request:
        if answers_first:
            call.sendall(ok)
        else:
            time.sleep(1.5)  # a server that is busy before it reads
        while request.readline().strip():
            pass
        assert json.loads(request.readline())["data"] == TEXT
        if not answers_first:
            call.sendall(ok)
    assert answer(conn) == (1, 1)


def test_a_socket_handler_may_refuse_a_post_without_reading_it(served):
    host, server = served
    conn = stream(host, PIECES)
    with server.accept()[0] as call:
        call.sendall(b"HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n")
        assert answer(conn) == "failed: HTTP status 503\n"


@pytest.mark.slow
def test_hung_handlers_share_a_bound_on_memory_that_spares_small_posts(net):
    def begin(run, name):
        return stream(host, large_pieces(run, content, name=name))

    def hang(run, name):
        (host.directory / f"gate-{name}").touch()
        conn = begin(run, name)
        wait_until((host.directory / f"started-{name}").exists, 60)
        return conn

    script = "touch started-$1; while [ -e gate-$1 ]; do sleep 0.1; done; cat >/dev/null"
    host, content = start(net, script, shims=True, **{
        f"queries__post/{name}": f"sh handler {name}" for name in ("a", "b", "c", "d", "other")
    }), b"x" * 16 * MIB
    hung = [hang(run, name) for run, name in enumerate("abc", 1)]
    # With its time used up, a post that gets its turn but no memory is sent away.
    (host.directory / "gate-d").touch()
    small = offer(host, batch(7, 0, b"x", name="d"))
    wait_until((host.directory / "started-d").exists)
    unlucky = begin(4, "d")
    assert unlucky.recv()["type"] == "Ping"
    host.clock.set(uptime=27)
    (host.directory / "gate-d").unlink()
    assert answer(small) == (7, 1) and answer(unlucky).startswith("busy")
    (host.directory / "started-d").unlink()
    late = offer(host, large_pieces(4, content, name="d")[-1])
    assert late.recv()["type"] == "Ping"
    assert send(host, large_pieces(5, b"x" * 256 * 1024, name="other")) == (5, 1)
    # Pieces do not wait for their handler.
    assert send(host, large_pieces(6, content, name="a")[:2]) == (6, 0, len(content) - 2 * PIECE)
    assert not (host.directory / "started-d").exists()
    (host.directory / "gate-a").unlink()
    assert (answer(hung.pop(0)), answer(late)) == ((1, 1), (4, 1))
    # One more post fits. So two for one file must not wait for each other's memory.
    host.reload(**{"queries__post/log": f"'file:{host.directory}/shared.jsonl'"})
    with host.fault("hold.write", "shared.jsonl") as reached:
        waiting = [offer(host, batch(8, 0, b"x", name="log"))]
        reached()
        for run in 9, 10:
            waiting.append(begin(run, "log"))
            assert waiting[-1].recv()["type"] == "Ping"
    assert [answer(conn) for conn in waiting] == [(8, 1), (9, 1), (10, 1)]
    for name in "bc":
        (host.directory / f"gate-{name}").unlink()
    assert [answer(conn) for conn in hung] == [(2, 1), (3, 1)]
