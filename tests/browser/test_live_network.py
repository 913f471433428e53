"""The page of a real daemon in a real network."""

import signal

from net import wait_until
from page_helpers import count, with_page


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
