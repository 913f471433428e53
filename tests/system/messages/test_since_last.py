"""--receive --since-last: a receiver goes on where the last one ended."""

import contextlib
import json
import re
import socket
import threading
import time
from subprocess import PIPE

import client
import pytest
from net import PEER, holds, ms, passed, wait_until


def receiver(net, *options, name="me", settings=None, **how):
    """Its state directory is `name`; all that it prints is JSON."""
    settings = {"peer.state_dir": str(net.directory / name), **(settings or {})}
    return net.peer("-l", f"{net.host}:0", "--receive", "--json", "--since-last", *options,
                    settings=settings, **how)


def publisher(net, **settings):
    """A peer that keeps what it says; say(first, last) publishes numbers."""
    p = net.peer(stdin=PIPE, wait=True, settings=settings)
    p.numbers = lambda first, last: p.say(
        "".join(f"send {i}\n" for i in range(first, last + 1)))
    return p


def wait_published(p, count):
    wait_until(lambda: p.prompt_status()["published"] == count, what=f"{count} are published")


def printed(p):
    return [json.loads(line) for line in p.lines()]


def numbers(p):
    return [int(m["data"]) for m in printed(p) if "data" in m]


def wait_numbers(p, expected):
    """In whatever order: history comes along several links."""
    wait_until(lambda: len(numbers(p)) >= len(expected), what=f"{len(expected)} messages")
    assert sorted(numbers(p)) == list(expected)


def noted(net, name="me"):
    """How many messages the file says were printed; own runs do not count."""
    path = net.directory / name / "printed"
    lines = path.read_text().splitlines()[1:] if path.exists() else []
    spans = [tuple(map(int, line.split()[2:4])) for line in lines]
    return sum(last - first + 1 for first, last in spans if last < 2**50)


@pytest.mark.sanitize
def test_what_was_missed_comes_once(net, seed):
    p = publisher(net)
    p.numbers(1, 30)
    r = receiver(net)
    wait_numbers(r, range(1, 31))
    assert r.ends() == 0
    p.numbers(31, 41)
    r = receiver(net)
    wait_numbers(r, range(31, 42))
    wait_until(lambda: noted(net) == 41, what="it is noted at once")
    r.kill()
    p.numbers(42, 42)
    path = net.directory / "all.jsonl"
    path.write_text('{"id":"00')  # as if killed while it wrote that
    with open(path, "ab") as out:
        assert receiver(net, "--count", "1", stdout=out).wait() == 0
    torn, line = path.read_text().splitlines()  # it spoils no other
    assert torn == '{"id":"00' and json.loads(line)["data"] == "42"


def test_what_nobody_has_any_more_is_a_gap_and_told_once(net, seed):
    settings = {"gossip.store_messages": "5"}
    old = publisher(net, **settings)
    old.numbers(1, 3)
    r = receiver(net)
    wait_numbers(r, range(1, 4))
    assert r.ends() == 0
    old.numbers(4, 20)
    wait_published(old, 20)
    young = publisher(net, **settings)  # a run that begins meanwhile
    net.wait_connected([old, young])
    for last in (5, 10, 11):  # they keep the last five of all that they hear
        young.numbers(101 + (last - 1) // 5 * 5, 100 + last)
        wait_until(lambda last=last: old.prompt_status()["delivered"] == last)
    quick = {"gossip.lost_after": ms(200)}
    r = receiver(net, settings=quick)
    wait_until(lambda: len(printed(r)) == 7, 20, "five messages and two gaps")
    told = [(m["origin"], seq) for m in printed(r)
            for seq in range(m.get("first", m.get("seq")), m.get("last", m.get("seq")) + 1)]
    assert sorted(told) == sorted([(old.address, seq) for seq in range(4, 21)] +
                                  [(young.address, seq) for seq in range(1, 12)])
    assert r.ends() == 0
    r = receiver(net, settings=quick)
    old.numbers(21, 21)
    wait_numbers(r, [21])
    assert len(printed(r)) == 1


def test_evicted_runs_are_reported_once_as_gaps(net, seed):
    net.peer(wait=True, settings={"gossip.store_messages": "2"})
    for sent, gaps in ([0], 0), ([1, 2, 3, 4, 5], 3), ([6], 0):
        for number in sent:
            assert net.send([b"%d" % number]).returncode == 0
        r = receiver(net, settings={"gossip.have_flush": "10ms"})
        wait_until(lambda: len(printed(r)) >= len(sent), what="a message or a gap for each")
        holds(lambda: len(printed(r)) == len(sent), 0.2, "nothing else is reported")
        assert r.ends() == 0 and len({m["origin"] for m in printed(r)}) == len(sent)
        assert [m["event"] for m in printed(r) if "event" in m] == ["gap"] * gaps


@pytest.mark.slow
def test_forgotten_runs_are_reported_once_as_missed(net, seed):
    """Each message is of a run of its own, as from a script."""
    keepers = [net.peer(wait=True, settings={"gossip.max_runs": "5"}) for _ in range(2)]
    net.wait_connected(keepers)
    assert net.send([b"0"]).returncode == 0
    r = receiver(net)
    wait_numbers(r, [0])
    assert r.ends() == 0
    ended = time.time()
    wait_until(passed(2))  # neighbors may have had the last one later
    for number in range(1, 11):
        assert net.send([b"%d" % number]).returncode == 0
    hook = {"hooks.lost": "sh -c 'printenv SEEDPEER_FROM_MS SEEDPEER_TO_MS >told'"}
    net.peer("--receive")  # this one comes at the same time, and knows no more
    r = receiver(net, settings=hook)
    wait_until(lambda: any("event" in m for m in printed(r)), what="it is told")
    missed, = (m for m in printed(r) if "event" in m)
    assert list(missed) == ["event", "from_ms", "to_ms"] and missed["event"] == "missed"
    assert missed["from_ms"] <= ended * 1000 <= missed["to_ms"] <= time.time() * 1000
    told = net.directory / "told"
    wait_until(lambda: told.exists() and len(told.read_text().split()) == 2, what="the hook ran")
    assert [int(ms) for ms in told.read_text().split()] == pytest.approx(
        [missed["from_ms"], missed["to_ms"]], abs=1, rel=0)  # each rounds the clocks' offset
    wait_until(lambda: len(numbers(r)) >= 5, what="the runs that are kept")
    assert r.ends() == 0 and len(numbers(r)) == 5

    r = receiver(net)
    assert net.send([b"last"]).returncode == 0
    wait_until(lambda: printed(r), what="a message")
    holds(lambda: [m.get("data") for m in printed(r)] == ["last"], 2, "nothing else is told")


def forward(listener, to, source):
    """Who connects is seen there as one from another host, as behind a NAT."""
    def pump(a, b):
        with contextlib.suppress(OSError):
            while data := a.recv(65536):
                b.sendall(data)
            b.shutdown(socket.SHUT_WR)

    def accept():
        with contextlib.suppress(OSError):
            while True:
                a = listener.accept()[0]
                b = socket.create_connection(to, source_address=(source, 0))
                for pair in ((a, b), (b, a)):
                    threading.Thread(target=pump, args=pair, daemon=True).start()
    threading.Thread(target=accept, daemon=True).start()


def test_own_messages_of_an_earlier_run_are_not_printed(net, seed):
    """Nor those said under an address that a seed told."""
    with socket.create_server(("127.0.0.1", 0)) as gate:
        forward(gate, client.split_address(seed.address), "127.0.0.2")
        inside = net.directory / "inside.ini"
        inside.write_text(f"[seeds]\nnode1 = 127.0.0.1:{gate.getsockname()[1]}\n")
        other = publisher(net)
        me = ("-c", str(inside), "-l", "0.0.0.0:0", "--set", "security.insecure=yes")
        r = receiver(net, *me, "--send", stdin=PIPE)
        r.say("1\n2\n")
        wait_until(lambda: other.prompt_status()["delivered"] == 2, what="both were said")
        assert r.ends() == 0
        r = receiver(net, *me)
        other.numbers(3, 3)
        wait_numbers(r, [3])


def test_a_killed_receiver_loses_nothing_and_repeats_only_what_was_not_noted(net, seed):
    p, all_printed, runs, unnoted = publisher(net), [], 4, 0
    for i in range(runs):
        r = receiver(net)
        p.numbers(100 * i + 1, 100 * i + 100)
        wait_until(lambda: len(numbers(r)) >= 30, what="some came")
        r.kill()
        all_printed += numbers(r)
        unnoted += len(set(all_printed)) - noted(net)
    r = receiver(net)
    p.numbers(100 * runs + 1, 100 * runs + 1)
    wait_until(lambda: set(all_printed + numbers(r)) == set(range(1, 100 * runs + 2)),
               what="all came, in the end")
    assert r.ends() == 0
    repeated = len(all_printed + numbers(r)) - 100 * runs - 1
    assert repeated <= unnoted
    r = receiver(net)
    p.numbers(0, 0)
    wait_numbers(r, [0])


def test_damage_costs_only_the_damaged_lines(net, seed):
    a, b = publisher(net), publisher(net)
    a.numbers(1, 3)
    b.numbers(4, 6)
    wait_published(a, 3)
    wait_published(b, 3)
    r = receiver(net)
    wait_numbers(r, range(1, 7))
    assert r.ends() == 0
    path = net.directory / "me" / "printed"
    text = path.read_text()
    path.write_text(text[:-5])  # as if killed while it wrote the last line
    r = receiver(net)
    wait_until(lambda: len(numbers(r)) == 3, what="what that line was about")
    assert r.ends() == 0 and r.err() == ""
    path.write_text(re.sub(f"^{re.escape(a.address)} ", "127.0.0.1:1 ", text, flags=re.M))
    r = receiver(net)
    wait_numbers(r, range(1, 4))
    assert "printed.bad" in r.err() and path.with_name("printed.bad").exists()


def test_it_needs_a_place_to_remember(net):
    net.set_up(1)
    done = net.run(PEER, "-c", "config.ini", "--receive", "--since-last")
    assert (done.returncode, done.stderr) == (78, b"peer: --since-last: needs a [peer] state_dir\n")
    done = net.run(PEER, "-c", "config.ini", "--since-last")
    assert done.returncode == 2 and b"--since-last needs --receive" in done.stderr
