"""Topics and --ordered (docs/topics.md)."""

import json
from subprocess import PIPE

import client
import pytest
from net import PEER, SLOW, wait_until
from signing import Signer
from timers import become_history

T = 30 * SLOW
both_ways = pytest.mark.parametrize("clients", ["auto", "no"], ids=["daemon", "own-peer"])


def heard(reader):
    return [(m.get("topic"), m["data"]) for m in map(json.loads, reader.lines())]


@pytest.mark.sanitize
@both_ways
def test_readers_and_hooks_get_the_topics_of_their_filters(net, seed, clients):
    daemon = net.peer(stdin=PIPE, wait=True, settings={
        "control.clients": clients, "hooks.message_topic": "*.users end",
        "hooks.message": "sh -c 'echo $SEEDPEER_TOPIC >>hooked'"})
    some = net.start([PEER, "--receive", "--json", "--topic", "cache.*", "--topic", "end"], "some")
    every = net.start([PEER, "--receive", "--json"], "every")
    daemon.say('send -t cache.pages  two\nsend -t "" -t text\n')
    sent = [("cache.pages", " two"), (None, "-t text")]
    for topic in "cache", "cache.users", "cache.users.17", "end":
        assert net.run(PEER, "--send", "--topic", topic, "x").returncode == 0
        sent.append((topic, "x"))
    wait_until(lambda: set(heard(every)) == set(sent))
    wait_until(lambda: set(heard(some)) == {sent[0], sent[3], sent[5]})
    hooked = net.directory / "hooked"
    wait_until(lambda: hooked.exists() and
               sorted(hooked.read_text().split()) == ["cache.users", "end"])


@both_ways
def test_count_wait_and_since_last_ignore_other_topics(net, seed, clients):
    daemon = net.peer(stdin=PIPE, wait=True,
                      settings={"control.clients": clients, "peer.message_interval": "20ms"})
    daemon.say("".join(f"send -t other no\nsend -t mine {i}\n" for i in range(1500)))
    daemon.prompt("status", "published")
    receive = [PEER, "--receive", "--topic", "mine", "--ordered", "--since-last",
               "--set", "peer.state_dir=state"]
    for options, lines in [(["--count", "2"], range(2)), (["--count", "1498"], range(2, 1500)),
                           (["--wait", str(5 * SLOW)], [])]:
        done = net.run(*receive, *options)
        assert (done.returncode, done.stderr) == (0, b"")
        assert [int(line) for line in done.stdout.split()] == list(lines)


def test_bad_topics_are_refused_with_the_reason(net, seed):
    daemon = net.peer(wait=True)
    for topic, why in [("a b", "no blanks"), ("a\x1b[1m", "no control"), ("x" * 300, "255 bytes"),
                       ("", "255 bytes"), ("a.*", "for receiving"), ("a..b", "each dot"),
                       ("a,b", "letters, digits")]:
        done = net.run(PEER, "--send", "--topic", topic, "text")
        assert done.returncode == 2 and why in done.stderr.decode() and b"\x1b" not in done.stderr
    for options, status, why in [
            (["--receive", "--topic", "cache*"], 2, "whole word"),
            (["--send", "--topic", "a", "--topic", "b"], 2, "only one"),
            (["--topic", "a"], 2, "needs --send or --receive"),
            (["--send", "--ordered"], 2, "needs --receive"),
            (["--set", "hooks.message_topic=a >.b"], 78, "last word"),
            (["--to", "send", "-t", "a.>", "text"], 2, "for receiving"),
            (["--to", "send", "-t", "a"], 2, "send -t TOPIC TEXT")]:
        done = net.run(PEER, *options)
        assert done.returncode == status and why in (done.stdout + done.stderr).decode(), options
    assert daemon.status()["published"] == 0


def test_a_malformed_topic_on_the_wire_counts_as_none(net, seed):
    reader = net.peer("--receive", "--json", wait=True)
    fake = net.fake()
    link = fake.link(reader.address, T)
    for topic in 17, "", 'a"b', "x" * 256, {"a": 1}, "fine":
        link.send_bytes(client.frame({**fake.next_message("x"), "topic": topic}))
    link.send_bytes(client.frame({"topic": "first", "signature2": 1, **fake.next_message("x")}))
    wait_until(lambda: [topic for topic, _ in heard(reader)] == [None] * 5 + ["fine", "first"])


def test_a_changed_or_removed_topic_of_a_signed_message_is_refused(net, seed):
    reader = net.peer("--receive", "--json", settings={"security.require_signed": "yes"}, wait=True)
    me, fake = Signer(b"a" * 32), net.fake()
    link = fake.link(reader.address, T)
    first = me.message_and_topic(fake.next_message("one"))
    true = me.message_and_topic({**fake.next_message("two"), "topic": "a.b"})

    def without(*names):
        return {name: value for name, value in true.items() if name not in names}
    for m in ({**first, "topic": "added"}, first, {**true, "topic": "a.c"}, without("topic"),
              without("signature2"), {**true, "signature": first["signature"]},
              without("topic", "signature2"), true):
        link.send_bytes(client.frame(m))
    wait_until(lambda: heard(reader) == [(None, "one"), ("a.b", "two")])
    counted = reader.status()["rejected"]
    assert (counted["forged"], counted["impostor"]) == (5, 1)
    net.send([b"three"], "--topic", "c", "--set", "security.sign=yes", "--set", "peer.state_dir=s")
    wait_until(lambda: heard(reader)[2:] == [("c", "three")])


@both_ways
def test_ordered_waits_for_earlier_messages_until_they_are_lost(net, seed, clients):
    options = ["--receive", "--ordered", "--json"]
    member = net.peer(*(options if clients == "no" else []), wait=True,
                      settings={"gossip.lost_after": "100ms", "gossip.ask_after": "30ms"})
    reader = member if clients == "no" else net.start([PEER, *options], "reader")
    fake = net.fake()
    link = fake.link(member.address, T)
    fake.mute = True  # no loss is reported before every neighbor has answered a ping
    said = {seq: client.frame(fake.next_message(str(seq))) for seq in range(1, 7)}
    link.send_bytes(said[3] + said[1] + said[6] + said[2] + said[5])
    link.send("Have", ranges=[[fake.address, fake.incarnation, 1, 6]])
    link.wait("getData", T)
    wait_until(lambda: [data for _, data in heard(reader)] == ["1", "2", "3"])
    fake.mute = False
    link.ping()
    for ping in link.seen("Liveliness"):
        fake.answer(link, ping)
    link.send("Not Found", ranges=[[fake.address, fake.incarnation, 4, 4]])
    wait_until(lambda: len(reader.lines()) == 6)
    gap, *rest = map(json.loads, reader.lines()[3:])
    assert (gap["event"], gap["first"], gap["last"]) == ("gap", 4, 4)
    assert [m["seq"] for m in rest] == [5, 6]


@both_ways
def test_ordered_begins_where_the_history_begins(net, seed, clients):
    daemon = net.peer(stdin=PIPE, wait=True,
                      settings={"control.clients": clients, "gossip.store_messages": "3"})
    daemon.prompt("".join(f"send {i}\n" for i in range(6)) + "status", "published")
    net.peer("--receive", wait=True)
    become_history()
    done = net.run(PEER, "--receive", "--ordered", "--count", "3")
    assert (done.stdout, done.stderr) == (b"3\n4\n5\n", b"")
