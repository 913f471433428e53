"""A write takes effect once, and a table that lacks values says so."""

import signal
import time

import pytest
from net import SLOW, wait_until
from value_disk_checks import some
from value_host import Session, ValueHost, base64_of, mock_daemon, pair, single, value_link

slow = pytest.mark.slow
SMALL = {"store__max_values": "128K"}


def findings_with(host, text):
    return [found["finding"] for found in host.diagnosis("values") if text in found["text"]]


def test_a_repeated_write_never_replaces_a_later_one(net):
    def put(key, text, **fields):
        return session.request(action="put", keys=key, data=base64_of(text.encode()),
                               wait_ms=30000, time=sent, **fields)["status"]
    host, sent = single(net), int(time.time() * 1000)
    with Session(host) as session:
        assert [put(key, "first") for key in ("kept", "replaced", "deleted")] == ["ok"] * 3
        host.put({"replaced": "later"})
        host.succeeds("--delete", "deleted")
        before = host.rows()
        assert [put(key, "first", repeated=True) for key in ("kept", "replaced", "deleted")] == [
            "ok", "unconfirmed", "unconfirmed"]
        assert host.rows() == before
        assert put("never.arrived", "first", repeated=True) == "ok"
    assert [row["version"] for row in host.rows("never.arrived")] == [sent]


def kill_during_write(host, other, *command):
    """Kills the daemon between the commit of a value and its sync, and returns the writer.
    The disk is fast until then, because a checkpoint or the commit itself may sync too."""
    with host.disk("trigger", 600000):
        writer = host.pipeline(*command, "a", "slow-disk", expect=69)
        other.wait_values({"a": "slow-disk"})
        host.process.kill()
    (host.directory / "disk.slow").unlink()
    return writer


@slow
def test_a_client_repeats_a_write_across_a_restart_without_undoing_a_later_one(net):
    host, other = pair(net, faulty_disk=True, store__sync="always")
    writer = kill_during_write(host, other, "--wait", str(60 * SLOW), "--put")
    other.put({"a": "later"})
    writer.send_signal(signal.SIGSTOP)
    host.up().wait_values({"a": "later"})
    writer.send_signal(signal.SIGCONT)
    assert writer.wait() == 69 and "unconfirmed" in writer.err()
    assert host.values() == {"a": "later"}


@slow
def test_a_prompt_command_whose_answer_is_lost_is_unconfirmed(net):
    host, other = pair(net, faulty_disk=True, store__sync="always")
    writer = kill_during_write(host, other, "--to", str(host.port), "put")
    assert writer.wait() == 69 and "unconfirmed" in writer.err()


def test_a_failure_says_whether_the_write_has_happened(net):
    host = single(net)
    done = host.run("--put", "a", "1", "--confirm", "--expect", "2")
    assert done.returncode == 1 and b"the write itself has succeeded" in done.stderr
    with mock_daemon(host, {"status": "failed", "reason": "no room"}):
        host.fails(69, "a: not written: no room", "--put", "a", "2")


@slow
def test_a_read_warns_if_the_first_neighbor_does_not_send_its_values(net):
    host = single(net, liveness__timeout="60s")
    host.put({"a": "old"})
    value_link(host)
    assert b"may be stale" in host.succeeds("--get", "a", "--wait=0").stderr
    with host.request("GET", "/v1/values/a") as response:
        assert (response.read(), response.getheader("Seedpeer-Stale")) == (b"old", "true")


@slow
def test_a_table_that_has_refused_values_warns_and_stays_incomplete(net):
    host, other = pair(net, peer__name="small", **SMALL)
    other.put({"a": "old"})
    follower = host.pipeline("--values", "a", "--follow", expect=None)
    wait_until(follower.lines)
    assert host.succeeds("--get", "a").stderr == b""
    other.put(some("fill", 6, 60000))
    host.wait_status(values_full=2)
    assert b"may be stale" in host.succeeds("--get", "a").stderr
    with host.request("GET", "/v1/values/a") as response:
        assert (response.read(), response.getheader("Seedpeer-Stale")) == (b"old", "true")
    wait_until(lambda: "may be stale" in follower.err())
    follower.kill()
    late = ValueHost(net, name="late", peer__name="late").up()
    host.wait_status(machines=2)
    assert len(host.succeeds("--members", "--all").stdout.splitlines()) == 3
    for machine in host, other, late:
        machine.down()
    host.set(store__max_values="1M")
    assert b"may be stale" in host.up().succeeds("--get", "a").stderr
    host.fails(69, "was full", "--get", "fill.5", "--wait", "4")
    other.up()
    host.wait_values(other.values())
    assert host.succeeds("--get", "a").stderr == b""


@slow
def test_max_deleted_warns_and_then_stops_only_new_local_keys(net):
    def delete(count):
        lines = "".join(f'{{"key":"never.{i:04}","deleted":true}}\n' for i in range(count))
        host.succeeds("--put", "--json", input=lines.encode())
    host, other = pair(net, peer__name="a", store__max_deleted="128K", **SMALL)
    for count, expected in (800, []), (900, ["note"]), (3000, ["wrong"]):
        delete(count)
        assert findings_with(host, "max_deleted") == expected
    assert host.status()["values_full"] == 1 and not findings_with(host, "full table")
    host.fails(1, "max_deleted", "--put", "new", "1")
    host.put({"never.0001": "reused"})
    other.put({"remote": "1"})
    host.wait_values({"never.0001": "reused", "remote": "1"})
    host.reload(store__max_deleted="1M")
    host.put({"new": "1"})


def test_doctor_warns_before_the_table_is_full(net):
    host = single(net, store__max_values="1M")
    for count, percent, expected in (13, 74, []), (14, 80, ["note"]):
        host.put({f"fill.{i}": "x" * 60000 for i in range(count)})
        assert host.status()["max_values_percent"] == percent
        assert findings_with(host, "max_values") == expected
