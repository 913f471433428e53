"""If an answer is lost, the outcome is reported as unknown, and never as a failure."""

import json
import socket
import sys
import time
from functools import partial

import client
import pytest
from deadlines import run_into_deadline
from journal_host import JournalHost, pair
from net import BIN, SLOW, wait_until
from query_helpers import send

FLUSH = """
import errno, seedpeer
with seedpeer.Peer() as peer:
    peer.send(b"doubtful")
    try:
        peer.flush(60)
    except OSError as error:
        print(errno.errorcode[error.errno], error)
"""


def member(net, answer):
    """Returns a host, and a listed member that calls answer(link) for each Query and Look."""
    def dispatch(link, got):
        if got.type == "Liveliness":
            send(link, "Liveliness Reply", nonce=got["nonce"], neighbors=0, queries=True,
                 long_queries=True, **fake.who)
        elif got.type in ("Query", "Look"):
            answer(link)

    net.start_seeds(1)
    host = JournalHost(net).up()
    wait_until(net.known)
    fake = net.fake()
    fake.answer = dispatch
    assert fake.register(net.seeds[0], about="lossy role=lossy")["reachable"]
    return host, fake


def results(done):
    return [row["result"] for row in map(json.loads, done.stdout.splitlines())]


def test_a_query_whose_connection_ends_may_have_run(net):
    host, _ = member(net, lambda link: link.finish())
    done = host.run("--query", "deploy", "--tag", "role=lossy", "--json")
    assert (done.returncode, results(done)) == (1, ["disconnected"])


def test_a_query_without_an_answer_may_have_run(net):
    host, _ = member(net, lambda link: None)
    run_into_deadline(partial(host.run, "--query", "deploy", "--tag", "role=lossy", "--json"),
                      lambda done: (done.returncode, results(done)) == (1, ["timeout"]))


def test_a_member_whose_later_receipts_are_lost_is_unconfirmed(net):
    def answer_once(link):
        if views:
            send(link, "View", **views.pop())
        link.finish()

    def confirm(*wait):
        views[:] = [{**fake.who, "time": 1, "count": 0, "peers": [], "through": 0}]
        return host.run("--send", "--confirm", "x", "--tag", "role=lossy", "--json", *wait)

    views = []
    host, fake = member(net, answer_once)
    host.send(["first"])
    run_into_deadline(confirm,
                      lambda done: (done.returncode, results(done)) == (1, ["unconfirmed"]))


def test_a_member_that_gains_the_messages_extends_the_wait(net):
    def answer(link):
        asked.append(time.monotonic())
        through = earlier + int(10 * (asked[-1] - asked[0]))
        send(link, "View", **fake.who, time=1, count=0, peers=[], through=through)

    def confirms(wait):
        asked.clear()
        return host.run("--send", "--confirm", "--tag", "role=lossy", "--wait", str(wait),
                        input=(b"x" * 60000 + b"\n") * 15 * wait).returncode == 0

    asked, earlier = [], 0
    host, fake = member(net, answer)
    if not confirms(2):  # a stalled machine can use up so short a wait
        earlier = 30
        assert confirms(10)
    assert asked[-1] - asked[0] > 2


class LocalConn(client.Conn):
    """A connection of the local socket."""

    def __init__(self, sock):
        self.sock, self.timeout, self.held = sock, 30 * SLOW, b""

    def wait(self, kind):
        while (got := self.recv()).type != kind:
            pass
        return got


def lose_receipt(listener, address):
    """Acts as a daemon that ends while it publishes a message, and returns without its journal."""
    numbers = [[address, 1, 1, 1]]
    for run, question, state in (1, "Message", "numbered"), (2, "Have", "unknown"):
        with LocalConn(listener.accept()[0]) as conn:
            conn.wait("Follow")
            send(conn, "Peer Reply", verdict="accepted", address=address, incarnation=run,
                 neighbors=1, versions=True)
            conn.wait(question)
            send(conn, "Receipt", state=state, ranges=numbers, journal=run)
            if state == "unknown":
                assert conn.ends(30 * SLOW)


@pytest.mark.parametrize("kind", ["pipeline", "library"])
def test_a_message_whose_receipt_is_lost_with_the_journal_is_unconfirmed(net, monkeypatch, kind):
    net.set_up(1)
    host = JournalHost(net)
    host.socket.parent.mkdir(mode=0o700)
    monkeypatch.chdir(host.socket.parent)  # the full path may be too long for a socket
    with socket.create_server(host.socket.name, family=socket.AF_UNIX) as listener:
        listener.settimeout(30 * SLOW)
        if kind == "pipeline":
            sender = host.pipeline("--send", "--wait", "60", "doubtful", expect=None)
        else:
            sender = host.start([sys.executable, "-c", FLUSH], kind,
                                env={"PYTHONPATH": str(BIN / "lib")})
        lose_receipt(listener, host.listen)
        status = sender.wait(30)
    if kind == "pipeline":
        assert status != 0 and "1 message unconfirmed" in sender.err()
        assert "not published" not in sender.err()
    else:
        assert sender.out().startswith(b"ECONNRESET") and b"unconfirmed" in sender.out()


def test_a_daemon_does_not_call_a_message_of_another_journal_dropped(net, monkeypatch):
    host, _, _ = pair(net)
    monkeypatch.chdir(host.socket.parent)
    with LocalConn(socket.socket(socket.AF_UNIX)) as conn:
        conn.sock.connect(host.socket.name)
        send(conn, "Follow", seeds=net.seeds[0])

        def ask():
            send(conn, "Have", ranges=[[host.listen, 1, 1, 1]], journal=1)
            conn.send("Liveliness", nonce=1)
            return (got := conn.recv()).type == "Receipt" and got

        assert wait_until(ask, 20)["state"] == "unknown"
