"""Clients whose daemon holds them back for a trailing neighbor (docs/rules.md)."""

import socket
import threading
import time

import client
import pytest
from local_helpers import Raw, text
from net import PEER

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
