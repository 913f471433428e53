"""Receipts and queries with 100 members, and across a cut."""

import contextlib
import select
import signal
import socket
import socketserver
import statistics
import threading
import time

from net import SLOW, free_port, wait_until
from query_helpers import command, start, words
from releases import LATEST, build_release, peer_of


def test_100_members(net, figures):
    net.common["seed.verify_retry"] = net.common["seed.verify_reply"] = "1m"  # the dead stay listed
    peers = start(net, {"queries.q": "cat"}, *[{"queries.q": "cat", "control.clients": "no"}] * 99)
    net.wait_connected(peers, 60)
    query, confirm = command(net, "--query", "q", "x"), command(net, "--send", "--confirm", "x")
    for name, argv in ("query", query), ("confirm", confirm):
        seconds = []
        for _ in range(5):
            began = time.monotonic()
            assert net.run(*argv, "--expect", "100").returncode == 0
            seconds.append(time.monotonic() - began)
        figures(f"{name}: median {statistics.median(seconds):.3f} s, worst {max(seconds):.3f} s")
        assert statistics.median(seconds) < 0.5 * SLOW

    for _ in range(5):
        peers.pop().ends()
    wait_until(lambda: len(net.known()) == len(peers))
    for _ in range(5):
        options = command(net, "--set", "control.directory=old", "--set", "queries.q=cat")[1:]
        net.start([peer_of(build_release(LATEST)), *options], "old")
    wait_until(lambda: len(net.known()) == len(peers) + 5)
    expected = dict.fromkeys(net.known(), "ok")
    stopped, killed = peers[-2:]
    down = {stopped.address: "unreachable", killed.address: "unreachable"}
    stopped.send_signal(signal.SIGSTOP)
    killed.kill()
    assert words(net.run(*query)) == expected | down
    assert words(net.run(*confirm, "--wait", "4")) == down
    stopped.send_signal(signal.SIGCONT)


def test_a_question_that_a_cut_delays_never_runs(net):
    port, healed = free_port(net.host), threading.Event()

    class CutWire(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), socket.create_connection((net.host, port)) as far:
                other = {far: self.request, self.request: far}
                while data := (source := select.select(list(other), [], [])[0][0]).recv(65536):
                    if b'"Query"' in data:
                        healed.wait()
                    other[source].sendall(data)

    start(net, keyed=False)
    with socketserver.ThreadingTCPServer((net.host, 0), CutWire) as wire:
        wire.daemon_threads = True
        threading.Thread(target=wire.serve_forever, daemon=True).start()
        address = "{}:{}".format(*wire.server_address)
        settings = {"queries.q": "sh -c 'echo >>ran'"}
        peer = net.peer("-a", address, port=port, settings=settings)
        peer.log_path = peer.log_path.with_name(f"output_{wire.server_address[1]}.log")
        wait_until(net.known)
        assert words(net.run(*command(net, "--query", "q", "--wait", "2"))) == {address: "timeout"}
        healed.set()
        wait_until(lambda: peer.log_has("q: expired"))
        late = net.peer(settings=settings)
        wait_until(lambda: late.address in net.known())
        assert net.run(*command(net, "--query", "q")).returncode == 0
        assert (net.directory / "ran").read_text() == "\n\n"
        wire.shutdown()
