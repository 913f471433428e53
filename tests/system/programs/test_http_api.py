"""The HTTP API (docs/http.md)."""

import base64
import contextlib
import os
import re
import resource
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest
from api_host import (AUTH, MESSAGES, NGINX, TOKEN, ApiHost, EventStream, alone, documented_proxy,
                      examples, linked)
from build_helpers import ROOT
from journal_host import JournalHost, numbered
from net import holds, wait_until

PAYLOADS = [b"a\n\nb\r\n\r\n", b"data: x\n\nid: 7\n", bytes(range(256)), b"", b"\xff" * 65536]
REFUSALS = [
    (401, "no token", "GET", MESSAGES, None, {}),
    (401, "no token", "GET", "/v1/members", None, {}),
    (401, "wrong token", "POST", MESSAGES, "x", {"Authorization": f"Bearer {TOKEN}x"}),
    (413, "max_data", "POST", MESSAGES, bytes(65537), AUTH),
    (413, "max_data", "POST", MESSAGES, [bytes(65536)] * 50, AUTH),
    (400, "", "POST", MESSAGES + "?topic=a.*", "x", AUTH),
    (400, "NUL", "POST", MESSAGES + "?topic=a%00b", "x", AUTH),
    (400, "one topic", "POST", MESSAGES + "?topic=a&topic=b", "x", AUTH),
    (400, "", "GET", MESSAGES + "?topic=a..b", None, AUTH),
    (400, "parameters", "GET", MESSAGES + "?topics=a", None, AUTH),
    (404, "routes", "GET", "/v1/other", None, AUTH),
    (405, "method", "DELETE", MESSAGES, None, AUTH),
]


def payload(event):
    return base64.b64decode(event["data"]) if "encoding" in event else event["data"].encode()


@pytest.mark.sanitize
def test_payloads_reach_streams_clients_hooks_and_neighbors(net):
    hook, hooked = net.directory / "hook", net.directory / "hooked"
    hook.write_text(f"#!/bin/sh\necho >> '{hooked}'\n")
    hook.chmod(0o700)
    host, other = linked(net, hooks__message=hook)
    with host.stream("?topic=a.*&topic=b") as stream:
        ids = [host.post("filtered", "?topic=c")["id"]]
        for body in PAYLOADS:
            ids.append(host.post(body, "?topic=a.b")["id"])
            event = stream.next()
            assert (event["id"], event["topic"], payload(event)) == (ids[-1], "a.b", body)
    for machine in (host, other):
        machine.wait_status(store_messages=len(ids))
        assert [message["id"] for message in machine.stored()] == ids
    wait_until(lambda: hooked.exists() and len(hooked.read_text()) == len(ids))
    wait_until(lambda: len(members := host.ask("--members")) == 2 and
               host.call("GET", "/v1/members")[1]["members"] == members)


@pytest.mark.sanitize
def test_bad_requests_are_refused_with_the_reason(net):
    host = alone(net, http__page="look")
    for expected, reason, *request in REFUSALS:
        status, answer = host.call(*request)
        assert status == expected and reason in answer["error"], request[:2]
    with host.request("GET", "?index.html") as empty_path:
        assert empty_path.status in (400, 404)
    assert host.status()["store_messages"] == 0
    host.restart(http__token_file="")
    assert host.call("GET", MESSAGES)[1]["code"] == "disabled"


def test_a_bad_token_file_prevents_the_start(net):
    net.set_up(1)
    host = ApiHost(net)
    host.key_file("short", "secret")
    host.key_file("open", TOKEN, mode=0o644)
    for name, reason in (("short", b"16 to"), ("open", b"chmod"), ("absent", b"No such")):
        host.set(http__token_file=name)
        for done in (host.run(), host.run("--check")):
            assert done.returncode == 78 and reason in done.stderr


@pytest.mark.sanitize
def test_a_stream_resumes_after_a_crash(net):
    host = alone(net)
    host.post("history")
    with host.stream("?catch_up=no") as first:
        assert first.event() == {}
    host.post("before")
    host.process.kill()
    host.up().post("after")
    with host.stream("?catch_up=no", first.last_id) as second:
        assert [second.next()["data"] for _ in range(2)] == ["before", "after"]
    with host.stream(last_id="unknown") as third:
        assert third.next()["event"] == "missed"


def test_a_parameter_resumes_a_stream_unless_the_header_does(net):
    def first(parameter, header=""):
        with host.stream(f"?last_event_id={parameter}", header) as stream:
            event = stream.next()
        return event.get("data") or event["event"], stream.last_id
    host = alone(net)
    for text in "abc":
        host.post(text)
    a, after_a = first("")
    b, after_b = first(after_a)
    assert (a, b, first(after_a, after_b)[0]) == ("a", "b", "c")
    too_long = after_a.rpartition(":")[0] + ":" + "0" * 500 + "x"
    assert first(too_long)[0] == first("", too_long)[0] == "missed"


def test_a_stream_without_any_message_resumes_at_a_daemon_that_skips_history(net):
    host, other = linked(net, gossip__catch_up="no")
    with host.stream() as first:
        assert first.event() == {}
    host.down()
    other.send(["meanwhile"])
    host.up().wait_status(neighbors=1)
    with host.stream(last_id=first.last_id) as second:
        assert second.next()["data"] == "meanwhile"


def test_a_stream_that_resumes_twice_learns_of_an_earlier_loss(net):
    host = alone(net)
    with host.stream() as first:
        assert first.event() == {}
    host.down()
    other = JournalHost(net, "other", gossip__store_messages=100).up()
    other.send(numbered("m", 150))
    with host.up().stream(last_id=first.last_id) as second:
        event = second.next()
    with host.stream(last_id=second.last_id) as third:
        while "event" not in event:
            event = third.next()
    assert event["event"] == "missed" or (event["first"], event["last"]) == (1, 50)


@pytest.mark.sanitize
@pytest.mark.parametrize("persist", ["yes", "no"])
def test_only_a_journal_acknowledges_without_the_neighbor(net, persist):
    host, other = linked(net, store__persist=persist)
    other.send(["linked"])
    wait_until(lambda: not host.post("taken")["queued"])  # the neighbor has only 1 s
    other.process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, other.process.pid, os.WSTOPPED | os.WNOWAIT)
    with ThreadPoolExecutor() as pool:
        if persist == "yes":
            assert host.post("queued")["queued"]
            return
        pending = pool.submit(host.call, "POST", MESSAGES, "pending")
        host.wait_status(store_messages=3)
        host.down()
        status, answer = pending.result()
        assert (status, answer["code"]) == (503, "unconfirmed")


@pytest.mark.sanitize
def test_streams_are_limited_never_evicted_and_ended_by_a_stop(net):
    net.start_seeds(1)
    host = ApiHost(net, control__clients="no").up(wait=False)
    wait_until(host.status)
    with contextlib.ExitStack() as stack:
        streams = [stack.enter_context(host.stream()) for _ in range(512)]
        assert host.call("GET", MESSAGES)[0] == 503
        host.post("to all")
        assert all(stream.next()["data"] == "to all" for stream in streams)
        for stream in streams[100:]:
            stream.response.close()
        wait_until(lambda: host.status()["fds"] < 200)
        host.down()
        with pytest.raises(EOFError):
            streams[0].next()


def test_the_server_rests_while_it_is_out_of_descriptors(net):
    host = alone(net)
    wait_until(host.is_healthy)
    limits = resource.prlimit(host.process.pid, resource.RLIMIT_NOFILE)
    # Descriptor 7 is a reserve that the daemon may close, so it must be beyond the limit too.
    resource.prlimit(host.process.pid, resource.RLIMIT_NOFILE, (7, limits[1]))
    with ThreadPoolExecutor() as pool:
        before, health = host.cpu_ticks(), pool.submit(host.call, "GET", "/status")
        holds(lambda: not health.done() and host.cpu_ticks() - before < 15, 0.5)
        resource.prlimit(host.process.pid, resource.RLIMIT_NOFILE, limits)
        assert health.result()[0] == 200


def shown_by_curl():
    """Returns the lines of output that the page shows for its first example."""
    page = (ROOT / "docs/http.md").read_text(encoding="utf-8")
    return re.findall(r"(?m)^    (.+)", re.search("(?s)The first request.*?\n#", page)[0])


@pytest.mark.parametrize("tool, language, command, expected", [
    ("curl", "sh", ["bash", "-ec"], '"data":"deploy 42"'),
    ("node", "js", ["node", "--input-type=module", "-e"], "deploy.web deploy 42"),
])
def test_the_documented_examples(net, tool, language, command, expected):
    if not shutil.which(tool):
        pytest.skip(f"{tool} is not installed")
    host = alone(net)
    example = net.start([*command, examples(language)[0]], tool, env=host.example_env)
    wait_until(lambda: any(expected.encode() in line for line in example.lines()), 30)
    host.down()
    assert example.wait() == 0
    if tool == "curl":
        for line in shown_by_curl():
            fixed_parts = re.split(r"[\w.]*\d[\w.]*|\.\.\.", line)
            assert re.search(".+".join(map(re.escape, fixed_parts)), example.out().decode()), line


@pytest.mark.skipif(not shutil.which("curl"), reason="curl is not installed")
def test_the_documented_requests_for_values(net):
    host = alone(net)
    script = examples("sh")[0].splitlines()[0] + "\n" + examples("sh")[1]
    example = net.start(["bash", "-ec", script], "curl", env=host.example_env)
    wait_until(lambda: b"event: heartbeat" in example.out(), 30)
    host.down()
    assert example.wait() == 0
    assert b'}\n42{"values":[{"key":"app.version","data":"42"' in example.out()
    assert b'data: {"key":"app.version","deleted":true' in example.out()


@pytest.mark.slow
@pytest.mark.skipif(not NGINX, reason="nginx is not installed")
def test_the_documented_proxy_only_reads_and_lets_a_browser_retry(net):
    host = alone(net)
    host.post("hello")
    proxy, host.web = documented_proxy(net, host)
    browser = {"Accept": "text/event-stream"}

    def answer(method, path, headers):
        with host.request(method, path, None, headers) as response:
            return response.status, response.getheader("Content-Type"), response.read()
    for headers in {}, browser:
        with host.request("GET", MESSAGES, None, headers) as response:
            assert EventStream(response).next()["data"] == "hello"
        assert answer("POST", MESSAGES, headers)[0] == 403
        assert answer("GET", "/v1/other", headers)[:2] == (404, "application/json")
    host.down()
    assert answer("GET", MESSAGES, browser) == (200, "text/event-stream", b"retry: 1000\n")
    assert answer("GET", "/v1/members", {})[0] == 502
    assert proxy.ends(seconds=20) == 0
