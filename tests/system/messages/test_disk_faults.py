"""No fault of the disk loses an acknowledged message, and the daemon reports each truthfully."""

import contextlib
import itertools
import os
import random
import shutil
import sqlite3

import pytest
from journal_host import QUEUED, bulk, cut_off, overwrite, single
from net import wait_until

PAGE = 4096


def check_report(host, working):
    def report():
        status, (finding,) = host.status(), host.diagnosis()
        return [status["journal_up"] == 1, status["journal"] == "ok",
                "memory only" not in finding["text"]]
    host.wait_status(journal_up=int(working))
    wait_until(lambda: report() == [working] * 3, what="the status and --doctor agree")


def try_to_send(host, lines, wait):
    """Returns the lines if they were acknowledged."""
    done = host.run("--send", "--wait", str(wait),
                    input="".join(f"{line}\n" for line in lines).encode())
    assert done.returncode in (0, 69), done.stderr
    return [] if done.returncode else lines


def provoke(host, call, running, size, wait):
    """Makes the daemon use that call, and returns what it acknowledged meanwhile."""
    if call == "rename":
        overwrite(host.journal, 0)
        if running:
            os.truncate(f"{host.journal}-wal", 0)
    if not running:
        host.up()
    elif call in ("read", "truncate"):
        # Only a repair makes these calls: it reads the rows, and cuts off unused blocks.
        host.send(bulk(1, prefix="unused"))
        os.truncate(f"{host.journal}-wal", 0)
    return try_to_send(host, bulk(1, size), wait)


def faults():
    """Every combination. The quick tests have each call, duration, moment and size."""
    small, large = 10, 30000
    quick = {("read", False, False, large), ("write", True, True, large),
             ("sync", False, False, small), ("sync", False, True, large),
             ("truncate", False, True, small), ("rename", False, False, large)}
    calls = ["read", "write", "sync", "truncate", "rename"]
    for cell in itertools.product(calls, [False, True], [False, True], [small, large]):
        call, lasting, running, size = cell
        name = [call, "for a while" if lasting else "once",
                "while running" if running else "at the start",
                "rows" if size == small else "blocks"]
        yield pytest.param(*cell, id="-".join(name),
                           marks=() if cell in quick else pytest.mark.slow)


@pytest.mark.parametrize("call, lasting, running, size", faults())
def test_a_failing_call(net, call, lasting, running, size):
    host, _ = cut_off(net, faulty_disk=True)
    acknowledged = bulk(20, size, "before")
    assert QUEUED in host.send(acknowledged)
    if not running and call == "rename":
        host.down()  # which empties the log, so that the damage counts
    elif not running:
        host.process.kill()
    with host.disk("volatile"):
        with host.disk(call, lasting):
            acknowledged += provoke(host, call, running, size, wait=2 if lasting else 30)
            wait_until((host.directory / "disk.failed").exists, what="the call fails")
            if lasting:
                check_report(host, working=False)
                host.send(["refused"], status=69)
                check_report(host, working=False)
        check_report(host, working=True)
        acknowledged += bulk(1, size, "after")
        host.send(acknowledged[-1:])
        host.lose_power()
    assert set(host.up().texts()) >= set(acknowledged)
    check_report(host, working=True)
    assert host.set_aside() == ["messages.db.damaged-1"] * (call == "rename")


def test_a_single_machine_does_not_acknowledge_without_its_journal(net):
    host = single(net, faulty_disk=True)
    host.send(["before"])
    with host.disk("write", 1):
        assert "1 line unconfirmed" in host.send(["doubtful"], status=69)
        waiting = host.pipeline("--send", "--wait", "60", "patient")
        host.wait_status(store_messages=3)
        assert waiting.running()
    assert waiting.wait() == 0
    host.process.kill()
    host.up().expect(["before", "doubtful", "patient"])


@pytest.mark.parametrize("failing", [False, True], ids=["open", "closed"])
@pytest.mark.parametrize("name", ["messages.db", "messages.db-wal"])
@pytest.mark.parametrize("harm", [
    pytest.param(os.unlink, id="removed"),
    pytest.param(lambda path: os.truncate(path, 0), id="truncated", marks=pytest.mark.slow)])
def test_a_file_that_is_cleared_away_is_written_again(net, harm, name, failing):
    host = single(net, faulty_disk=True)
    host.send(["before"])
    with host.disk("write", 1) if failing else contextlib.nullcontext():
        if failing:
            host.send(["doubtful"], status=69)
        harm(host.journal.with_name(name))
    host.send(["after"])
    host.process.kill()
    host.up().expect(["before", *["doubtful"] * failing, "after"])


def fill(host, count):
    """Queues lines of 3 kB, one to a row."""
    lines = bulk(count, 3000)
    for line in lines:
        assert host.run("--to", str(host.port), "send", line).returncode == 0
    host.send(["last"])
    return lines + ["last"]


def test_each_bad_page_costs_only_its_rows(net, full):
    host, _ = cut_off(net)
    lines = fill(host, 6) + bulk(1, 12000)
    host.send(lines[-1:])
    host.down()
    intact = host.journal.read_bytes()
    chance = random.Random(1)
    for offset in range(0, len(intact), PAGE if full else 3 * PAGE):
        host.journal.write_bytes(intact)
        page = intact[offset:offset + PAGE]
        spared = [line for line in lines[:-1] if line[:7].encode() not in page]
        if b"bulk0" not in page and b"." * 3500 not in page:
            spared.append(lines[-1])
        overwrite(host.journal, offset, chance.choice([bytes(PAGE), chance.randbytes(PAGE)]))
        host.up().down()
        assert set(spared) <= set(host.up().texts()) <= set(lines), f"page at {offset}"
        assert host.status()["unacknowledged"] >= len(spared)
        check_report(host, working=True)
        host.down()


@pytest.mark.parametrize("offset", [0, 40 * PAGE], ids=["header", "middle"])
def test_a_bad_block_in_the_log_costs_no_later_rows(net, offset):
    host, _ = cut_off(net)
    lines = fill(host, 30)
    host.process.kill()
    overwrite(f"{host.journal}-wal", offset)
    kept = set(host.up().texts())
    assert kept <= set(lines) and len(kept) >= len(lines) - 5 and "last" in kept
    wait_until(lambda: host.process.log_has("damaged"))


def test_a_damaged_file_stays_until_its_successor_is_complete(net):
    host, _ = cut_off(net, faulty_disk=True)
    host.send(["queued"])
    host.down()
    overwrite(host.journal, 0)
    with host.disk("write", 1):
        check_report(host.up(), working=False)
        host.process.kill()
    assert host.set_aside() == []
    host.up().expect(["queued"])


@pytest.mark.slow
@pytest.mark.parametrize("offset", [1, 2 * PAGE], ids=["header", "description"])
def test_a_sector_that_stays_unreadable_is_damage(net, offset):
    host, _ = cut_off(net, faulty_disk=True)
    host.send(["queued"])
    host.down()
    with host.disk("sector", offset):
        check_report(host.up(), working=False)
        wait_until(lambda: host.set_aside(), 60, "the file is replaced")
    host.expect(["queued"])


def test_a_successor_that_is_older_than_the_file_is_discarded(net):
    host = single(net)
    host.down()
    shutil.copy(host.journal, host.directory / "earlier")
    host.up().send(["kept"])
    host.down()
    os.utime(shutil.copy(host.directory / "earlier", f"{host.journal}.ready"), (0, 0))
    host.up().expect(["kept"])
    assert host.set_aside() == []


def test_an_interrupted_replacement_is_finished(net):
    host = single(net)
    host.send(["kept"])
    host.down()
    intact = host.journal.read_bytes()
    overwrite(host.journal, 0, bytes(len(intact)))
    host.journal.with_suffix(".db.ready").write_bytes(intact)
    host.up().expect(["kept"])
    assert host.set_aside() == ["messages.db.damaged-1"]


def test_a_smaller_store_shrinks_the_file(net):
    host = single(net, gossip__store_bytes="32M", log__data="no")
    host.send(bulk(500))
    host.restart(gossip__store_bytes="4M")
    wait_until(lambda: host.disk_use() < 10 << 20, what="the files shrink")
    host.send(["after"])
    host.wait_status(journal="ok", journal_failures=0)
    host.down()
    with contextlib.closing(sqlite3.connect(host.journal)) as db:
        assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
