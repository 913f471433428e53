"""The page with a mock network: drawing, reading, typing and publishing."""

import time

import pytest
from net import wait_until
from page_helpers import CONTRAST, OVERLAPS

MARKUP = "<img src=x onerror=alert(1)> \"quoted\" 'too' & \u202eback \u2067and forth"
SHOWN = "<img src=x onerror=alert(1)> \"quoted\" 'too' & \\u202eback \\u2067and forth"


def test_a_network_appears_and_asks_nobody_else(page, mock):
    network = mock(8)
    page.open(network.url)
    page.wait("all('.peer.up').length === 8")
    assert page.text("#counts") == f"8 peers, {len(network.network.links)} links, 3 seeds"
    assert page.text("#status") == "live"
    assert page.text(".seed .count") == "8 8 8"
    assert page.run("return all('#rows tr').length") == 8
    origins = page.run("return performance.getEntriesByType('resource')"
                       ".map(e => new URL(e.name).origin + '/')")
    assert set(origins) == {network.url}


def test_what_users_write_stays_text_and_is_followed(page, mock):
    network = mock(12)
    page.open(network.url)
    page.wait("all('.peer').length === 12 && !all('#say')[0].hidden")
    before = page.positions()
    page.run("const field = all('#text')[0]; field.value = arguments[0];"
             "field.form.requestSubmit()", MARKUP)
    page.wait("all('.peer.has').length === 12")
    assert network.network.messages[0]["text"] == MARKUP
    wait_until(lambda: page.text("#messages bdi") == SHOWN)
    assert page.run("return all('img').length") == 0
    hops = {a["a"]: str(a["hops"]) for a in network.network.trace("127.0.0.1:4001")["arrivals"]}
    assert page.run("return Object.fromEntries(all('.peer').map(p => "
                    "[p.dataset.address, p.querySelector('.hops').textContent]))") == hops
    assert "reached 12 of 12 peers" in page.text("#sentence")
    assert page.positions() == before


def test_names_tags_and_topics_are_shown_as_text(page, mock):
    network = mock(4)
    first, second, third, _ = network.network.peers.values()
    first.update(name="<img src=x>", tags={"role": "<img>"})
    second["name"] = third["name"] = "web"
    network.network.say("hello", topic="<img>.a")
    page.open(network.url)
    page.wait("all('.peer').length === 4")
    assert page.text(".peer .name") == "<img src=x> web :4002 web :4003 :4004"
    assert "role=<img>" in page.text("#rows")
    assert page.text("#messages small").endswith("from <img src=x> · <img>.a")
    assert page.run("return all('img').length") == 0


@pytest.mark.parametrize("labels", [
    {"warehouse-hamburg-gateway-01": "…hamburg…eway-01",
     "warehouse-bremen-gateway-01": "…bremen…eway-01",
     "warehouse-bremen-gateway-02": "warehouse-…eway-02"},
    {"web1.hamburg.example.com": "web1.hamburg…", "web1.bremen.example.com": "web1.bremen…",
     "web2.bremen.example.com": "web2…"},
    {"shop-0017.eu-west.example.com": "shop-0017.eu-west…", "pos.a.oslo.example.com": "pos…oslo…",
     "shop-0017.us-east.example.com": "shop-0017.us-east…", "pos.a.rome.example.com": "pos…rome…"},
    {name: name for name in ("warehouse-a_b-gateway-01", "warehouse-a-b-gateway-01")},
    {"warehouse-rome-a-gateway-01": "…a…eway-01", "warehouse-rome-b-gateway-01": "…b…eway-01",
     "warehouse-oslo-a-gateway-01": "…oslo…eway-01"},
], ids=["middle", "domain", "one host", "whole", "two words"])
def test_long_names_get_labels_that_differ(page, mock, labels):
    network = mock(len(labels))
    for peer, name in zip(network.network.peers.values(), labels):
        peer["name"] = name
    page.open(network.url, (390, 780))
    page.wait(f"all('.peer').length === {len(labels)}")
    assert page.text(".peer .name").split() == list(labels.values())
    assert page.run("const edge = all('#picture')[0].getBoundingClientRect();"
                    "return all('.peer .name').map(name => name.getBoundingClientRect())"
                    ".every(box => box.left >= edge.left && box.right <= edge.right)")


@pytest.mark.parametrize("peers", [5, 8, 12])
def test_on_a_phone_no_label_covers_a_dot_or_another_label(page, mock, peers):
    network = mock(peers)
    places = "berlin-north", "berlin-south", "hamburg", "a_b", "a-b"  # the last two stay whole
    for peer, place in zip(network.network.peers.values(), places):
        peer["name"] = f"warehouse-{place}-gateway-01"
    page.open(network.url, (390, 780))
    page.wait(f"all('.peer').length === {peers}")
    assert page.run(OVERLAPS) == []
    assert "…north…eway-01 …south…eway-01" in page.text(".labeled .name")
    for address in "127.0.0.1:4001", "127.0.0.1:4002":
        page.tap(f'.peer[data-address="{address}"] .dot')
        assert page.text("#sentence").startswith(network.network.peers[address]["name"])


def test_a_death_is_seen_and_the_others_stay(page, mock):
    network = mock(8)
    page.open(network.url)
    page.wait("all('.peer').length === 8")
    before = page.positions()
    network.network.kill("127.0.0.1:4004")
    page.wait("all('.peer.gone').length === 1 && all('path.new')[0].getAttribute('d')")
    assert page.positions() == before
    assert ":4004 is gone" in page.text("#events")


def test_a_peer_that_timed_out_stays_until_it_returns_elsewhere(page, mock):
    network = mock(8)
    peers = network.network.peers
    peers["127.0.0.1:4002"]["name"] = "web"
    page.open(network.url)
    page.wait("all('.peer.up').length === 8")
    for port, why in ((4002, "no answer"), (4003, "no answer"), (4004, "refused")):
        peers[f"127.0.0.1:{port}"].update(up=False, why=why)
    page.wait("all('.peer.silent').length === 3")
    for port in (4002, 4003, 4004):
        network.network.kill(f"127.0.0.1:{port}")
    peers["127.0.0.1:4005"]["name"] = "web"
    page.wait("all('.peer.gone').length === 2")
    assert page.text(".peer.silent .name") == ":4003 unreachable"
    page.open(network.url)
    page.wait("all('.peer.up').length === 5")
    assert page.text(".peer.silent .name") == ":4003 unreachable"


# Shows the model a peer in the given state, and then omits it. Returns its state after the delay.
OMITTED = """
const [state, listed, delay] = arguments;
return import("./network.js").then(({ newNetwork, update }) => {
    const network = newNetwork();
    const answer = (peers, count) => ({ peers, seeds: [{ a: "s:1", up: true, count }] });
    update(network, answer([{ a: "p:1", seeds: [0], ...state }], 1), 0);
    update(network, answer([], listed), delay);
    return network.peers.get("p:1").state;
});
"""


def test_an_omitted_peer_is_gone_unless_it_may_be_cut_off(page, mock):
    page.open(mock(1).url)
    for state, listed, delay_ms, shown in (
            ({"up": True}, 0, 1000, "gone"),
            ({"up": True}, 1, 1000, "silent"),  # the seed is verifying it
            ({"why": "no answer"}, 0, 600_000, "silent"),
            ({"why": "no answer"}, 0, 1000_000, "gone"),
            ({"why": "refused"}, 0, 1000, "gone"),
            ({"why": "connection reset"}, 0, 1000, "gone"),
            ({"why": "closed by the other side"}, 0, 1000, "gone")):
        assert page.run(OMITTED, state, listed, delay_ms) == shown, (state, listed, delay_ms)


def test_a_daemon_that_stops_and_returns(page, mock):
    network = mock(8)
    page.open(network.url)
    page.wait("all('#status')[0].textContent === 'live'")
    network.close()
    page.wait("/^disconnected since [0-9]+:[0-9]+$/.test(all('#status')[0].textContent)")
    page.say("lost?")
    page.shows("#say-error", "was not sent")
    assert page.run("return all('#text')[0].value") == "lost?"
    mock(9, network.port)
    page.wait("all('#status')[0].textContent === 'live' && all('.peer').length === 9")
    assert "was not sent" in page.text("#say-error")
    assert page.run("return all('#text')[0].value") == "lost?"
    page.press("ENTER")
    page.shows("#sentence", "“lost?” reached 9 of 9")
    assert page.text("#say-error") == ""
    assert page.faults()  # the browser reports the failed requests


def test_what_to_look_at(page, mock):
    network = mock(30)
    peers = network.network.peers
    peers["127.0.0.1:4002"].update(up=False, why="refused")
    peers["127.0.0.1:4003"]["clock_ms"] = -4200
    peers["127.0.0.1:4005"]["rtt_us"] = 900000
    peers["127.0.0.1:4007"]["version"] = "0.2.0"
    network.network.links -= {link for link in network.network.links if "127.0.0.1:4008" in link}
    page.open(network.url)
    page.wait("all('#concerns li').length >= 5")
    for text in (":4002 is unreachable", ":4003 has clock skew", ":4005 responds slowly",
                 ":4007 runs a version other than 0.1.0", ":4008 is partitioned"):
        assert text in page.text("#concerns")
    page.run("all('#concerns button').find(b => b.textContent.includes('clock')).click()")
    assert page.run("return all('.peer.marked').map(p => p.dataset.address)") == ["127.0.0.1:4003"]
    assert "4.2 s behind" in page.text("#rows")
    assert page.text("#sentence") == ":4003 has clock skew: 4.2 s behind."
    for problem, cause in (("unreachable", "connection refused"), ("slowly", "900 ms, while"),
                           ("version", "0.2.0"), ("partitioned", "no link leads to the main")):
        page.click("#concerns", problem)
        assert f": {cause}" in page.text("#sentence")


def test_all_can_be_done_with_keys(page, mock):
    network = mock(8)
    network.network.say("hello")
    page.open(network.url)
    page.wait("all('.peer').length === 8 && all('#messages button').length === 1")
    page.run("all('.peer')[0].focus()")
    page.press("ARROW_DOWN", "ENTER")
    chosen = page.run("return all('.peer.chosen').map(p => p.dataset.address)")
    assert len(chosen) == 1 and chosen != ["127.0.0.1:4001"]
    assert page.text("#sentence").startswith(chosen[0])
    page.press("ESCAPE")
    assert page.run("return all('.peer.chosen').length") == 0
    page.run("all('#messages button')[0].focus()")
    page.press("ENTER")
    page.wait("all('.peer.has').length === 8")
    page.press("ESCAPE")
    page.wait("all('.peer.has').length === 0")
    page.run("all('#find')[0].focus()")
    page.press(":4005")
    page.wait("all('#rows tr').length === 1")


@pytest.mark.parametrize("dark", [False, True], ids=["light", "dark"])
def test_all_can_be_read_on_a_phone(page, mock, dark):
    network = mock(8)
    network.network.say("wide " + "x" * 400)
    network.network.peers["127.0.0.1:4002"].update(up=False, why="no answer")
    page.open(network.url, (380, 800), dark)
    page.wait("all('.peer').length === 8 && all('#messages li').length === 1")
    assert page.run("return document.documentElement.scrollWidth") <= 380
    assert page.run("return all('h2, button, input, td, .name').every(e => "
                    "e.getBoundingClientRect().right <= 380)")
    assert page.run(CONTRAST) >= 4.5


def test_three_hundred_peers(page, mock, figures):
    network = mock(300)
    network.network.say("hello")
    start = time.monotonic()
    page.open(network.url)
    page.wait("all('.peer').length === 300")
    drawn = time.monotonic()
    page.run("all('#messages button')[0].click()")
    page.wait("all('#sentence')[0].textContent.includes('reached 300 of 300')")
    followed = time.monotonic()
    figures(f"page, 300 peers: drawn after {drawn - start:.1f} s, "
            f"a message followed after {followed - drawn:.1f} s")
    page.wait("all('.peer.has').length === 300")
    assert "/trace" in network.paths
