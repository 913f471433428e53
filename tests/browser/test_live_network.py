"""The page of a real daemon in a real network."""

import base64
import signal

import pytest
from net import wait_until
from page_helpers import count, with_page
from releases import NEW, OLD, only

KEY = base64.b64encode(bytes(range(32))).decode()


def test_a_daemon_that_starts_again(page, net):
    settings, url = with_page(net)
    net.start_seeds(1)
    others = net.peers(3)
    first = net.peer(settings=settings, wait=True)
    page.open(url)
    page.wait(count(".peer.up", 4))
    assert first.ends() == 0
    page.wait("all('#status')[0].textContent.startsWith('disconnected since')")
    again = net.peer(settings=settings, port=first.address.rpartition(":")[2], wait=True)
    net.wait_connected([again, *others])
    page.wait(f"all('#status')[0].textContent === 'live' && {count('.peer.up', 4)}")
    assert page.faults()  # the browser reports the failed requests


def test_a_daemon_that_is_stopped_and_continued(page, net):
    settings, url = with_page(net)
    net.start_seeds(1)
    peer = net.peer(settings=settings)
    net.wait_connected([peer, net.peer()])
    page.open(url)
    page.wait(count(".peer.up", 2))
    peer.send_signal(signal.SIGSTOP)
    page.wait("all('#status')[0].textContent.startsWith('disconnected since')")
    peer.send_signal(signal.SIGCONT)
    page.wait("all('#status')[0].textContent === 'live'")


def test_the_page_of_a_seed_only_looks(page, net):
    settings, url = with_page(net)
    net.set_up(3, seed__period="200ms")
    for i in range(3):
        net.seed(i, settings=settings if i == 0 else {})
    net.peers(3)
    page.open(url)
    page.wait(count(".peer.up", 3))
    wait_until(lambda: page.text(".seed .count") == "3 3 3")  # renewals reach every seed
    assert page.run("return all('#say')[0].hidden")
    assert "The page of a peer shows them" in page.text("#no-messages")


@pytest.mark.parametrize("key", [None, KEY], ids=["open", "keyed"])
@only("0.1.0")
def test_released_peers_are_shown_as_older(page, net, releases, key):
    if key:
        net.set_key(key)
    settings, url = with_page(net)
    net.set_up(2)
    releases.seed(OLD, 0)
    releases.seed(NEW, 1)
    peers = [releases.peer(NEW, settings=settings), releases.peer(NEW),
             releases.peer(OLD), releases.peer(OLD)]
    net.wait_connected(peers)
    page.open(url)
    page.wait(count(".peer.up", 4))
    page.wait("all('#concerns')[0].textContent.includes('run an older version')")

    def links():
        return {frozenset((a, b)) for a, others in net.edges(peers).items() for b in others}
    wait_until(lambda: page.text("#counts").startswith(f"4 peers, {len(links())} links"))
    page.say("hello")
    wait_until(lambda: "2 peers of an older version cannot be traced" in page.text("#sentence"))
