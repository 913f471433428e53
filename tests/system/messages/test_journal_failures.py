"""A journal that is unwritable, damaged, too new, or from another network."""

import errno
import signal

import pytest
from api_host import ApiHost
from journal_host import QUEUED, UNSAVED, JournalHost, bulk, cut_off, pair, single
from local_host import KEY
from net import SLOW, wait_until


def check_failure_is_reported(host, reason):
    host.wait_status(journal_up=0, journal_failures=1)
    assert reason in host.status()["journal"]
    assert any(reason in finding["text"] for finding in host.diagnosis())


def check_recovery(host, lines):
    host.wait_status(journal="ok", journal_up=1, journal_failures=1)
    wait_until(lambda: host.process.log_has("is being written again"))
    assert host.process.synced_log().count("keeping messages in memory") == 1
    host.process.kill()
    host.up().expect(lines)


@pytest.mark.parametrize("error,reason", [
    (errno.ENOSPC, "full"), pytest.param(errno.EIO, "I/O error", marks=pytest.mark.slow)])
def test_the_daemon_runs_on_while_writes_fail(net, error, reason):
    host, other, _ = pair(net, faulty_disk=True)
    assert UNSAVED not in host.send(["before"])
    with host.disk("errno", error):
        assert host.send(["ours"]).count(UNSAVED) == 1
        other.send(["theirs"])
        check_failure_is_reported(host, reason)
        host.wait_status(store_messages=3)
        other.down()
    check_recovery(host, ["before", "ours", "theirs"])


@pytest.mark.slow
def test_a_post_that_only_a_neighbor_has_is_unsaved(net):
    single(net, name="other")
    host = ApiHost(net, faulty_disk=True).up()
    host.wait_status(neighbors=1)
    assert "unsaved" not in host.post("before")
    with host.disk("errno", errno.ENOSPC):
        assert host.post("during")["unsaved"] is True


@pytest.mark.parametrize("killed", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_a_read_only_journal_is_served_and_written_once_it_is_writable(net, killed):
    host, before = single(net), ["small", *bulk(1)]
    for line in before:
        host.send([line])
    host.process.kill() if killed else host.down()
    with host.read_only():
        host.up().expect(before)
        assert "1 line unconfirmed" in host.send(["meanwhile"], status=69)
        check_failure_is_reported(host, "Permission denied")
    check_recovery(host, [*before, "meanwhile"])


def test_a_restart_writes_again_what_a_failed_sync_left_in_the_cache(net):
    host, lines = single(net, faulty_disk=True, store__sync="1h"), ["small", *bulk(3)]
    with host.disk("volatile"):
        for line in lines:
            host.send([line])
        host.process.kill()
    with host.failed_write_back():
        host.up().wait_status(journal="ok", store_messages=4)
        host.process.kill()
    host.up().expect(lines)
    assert host.set_aside() == []


def test_copy_on_write_is_turned_off_and_older_files_are_reported(net):
    def findings():
        return [finding for finding in host.diagnosis() if "copy-on-write" in finding["text"]]
    net.start_seeds(1)
    host = JournalHost(net, faulty_disk=True)
    with host.disk("btrfs"):
        host.up()
        assert (host.directory / "disk.nocow").exists() and findings() == []
        with host.disk("cow"):
            host.restart()
        assert len(findings()) == 1


def test_a_stalled_disk_delays_the_acknowledgement_but_not_delivery(net):
    host, other, _ = pair(net, faulty_disk=True)
    with host.disk("stall"):
        sender = host.pipeline("--send", "--wait", str(60 * SLOW), "ours")
        other.send(["theirs"])
        for machine in (host, other):
            machine.expect(["ours", "theirs"])
        host.wait_status(journal="the disk is stalled", journal_up=0, stalled_journal=1)
        assert b"stalled or slow; find what keeps the disk busy" in host.run("doctor").stdout
        assert sender.running()
    assert sender.wait() == 0


@pytest.mark.parametrize("neighbor, size", [("absent", 10), ("silent", 30000)])
def test_a_queued_message_survives_a_power_loss(net, neighbor, size):
    host, other, *_ = (cut_off if neighbor == "absent" else pair)(
        net, faulty_disk=True, store__sync="1h")
    other.process.send_signal(signal.SIGSTOP)
    assert QUEUED in host.send(["first"])  # its sync also covers the writes of the start
    with host.power_loss_after():
        assert QUEUED in host.send(bulk(1, size))
    assert host.up().status()["unacknowledged"] == 2


def test_a_damaged_file_is_moved_aside_and_the_daemon_catches_up(net):
    host, other, _ = pair(net)
    other.send(["kept"])
    host.down()
    damaged = b"x" * 100 + host.journal.read_bytes()[100:]
    host.journal.write_bytes(damaged)
    host.up().expect(["kept"])
    host.wait_status(journal="ok")
    assert host.journal.with_suffix(".db.damaged-1").read_bytes() == damaged
    wait_until(lambda: host.process.log_has("moved it to messages.db.damaged-1"))


@pytest.mark.sanitize
def test_intact_rows_of_a_damaged_file_are_salvaged(net):
    host = single(net)
    for text in ("first", "second", "third"):
        host.send([text])
    host.down()
    damaged = host.journal.read_bytes().replace(b"second", b"sekond")
    host.journal.write_bytes(damaged)
    host.up().process.kill()
    assert host.up().texts() == ["first", "third"]
    assert host.journal.with_suffix(".db.damaged-1").read_bytes() == damaged


def test_a_newer_schema_is_left_untouched(net):
    host = single(net)
    host.down()
    host.sql("PRAGMA user_version = 1000")
    before = host.journal.read_bytes()
    assert host.up(wait=False, expect=78).process.wait() == 78
    assert "schema version 1000 is newer" in host.process.err()
    host.set(store__persist="no")
    host.up().down()
    assert host.journal.read_bytes() == before


@pytest.mark.parametrize("keyed,change,reason", [
    (True, {"peer__network": "blue"}, "another name"),
    (True, {"security__key_file": ""}, "written with a key"),
    (False, "seeds", "other seeds"),
    (True, "seeds", None)])
def test_a_journal_is_restored_only_into_its_own_network(net, keyed, change, reason):
    net.set_up(1)
    if keyed:
        net.set_key(KEY)
    host = JournalHost(net, peer__network="red").up()
    assert host.run("--to", str(host.port), "send", "private").returncode == 0
    if change == "seeds":
        net.set_up(1)
        change = {}
    host.restart(**change)
    host.wait_status(journal="ok", store_messages=0 if reason else 1)
    if reason:
        wait_until(lambda: host.process.log_has(reason))
        assert b"private" in host.journal.with_suffix(".db.foreign-1").read_bytes()
