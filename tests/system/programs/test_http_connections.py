"""Which HTTP connections stay open, and how soon closed streams free their slots."""

import contextlib
import http.client
import socket
from pathlib import Path

import procfs
import pytest
from api_host import AUTH, MESSAGES, TOKEN, ApiHost, EventStream, alone
from net import SLOW, holds, wait_until

VALUES = "/v1/values?follow=yes"


def post(link, headers):
    link.request("POST", MESSAGES, "x", {**AUTH, **headers})
    with link.getresponse() as response:
        assert response.status == 200 and b'"seq"' in response.read()
        return not response.will_close


@pytest.fixture
def api(net):
    return alone(net)


@pytest.fixture
def link(api):
    with contextlib.closing(http.client.HTTPConnection(api.web, timeout=30 * SLOW)) as connection:
        yield connection


def test_a_connection_stays_open_only_on_request(link):
    assert not any(post(link, {}) for _ in range(10))
    assert post(link, {"Connection": "Keep-Alive"})
    first = link.sock
    assert post(link, {"Connection": "keep-alive, TE"}) and link.sock is first
    assert not post(link, {})
    assert not post(link, {"Connection": "close"})


def test_values_share_a_connection_until_an_answer_has_no_length(link):
    def call(method, path, body=None):
        link.request(method, path, body, {**AUTH, "Connection": "keep-alive"})
        with link.getresponse() as response:
            assert response.status == 200
            return response.read(), not response.will_close

    assert call("PUT", "/v1/values/key", "one")[1]
    first = link.sock
    assert call("HEAD", "/v1/values/key") == (b"", True)
    assert call("GET", "/v1/values/key") == (b"one", True)
    assert call("DELETE", "/v1/values/key")[1]
    assert call("GET", "/v1/values") == (b'{"values":[]}\n', True)
    for i in range(20):
        assert call("PUT", f"/v1/values/large{i}", "x" * 60000)[1]
    assert link.sock is first
    listed, kept = call("GET", "/v1/values")
    assert listed.count(b'"large') == 20 and not kept


@pytest.mark.slow
def test_a_kept_connection_outlasts_the_idle_timeout(api, link):
    assert post(link, {"Connection": "keep-alive"})
    first = link.sock
    holds(api.is_healthy, 9)
    assert post(link, {"Connection": "keep-alive, TE"}) and link.sock is first


def test_a_pooling_library_keeps_its_connection_only_in_a_burst(api, link):
    agent = {"User-Agent": "pool"}
    assert not post(link, agent)
    wait_until(lambda: post(link, agent) or post(link, agent))
    holds(api.is_healthy, 0.3)
    assert not post(link, agent)
    assert not any(post(link, {**agent, "Connection": "close"}) for _ in range(5))


def test_only_posts_make_a_burst(api, link):
    agent = {"User-Agent": "poller"}
    api.call("PUT", "/v1/values/key", "one")
    assert not post(link, agent)
    for _ in range(5):
        api.post("x")
        link.request("GET", "/v1/values/key", None, {**AUTH, **agent})
        with link.getresponse() as response:
            assert response.read() == b"one" and response.will_close


@pytest.mark.parametrize("path, token, status", [
    ("/v1/values", {}, 401), ("/v1/values/none", AUTH, 404), ("/healthz", {}, 200),
    (MESSAGES, AUTH, 200)])
def test_errors_pages_and_streams_end_a_kept_connection(link, path, token, status):
    assert post(link, {"Connection": "keep-alive"})
    link.request("GET", path, None, {**token, "Connection": "keep-alive"})
    with link.getresponse() as response:
        assert (response.status, response.getheader("Connection")) == (status, "close")


@pytest.mark.parametrize("header", ["User-Agent: script", "Accept-Encoding: identity"])
def test_a_script_can_read_to_the_end(api, header):
    request = (f"POST {MESSAGES} HTTP/1.1\r\nHost: {api.web}\r\n{header}\r\n"
               f"Authorization: Bearer {TOKEN}\r\nContent-Length: 1\r\n\r\nx")
    for _ in range(5):
        with socket.create_connection(api.web.rsplit(":", 1), 30) as script:
            script.sendall(request.encode())
            assert b"Connection: close" in script.makefile("rb").read()


@pytest.mark.slow
def test_a_script_that_asks_for_keep_alive_reaches_the_end(api):
    request = (f"POST {MESSAGES} HTTP/1.1\r\nHost: {api.web}\r\nConnection: keep-alive\r\n"
               f"Authorization: Bearer {TOKEN}\r\nContent-Length: 1\r\n\r\nx")
    with socket.create_connection(api.web.rsplit(":", 1), 30) as script:
        script.sendall(request.encode())
        assert b'"seq"' in script.makefile("rb").read()


def test_kept_connections_are_limited(api):
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(contextlib.closing(http.client.HTTPConnection(api.web)))
                 for _ in range(130)]
        assert sum(post(link, {"Connection": "keep-alive"}) for link in links) == 128
        assert api.is_healthy()


def test_closed_streams_free_their_slots_at_once(api):
    for _ in range(700):
        with api.stream("?catch_up=no"):
            pass


@contextlib.contextmanager
def idle_stream(api, path, half_closed=False):
    """Yields a stream that has caught up, and its socket."""
    with socket.create_connection(api.web.rsplit(":", 1), 30 * SLOW) as sock:
        sock.sendall(f"GET {path} HTTP/1.1\r\nHost: {api.web}\r\n"
                     f"Authorization: Bearer {TOKEN}\r\n\r\n".encode())
        if half_closed:
            sock.shutdown(socket.SHUT_WR)
        with http.client.HTTPResponse(sock) as response:
            response.begin()
            stream = EventStream(response)
            assert stream.event() == {}
            yield stream, sock


def server_socket(api, sock):
    """Returns a function that tells whether the daemon still has its end of the connection.
    Only root can see the descriptors of a daemon that has a key."""
    ports = [f"{address[1]:04X}" for address in (sock.getpeername(), sock.getsockname())]
    rows = map(str.split, Path("/proc/net/tcp").read_text().splitlines())
    inode = next(row[9] for row in rows if [end[-4:] for end in row[1:3]] == ports)
    pid, name = api.process.pid, f"socket:[{inode}]"
    fd = next(fd for fd, target in procfs.descriptors(pid).items() if target == name)
    return lambda: procfs.link(pid, f"fd/{fd}") == name


@pytest.mark.sanitize
def test_a_half_closed_client_keeps_its_streams(api):
    with idle_stream(api, MESSAGES, half_closed=True) as (messages, _), \
            idle_stream(api, VALUES) as (values, sock):
        sock.shutdown(socket.SHUT_WR)
        assert b": probe\n" in values.response
        for text in ("first", "second"):
            api.post(text)
            assert api.call("PUT", "/v1/values/key", text)[0] == 200
            assert messages.next()["data"] == values.next()["data"] == text


@pytest.mark.sanitize
@pytest.mark.root
def test_an_idle_stream_that_is_closed_ends_before_the_next_heartbeat(net, clock):
    net.start_seeds(1)
    api = ApiHost(net)
    api.env = clock.env
    clock(0, uptime=3600)
    with idle_stream(api.up(), MESSAGES) as (_, sock):
        is_open = server_socket(api, sock)
        clock(0)  # now the next heartbeat is an hour away
    wait_until(lambda: not is_open())
    clock(0, uptime=3600)


def test_a_message_wakes_an_idle_stream(net, clock):
    net.start_seeds(1)
    api = ApiHost(net)
    api.env = clock.env
    clock(0, uptime=3600)
    with idle_stream(api.up(), MESSAGES) as (stream, _):
        clock(0)  # now the next periodic poll is an hour away
        api.send(["news"])
        assert stream.next()["data"] == "news"
    clock(0, uptime=3600)


@pytest.mark.slow
@pytest.mark.root
def test_a_half_closed_stream_without_heartbeats_ends_when_it_is_closed(net):
    net.set_up(1)  # no seed runs, so the table of values stays incomplete
    api = ApiHost(net).up()
    with socket.create_connection(api.web.rsplit(":", 1), 30 * SLOW) as sock:
        sock.sendall(f"GET {VALUES} HTTP/1.0\r\nAuthorization: Bearer {TOKEN}\r\n\r\n".encode())
        sock.shutdown(socket.SHUT_WR)
        with sock.makefile("rb") as lines:
            assert b": probe\n" in lines and lines.readline() == b"\n"
        is_open = server_socket(api, sock)
    wait_until(lambda: not is_open(), 10)
