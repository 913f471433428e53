"""The page of a real daemon in a real network."""

import base64
import re
import signal
import subprocess
import time
from pathlib import Path

import pytest
from net import free_port, wait_until
from releases import NEW, OLD, only

KEY = base64.b64encode(bytes(range(32))).decode()


def with_page(net, port=None):
    """The settings of a daemon with a page, and the page's address."""
    at = f"127.0.0.1:{port or free_port('127.0.0.1')}"
    return {"http.listen": at, "http.page": "talk"}, f"http://{at}/"


def count(selector, n):
    return f"all('{selector}').length === {n}"


def test_eight_peers_a_message_and_a_death(page, net, figures):
    settings, url = with_page(net)
    net.start_seeds(3)
    peers = [net.peer(settings=settings), *(net.peer() for _ in range(7))]
    net.wait_connected(peers)

    start = time.monotonic()
    page.open(url)
    page.wait(f"{count('.peer.up', 8)} && all('path.plain')[0].getAttribute('d')")
    drawn = time.monotonic() - start

    start = time.monotonic()
    page.say("hello <b>all</b>")
    page.wait("/reached 8 of 8/.test(all('#sentence')[0].textContent)")
    said = time.monotonic() - start
    wait_until(lambda: all(p.log_has("hello <b>all</b>") for p in peers))
    page.press("ESCAPE")

    before = page.positions()
    start = time.monotonic()
    peers[3].kill()
    page.wait("all('.peer.silent, .peer.gone').length === 1")
    seen = time.monotonic() - start
    page.wait(count(".peer.gone", 1))
    assert page.positions() == before
    figures(f"page, 8 peers: drawn after {drawn:.1f} s, a text from the page everywhere after "
            f"{said:.1f} s, a death seen after {seen:.1f} s, "
            f"off all lists after {time.monotonic() - start:.1f} s")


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
    net.set_up(1)
    net.seed(0, settings=settings)
    net.peers(3)
    page.open(url)
    page.wait(count(".peer.up", 3))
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


def test_a_cut_as_a_teacher_makes_it_and_its_end(page, net):
    """With the commands of docs/teaching.md."""
    manual = (Path(__file__).parents[2] / "docs" / "teaching.md").read_text(encoding="utf-8")
    cut, heal = re.findall(r"^    sudo (nft .*)$", manual, re.M)
    settings, url = with_page(net)
    net.start_seeds(1)
    here = [net.peer(settings=settings), net.peer()]
    net.host = "127.0.0.2"
    other = {"http.listen": "127.0.0.2:8080", "http.page": "talk"}
    there = [net.peer(stdin=subprocess.PIPE), net.peer(settings=other)]
    net.wait_connected(here + there)
    page.open(url)
    page.wait(count(".peer.up", 4))
    subprocess.run(cut, shell=True, check=True)
    try:
        page.wait(count(".peer.silent", 2))
        there[0].say("send from the other half\n")
        wait_until(lambda: there[1].log_has("from the other half"))
        assert "from the other half" not in here[0].synced_log()
        page.open("http://127.0.0.2:8080/")
        page.wait(f"{count('.peer.up', 2)} && {count('#messages li', 1)}")
        assert page.run("return all('.peer.up').every("
                        "peer => peer.dataset.address.startsWith('127.0.0.2:'))")
        page.open(url)
    finally:
        subprocess.run(heal, shell=True, check=True)
    page.wait(f"{count('.peer.up', 4)} && {count('#messages li', 1)}", 60)
    assert page.text("#messages bdi") == "from the other half"
