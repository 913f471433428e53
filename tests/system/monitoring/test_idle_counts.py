"""What counts against a daemon's limits returns to zero, however its callers have left."""

import contextlib
import http.client
import socket
import tempfile

import client
import pytest
from api_host import AUTH, ApiHost, alone
from net import wait_until
from relayed import start_seeds

IDLE = {"open_callers": 0, "open_queries": 0, "open_requests": 0, "clients": 0}
PLACES = 64


@pytest.mark.sanitize
def test_after_members_strangers_and_local_clients(net):
    start_seeds(net)
    host = ApiHost(net, queries__slow="sleep 600", liveness__handshake="10m", liveness__idle="10m")
    host.up()
    wait_until(net.known, what="the seed lists it")
    with client.Conn(host.listen) as member, client.Conn(host.listen), \
            socket.create_connection(client.split_address(host.listen)):
        member.ask("Liveliness", nonce=7)
        host.wait_status(open_callers=3)
    programs = [host.pipeline(*words, has_key=False) for words in (
        ["receive"], ["values", "--follow"], ["query", "slow", "--wait", "600"])]
    host.wait_status(open_queries=1, open_requests=1, clients=2)
    for program in programs:
        program.kill()
    host.wait_status(**IDLE)


def test_after_http_requests_and_streams(net):
    host = alone(net, http__queries="yes")
    with host.stream(), host.request("GET", "/v1/values?follow=yes"):
        host.wait_status(open_requests=2)
        for request in (("POST", "/v1/messages", "a"), ("PUT", "/v1/values/a", "1"),
                        ("GET", "/v1/members"), ("POST", "/v1/queries?name=ping", "")):
            assert host.call(*request)[0] == 200
        assert host.call("GET", "/v1/values/none")[0] == 404
    host.wait_status(**IDLE)


def test_after_a_program_was_overloaded(net):
    with contextlib.ExitStack() as stack:
        path = stack.enter_context(tempfile.TemporaryDirectory(dir="/tmp")) + "/price.sock"
        program = stack.enter_context(socket.socket(socket.AF_UNIX))
        program.bind(path)
        program.listen(PLACES)
        host = alone(net, queries__price=f"unix:{path}", http__queries="yes")
        for _ in range(PLACES):
            link = stack.enter_context(contextlib.closing(http.client.HTTPConnection(host.web)))
            link.request("POST", "/v1/queries?name=price&wait=10m", "", AUTH)
        host.wait_status(open_queries=PLACES)
        assert b"busy" in host.run("query", "price", "--wait", "600").stdout
    host.wait_status(**IDLE)
