"""The page under a user's hands: the mouse, the focus, the selection and a slow send."""

import pytest
from mock import START
from net import wait_until
from page_helpers import CATCH_TIMEOUTS, EXPIRE, count

PHONE = (390, 780)
FIELD = "all('#text')[0].value"
FOCUS = "document.activeElement"
# Whether all text of an element is on the screen, and not clipped, covered or scrolled away.
READABLE = """
const [element] = all(arguments[0]);
const { top, bottom, left } = element.getBoundingClientRect();
return element.scrollHeight <= element.clientHeight + 1 &&
    [top + 2, bottom - 2].every(y => document.elementFromPoint(left + 5, y) === element);
"""


def opened(page, mock, peers=4, **how):
    server = mock(peers)
    page.open(server.url, **how)
    page.wait(count(".peer.up", peers))
    return server.network


def test_under_the_mouse_only_the_order_of_rows_waits(page, mock):
    network = opened(page, mock)
    first, second, _, _ = network.peers.values()
    page.rest_mouse_on("#rows")
    first["name"] = "zulu"
    second.update(up=False, why="refused")
    network.peers["127.0.0.1:4000"] = {**first, "name": "0"}
    page.shows("#rows", "unreachable (connection refused)")
    page.wait(count("#rows tr", 5))
    others = "127.0.0.1:4002 127.0.0.1:4003 127.0.0.1:4004"
    assert page.text("#rows th") == f"zulu {others} 0"
    page.rest_mouse_on("h1")
    page.shows("#rows th", f"0 {others} zulu")


def test_under_the_mouse_new_messages_are_counted(page, mock):
    network = opened(page, mock)
    network.say("first")
    page.shows("#messages", "first")
    page.rest_mouse_on("#messages")
    network.say("second")
    page.shows("#talk h2", "1 new")
    assert page.text("#messages bdi") == "first"
    page.rest_mouse_on("h1")
    page.shows("#messages bdi", "second first")
    assert "new" not in page.text("#talk h2")


def test_a_message_and_a_problem_replace_each_other(page, mock):
    network = opened(page, mock)
    network.peers[network.address(1)]["low_disk"] = True
    page.click("#concerns", "low on disk")
    assert page.text("#all h2") == "Marked peers"
    page.say("hello")
    page.shows("#sentence", "“hello” reached 4 of 4 peers")
    assert page.text("#all h2") == "All peers"
    assert page.run(f"return {count('#rows tr', 4)} && {count('.marked', 0)}")
    page.click("#rows", ":4003")
    page.click("#concerns", "low on disk")
    assert page.text("#sentence").startswith(":4002 is low on disk space")
    assert page.run(f"return {count('.has, .peer.chosen', 0)}")


def test_what_is_typed_during_a_slow_send_stays(page, mock):
    network = opened(page, mock)
    page.run(CATCH_TIMEOUTS)
    network.may_publish.clear()
    page.say("first")
    page.press("second", "ENTER")
    page.shows("#say-error", "Wait")
    network.may_publish.set()
    page.shows("#sentence", "“first” reached")
    assert page.text("#say-error") == ""
    assert page.run(f"return {FIELD}") == "second"
    assert len(network.messages) == 1


def test_an_unanswered_message_is_kept_until_it_appears(page, mock):
    network = opened(page, mock)
    network.say("again")  # an earlier message with that text proves nothing
    page.shows("#messages", "again")
    page.run(CATCH_TIMEOUTS)
    network.may_publish.clear()
    page.say("again")
    page.press("next")
    wait_until(lambda: network.says == 1)
    page.run(EXPIRE)
    network.say("again", origin=1)  # nor does that of another peer
    network.say("other")
    page.shows("#messages", "other")
    assert page.run(f"return {FIELD}") == "next"
    assert page.text("#unsent bdi") == "again" and "may have been sent" in page.text("#unsent")
    network.may_publish.set()
    page.wait(count("#unsent li", 0))
    assert page.run(f"return {FIELD}") == "next"


def test_a_refused_message_waits_beside_the_next_one(page, mock):
    network = opened(page, mock)
    for text, button in ("dropped", "Discard"), ("kept", "Send again"):
        network.may_publish.clear()
        network.say_status = 503
        page.run(f"{FIELD} = ''")
        page.say(text)
        page.press("next")
        network.may_publish.set()
        page.shows("#unsent", f"{text}Not now.")
        network.say_status = 200
        page.click("#unsent", button)
    page.shows("#sentence", "“kept” reached")
    assert page.run(f"return {count('#unsent li', 0)} && {FIELD}") == "next"
    assert [message["text"] for message in network.messages] == ["kept"]
    assert page.faults()  # the browser reports the failed requests


def test_after_an_outage_the_page_says_that_a_doubtful_message_is_missing(page, mock):
    server = mock(4)
    page.open(server.url)
    page.wait(count(".peer.up", 4))
    server.network.say_status = 504
    page.say("hello")
    page.shows("#say-error", "may have been sent")
    server.close()
    page.shows("#status", "disconnected")
    network = mock(4, server.port).network
    page.shows("#say-error", "does not have the message")
    network.peers = dict(reversed(network.peers.items()))  # the daemon has another address now
    network.say("hello", origin=3)  # it has fetched the message from a neighbor
    page.wait(f"{FIELD} === '' && all('#say-error')[0].textContent === ''")
    assert page.faults()  # the browser reports the failed requests


def test_a_timeout_of_a_proxy_is_no_refusal(page, mock):
    network = opened(page, mock)
    for status, said in (503, "Not now."), (504, "may have been sent"):
        network.say_status = status
        page.say("hello")
        page.shows("#say-error", said)
    assert page.faults()  # the browser reports the failed requests


def test_a_peer_that_lacks_a_message_counts_unless_it_started_later(page, mock):
    network = opened(page, mock)
    page.say("hello")
    page.shows("#sentence", "reached 4 of 4 peers")
    network.peers["127.0.0.1:4000"] = {"up": True, "rtt_us": 100}  # it has no links
    page.shows("#sentence", "reached 4 of 5 peers")
    network.newcomers = ["127.0.0.1:4000"]
    page.shows("#sentence", "reached 4 of 4 peers")


def test_a_count_says_whom_it_leaves_out(page, mock):
    network = opened(page, mock)
    whole = network.map
    network.map = lambda: {**whole(), "absent": [{"name": "shop7", "relayed": True}]}
    network.say("fetched after an outage", time=START)
    page.click("#messages", "fetched")
    page.shows("#sentence", "This leaves out 1 absent machine. This counts only peers that still")


def five_in_a_row(page, mock):
    """Each of the peers p0 to p4 passes messages on to the next. Returns them and the network."""
    network = mock(5)
    peers = list(network.network.peers)
    network.network.links = set(map(frozenset, zip(peers, peers[1:])))
    for i, peer in enumerate(network.network.peers.values()):
        peer["name"] = f"p{i}"
    page.open(network.url)
    page.wait(count(".peer.up", 5))
    return peers, network.network


@pytest.mark.parametrize("pending", [False, True], ids=["unreachable", "pending"])
def test_a_miss_stays_when_that_peer_is_restarted(page, mock, pending):
    peers, network = five_in_a_row(page, mock)
    frozen = network.peers[peers[4]]
    frozen.update(up=False, why="no answer yet" if pending else "no answer")
    if pending:
        page.driver.refresh()
        page.wait(count(".peer.asked", 1))
    page.say("hello")
    page.shows("#sentence", "reached 4 of 5 peers")
    frozen["why"] = "no answer"
    page.shows("#sentence", "1 unreachable peer may have it too.")
    network.newcomers = [peers[4]]
    frozen.update(up=True, incarnation=frozen["incarnation"] + 1000)
    page.shows("#sentence", "p4 ended without confirming it. 1 peer that started later fetched it.")
    assert "reached 4 of 5 peers" in page.text("#sentence")


def test_peers_that_have_ended_count_when_a_message_is_opened_later(page, mock):
    peers, network = five_in_a_row(page, mock)
    page.say("followed")
    page.shows("#sentence", "reached 5 of 5 peers")
    page.press("ESCAPE")
    network.say("unopened")
    for i in range(8):
        network.say(f"more {i}")
    page.shows("#messages", "more 7")
    network.kill(peers[4])
    page.wait(count(".peer.gone", 1))
    page.click("#messages", "followed")
    page.shows("#sentence", "“followed” reached 5 of 5 peers")
    page.click("#messages", "unopened")
    page.shows("#sentence", "“unopened” reached 4 of 5 peers")
    assert page.text("#sentence").endswith("p4 ended without confirming it.")
    page.driver.refresh()
    page.click("#messages", "unopened")
    page.shows("#sentence", "only peers that still ran")


def test_a_peer_that_ends_just_after_a_message_counts(page, mock):
    peers, network = five_in_a_row(page, mock)
    before = network.map()
    network.map = lambda: before  # one poll brings both changes
    network.say("hello")
    network.kill(peers[4])
    del network.map
    page.click("#messages", "hello")
    page.shows("#sentence", "reached 4 of 5 peers")


def test_a_peer_that_passed_a_message_on_had_it_unless_only_an_edge_says_so(page, mock):
    peers, network = five_in_a_row(page, mock)
    route = network.trace(peers[0])["arrivals"]
    network.trace = lambda origin: {"arrivals": [route[2], {**route[4], "edge": True}]}
    page.say("hello")
    page.shows("#sentence", "reached 4 of 5 peers")  # p0 has published it, and p1 passed it on


@pytest.mark.parametrize("fetched_ms, reached", [(2, 4), (5000, 5)], ids=["new run", "old run"])
def test_only_the_run_that_passed_a_message_on_had_it(page, mock, fetched_ms, reached):
    peers, network = five_in_a_row(page, mock)
    route = network.trace(peers[0])
    route["arrivals"][3]["ms"] = fetched_ms
    network.say("hello")
    page.shows("#messages", "hello")
    network.peers[peers[3]]["incarnation"] += 1000
    network.trace = lambda origin: {**route, "newcomers": [peers[3]]}
    page.shows("#events", "p3 restarted")
    page.click("#messages", "hello")
    page.shows("#sentence", f"reached {reached} of 5 peers")


def test_the_path_and_the_names_of_a_selected_message_outlast_its_peers(page, mock):
    peers, network = five_in_a_row(page, mock)
    network.say("hello", origin=4)
    page.click("#messages", "hello")
    page.wait(count(".peer.has", 5))
    for ended in peers[3:]:
        network.kill(ended)
    network.trace = lambda origin: {"arrivals": []}
    page.wait(count(".peer.gone", 2))
    for _ in range(4):  # even after a stall, each step is short enough to count as watched
        page.run("const now = Date.now; Date.now = () => now() + 6000")
        network.say("tick", seq=0)
        page.wait(count("#messages li", 2))
        network.messages.pop(0)
        page.wait(count("#messages li", 1))
    assert page.run("return all('path.tree')[0].getAttribute('d')").count("M") == 4
    assert "2 hops, 1.4 ms, from p3" in page.text("#rows")
    page.press("ESCAPE")
    page.wait(count(".peer", 3))
    assert page.text("#messages small").endswith("from p4")


def test_a_few_presses_of_tab_lead_from_the_form_to_the_table(page, mock):
    network = opened(page, mock, 8)
    for i in range(50):
        network.say(f"number {i}")
    network.peers[network.address(1)].update(low_disk=True, lacks_files=True)
    page.wait(f"{count('#messages li', 50)} && {count('#concerns li', 2)}")
    page.run("all('#send')[0].focus()")
    page.press("TAB", "ARROW_DOWN")
    assert page.run(f"return {FOCUS}.textContent").startswith("number 48")
    page.press("END", "ARROW_DOWN")
    assert page.run(f"return {FOCUS}.textContent").startswith("number 0")
    page.press(*["TAB"] * 4, "ARROW_DOWN")  # the problems, the search, the columns, the rows
    assert page.run(f"return {FOCUS}.matches('#rows tr:nth-child(2) button')")


@pytest.mark.parametrize("size", [(1280, 860), PHONE], ids=["desktop", "phone"])
def test_a_selected_message_is_shown_whole(page, mock, size):
    network = opened(page, mock, size=size)
    for text in "long " * 59 + "end.", "a", "b", "c", "d":
        network.say(text)
    page.wait(count("#messages li", 5))
    page.button("#messages", "long").click()
    page.shows("#sentence", "reached")
    assert page.run(READABLE, "#whole")
    network.messages = [network.say("1\n2\n3\n4")]
    page.rest_mouse_on("#sentence")
    page.wait(count("#messages li", 1))
    assert page.text("#whole").endswith("long end.")
    page.click("#messages", "1")
    assert page.text("#whole") == "1\n2\n3\n4"


def test_on_a_phone_the_details_of_a_selection_come_into_view(page, mock):
    network = opened(page, mock, 8, size=PHONE)
    network.peers[network.address(7)].update(full_disk=True, failing_queues=[
        {"name": name, "machine": "office", "cause": "refused"} for name in ("sales", "readings")])
    page.shows("#concerns", "full disk")
    for within, text in ("#rows", ":4008"), ("#concerns", "stuck posts"):
        button = page.button(within, text)
        page.run("arguments[0].scrollIntoView({ block: 'center' })", button)
        button.click()
        assert "readings for office" in page.text("#sentence")
        assert page.run(READABLE, "#sentence")


def test_the_focus_stays_nearby(page, mock):
    network = opened(page, mock)
    page.run("all('#text')[0].focus()")
    network.may_publish.clear()
    page.press("hello", "TAB", "ENTER")
    page.run("return new Promise(done => requestAnimationFrame(() => setTimeout(done)))")
    network.may_publish.set()
    page.shows("#sentence", "reached")
    assert page.run(f"return {FOCUS}.id") == "send"

    page.run("all('#back')[0].focus()")
    page.press("ENTER")
    assert page.run(f"return {FOCUS}.matches('.peer')")

    page.run("arguments[0].focus()", page.button("#rows", ":4004"))
    network.peers[network.address(3)]["name"] = "0"  # moves its row to the top
    page.wait("all('#rows th')[0].textContent === '0'")
    assert page.run(f"return {FOCUS}.matches('#rows tr:first-child button')")
