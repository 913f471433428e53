"""Receipts and queries with 100 members."""

import signal
import statistics
import subprocess
import time
from pathlib import Path

from net import SLOW, wait_until
from test_queries import command, start, words

RELEASED = Path(__file__).parents[2] / "scripts" / "released.sh"


def test_100_members(net, figures):
    source = subprocess.check_output([RELEASED, "0.2.0"], text=True).strip()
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
        net.start([f"{source}/bin/peer", *command(net, "--set", "control.directory=old")[1:]], "old")
    wait_until(lambda: len(net.known()) == len(peers) + 5)
    expected = dict.fromkeys(net.known(), "unsupported") | {p.address: "ok" for p in peers}
    stopped, killed = peers[-2:]
    down = {stopped.address: "unreachable", killed.address: "unreachable"}
    stopped.send_signal(signal.SIGSTOP)
    killed.kill()
    assert words(net.run(*query)) == expected | down
    assert words(net.run(*confirm, "--wait", "4")) == down
    stopped.send_signal(signal.SIGCONT)
