"""docs/protocol.md says the truth: its examples are what an independent client writes, and
what the daemons take and write."""

import re
from pathlib import Path

import client
from client import FIELDS, Conn, encode, frame, message, message_id
from net import SLOW, wait_until

T = 30 * SLOW  # for one answer
BLOCK = re.compile(r"^```example (?P<name>.+?) flags=(?P<flags>\d+) hops=(?P<hops>\d+)"
                   r"(?: id=(?P<id>[0-9a-f]{32}))?\n(?P<head>[0-9a-f ]+)\n(?P<body>.*)\n```$", re.M)


class Example:
    def __init__(self, found):
        self.name, self.id, self.body = found["name"], found["id"], found["body"].encode()
        self.flags, self.hops = int(found["flags"]), int(found["hops"])
        self.bytes = bytes.fromhex(found["head"]) + self.body
        self.fields = client.decode(self.body)


TEXT = (Path(__file__).parents[3] / "docs" / "protocol.md").read_text()
EXAMPLES = [Example(found) for found in BLOCK.finditer(TEXT)]


def first(name, **has):
    """The first example of a type with these field values."""
    return next(e for e in EXAMPLES if e.name == name and has.items() <= e.fields.items())


def check_form(got, kind):
    """What a daemon wrote is written as the document says."""
    assert (got.type, got.flags, got.hops) == (kind, 0, 0)
    assert client.is_canonical(got.body), got.body
    return got


def ask(conn, example, kind, **changed):
    """Sends the example with other values in some fields."""
    assert changed.keys() <= example.fields.keys()
    conn.send_bytes(frame(encode({**example.fields, **changed})))
    return check_form(conn.recv(T), kind)


def test_every_type_has_an_example_and_each_is_what_the_client_writes():
    assert TEXT.count("```example") == len(EXAMPLES)
    assert {e.name for e in EXAMPLES} == set(FIELDS)
    for e in EXAMPLES:
        fields = dict(e.fields)
        body = encode(message(fields.pop("type"), **fields))
        assert frame(body, e.flags, e.hops) == e.bytes
        assert e.id == (message_id(body) if e.name == "Message" else None)


def test_a_seed_takes_the_examples_and_answers_in_their_form(net, host):
    seed, = net.start_seeds(1)
    listed, fresh = net.fake(), net.fake()
    listed.register(seed.address)
    with Conn(seed.address, timeout=T) as conn:
        alone = ask(conn, first("Get Peer List"), "Peer List")
        assert list(alone.fields) == list(first("Peer List").fields)
        assert (alone["count"], alone["peers"]) == (1, [listed.address])

        unheard = ask(conn, first("Register"), "Peer List")  # nobody listens there
        assert (unheard["reachable"], unheard["lease"]) == (False, client.NO_LEASE)
        answer = ask(conn, first("Register"), "Peer List", **fresh.who)
        assert list(answer.fields) == list(first("Peer List", reachable=True).fields)
        assert answer["reachable"] is True and answer["peers"] == [listed.address]
        answer = ask(conn, first("Register", want=8), "Peer List", lease=answer["lease"],
                     **fresh.who)
        assert answer["lease"] != client.NO_LEASE

        reply = ask(conn, first("Liveliness"), "Liveliness Reply")
        assert (reply["nonce"], reply["address"]) == (2 ** 52, seed.address)

        view = ask(conn, first("Look"), "View")
        assert list(view.fields) == list(first("View").fields)
        assert (view["address"], view["count"]) == (seed.address, 2)

        hint, leaving = first("Death", reason="refused"), first("Death", reason="left")
        reply = ask(conn, hint, "Death Reply", address=fresh.address)
        assert reply["verdict"] in ("verifying", "alive")
        reply = ask(conn, leaving, "Death Reply", lease=answer["lease"], **fresh.who)
        assert reply["verdict"] == "removed"
        assert ask(conn, leaving, "Death Reply")["verdict"] == "unknown"


def test_a_peer_takes_the_examples_and_passes_messages_on_unchanged(net, host):
    net.start_seeds(1)
    peer = net.peer("--receive", wait=True)
    with Conn(peer.address, timeout=T) as conn:
        reply = ask(conn, first("Liveliness"), "Liveliness Reply")
        assert (reply["nonce"], reply["address"]) == (2 ** 52, peer.address)
        # A seed may have told others by now, but nobody is there to be linked.
        assert ask(conn, first("Get Peer List"), "Peer List")["peers"] == []
        view = ask(conn, first("Look"), "View")
        assert (view["address"], view["count"], view["peers"]) == (peer.address, 0, [])
        reply = ask(conn, first("Peer Request"), "Peer Reply", **net.fake().who)
        assert list(reply.fields) == list(first("Peer Reply", verdict="busy").fields)
        assert (reply["verdict"], reply["address"]) == ("accepted", peer.address)

    source, sink = (net.fake().link(peer.address, T) for _ in range(2))
    published = [e for e in EXAMPLES if e.name == "Message"]
    for e in published:
        source.send_bytes(e.bytes)
        got = sink.wait("Message", T)
        assert (got.body, got.id, got.hops) == (e.body, e.id, e.hops + 1)
    sink.send("Look", **{k: published[0].fields[k] for k in ("origin", "incarnation", "seq")})
    view = check_form(sink.wait("View", T), "View")
    assert list(view.fields) == list(first("View", hops=1).fields)
    assert (view["hops"], view["from"]) == (published[0].hops + 1, source.owner.address)
    wait_until(lambda: len(peer.lines()) == len(published))
    assert b"\xff\x00\xfe" in peer.lines()

    for e in EXAMPLES:
        if e.name in ("Have", "getData", "Not Found", "Graft", "Prune", "Liveliness", "Peer List",
                      "Death Reply"):
            source.send_bytes(e.bytes)
            source.ping(T)  # what came before has been taken, and the link lives
    source.send_bytes(first("Bye").bytes)
    source.finish()
    assert source.wait_end(T)


def test_what_a_peer_sends_by_itself_has_the_form_of_the_document(net, host):
    seed, = net.start_seeds(1)
    fake = net.fake()
    fake.register(seed.address)
    peer = net.peer("--send", "--receive", stdin=-1, wait=True)
    link = fake.requested(T)
    asks = check_form(link.seen("Peer Request")[0], "Peer Request")
    assert asks["address"] == peer.address

    lines = ["plain", "quotes \" and \\ and \t tab", "\u00fc\u4f60\U0001f600", b"\xff\x00\xfe"]
    for seq, line in enumerate(lines, 1):
        peer.say(line)
        peer.say("\n")
        got = link.wait("Message", T)
        assert client.is_canonical(got.body), got.body
        assert (got["origin"], got["incarnation"]) == (peer.address, asks["incarnation"])
        assert got["seq"] == seq and got["data"] == ("/wD+" if seq == 4 else line)
        assert got.fields.get("encoding") == ("base64" if seq == 4 else None)
        assert got.hops == 0 and not got.flags & client.RECOVERY

    link.send("getData", id="f" * 32)
    assert check_form(link.wait("Not Found", T), "Not Found")["id"] == "f" * 32
    link.send("Get Peer List", want=5)
    got = check_form(link.wait("Peer List", T), "Peer List")
    assert (got["count"], got["peers"]) == (1, [])  # the asker itself is left out
    check_form(link.ping(T), "Liveliness Reply")

    assert peer.ends() == 0
    assert check_form(link.wait("Bye", T), "Bye")["reason"] == "shutdown"


def test_who_only_publishes_asks_for_no_history(net, host):
    seed, = net.start_seeds(1)
    for options, asks in ((["--send"], False), (["--send", "--receive"], None)):
        fake = net.fake()
        fake.register(seed.address)
        peer = net.peer(*options, stdin=-1, wait=True)
        got = check_form(fake.requested(T).seen("Peer Request")[0], "Peer Request")
        assert got.fields.get("history") is asks
        fake.stop()
        assert peer.ends() == 0
