"""Follows docs/teaching.md with short timers, and checks what it says."""

import contextlib
import re
import subprocess
from pathlib import Path

import pytest
from net import wait_until
from page_helpers import count, with_page

LESSON = (Path(__file__).parents[2] / "docs" / "teaching.md").read_text(encoding="utf-8")
PEERS = int(re.search(r"demo.sh --peers (\d+)", LESSON)[1]) + 2  # the tour adds two
CUT, HEAL = re.findall(r"^    sudo (nft .*(?:\n {8}.*)*)", LESSON, re.M)
NEAR, ALL, FAR = map(int, re.search(r"reaches (\d+) of (\d+) peers, the other (\d+)",
                                    LESSON).groups())
TIMERS = {"liveness__timeout": "3s", "seed__verify_connect": "500ms",
          "seed__verify_retry": "100ms", "overlay__repair_max": "500ms"}
FAR_TIMERS = {"overlay.dial_timeout": "250ms", "overlay.seed_timeout": "500ms"}


def shell(command):
    subprocess.run(command, shell=True, check=True)


def put(peer, color):
    peer.say(f"put color {color}\n")
    has(peer, color)


def has(peer, color):
    wait_until(lambda: color in peer.prompt("get color\nstatus", r'(?s)\A.*\{"address"')[0],
               what=f"{color} at {peer.name}")


def discovery(page, net, peers, seed):
    page.wait(count(".peer.up", PEERS))
    wait_until(lambda: page.run("return all('[data-name=Seeds]')"
                                ".every(cell => /^[23] of 3/.test(cell.textContent))"))
    assert page.text(".seed .count") != f"{PEERS} {PEERS} {PEERS}"
    wait_until(lambda: all(4 <= len(links) <= 12 for links in net.wait_connected(peers).values()))
    assert seed.ends() == 0
    page.shows("#concerns", "Seed node1 is unreachable")
    net.wait_connected(peers)


def broadcast(page, net, peers):
    links = net.wait_connected(peers)
    first = links[peers[-1].address]
    assert len(first.union(*(links[a] for a in first))) < PEERS, "two hops reach all peers"
    page.say("hello")
    page.shows("#sentence", f"reached {PEERS} of {PEERS} peers")
    page.wait("['1', '2', '3'].every(n => all('.hops').some(dot => dot.textContent === n))")
    wait_until(lambda: any(peer.log_has(" duplicate ") for peer in peers))
    page.press("ESCAPE")


def shared_state(net, you):
    put(you, "red")
    put(you, "blue")
    late = net.peer(stdin=subprocess.PIPE)
    has(late, "blue")
    assert late.ends() == 0


def crash(page, net, peer):
    peer.kill()
    page.wait(f"all('.silent, .gone').some(dot => dot.dataset.address === '{peer.address}')")
    wait_until(lambda: peer.address not in net.known())


@contextlib.contextmanager
def second_tab(driver):
    """Yields a function that switches to the first tab (0) or to a new one (1)."""
    tabs = [driver.current_window_handle]
    driver.switch_to.new_window("tab")
    tabs.append(driver.current_window_handle)
    try:
        yield lambda i: driver.switch_to.window(tabs[i])
    finally:
        driver.switch_to.window(tabs[1])
        driver.close()
        driver.switch_to.window(tabs[0])


def partition(page, net, tab, near, far):
    # New connections fail first, so that the page sees a timeout before the short timers expire.
    shell(CUT.replace(" drop", " tcp flags & syn == syn drop"))
    tab(0)
    page.wait("all('[data-name=State]').filter(cell => /timed out/.test(cell.textContent))"
              f".length === {FAR}")
    shell(CUT)
    wait_until(lambda: not any(a.startswith("127.0.0.2:") for a in net.known().union(
        *net.wait_connected(near).values())), what="the near side has forgotten the far side")
    for i, side, size, color in ((0, near, NEAR, "green"), (1, far, FAR, "black")):
        tab(i)
        split = f"{count('.peer.up', size)} && {count('.peer.silent', ALL - size)}"
        page.wait(split)
        page.driver.refresh()
        page.wait(split)
        page.say(f"from side {i}")
        page.shows("#sentence", f"“from side {i}” reached {size} of {ALL} peers")
        assert f"from side {1 - i}" not in page.text("#messages")
        put(side[-1], color)
    has(near[-1], "green")


def healed(page, tab, prompts):
    for i in (1, 0):
        tab(i)
        page.wait(count(".peer.up", ALL))
        page.shows("#messages", f"from side {1 - i}")
        has(prompts[i], "black")
    page.run("all('#messages button').find(b => b.textContent.includes('from side 1')).click()")
    page.shows("#sentence", f"“from side 1” reached {ALL} of {ALL} peers")
    assert re.search(r"hops?, [0-9.]+ m?s", page.text("#rows"))


@pytest.mark.slow
def test_the_lesson_matches_the_screen(page, net):
    settings, url = with_page(net)
    seeds = net.start_seeds(3, **TIMERS)
    near = net.peers(PEERS - 1)
    near.append(net.peer(settings=settings, stdin=subprocess.PIPE, wait=True))
    page.open(url)
    discovery(page, net, near, seeds[0])
    broadcast(page, net, near)
    shared_state(net, near[-1])
    crash(page, net, near.pop(0))

    net.host = "127.0.0.2"
    far = [net.peer(settings=FAR_TIMERS, wait=True) for _ in range(FAR - 1)]
    far.append(net.peer(settings={**FAR_TIMERS, **settings, "http.listen": "127.0.0.2:8080"},
                        stdin=subprocess.PIPE, wait=True))
    net.wait_connected(near + far)
    with second_tab(page.driver) as tab:
        for i, address in enumerate((url, "http://127.0.0.2:8080/")):
            tab(i)
            wait_until(lambda: page.open(address) or page.wait(
                f"all('.peer.up').length >= {ALL} && all('.peer').length") == ALL)
        try:
            partition(page, net, tab, near, far)
        finally:
            shell(HEAL)
        healed(page, tab, (near[-1], far[-1]))
