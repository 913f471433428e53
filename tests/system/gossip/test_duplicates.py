"""The log lines for dropped duplicates."""

import re
import subprocess

import client


def test_duplicates_are_logged_with_neighbor_and_id_at_a_limited_rate(net):
    net.start_seeds(1)
    peer = net.peer(wait=True, stdin=subprocess.PIPE)
    origin, other = net.fake(), net.fake()
    bodies = [client.encode(origin.next_message("the same text")) for _ in range(15)]
    for neighbor in origin, other:
        link = neighbor.link(peer.address)
        link.send_bytes(b"".join(map(client.frame, bodies)))
        link.ping()

    lines = re.findall(r"duplicate +(\S+) +dropped (\w+), (.*)", peer.synced_log())
    assert [line[:2] for line in lines] == [
        (other.address, client.message_id(body)[:12]) for body in bodies[:10]]
    assert lines[-1][2] == f"message 10 of {origin.address}; no more are logged for a minute"
    peer.prompt("2", f"seq 10  {lines[-1][1]}  ")
    assert peer.status()["duplicates"] == 15
