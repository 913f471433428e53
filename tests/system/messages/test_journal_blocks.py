"""Large batches go to the block file: they survive, damage is reported, and space is bounded."""

import os

import pytest
from api_host import ApiHost
from journal_host import bulk, overwrite, queue_each, single
from net import wait_until

MIB = 1 << 20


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
