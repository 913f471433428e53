"""Old messages and past visitors change no result."""

import contextlib
import signal

import client
import pytest
from net import PEER, SEED, SLOW, holds, wait_until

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
        link.send_bytes(client.frame({**request, **client.LINK_OFFERS, **offers}))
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


@pytest.mark.slow
def test_the_seed_remembers_a_machine_after_many_visitors(net, seed):
    machine = net.fake()
    machine.register(seed.address, about="gamma", machine=True)
    visitors = set()
    while len(visitors) <= 1024:
        with client.FakePeer() as fake:
            fake.register(seed.address, want=0, timeout=T)
            visitors.add(fake.address)
    assert b"listed, incarnation" in net.run(SEED, "--to", "node1", "why", machine.address).stdout


@pytest.mark.slow
def test_wait_fails_if_the_daemon_hangs_amid_history(net, seed):
    daemon = net.peer(wait=True)
    fake = net.fake()
    link = fake.link(daemon.address, T, graft=False)
    link.send("Have", ranges=[], all=True, more=True)
    link.ping(T)
    net.config.write_text(net.config.read_text() + "[liveness]\ntimeout = 2s\n")
    reader = net.start([PEER, "--receive", "--wait=3"], "reader")
    reader.expect = 69
    for count in 1, 2:  # the second follows the notice that history is to come
        link.send_bytes(client.frame(fake.next_message("text")))
        wait_until(lambda: len(reader.lines()) == count, T)
    daemon.send_signal(signal.SIGSTOP)
    assert reader.wait(T) == 69


@pytest.mark.slow
def test_wait_fails_if_a_neighbor_withholds_history(net, seed):
    reader = net.peer("--receive", "--wait=3", settings={"gossip.lost_after": "1s"}, wait="answers")
    reader.expect = 69
    link = net.fake().link(reader.address, T, graft=False)
    link.send("Have", ranges=[], all=True, more=True)
    assert reader.wait(T) == 69
    assert "history did not arrive" in reader.err()
