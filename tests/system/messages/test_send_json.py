"""`--send --json` reads what `--receive --json` writes."""

import json

import pytest
from net import PEER


@pytest.fixture(autouse=True)
def daemon(net, seed):
    return net.peer(wait=True)


def send(net, text, *options):
    return net.run(PEER, "--send", "--json", *options, input=text)


def receive(net, count):
    text = net.run(PEER, "--receive", "--json", "--ordered", "--count", str(count)).stdout
    return text, [{key: m[key] for key in ("data", "encoding", "topic") if key in m}
                  for m in map(json.loads, text.splitlines())]


@pytest.mark.sanitize
def test_objects_survive_a_round_trip(net):
    objects = [{"data": "two\n\nlines\u2028\x85", "topic": "a/b.c"}, {"data": ""},
               {"data": "/wAK", "encoding": "base64"}, {"data": "é" * 32768}]
    saved_on_windows = "\ufeff" + "".join(json.dumps(o) + "\r\n" for o in objects) + "\r\n"
    assert send(net, saved_on_windows.encode()).returncode == 0
    printed, first = receive(net, 4)
    assert first == objects and len(printed.decode().splitlines()) == 4
    missed = b'{"event":"missed","from_ms":1,"to_ms":2}'
    done = send(net, printed + missed + b"\n \t\n", "--topic", "other")
    assert done.returncode == 0 and b"line 5" in done.stderr
    assert receive(net, 8)[1][4:] == [{"topic": "other", **o} for o in objects]


@pytest.mark.sanitize
def test_each_bad_line_is_named_and_the_rest_is_sent(net):
    bad = [([1], "object"), ({}, "data"), ({"data": 1}, "data"), ({"event": "gap"}, "data"),
           ({"data": "x", "encoding": "hex"}, "encoding"),
           ({"data": "x", "encoding": "base64"}, "not base64"),
           ({"data": "x", "topic": "a b"}, "topic"), ({"data": "x", "topic": "a" * 300}, "topic"),
           ({"data": "x" * 65537}, "max_data")]
    text = "".join(json.dumps(o) + "\n" for o, _ in bad) + '{"data":"good","topic":null}'
    done = send(net, text.encode())
    errors = done.stderr.decode().splitlines()
    assert (done.returncode, len(errors)) == (1, len(bad))
    for number, (error, (_, cause)) in enumerate(zip(errors, bad), 1):
        assert f"line {number} " in error and cause in error
    assert receive(net, 1)[1] == [{"data": "good"}]
