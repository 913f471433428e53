"""The daemon notices a file that is removed while it opens it, and raises no false alarm."""

import pytest
from fixtures import preloaded
from journal_host import JournalHost, bulk, numbered, overwrite, single
from net import wait_until
from value_host import ValueHost


@pytest.fixture
def machine(net):
    net.start_seeds(1)
    host = JournalHost(net, faulty_disk=True)
    host.env["LD_PRELOAD"] += ":" + preloaded("open_shim", host.directory)["LD_PRELOAD"]
    host.up().restart()  # moves all but the next message from the log to the file
    host.send(["before"])
    return host


def remove_when_opened(host, name, moment):
    """Returns a function that waits until the file was removed."""
    order = host.directory / f"remove.{moment}"
    order.symlink_to(name)
    return lambda: wait_until(lambda: not order.is_symlink(), what=f"{name} is removed")


def test_a_log_that_is_removed_at_the_start_is_written_again(machine):
    machine.process.kill()
    wait_removed = remove_when_opened(machine, "messages.db-wal", "after")
    machine.up()
    wait_removed()
    machine.send(["after"])
    machine.process.kill()
    machine.up().expect(["before", "after"])


@pytest.mark.parametrize("name, moment", [
    ("messages.db", "after"), ("messages.db", "logged"),
    ("messages.db-wal", "before"), ("messages.db-wal", "after")])
def test_a_file_that_is_removed_during_recovery_is_written_again(machine, name, moment):
    wait_removed = remove_when_opened(machine, name, moment)
    with machine.disk("write"):
        machine.send(["retried"])
    wait_removed()
    machine.send(["after"])
    machine.process.kill()
    machine.up().expect(["before", "retried", "after"])


@pytest.mark.parametrize("moment", ["renamed", "reopened"])
def test_a_file_that_is_removed_during_its_conversion_is_written_again(machine, moment):
    machine.down()
    machine.sql("PRAGMA auto_vacuum = NONE; VACUUM")
    machine.env = preloaded("open_shim", machine.directory)  # disk_shim would hide its rename
    wait_removed = remove_when_opened(machine, "messages.db", moment)
    machine.up()
    wait_removed()
    machine.send(["after"])
    machine.process.kill()
    machine.up().expect(["before", "after"])


@pytest.mark.parametrize("exists", [False, True], ids=["created", "opened"])
def test_a_block_file_that_is_removed_at_once_is_written_again(machine, exists):
    earlier, later = bulk(3 * exists, prefix="earlier"), bulk(3)
    machine.send(earlier)
    machine.down()
    assert machine.blocks.exists() == exists
    wait_removed = remove_when_opened(machine, machine.blocks.name, "after")
    machine.up().send(later)
    wait_removed()
    machine.process.kill()
    machine.up().expect(["before", *earlier, *later])


def link_to_another_directory(host):
    elsewhere = host.directory / "elsewhere"
    elsewhere.mkdir()
    for path in host.journal.parent.glob("values.db*"):
        path.rename(elsewhere / path.name)
    host.journal.symlink_to(elsewhere / host.journal.name)


def leave_wal_mode(host):
    host.sql("PRAGMA journal_mode = DELETE")


@pytest.mark.parametrize("change", [link_to_another_directory, leave_wal_mode])
def test_a_file_without_a_log_beside_it_is_written(net, change):
    net.start_seeds(1)
    host = ValueHost(net).up()
    host.put({"a": "1"})
    host.down()
    change(host)
    host.up().put({"b": "2"})
    assert "was removed" not in host.process.synced_log()
    host.process.kill()
    assert host.up().lookup("ab") == {"a": "1", "b": "2"}


def with_linked_journal(net):
    """Returns a stopped machine, and the directory that its journal is in."""
    host = single(net)
    host.down()
    elsewhere = host.directory / "elsewhere"
    elsewhere.mkdir()
    host.journal.symlink_to(host.journal.rename(elsewhere / host.journal.name))
    return host, elsewhere


def test_numbered_messages_and_the_log_of_a_linked_journal(net, seedpeer, monkeypatch):
    host, elsewhere = with_linked_journal(net)
    monkeypatch.chdir(host.up().directory)
    with seedpeer.Peer({"wait": 60, "receive": False}) as peer:
        peer.publish("tea", sender="till", number=1)
        host.process.kill()
        host.up()
        assert peer.last_number("till") == 1
        (elsewhere / "messages.db-wal").unlink()
        peer.publish("cake")
        host.process.wait_log("-wal file was removed")
        host.wait_status(journal="ok")
    host.process.kill()
    host.up().expect(["tea", "cake"])


def test_a_linked_journal_that_is_read_only_is_read_with_its_log(net):
    host, _ = with_linked_journal(net)
    host.up().send(["tea"])
    host.process.kill()
    with host.read_only():
        host.up().expect(["tea"])
        host.process.kill()


def test_damage_to_the_log_of_a_linked_journal_is_noticed(net):
    host, elsewhere = with_linked_journal(net)
    host.up()
    for line in numbered("tea", 5):
        host.send([line])
    host.process.kill()
    log = elsewhere / "messages.db-wal"
    overwrite(log, log.read_bytes().index(b"tea1"), b"cake")
    host.up().process.wait_log("-wal file is damaged")
