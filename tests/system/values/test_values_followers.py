"""A follower gets each matching change, and sleeps through the others."""

import base64
import contextlib
import json
import re
from pathlib import Path
from statistics import median

from value_host import Session, single


def follow(session, keys):
    assert session.request(action="follow", keys=keys, wait_ms=30000)["status"] == "ok"


def expect(session, key):
    assert key.encode() in base64.b64decode(session.recv()["records"])


def sleeps(host):
    """Returns how often each thread of a client has gone to sleep."""
    counts = {}
    for path in Path(f"/proc/{host.process.pid}/task").glob("*/status"):
        with contextlib.suppress(OSError):
            if "value-client" in (text := path.read_text()):
                counts[path] = int(re.search(r"\nvoluntary_ctxt_switches:\s*(\d+)", text)[1])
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
        after = sleeps(host)
        assert median(after[thread] - before[thread] for thread in before.keys() & after) < 20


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
