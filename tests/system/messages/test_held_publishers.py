"""Clients whose daemon holds them back for a trailing neighbor (docs/rules.md)."""

import contextlib
import json
import os
import socket
import socketserver
import sys
import threading
import time

import client
import pytest
from local_helpers import Raw, port_of, text
from local_host import KEY, OBEY_FILE_MODES, listens
from net import BIN, PEER, wait_until
from value_host import short_path

DATA = "x" * 20000
FLUSH_TWICE = """import os, seedpeer
peer = seedpeer.Peer()
peer.send("taken")
peer.flush()
for _ in range(3):
    peer.send("held")
try:
    peer.flush()
except TimeoutError:
    os._exit(69)
"""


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
def endless_hold(net, key):
    """Replaces a daemon with a socket that reports a hold. It acknowledges a client's first
    message if that is "taken", and reports nothing if it is "ignored"."""
    daemon = net.peer(settings={"security.key_file": str(key)})
    path = net.directory / f"bin/run/local-{port_of(daemon)}.sock"
    wait_until(lambda: listens(path))
    with contextlib.closing(Raw(net, daemon)) as raw:
        raw.say({"type": "Follow", "seeds": net.seeds[0], "receive": False, "max_data": 100})
        greeting = client.frame(raw.hear())
    daemon.kill()

    class Hold(socketserver.StreamRequestHandler):
        def first_message(self):
            while head := self.rfile.read(client.HEAD_BYTES):
                got = json.loads(self.rfile.read(int.from_bytes(head[4:], "big")))
                if got["type"] == "Message":
                    return got["data"]

        def say(self, kind, **fields):
            self.request.sendall(client.frame({"type": kind, **fields}))

        def handle(self):
            with contextlib.suppress(ConnectionError):
                self.request.sendall(greeting)
                data = self.first_message()
                if data == "taken":
                    for state in "numbered", "taken":
                        self.say("Receipt", state=state, ranges=[[daemon.address, 1, 1, 1]])
                while not ended.wait(0.5):
                    if data != "ignored":
                        self.say("Prune", runs=[])

    ended = threading.Event()
    path.unlink()
    with short_path(path) as short, socketserver.ThreadingUnixStreamServer(short, Hold) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield
        finally:
            ended.set()
            server.shutdown()


@pytest.mark.slow
@pytest.mark.usefixtures("seedpeer")  # skips slow builds, since the time limits cannot grow
def test_a_hold_takes_at_most_one_wait_for_each_message(net):
    def start(*argv, **how):
        """Without a readable key, it cannot become a member if the greeting is late."""
        env = {"SEEDPEER_SECURITY_KEY_FILE": str(key), "PYTHONPATH": str(BIN / "lib")}
        return net.start([*OBEY_FILE_MODES, *argv], "client", env=env, expect=69, **how)

    def send(count, data="held"):
        lines = net.directory / f"{data}{count}"
        lines.write_text(f"{data}\n" * count)
        with lines.open() as stdin:
            return start(PEER, "--send", stdin=stdin)

    key = net.directory / "key"
    key.touch(0o600)
    key.write_text(f"{KEY}\n")
    net.set_up(1)
    with endless_hold(net, key):
        key.chmod(0)
        began = time.monotonic()
        one, two, ignored = send(1), send(2), send(2, "ignored")
        program = start(sys.executable, "-c", FLUSH_TWICE)
        reader, writer = os.pipe()
        with open(reader) as stdin, open(writer, "wb", 0) as pipe:
            acknowledged = start(PEER, "--send", stdin=stdin)
            pipe.write(b"taken\n")
            assert one.wait(30) == 69
            pipe.write(b"held\n")
            resumed = time.monotonic()
        assert time.monotonic() - began >= 10
        assert ignored.wait(30) == program.wait(30) == 69
        assert time.monotonic() - began < 20
        assert two.wait(30) == 69
        assert 19 <= time.monotonic() - began < 30
        assert acknowledged.wait(30) == 69
        assert time.monotonic() - resumed < 20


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
