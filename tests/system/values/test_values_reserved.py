"""Only a pattern selects the keys that begin with seedpeer.deploy."""

import pytest
from api_host import EventStream
from net import PEER, wait_until
from value_host import WITH_HOOK, pair, single

pytestmark = pytest.mark.slow
RESERVED = "seedpeer.deploy.a"
SIMILAR = ["a.seedpeer.deploy.a", "seedpeer.a", "seedpeer.deploy", "seedpeer.deploys.a"]


def keys(rows):
    return [row["key"] for row in rows]


@pytest.mark.sanitize
def test_lists_skip_them_and_no_others(net):
    host = single(net)
    everything = sorted([RESERVED, *SIMILAR])
    host.put(dict.fromkeys(everything, "1"))
    for name in everything:
        host.succeeds("upload", "-", name, input=b"1")
    for patterns, expected in ([], SIMILAR), ([">"], everything), (["*.deploy.>"], [RESERVED]):
        assert keys(host.rows(*patterns)) == expected
        assert keys(host.ask("--to", "values", *patterns)) == expected
        assert keys(host.ask("files", *patterns)) == [f"file~{name}" for name in expected]
    assert keys(host.call("GET", "/v1/values")[1]["values"]) == SIMILAR


def test_followers_and_the_library_skip_them(net, seedpeer, monkeypatch):
    host, _ = pair(net)
    host.put({RESERVED: "1", "z": "1"})
    monkeypatch.chdir(host.directory)
    follower = host.start([PEER, "values", "--follow"], "follower", expect=None)
    with (seedpeer.Peer({"wait": 60}) as peer,
          host.request("GET", "/v1/values?follow=yes") as response):
        assert [value.key for value in peer.values()] == ["z"]
        peer.follow()
        assert peer.receive(60).key == EventStream(response).next()["key"] == "z"
        wait_until(follower.lines, 30, "the follower prints")
        host.put({RESERVED: "2", "zz": "2"})
        assert peer.receive(60).key == "zz"
        host.succeeds("send", "--topic", RESERVED, "topics are not reserved")
        assert peer.receive(60).topic == RESERVED
    wait_until(lambda: len(follower.lines()) >= 2, 30, "the follower prints")
    assert follower.lines() == [b"z = 1", b"zz = 2"]
    follower.kill()


def test_a_hook_needs_a_pattern(net):
    host = single(net, **WITH_HOOK)
    host.put({RESERVED: "1", "z": "1"})
    host.succeeds("applied")
    assert host.runs() == ["z 1"]
    host.fails(1, "1 without a hook", "applied", RESERVED)
    host.reload(hooks__value_keys="seedpeer.>")
    host.wait_runs("z 1", f"{RESERVED} 1")


def test_the_reset_of_the_manual_keeps_them(net):
    host = single(net)
    host.put({RESERVED: "value"})
    host.succeeds("upload", "-", RESERVED, input=b"content")
    export = host.succeeds("values", "--json", ">", "file~>").stdout
    host.down()
    for path in host.journal.parent.glob("values.db*"):
        path.unlink()
    host.up().succeeds("put", "--json", input=export)
    assert host.succeeds("get", RESERVED).stdout == b"value"
    assert host.succeeds("download", RESERVED, "-").stdout == b"content"
