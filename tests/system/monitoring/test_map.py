"""The network as a browser and the command line see it: /map, /trace, /say, --map, --trace."""

import contextlib
import json
import re
import signal
import socket
import urllib.parse
from pathlib import Path

import client
import pytest
from http_helpers import get, web
from net import PEER, SLOW, free_port, wait_until, within
from timers import PATIENT, SlowClock


def answer(process, path, pending=(202,)):
    """Returns the JSON of a page, and retries while it is pending."""
    def ready():
        status, _, text = get(process, path)
        assert status in (200, *pending), text
        return status == 200 and json.loads(text)
    return wait_until(ready, what=path)


def draw(process):
    """{address: peer} of a map that has just been drawn, and all of it."""
    answer(process, "/map")  # may be cached from an earlier request; starts a new one
    picture = wait_until(lambda: (new := answer(process, "/map"))["age_ms"] < 400 and new)
    return {peer["a"]: peer for peer in picture["peers"]}, picture


def links(picture):
    """{address: neighbors} as the map has it."""
    addresses = [peer["a"] for peer in picture["peers"]]
    return {peer["a"]: {addresses[i] for i in peer["links"]} for peer in picture["peers"]}


def say(process, text, **headers):
    """Status and body of a /say."""
    host, port = client.split_address(web(process))
    with socket.create_connection((host, port), 30 * SLOW) as s:
        head = {"Host": "localhost", "Content_Length": len(text),
                "Content_Type": "application/octet-stream", **headers}
        lines = "".join(f"{name.replace('_', '-')}: {value}\r\n" for name, value in head.items())
        s.sendall(f"POST /say HTTP/1.0\r\n{lines}\r\n".encode() + text)
        head, _, body = s.makefile("rb").read().partition(b"\r\n\r\n")
    return int(head.split()[1]), body.decode()


def trace(process, message, everybody):
    """{address: arrival} of a message that has reached everybody."""
    query = urllib.parse.urlencode({k: message[k] for k in ("origin", "incarnation", "seq")})

    def complete():
        new = answer(process, f"/trace?{query}", (202, 404))  # 404: no holder answered in time
        return len(new["arrivals"]) == everybody and new
    found = wait_until(complete, what="it reached everybody")
    return {arrival["a"]: arrival for arrival in found["arrivals"]}


def check_with_logs(arrivals, message, processes):
    """Compares each arrival with the sender and the hops that its peer logged."""
    for p in processes:
        arrival = arrivals[p.address]
        if p.address == message["origin"]:
            assert arrival["hops"] == 0 and "from" not in arrival
            continue
        found = wait_until(lambda: p.log_has(
            rf"Message (\S+) origin={re.escape(message['origin'])} seq={message['seq']} "
            r"hops=(\d+)"))
        assert (arrival["from"], arrival["hops"]) == (found[1], int(found[2]))


@pytest.fixture
def eight(net, host):
    """A seed and eight peers; the seed and the first peer have the page."""
    web_at = {"http.listen": client.join_address(host, 0), "http.page": "talk"}
    net.set_up(1)
    net.asked = net.seed(0, settings=web_at)
    peers = [net.peer(settings=web_at)] + [net.peer() for _ in range(7)]
    net.wait_connected(peers)
    wait_until(lambda: net.known() == {p.address for p in peers}, 10, "the seed lists them")
    return peers


@pytest.mark.sanitize
def test_a_peer_and_a_seed_show_everybody_and_all_links(net, eight):
    for process, role in ((eight[0], "peer"), (net.asked, "seed")):
        def complete():
            peers, picture = draw(process)
            return picture if links(picture) == net.edges(eight) and all(
                peer["up"] and peer["seeds"] == [0] and abs(peer["clock_ms"]) < 1000 * SLOW
                for peer in peers.values()) else None
        picture = wait_until(complete, what="the map is what the peers say themselves")
        assert (picture["via"], picture["role"]) == (process.address, role)
        assert picture["may_say"] == (role == "peer")
        seed, = picture["seeds"]
        assert (seed["name"], seed["a"], seed["up"]) == ("node1", net.seeds[0], True)
        assert seed["count"] == 8
        assert all(peer["version"] for peer in picture["peers"])


@pytest.mark.sanitize
def test_what_was_said_reaches_everybody_by_the_way_that_is_shown(net, eight):
    texts = [b"hello", b"<script>\xe2\x80\xae\"\x01"]
    messages = [json.loads(say(eight[0], text)[1]) for text in texts]
    for message in messages * 2:  # two viewers, by turns
        check_with_logs(trace(eight[0], message, 8), message, eight)
        check_with_logs(trace(net.asked, message, 8), message, eight)
    shown = draw(eight[0])[1]["messages"]
    assert [m["text"].encode() for m in shown] == texts[::-1]
    assert [{k: m[k] for k in messages[0]} for m in shown] == messages[::-1]
    unknown = {**messages[0], "seq": 99}
    path = f"/trace?{urllib.parse.urlencode(unknown)}"
    wait_until(lambda: get(eight[0], path)[0] == 404)


def test_a_stopped_peer_holds_up_nobody(net, eight):
    stopped = eight[3]
    others = {p.address for p in eight if p is not stopped}
    stopped.send_signal(signal.SIGSTOP)

    def silent():
        peers, picture = draw(eight[0])
        assert picture["took_ms"] <= 300
        up = {address for address, peer in peers.items() if peer["up"]}
        return up == others and peers.get(stopped.address, {}).get("why") == "no answer"
    wait_until(silent, 10, "it alone is shown as silent")
    stopped.send_signal(signal.SIGCONT)
    wait_until(lambda: draw(eight[0])[0].get(stopped.address, {}).get("up"), 10, "it is back")


def test_nobody_is_asked_unless_somebody_looks(net, eight):
    silent = net.peer(settings={"log.level": "debug", "http.listen": "127.0.0.1:0",
                                "http.page": "look"}, wait=True)
    threads = silent.threads()
    net.wait_connected([*eight, silent])
    assert get(silent, "/status")[0] == get(silent, "/")[0] == 200
    assert not re.search(r"\bLook\b", silent.synced_log())
    wait_until(lambda: silent.address in draw(eight[0])[0])
    wait_until(lambda: silent.log_has(r"in  Look"))
    wait_until(lambda: silent.threads() <= threads + 12)  # of links; nothing of a map


@pytest.mark.sanitize
def test_only_pages_of_this_host_may_ask(net, eight):
    peer = eight[0]
    host, port = client.split_address(web(peer))

    def ask(name, path="/map"):
        with socket.create_connection((host, port), 30 * SLOW) as s:
            s.sendall(f"GET {path} HTTP/1.0\r\nHost: {name}\r\n\r\n".encode())
            return int(s.makefile("rb").read().split()[1])
    for name in ("localhost", "localhost:80", "box", "192.0.2.1:80", "[2001:db8::1]:80"):
        assert ask(name) in (200, 202), name
    for name in ("", "rebound.example", "rebound.example:80", "1.2.3.4.example", "a.b"):
        assert ask(name) == ask(name, "/") == 421, name
        assert ask(name, "/status") == 200  # unchanged
    _, headers, text = get(peer, "/")
    assert "frame-ancestors 'none'" in headers["Content-Security-Policy"]
    assert "Access-Control-Allow-Origin" not in headers and text.startswith("<!DOCTYPE html>")
    assert say(peer, b"text=x", Content_Type="application/x-www-form-urlencoded")[0] == 415
    assert say(peer, b"x", Host="rebound.example")[0] == 421
    assert say(peer, b"")[0] == 400
    assert say(peer, b"x" * 4097)[0] == 413
    assert say(net.asked, b"x")[0] == 503  # a seed
    assert draw(peer)[1]["messages"] == []


def test_the_page_shows_as_much_as_is_configured(net):
    seed, = net.start_seeds(1, http__listen="127.0.0.1:0")
    assert [get(seed, path)[0] for path in ("/", "/map", "/map.js", "/trace")] == [404] * 4
    peer = net.peer(settings={"http.page": "look", "http.hosts": "a.example b.c"}, wait=True)
    assert get(peer, "/map.js")[1]["Content-Type"].startswith("text/javascript")
    assert say(peer, b"x", Host="A.example:80")[0] == 403
    net.send([b"secret"])
    message = wait_until(lambda: draw(peer)[1]["messages"])[0]
    assert message["size"] == 6 and "text" not in message


def test_the_page_has_only_relative_addresses_and_so_works_behind_a_proxy():
    page = Path(__file__).parents[3] / "src/map/page"
    texts = [path.read_text() for path in page.iterdir() if path.suffix in (".html", ".js")]
    assert texts and not re.findall(r"""["'`]/[a-z]+""", "".join(texts))


def test_slow_readers_hold_up_nobody(net, eight):
    where = client.split_address(web(eight[0]))
    request = b"GET /map.js HTTP/1.1\r\nHost: x\r\n\r\n"
    with contextlib.ExitStack() as open_ones:
        with within(4):  # the server closes an idle connection after 5 s
            # A whole answer may fit into the kernel's buffer, so some do not finish asking.
            for sent in [request, request[:-2]] * 75:
                s = open_ones.enter_context(socket.create_connection(where, 30 * SLOW))
                s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1)
                with contextlib.suppress(OSError):  # the oldest were evicted
                    s.sendall(sent)
            assert get(eight[0], "/map")[0] in (200, 202)
        wait_until(lambda: len(draw(eight[0])[0]) == 8)


def test_while_a_key_is_replaced_everybody_is_asked(net):
    old, new = (net.run(PEER, "--genkey").stdout.decode().strip() for _ in range(2))
    net.set_key(old)
    net.start_seeds(1)
    peers = [net.peer(wait=True) for _ in range(2)]
    net.set_key(new, old)  # this one dials with the new key, and the others have only the old one
    asked = net.peer(settings={"http.listen": "127.0.0.1:0", "http.page": "look"})
    client.membership.key = old
    net.wait_answer(asked)
    wait_until(lambda: {a for a, peer in draw(asked)[0].items() if peer["up"]} >=
               {p.address for p in peers}, 10)


def test_the_map_follows_other_seeds(net):
    first, = net.start_seeds(1, http__listen="127.0.0.1:0", http__page="look")
    other = net.fake()
    net.config.write_text(net.config.read_text() + f"other = {other.address}\n")
    assert [seed["name"] for seed in draw(first)[1]["seeds"]] == ["node1"]
    first.send_signal(signal.SIGHUP)
    wait_until(lambda: [seed["name"] for seed in draw(first)[1]["seeds"]] == ["node1", "other"])


def test_a_seed_that_listens_elsewhere_is_in_its_own_map(net):
    net.set_up(1)
    address = f"127.0.0.1:{free_port('127.0.0.1')}"
    seed = net.seed(0, "-l", address, wait=False,
                    settings={"http.listen": "127.0.0.1:0", "http.page": "look"})
    wait_until(lambda: [(s["a"], s["up"]) for s in draw(seed)[1]["seeds"]] ==
               [(net.seeds[0], False), (address, True)])


@pytest.mark.sanitize
def test_the_command_line_prints_the_map(net, eight):
    def printed(*options):
        done = net.run(PEER, "-c", str(net.config), "--map", *options)
        assert done.returncode == 0, done.stderr
        return done.stdout.decode()

    def graph_is_current():
        edges = re.findall(r'^\t"(\S+)" -- "(\S+)"(?: \[style=dashed\])?;$', printed(), re.M)
        told = {frozenset((a, b)) for a, others in net.edges(eight).items() for b in others}
        return {frozenset(edge) for edge in edges} == told and len(edges) == len(told)
    # The peers may still be adding links.
    wait_until(lambda: links(json.loads(printed("--json"))) == net.edges(eight))
    wait_until(graph_is_current)
    net.asked.kill()
    done = net.run(PEER, "-c", str(net.config), "--map")
    assert (done.returncode, done.stdout) == (69, b"") and b"no seed answers" in done.stderr


def rows(text):
    """(depth, address, hops) of each line of a tree."""
    found = re.findall(r"^( *)(\S+:\d+) +(\d+) hops? ", text, re.M)
    return [(len(blanks) // 2, address, int(hops)) for blanks, address, hops in found]


@pytest.mark.sanitize
def test_the_command_line_prints_the_way_of_messages(net, eight):
    clock = SlowClock(net)
    with clock.slowed():  # a peer has one second to answer
        done = net.run(PEER, "-c", str(net.config), "--trace", input=b"one\ntwo\n", env=clock.env)
    before, *trees = done.stdout.decode().split("9 of 9 peers have it\n")
    assert (done.returncode, before, len(trees)) == (0, "", 2), done.stdout + done.stderr
    for seq, tree in enumerate(trees, 1):
        above = []
        for depth, address, hops in rows(tree):
            assert depth == hops
            above[depth:] = [address]
            peer = next((p for p in eight if p.address == address), None)
            if peer:
                wait_until(lambda: peer.log_has(
                    rf"Message {re.escape(above[-2])} origin={re.escape(above[0])} seq={seq} "
                    rf"hops={hops} "))
        assert {p.address for p in eight} < {address for _, address, _ in rows(tree)}


def test_a_trace_counts_the_peers_that_do_not_answer(net):
    net.start_seeds(1)
    asked, stopped = net.peers(2, settings=PATIENT, wait=True)
    ask = [PEER, "-c", str(net.config), "--to", asked.address.rpartition(":")[2]]
    assert net.run(*ask, "send", "hello").returncode == 0
    short = re.search(r"\b[0-9a-f]{12}\b", net.run(*ask, "messages").stdout.decode())[0]
    stopped.send_signal(signal.SIGSTOP)
    done = net.run(*ask, "trace", short)
    assert done.returncode == 0
    assert done.stdout.startswith(b"1 of 1 peers have it; 1 more did not answer\n")
    found = json.loads(net.run(*ask, "--json", "trace", short).stdout)
    assert (found["asked"], found["silent"]) == (1, 1)


def test_an_old_message_is_traced_by_its_id(net, eight):
    say(eight[0], b"something old")
    message = json.loads(say(eight[0], b"hello")[1])
    trace(eight[0], message, 8)
    ask_it = ["--to", eight[0].address.rpartition(":")[2]]
    told = net.run(PEER, "-c", str(net.config), *ask_it, "messages").stdout.decode()
    short = told.splitlines()[-1].split()[5]
    for words in (["--trace=" + short.upper()], [*ask_it, "trace", short]):
        done = net.run(PEER, "-c", str(net.config), *words)
        assert done.returncode == 0, done.stderr
        assert rows(done.stdout.decode())[0] == (0, eight[0].address, 0)
    done = net.run(PEER, "-c", str(net.config), "--trace=" + 32 * "0", "--wait", "1")
    assert (done.returncode, done.stdout) == (1, b"no such message\n")
    for words, cure in (["--trace", short], f"--trace={short}"), (["--trace=zz"], "hex digits"):
        done = net.run(PEER, "-c", str(net.config), *words)
        assert done.returncode == 2 and cure in done.stderr.decode()
