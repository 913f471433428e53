"""Large batches go to the block file: they survive, damage is reported, and space is bounded."""

import contextlib
import os
import shutil
import sqlite3
import time

import pytest
from api_host import ApiHost
from journal_host import bulk, cut_off, overwrite, single
from net import wait_until

MIB, PAGE = 1 << 20, 4096


def queue_each(host, count):
    lines = bulk(count, 20000)
    for line in lines:
        host.send([line])
    return lines


def change_one_byte(path):
    """Leaves the frames well-formed, so that only the hash shows the damage."""
    overwrite(path, path.read_bytes().index(b"bulk0") + 100, b"x")


def test_the_first_large_batch_makes_it_version_2(net):
    host = single(net)
    host.send(["small"])
    host.down()
    assert host.query("PRAGMA user_version") == 1 and not host.blocks.exists()
    host.up().send(bulk(3))
    host.process.kill()
    host.up().expect(["small", *bulk(3)])
    host.down()
    assert host.query("PRAGMA user_version") == 2
    assert host.blocks.stat().st_mode & 0o777 == 0o600
    assert b"bulk2" in host.blocks.read_bytes() and b"bulk2" not in host.journal.read_bytes()


@pytest.mark.sanitize
@pytest.mark.parametrize("harm, kept", [(lambda path: overwrite(path, 4096), slice(1, None)),
                                        (change_one_byte, slice(1, None)),
                                        (lambda path: os.truncate(path, 30000), slice(1)),
                                        (os.unlink, slice(0))],
                         ids=["overwritten", "one byte", "truncated", "removed"])
def test_damage_to_synced_blocks_is_reported(net, harm, kept):
    host = single(net)
    lines = queue_each(host, 3)
    host.down()
    harm(host.blocks)
    host.up().expect(lines[kept])
    wait_until(lambda: host.process.log_has("damaged; moved it to messages.db.damaged-1"))
    host.process.kill()
    host.up().expect(lines[kept])
    assert host.set_aside() == ["messages.db.damaged-1"]


def test_blocks_that_a_power_loss_took_are_no_damage(net):
    host = single(net, faulty_disk=True)
    synced = queue_each(host, 2)
    host.restart(store__sync="1h")
    with host.disk("volatile"):
        host.send(bulk(1, prefix="unsynced"))
        host.send(["small"])
        host.process.kill()
        host.journal.with_name("messages.db-wal.undo").unlink()  # the log reached the disk
        host.lose_power()
    host.up().expect([*synced, "small"])
    wait_until(lambda: host.process.log_has("the machine stopped before 1 "))
    host.send(bulk(1, prefix="later"))
    host.restart()
    host.expect([*synced, "small", *bulk(1, prefix="later")])
    assert host.set_aside() == []


@pytest.mark.parametrize("harm", [os.unlink, lambda path: os.truncate(path, 0)],
                         ids=["removed", "truncated"])
def test_a_block_file_that_is_cleared_away_is_written_again(net, harm):
    host = single(net)
    host.send(bulk(3))
    harm(host.blocks)
    host.send(["after"])
    host.process.kill()
    host.up().expect([*bulk(3), "after"])
    assert host.set_aside() == []


def test_a_failed_sync_in_the_background_loses_nothing(net):
    host = single(net, faulty_disk=True, store__sync="2s", log__data="no")
    lines = bulk(120)
    with host.disk("volatile"), host.disk("sync"):
        host.send(lines)
        host.wait_status(journal="ok", journal_failures=1)
        host.reload(store__sync="always")  # for the lines that came after the recovery
        host.send(["last"])
        host.lose_power()
    host.up().expect([*lines, "last"])


@pytest.mark.slow
def test_a_block_that_stays_unreadable_costs_only_its_batch(net):
    host, _ = cut_off(net, faulty_disk=True)
    lines = queue_each(host, 3)
    host.down()
    with host.disk("block", 25000):
        host.up().wait_status(journal_up=0)
        wait_until(host.set_aside, 60, "the file is replaced")
    host.expect([lines[0], lines[2]])


@pytest.mark.slow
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


@pytest.mark.slow
@pytest.mark.parametrize("old", ["all", "all but the sync mark", "header"])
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
    overwrite(host.journal, 0, old_pages[:PAGE] if old == "header" else old_pages)
    if old == "all but the sync mark":
        overwrite(host.journal, mark, new_pages[mark:mark + PAGE])
    with host.disk("tail-blocks", 25000):
        host.up().wait_status(journal_up=0)
        wait_until(host.set_aside, 60, "the file is replaced")
    host.wait_status(journal="ok")
    assert host.texts() == synced[:1]


@pytest.mark.slow
@pytest.mark.parametrize("readable, seconds", [(37, 8), (0, 35)])
def test_a_damaged_file_outlasts_a_short_read_error_and_a_long_outage(net, readable, seconds):
    host = single(net, faulty_disk=True)
    lines = queue_each(host, 40)
    host.down()
    overwrite(host.journal, 0, b"damaged")
    with host.disk("tail-blocks", readable * 5 * PAGE):
        host.up().wait_status(journal_up=0)
        time.sleep(seconds)  # read errors count as damage after 30 s
    host.expect(lines)


@pytest.mark.slow
def test_unreadable_pages_that_only_a_failed_checkpoints_header_counts_are_given_up(net):
    """The checkpoint could overwrite the old pages, but not add new ones."""
    host = single(net, faulty_disk=True)
    synced = bulk(3, 3500)
    for line in synced:
        host.send([line])
    host.restart()
    host.process.kill()
    wal = host.journal.with_name("messages.db-wal")
    frames, file_end = wal.read_bytes(), host.journal.stat().st_size
    host.up()
    for line in bulk(40, 3500, "unsynced"):
        host.send([line])
    host.down()
    wal.write_bytes(frames + bytes(MIB))
    with host.disk("tail-wal", len(frames)), host.disk("tail", file_end):
        host.up().wait_status(journal_up=0)
        wait_until(host.set_aside, 60, "the file is replaced")
    host.wait_status(journal="ok")
    assert host.texts() == synced


@pytest.mark.slow
def test_a_wal_with_only_its_header_and_last_commits_is_given_up(net):
    host = single(net, faulty_disk=True, store__sync="1h")
    host.process.kill()
    host.up()  # checkpoints now, and so not among the following lines
    for line in bulk(100, 2000, "unsynced"):
        host.send([line])
    host.process.kill()
    with host.disk("hole", os.path.getsize(f"{host.journal}-wal") - 30000):
        host.up().wait_status(journal_up=0)
        wait_until(host.set_aside, 60, "the file is replaced")
    host.wait_status(journal="ok")


@pytest.mark.slow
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


@pytest.mark.slow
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


@pytest.mark.slow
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


def test_blocks_are_reused_and_the_newest_messages_stay(net):
    host = single(net, gossip__store_bytes="4M", log__data="no")
    lines = bulk(400)
    host.send(lines)
    count = host.status()["store_messages"]
    assert host.blocks.stat().st_size <= 16 * MIB
    host.process.kill()
    host.up().expect(lines[-count:])
    assert host.set_aside() == []


@pytest.mark.slow
def test_compaction_keeps_the_messages(net):
    host = single(net, gossip__store_bytes="32M", log__data="no")
    lines = bulk(500)
    host.send(lines)
    host.restart(gossip__store_bytes="4M")
    wait_until(lambda: host.blocks.stat().st_size < 6 * MIB, what="the block file shrinks")
    count = host.status()["store_messages"]
    host.process.kill()
    host.up().expect(lines[-count:])
    assert count > 60 and host.set_aside() == []


@pytest.mark.slow
def test_unused_blocks_are_given_back_when_the_disk_is_short(net):
    net.start_seeds(1)
    host = ApiHost(net, gossip__store_bytes="14M", log__data="no", store__sync="always")
    blocks = host.up_on_tmpfs(31) / "messages.db-blocks"
    host.send(bulk(234))
    assert blocks.stat().st_size > 12 * MIB
    for _ in range(4100):  # small batches go into the database, which needs that space
        host.post("y" * 3700)
    wait_until(lambda: blocks.stat().st_size < 7 * MIB, what="the block file shrinks")
    host.wait_status(journal="ok")
