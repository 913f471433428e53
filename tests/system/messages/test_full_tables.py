"""Old messages and past visitors change no result."""

import contextlib

import client
import pytest
from net import PEER, SLOW, holds, wait_until

T = 30 * SLOW


@pytest.mark.slow
@pytest.mark.parametrize("daemon", [True, False], ids=["daemon", "own-peer"])
def test_wait_outlasts_history_but_not_live_traffic(net, seed, daemon):
    options = ["--receive", "--topic", "mine", "--wait", "3"]
    member = net.peer(*([] if daemon else options), wait="answers")
    fake = net.fake()
    link = fake.link(member.address, T, graft=False)
    link.send("Have", ranges=[], all=True, more=True)
    link.ping(T)
    reader = net.start([PEER, *options], "reader") if daemon else member
    holds(reader.running, 3.5, "it waits for the history")
    link.send("Have", ranges=[[fake.address, fake.incarnation, 1, 1]], all=True)
    link.send("Have", ranges=[[fake.address, fake.incarnation, 2, 100_000]])
    link.send_bytes(client.frame({**fake.next_message("order"), "topic": "mine"}))

    def ends_amid_traffic():
        with contextlib.suppress(OSError, client.Ended):
            link.send_bytes(client.frame(fake.next_message("other")))
        return not reader.running()
    wait_until(ends_amid_traffic, T)
    assert (reader.wait(), reader.lines()) == (0, [b"order"])


@pytest.mark.slow
def test_why_remembers_a_machine_after_many_visitors(net, seed):
    def visit(fake, **offers):
        link = fake._add(client.Link(fake, True, address=daemon.address))
        request = client.message("Peer Request", neighbors=0, urgent=True, **fake.who)
        link.send_bytes(client.frame({**request, **offers}))
        assert link.wait("Peer Reply", T)["verdict"] == "accepted"
        link.send("Bye", reason="shutdown")
        link.wait_end(T)

    daemon = net.peer(wait=True)
    visit(net.fake(), values=True, about="gamma")
    visitors = set()
    while len(visitors) <= 1024:
        with client.FakePeer() as fake:
            visit(fake)
            visitors.add(fake.address)
    assert b"said Bye" in net.run(PEER, "--to", "why", "gamma").stdout
