"""Lasting read errors: the journal gives up bad sectors and unsynced data, but waits for a disk
that is down."""

import contextlib
import os
import shutil
import sqlite3
import time

import pytest
from journal_host import bulk, cut_off, overwrite, queue_each, single
from net import wait_until

pytestmark = pytest.mark.slow
MIB, PAGE = 1 << 20, 4096


def test_a_block_that_stays_unreadable_costs_only_its_batch(net):
    host, _ = cut_off(net, faulty_disk=True)
    lines = queue_each(host, 3)
    host.down()
    with host.disk("block", 25000):
        host.up().wait_status(journal_up=0)
        wait_until(host.set_aside, 60, "the file is replaced")
    host.expect([lines[0], lines[2]])


@pytest.mark.parametrize("file, size", [("blocks", 20000), ("wal", 2000)])
def test_many_unreadable_rows_are_given_up_if_they_were_never_synced(net, file, size):
    host = single(net, faulty_disk=True)
    synced = queue_each(host, 2)
    host.restart(store__sync="1h")
    end = os.path.getsize(f"{host.journal}-{file}")
    for line in bulk(60, size, "unsynced"):
        host.send([line])
    host.process.kill()
    file_end = host.journal.stat().st_size
    if file == "wal":
        os.truncate(host.journal, file_end + 4 * MIB)  # as a failed checkpoint leaves it
    with host.disk(f"tail-{file}", end), host.disk("tail", file_end):
        host.up().wait_status(journal_up=0)
        wait_until(host.set_aside, 60, "the file is replaced")
    host.wait_status(journal="ok")
    assert host.texts()[:2] == synced


def first_page_of(table, journal, scratch):
    """Returns its offset. SQLite opens only a copy, because it would change the files."""
    with contextlib.closing(sqlite3.connect(shutil.copy(journal, scratch))) as db:
        (number,), = db.execute("SELECT rootpage FROM sqlite_master WHERE name = ?", [table])
    return (number - 1) * PAGE


@pytest.mark.parametrize("old", ["all", "all but the sync mark"])
def test_unreadable_blocks_of_rows_that_a_failed_checkpoint_left_are_given_up(net, tmp_path, old):
    """The file has the checkpoint's added pages, but these pages were not overwritten."""
    host = single(net, faulty_disk=True)
    synced = queue_each(host, 2)
    host.down()
    old_pages = host.journal.read_bytes()
    mark = first_page_of("blocks", host.journal, tmp_path / "copy.db")
    host.up()
    for line in bulk(200, 20000, "unsynced"):
        host.send([line])
    host.down()
    new_pages = host.journal.read_bytes()
    assert len(new_pages) > len(old_pages)
    overwrite(host.journal, 0, old_pages)
    if old == "all but the sync mark":
        overwrite(host.journal, mark, new_pages[mark:mark + PAGE])
    with host.disk("tail-blocks", 25000):
        host.up().wait_status(journal_up=0)
        wait_until(host.set_aside, 60, "the file is replaced")
    host.wait_status(journal="ok")
    assert host.texts()[:1] == synced[:1]


def test_a_damaged_file_outlasts_a_long_read_error(net):
    """Without its header, the file does not say which rows were synced."""
    host = single(net, faulty_disk=True)
    lines = queue_each(host, 40)
    host.down()
    overwrite(host.journal, 0, bytes(512))
    with host.disk("tail-blocks"):
        host.up().wait_status(journal_up=0)
        time.sleep(35)  # an intact file would be salvaged after 30 s
    host.expect(lines)


@pytest.mark.parametrize("file", ["blocks", "wal"])
def test_many_synced_rows_outlast_a_long_read_error(net, file):
    host = single(net, faulty_disk=True, store__sync="always")
    lines = queue_each(host, 40)
    host.process.kill() if file == "wal" else host.down()
    with host.disk(f"tail-{file}"):
        host.up().wait_status(journal_up=0)
        time.sleep(35)  # a salvage is tried after 30 s
    host.expect(lines)
    assert host.set_aside() == []


def test_synced_pages_behind_a_readable_header_outlast_a_long_read_error(net):
    host = single(net, faulty_disk=True)
    file_end = host.journal.stat().st_size
    lines = bulk(60, 2000)
    for line in lines:
        host.send([line])
    host.restart()
    host.process.kill()  # leaves an intact commit in the WAL
    with host.disk("tail", file_end + 10 * 4096):
        host.up().wait_status(journal_up=0)
        time.sleep(35)  # a salvage is tried after 30 s
    host.expect(lines)
    assert host.set_aside() == []


def end_of_current_frames(wal):
    """Frames from before the WAL's last reset have another salt."""
    data, end = wal.read_bytes(), 32
    while end < len(data) and data[end + 8:end + 16] == data[16:24]:
        end += 24 + PAGE
    return end


@pytest.mark.parametrize("fault, count, size", [("tail-blocks", 160, 20000), ("tail", 60, 15000)])
def test_checkpointed_rows_outlast_a_long_read_error_of_the_wal_too(net, fault, count, size):
    """The daemon crashed after a checkpoint, before it had emptied the WAL. The WAL's readable
    commits then state fewer pages than the file has."""
    host = single(net, faulty_disk=True, store__sync="always")
    wal = host.journal.with_name("messages.db-wal")
    host.process.kill()
    host.up()
    first_commits = wal.read_bytes()[:end_of_current_frames(wal)]
    for line in bulk(count, size):
        host.send([line])
    host.down()
    # Zeros stand in for the later commits, which the fault makes unreadable.
    wal.write_bytes(first_commits + bytes(40 * PAGE))
    with host.disk("tail-wal", len(first_commits)), host.disk(fault):
        host.up().wait_status(journal_up=0)
        time.sleep(35)  # a salvage is tried after 30 s
        assert host.set_aside() == []
    host.wait_status(journal="ok", store_messages=count)


def test_readable_blocks_show_that_the_disk_is_not_down(net):
    host = single(net, faulty_disk=True)
    kept = queue_each(host, 60)
    host.down()
    end = host.blocks.stat().st_size
    host.up()
    for line in bulk(16, 20000, "lost"):
        host.send([line])
    host.down()
    with host.disk("tail-blocks", end):
        host.up().wait_status(journal_up=0)
        wait_until(host.set_aside, 60, "the file is replaced")
    host.expect(kept)
