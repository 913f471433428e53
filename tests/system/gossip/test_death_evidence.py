"""Why was it declared dead? What peers remember of one another."""

import json
import re
import signal
import subprocess

import client
import pytest
from net import PEER, SEED, SLOW, wait_until
from timers import DIALED

T = 20 * SLOW  # for one answer
PIPE = subprocess.PIPE
TIME = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z "


def pair(net, **settings):
    """Two neighbors, the first at its prompt."""
    net.start_seeds(1, **settings)
    a = net.peer(stdin=PIPE, settings=DIALED, wait=True)
    b = net.peer()
    net.wait_connected([a, b])
    return a, b


def why(p, who, pattern):
    """Asks until an answer has that in it; a match of it."""
    def known():
        start = len(p.out())
        p.prompt(f"why {who.address}\nwhy nobody", "no address: nobody", T)
        return re.search(pattern, p.out()[start:].decode(), re.M)
    return wait_until(known, what=f"{pattern!r} in what is known of {who.name}")


def ask(net, program, *words, status=0):
    """What a running daemon answers."""
    done = net.run(program, "-c", str(net.config), "--to", *words)
    assert done.returncode == status, done
    return done.stdout.decode()


@pytest.mark.sanitize
def test_a_killed_neighbor_was_reset_and_reported(net):
    a, b = pair(net)
    why(a, b, "^" + TIME + "(dialed|accepted), a neighbor now$")
    b.kill()
    why(a, b, "^" + TIME + r"lost: closed without a Bye; last heard \d+\.\d s ago, "
        r"usual round trip (unknown|<1 ms|\d+ ms)$")
    why(a, b, "^" + TIME + "reported as reset to seed node1: (verifying|unknown)$")
    wait_until(lambda: net.gone(b.address))

    def known():  # noted right after it was removed
        found = json.loads(ask(net, SEED, "node1", "why", b.address, "--json"))
        return {line["text"] for line in found["evidence"]}
    wait_until(lambda: {"removed: refused"} < known())
    text = ask(net, SEED, "node1", "why", b.address)
    assert re.search(TIME + r"dialed: answered, after \d+ ms\n"
                     + TIME + r"listed, incarnation \d+\n"
                     + TIME + f"reported as (reset|refused) by {a.address}: verifying\n", text)


def test_a_stopped_neighbor_was_silent_and_comes_back(net):
    a, b = pair(net, liveness__interval="200ms", liveness__timeout="2500ms",
                seed__verify_reply="200ms")
    why(a, b, r"answered a ping \(\d+ times since")
    why(a, b, "pinged this peer")
    b.send_signal(signal.SIGSTOP)
    found = why(a, b, TIME + r"lost: no byte for (\d+\.\d) s, pinged \d+\.\d s ago; "
                r"usual round trip (<1|\d+) ms$")
    assert 2.5 <= float(found.group(1)) < 15  # the default
    why(a, b, TIME + "reported as silent to seed node1: verifying$")
    wait_until(lambda: net.gone(b.address))
    a.say("send meanwhile\n")
    b.send_signal(signal.SIGCONT)
    wait_until(lambda: b.status()["delivered"] == 1, what="it is back and misses nothing")
    wait_until(lambda: b.address in net.listed(0))


def test_a_running_peer_is_asked_at_its_prompt_and_from_outside(net):
    a, b = pair(net)
    port = str(client.split_address(a.address)[1])

    def is_neighbor():
        found = json.loads(ask(net, PEER, port, "why", b.address, "--json"))
        assert found["address"] == b.address
        return any("a neighbor now" in line["text"] for line in found["evidence"])
    wait_until(is_neighbor)
    assert "nothing is known" in ask(net, PEER, port, "why", a.address, status=1)
    assert "no address" in ask(net, PEER, port, "why", "b", status=2)
    a.prompt("why", "^usage: why", T)
    a.prompt("why local\x1b[2Jhost:80", r"^no address: local\\x1b\[2Jhost:80 ", T)
    assert b.ends() == 0
    why(a, b, "^" + TIME + "said Bye: shutdown$")
