"""Clients whose daemon holds them back for a trailing neighbor (docs/rules.md)."""

import contextlib
import socket
import socketserver
import threading
import time

import client
import pytest
from local_helpers import Raw, port_of, text
from net import PEER
from value_host import short_path

DATA = "x" * 20000


class SlowPeer(client.FakePeer):
    """Reads 500 kB a second, which is above the minimum rate, until it recovers."""

    def __init__(self):
        super().__init__()
        self.recovered = threading.Event()

    def answer(self, link, got):
        self.recovered.wait(len(got.body) / 500000)
        super().answer(link, got)


def publish(link, count, pause=0):
    for _ in range(count):
        link.send_bytes(client.frame(link.owner.next_message(DATA)))
        time.sleep(pause)


@pytest.mark.slow
def test_a_hold_counts_only_against_a_given_wait(net):
    net.start_seeds(1)
    daemon = net.peer(settings={"gossip.store_bytes": "32M"}, wait=True)
    lines = net.directory / "lines"
    lines.write_bytes(text([DATA.encode()] * 500))

    def send(*options, **how):
        with lines.open() as stdin:
            return net.start([PEER, "--send", *options], "pipeline", stdin=stdin, **how)

    with client.FakePeer() as fast, SlowPeer() as slow:
        source, trailing = fast.link(daemon.address), slow.link(daemon.address)
        trailing.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        publish(source, 1)
        trailing.wait("Message")
        trailing.send("Prune", runs=[[fast.address, fast.incarnation]])
        trailing.ping()
        assert send().wait(20) == 0  # the link trails
        publish(source, 400)  # beyond the lead; forwarding does not wait for it
        source.ping()
        senders = [send() for _ in range(3)]
        hasty = send("--wait", "4", expect=69)
        publish(source, 300, 0.04)  # prolongs the hold beyond the default wait
        slow.recovered.set()
        assert [s.wait(20) for s in senders] == [0, 0, 0]
        assert hasty.wait(20) == 69


@contextlib.contextmanager
def endless_hold(net):
    """Replaces a daemon with a socket that accepts clients, and only reports a hold."""
    daemon = net.peer(wait=True)
    with contextlib.closing(Raw(net, daemon)) as raw:
        raw.say({"type": "Follow", "seeds": net.seeds[0], "receive": False, "max_data": 100})
        greeting = client.frame(raw.hear())
    daemon.kill()

    class Hold(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(ConnectionError):
                self.request.sendall(greeting)
                while not ended.wait(0.5):
                    self.request.sendall(client.frame({"type": "Prune", "runs": []}))

    ended = threading.Event()
    path = net.directory / f"bin/run/local-{port_of(daemon)}.sock"
    path.unlink()
    with short_path(path) as short, socketserver.ThreadingUnixStreamServer(short, Hold) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield
        finally:
            ended.set()
            server.shutdown()


@pytest.mark.slow
def test_a_hold_takes_at_most_one_wait_for_each_message(net):
    def send(count):
        lines = net.directory / f"lines{count}"
        lines.write_bytes(b"held\n" * count)
        with lines.open() as stdin:
            return net.start([PEER, "--send"], "pipeline", stdin=stdin, expect=69)

    net.start_seeds(1)
    with endless_hold(net):
        began = time.monotonic()
        one, two = send(1), send(2)
        assert one.wait(30) == 69
        assert 10 <= time.monotonic() - began < 19
        assert two.wait(30) == 69
        assert 19 <= time.monotonic() - began < 29


def test_a_daemon_that_gets_no_acknowledgement_reports_no_hold(net):
    net.start_seeds(1)
    daemon = net.peer(settings={"gossip.store_messages": "16"}, wait=True)
    with client.FakePeer() as mute:
        mute.link(daemon.address)
        mute.mute = True
        raw = Raw(net, daemon, receive=False, max_data=100)
        for _ in range(50):
            raw.say(mute.next_message("waits"))
        raw.sock.settimeout(3)
        with pytest.raises(TimeoutError):
            while True:
                assert raw.hear()["type"] == "Receipt"
        raw.close()
