"""Which HTTP connections stay open, and how soon closed streams free their slots."""

import contextlib
import http.client
import socket

import pytest
from api_host import AUTH, MESSAGES, TOKEN, alone
from net import holds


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
    with contextlib.closing(http.client.HTTPConnection(api.web, timeout=30)) as connection:
        yield connection


def test_a_library_keeps_its_connection_only_in_a_burst(api, link):
    assert not post(link, {})
    assert sum(post(link, {}) for _ in range(50)) >= 25
    api.wait_status(published=51)


@pytest.mark.slow
def test_a_kept_connection_outlasts_the_idle_timeout(api, link):
    assert post(link, {"Connection": "keep-alive"})
    first = link.sock
    holds(api.is_healthy, 9)
    assert post(link, {"Connection": "keep-alive"}) and link.sock is first


def test_a_script_can_read_to_the_end(api):
    request = (f"POST {MESSAGES} HTTP/1.1\r\nHost: {api.web}\r\nUser-Agent: script\r\n"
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
