"""A state_dir that is copied over another has the data of the last copy."""

import contextlib
import os
import shutil
import sqlite3
import time

import pytest
from journal_host import bulk, numbered
from value_host import single

pytestmark = pytest.mark.slow


def copy(source, target):
    """Like rsync -a, it deletes nothing, and skips a file with the same size and second."""
    def signature(path):
        return path.exists() and (path.stat().st_size, int(path.stat().st_mtime))
    target.mkdir(0o700, exist_ok=True)
    for path in source.iterdir():
        with contextlib.suppress(FileNotFoundError):
            if path.is_dir():
                copy(path, target / path.name)
            elif signature(path) != signature(target / path.name):
                shutil.copy2(path, target)


def write(host, text):
    """Sets all values and the file to the text, and returns the messages that it sends."""
    lines = numbered(text, 20) + bulk(2, prefix=text)
    host.send(lines)
    host.succeeds("upload", "-", "menu", input=text.encode())
    host.put(dict.fromkeys(numbered("price.", 200), text))
    return lines


def check(host, text, lines):
    host.up().expect(lines)
    assert host.values() == dict.fromkeys(numbered("price.", 200), text)
    assert host.succeeds("download", "menu", "-").stdout == text.encode()
    assert "damaged" not in host.process.synced_log()


def test_a_move_in_two_passes_beside_another_reader(net):
    host = single(net)
    state, moved = host.journal.parent, host.directory / "moved"
    lines = write(host, "old")
    copy(state, moved)
    with contextlib.closing(sqlite3.connect(host.journal, timeout=0)) as reader:
        with pytest.raises(sqlite3.OperationalError, match="locked"):
            reader.execute("SELECT * FROM records")
        lines += write(host, "new")
        host.down()
    copy(state, moved)
    shutil.rmtree(state)
    moved.rename(state)
    check(host, "new", lines)


def test_a_backup_is_restored_over_the_files_of_a_crash(net):
    host = single(net)
    state, backup = host.journal.parent, host.directory / "backup"
    lines = write(host, "old")
    host.down()
    shutil.copytree(state, backup)
    write(host.up(), "new")
    host.process.kill()
    shutil.copytree(backup, state, dirs_exist_ok=True)
    check(host, "old", lines)


def test_a_stop_gives_the_block_file_a_later_second_until_the_next_start(net):
    """Blocks are reused, so the file can change without growing."""
    host = single(net)
    blocks = host.journal.with_name("messages.db-blocks")
    host.send(bulk(2))
    before = int(blocks.stat().st_mtime)
    host.down()
    assert int(blocks.stat().st_mtime) > before
    os.utime(blocks, (0, before + 3600))
    host.up()
    assert blocks.stat().st_mtime < before + 3600


@pytest.mark.parametrize("name", ["messages.db", "messages.db-blocks", "values.db",
                                  "collected.db", "posts,log,self,queue.db"])
def test_a_stop_leaves_a_later_second_that_is_not_in_the_future(net, name):
    host = single(net, peer__name="self", **{"queries__post/log": "cat"})
    write(host, "new")
    host.succeeds("post", "log", "x", "--machine=self", "--confirm", "--wait=60")
    path = host.journal.with_name(name)
    time.sleep(1.02 - time.time() % 1)
    path.touch()
    begun, before = time.time(), int(path.stat().st_mtime)
    host.down()
    ended = time.time()
    assert int(path.stat().st_mtime) > before
    assert path.stat().st_mtime <= ended or ended - begun > 0.8  # a slow stop need not wait


def test_a_stop_does_not_wait_for_the_time_of_a_clock_that_was_set_back(net):
    host = single(net)
    host.send(bulk(1))  # part of a larger batch may be written again after the send
    os.utime(host.blocks, (0, time.time() + 3600))
    host.down()
    assert host.blocks.stat().st_mtime > time.time()
