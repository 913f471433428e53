"""Each handshake states the release as a number, if its request does."""

import contextlib
import socket

import client
import pytest
from file_source import File, FileSource
from journal_host import JournalHost
from local_helpers import Raw
from net import PEER, SLOW, wait_until
from value_host import AcceptedConn, short_path, single

LATER = 990102


@pytest.fixture
def number(net):
    version = net.run(PEER, "--version").stdout.split()[-1]
    major, minor, patch = map(int, version.split(b"."))
    return major * 10000 + minor * 100 + patch


def reply_to(address, request):
    with client.Conn(address) as conn:
        conn.send_bytes(client.frame(request))
        return conn.recv().fields


def stated(fake, kind):
    return {got.fields.get("release") for link in list(fake.links) for got in link.seen(kind)}


def test_a_reply_has_the_number_if_its_request_has_one(net, seed, number):
    host = JournalHost(net).up()
    for offer, expected in ({"release": LATER}, number), ({}, None):
        for address, request in (
                (seed.address, {"type": "Register", **net.fake().who}),
                (seed.address, {"type": "Get Peer List"}),
                (host.listen, {"type": "Liveliness", "nonce": 1, "queries": True}),
                (host.listen, {"type": "Peer Request", "neighbors": 0, **net.fake().who})):
            assert reply_to(address, request | offer).get("release") == expected, request
        with contextlib.closing(Raw(net, host.process, "host/run")) as raw:
            raw.say({"type": "Follow", "seeds": seed.address, **offer})
            assert raw.hear().get("release") == expected


def test_a_daemon_states_its_number_to_seeds_and_in_links_and_calls(net, number):
    net.set_up(2)
    member = net.fake()
    member.register(net.seed(0).address, about="other")
    with client.FakePeer(*client.split_address(net.seeds[1])) as second_seed:
        host = JournalHost(net).up()
        wait_until(lambda: stated(second_seed, "Register") == {number})
        host.run("members")
        wait_until(lambda: stated(second_seed, "Get Peer List") == {number})
    wait_until(lambda: stated(member, "Peer Request") == {number})
    host.run("query", "ping", "--machine=other")
    wait_until(lambda: number in stated(member, "Liveliness"))


def test_a_daemon_states_its_number_to_the_source_of_a_file(net, number):
    host, file = single(net), File(100)
    source = FileSource(net, host, file).announce(file)
    file.arrives(host)
    assert number in stated(source.fake, "Liveliness")


def test_a_program_states_its_number_to_its_daemon(net, number):
    host = single(net)
    host.down()
    with short_path(host.socket) as path, socket.create_server(path, family=socket.AF_UNIX) as mock:
        mock.settimeout(30 * SLOW)
        program = host.pipeline("get", "price", expect=None)
        with AcceptedConn(mock) as conn:
            assert conn.recv().fields.get("release") == number
        program.kill()


def test_a_daemon_keeps_the_number_of_each_neighbor(net, seed, number):
    host = JournalHost(net).up()
    peer, later, silent = net.peer(wait=True), net.fake(), net.fake()
    later.link(host.listen, release=LATER)
    silent.link(host.listen)
    wait_until(lambda: {row["address"]: row.get("release")
                        for row in host.ask("--to", str(host.port), "peers")} ==
               {peer.address: number, later.address: LATER, silent.address: None})
