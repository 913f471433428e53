"""docs/examples/client.py works as a minimal member, as the protocol page says."""

import signal
import subprocess
import sys
from pathlib import Path

from net import wait_until

CLIENT = Path(__file__).resolve().parents[3] / "docs" / "examples" / "client.py"


def test_the_example_of_a_client_joins_speaks_hears_and_leaves(net):
    net.start_seeds(1)
    peers = net.peers(3, "--receive")
    talker = net.peer(stdin=subprocess.PIPE, wait=True)
    out = net.directory / "heard"
    with out.open("wb") as stdout:
        p = net.start([sys.executable, str(CLIENT), net.seeds[0], "hello", "from outside"],
                      "client", stdout=stdout)
    wait_until(lambda: all(x.lines() == [b"hello from outside"] for x in peers))
    wait_until(lambda: len(net.listed(0)) == 5)
    talker.say("send and hello to you\n")
    wait_until(lambda: out.read_text() == "and hello to you\n")
    p.send_signal(signal.SIGINT)
    assert p.wait() == 0
    wait_until(lambda: len(net.listed(0)) == 4)
