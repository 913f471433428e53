"""A follower gets each matching change, and sleeps through the others."""

import base64
import contextlib
import json
import re
from statistics import median

import procfs
from value_host import Session, single


def follow(session, keys):
    assert session.request(action="follow", keys=keys, wait_ms=30000)["status"] == "ok"


def expect(session, key):
    assert key.encode() in base64.b64decode(session.recv()["records"])


def sleeps(host):
    """Returns how often each thread has gone to sleep, by its name and ID."""
    counts = {}
    for tid, status in procfs.threads(host.process.pid, "status").items():
        name, count = re.search(r"(?s)Name:\s*(\S+).*\nvoluntary_ctxt_switches:\s*(\d+)",
                                status).groups()
        counts[name, tid] = int(count)
    return counts


def test_only_matching_followers_wake(net):
    host = single(net, store__sync="always")
    with contextlib.ExitStack() as stack:
        writer, *followers = (stack.enter_context(Session(host)) for _ in range(6))
        for session in followers:
            follow(session, "other.* quiet.>")
        before = sleeps(host)
        for i in range(40):
            writer.put(f"busy.{i}", "x")
        writer.put("quiet.a", "x")
        for session in followers:
            expect(session, "quiet.a")
        woken = [(thread[0], count - before[thread])
                 for thread, count in sleeps(host).items() if thread in before]
        pauses = min(count for _, count in woken)  # a pause of the process wakes every thread
        assert median(count for name, count in woken if name == "value-client") - pauses < 20


def test_a_match_behind_many_other_changes_is_found(net):
    host = single(net)
    with Session(host) as session:
        follow(session, "last")
        host.put({**{f"bulk.last.{i}": "" for i in range(6000)}, "last": "x"})
        expect(session, "last")
    assert [row["key"] for row in host.rows("last")] == ["last"]
    with host.request("GET", "/v1/values?key=last") as response:
        assert [row["key"] for row in json.load(response)["values"]] == ["last"]


def test_only_a_list_that_asks_for_it_omits_deletions(net):
    host = single(net)
    host.put({"a": "1"})
    host.succeeds("--delete", "a")
    with Session(host) as session:
        assert "records" not in session.request(action="list", live=True).fields
        assert session.request(action="list")["records"]
        assert session.request(action="follow", live=True)["records"]
