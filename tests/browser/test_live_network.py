"""The page of a real daemon in a real network."""

import signal
import time
from subprocess import PIPE

from net import freeze, wait_until
from page_helpers import CATCH_TIMEOUTS, EXPIRE, count, with_page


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
    page.run(CATCH_TIMEOUTS)
    page.run("all('#text')[0].value = 'hello'")  # the page sends nothing once it is disconnected
    freeze(peer.pid)
    page.run("all('#send')[0].click()")
    page.wait("all('#status')[0].textContent.startsWith('disconnected since')")
    page.run(EXPIRE)
    page.shows("#say-error", "The message may have been sent.")
    peer.send_signal(signal.SIGCONT)
    page.wait("all('#status')[0].textContent === 'live'")
    assert "may have been sent" not in page.text("#say-error")


def test_the_count_and_time_of_a_message_outlast_changes_of_the_network(page, net):
    settings, url = with_page(net)
    net.start_seeds(1)
    peers = [net.peer(settings=settings), net.peer(), net.peer()]
    net.wait_connected(peers)
    page.open(url)
    page.wait(count(".peer.up", 3))
    page.say("hello")
    page.shows("#sentence", "reached 3 of 3 peers in")
    true = f"{page.text('#sentence')} 1 peer that started later fetched it."
    net.peer()
    page.wait(count(".peer.up", 4))
    page.shows("#sentence", true)
    peers[1].kill()
    page.wait(f"{count('.peer.gone', 1)} && {count('.peer.has', 3)}")
    assert page.text("#sentence") == true
    assert page.text("#rows").count("(started later)") == 1
    page.press("ESCAPE")
    page.click("#messages", "hello")
    assert page.text("#sentence") == true


def test_the_newest_message_is_first_after_the_daemon_has_fetched_them_by_sender(page, net):
    settings, url = with_page(net)
    net.start_seeds(1)
    senders = net.peers(2, stdin=PIPE)
    for i in range(6):
        senders[i % 2].say(f"send {i}\n")
        wait_until(lambda: senders[1 - i % 2].prompt_status()["store_messages"] == i + 1)
        time.sleep(0.002)  # the list has no order within a millisecond
    net.peer(settings=settings, wait=True)
    page.open(url)
    page.wait(count("#messages li", 6))
    assert page.text("#messages bdi") == "5 4 3 2 1 0"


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
