"""A message that is reported as not published never arrives, and one that may have gone out is
never reported so."""

import contextlib
import errno
import http.client
import json
from concurrent.futures import ThreadPoolExecutor

import client
import pytest
from api_host import AUTH, MESSAGES, ApiHost, alone, linked
from journal_host import cut_off
from net import wait_until
from timers import PATIENT

T = 60
STORE = 16  # messages; publishers wait while half of them are unacknowledged


class WithholdingNeighbor(client.FakePeer):
    """Gets every message, but acknowledges none until `resume`."""

    def __init__(self, net, host):
        super().__init__(net.host)
        net.fakes.append(self)
        self.questions = []
        self.to_host = self.link(host.listen)

    def answer(self, link, got):
        with self.changed:
            if got.type == "Liveliness" and self.questions is not None:
                self.questions.append(got)
            else:
                super().answer(link, got)

    def resume(self):
        with self.changed:
            questions, self.questions = self.questions, None
            for got in questions:
                self.answer(self.to_host, got)

    def texts(self):
        return [got["data"] for got in self.to_host.seen("Message")]

    def final_texts(self):
        assert self.to_host.wait_end(T)
        return self.texts()


@pytest.fixture
def scene(net):
    """A daemon without a journal, and its only neighbor."""
    net.start_seeds(1)
    host = ApiHost(net, store__persist="no", gossip__store_messages=STORE)
    host.configure(PATIENT)
    host.up()
    wait_until(net.known)
    return host, WithholdingNeighbor(net, host)


@pytest.fixture
def peer(scene, seedpeer, monkeypatch):
    monkeypatch.chdir(scene[0].directory)
    with seedpeer.Peer({"wait": T, "receive": False}) as opened:
        yield opened


def begin_post(host, text, query=""):
    """Returns a function that waits for the answer, and returns its code."""
    link = http.client.HTTPConnection(host.web, timeout=T)
    link.request("POST", MESSAGES + query, text, AUTH)

    def code():
        with contextlib.closing(link):
            return json.load(link.getresponse()).get("code")
    return code


def overfill(host):
    """Posts more messages than may be unacknowledged."""
    posts = {text: begin_post(host, text) for text in map(str, range(2 * STORE))}
    wait_until(lambda: host.status()["published"] >= STORE // 2)
    host.call("GET", "/v1/members")  # by now it has read the earlier requests
    return posts


def unconfirmed(posts):
    codes = {text: code() for text, code in posts.items()}
    assert set(codes.values()) == {"unconfirmed", "not_published"}
    return [text for text, code in codes.items() if code == "unconfirmed"]


def test_http_at_a_stop(scene):
    host, neighbor = scene
    posts = overfill(host)
    host.down()
    assert sorted(neighbor.final_texts()) == sorted(unconfirmed(posts))


@pytest.mark.slow
def test_http_at_its_time_limit(scene):
    host, neighbor = scene
    sent = unconfirmed(overfill(host))
    neighbor.resume()
    host.post("last")
    host.down()
    assert sorted(neighbor.final_texts()) == sorted([*sent, "last"])


def failure(peer, text):
    with pytest.raises(OSError) as raised:
        peer.publish(text, timeout=0.1)
    return raised.type


def test_the_library_without_an_acknowledgement(scene, peer):
    def goes_out():
        text = str(len(failures))
        failures[text] = failure(peer, text)
        return neighbor.texts()
    host, neighbor = scene
    failures = {}
    wait_until(goes_out)  # a call that reaches a paused daemon too late is not published
    host.down()
    assert {failures[text] for text in neighbor.final_texts()} == {TimeoutError}


def test_the_library_without_a_neighbor(net, seedpeer, monkeypatch):
    def is_refused():
        text = str(len(refused))
        refused.append(text if failure(peer, text) is BlockingIOError else None)
        return refused[-1]
    (host, _), refused = cut_off(net, store__persist="no"), []
    monkeypatch.chdir(host.directory)
    with seedpeer.Peer({"wait": T, "receive": False}) as peer:
        wait_until(is_refused)
        WithholdingNeighbor(net, host).resume()
        peer.publish("last")
    assert not set(host.texts()) & set(refused)


@pytest.mark.parametrize("killed", [False, True], ids=["stop", "kill"])
def test_the_library_does_not_repeat_what_the_last_daemon_has_sent(scene, peer, killed):
    host, neighbor = scene
    with ThreadPoolExecutor() as pool:
        call = pool.submit(peer.publish, "tea")
        wait_until(neighbor.texts)
        (host.process.kill if killed else host.down)()
        host.up()
        assert isinstance(call.exception(), TimeoutError)
    assert host.status()["published"] == 0


def test_numbered_posts_under_a_failing_disk_arrive_once(net):
    def code(number, text):
        return begin_post(host, text, f"?sender=till&number={number}&wait={T}s")()
    host, other = linked(net, faulty_disk=True, store__sync="1h")
    assert code(1, "first") is None
    with host.disk("errno", errno.ENOSPC):
        assert code(2, "refused") == "not_published"
    host.wait_status(journal="ok")
    assert code(2, "second") is None
    with host.disk("sync", 1):
        assert code(3, "third") == "unconfirmed"
    assert host.post("third", f"?sender=till&number=3&wait={T}s")["repeated"]
    other.expect(["first", "second", "third"])


def test_a_numbered_post_that_a_stop_overtakes_is_unconfirmed_and_safe_to_repeat(net):
    host, other = linked(net, faulty_disk=True, store__sync="1h")
    host.post("first", f"?sender=till&number=1&wait={T}s")
    second = f"?sender=till&number=2&wait={T}s"
    stall = host.journal.with_name("sender-till.log.stall")
    stall.touch()
    try:
        code = begin_post(host, "second", second)
        other.expect(["first", "second"])
        host.process.popen.terminate()
        assert code() == "unconfirmed"
    finally:
        stall.unlink()
    assert host.process.wait() == 0
    assert host.up().post("second", second)["repeated"]
    assert host.status()["published"] == 0


def test_a_used_number_drops_no_message_silently(net, seedpeer, monkeypatch):
    host = alone(net)
    monkeypatch.chdir(host.directory)
    with seedpeer.Peer({"wait": T, "receive": False}) as peer:
        sale = {"data": "tea", "topic": "sales", "sender": "till", "number": 5}
        peer.publish(**sale)
        for change in {"number": 4}, {"data": "cake"}, {"topic": "returns"}:
            with pytest.raises(FileExistsError):
                peer.publish(**{**sale, **change})
        assert peer.publish(**sale).repeated
    assert host.texts() == ["tea"]
