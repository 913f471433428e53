"""Files of the journal that are removed while the daemon opens them."""

import pytest
from fixtures import preloaded
from journal_host import JournalHost
from net import wait_until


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
    order.symlink_to(host.journal.with_name(name).resolve())
    return lambda: wait_until(lambda: not order.is_symlink(), what=f"{name} is removed")


def test_a_log_that_is_removed_at_the_start_is_written_again(machine):
    machine.process.kill()
    wait_removed = remove_when_opened(machine, "messages.db-wal", "after")
    machine.up()
    wait_removed()
    machine.send(["after"])
    machine.process.kill()
    machine.up().expect(["before", "after"])


@pytest.mark.parametrize("moment", ["before", "after"])
@pytest.mark.parametrize("name", ["messages.db", "messages.db-wal"])
def test_a_file_that_is_removed_during_recovery_is_written_again(machine, name, moment):
    wait_removed = remove_when_opened(machine, name, moment)
    with machine.disk("write"):
        machine.send(["retried"])
    wait_removed()
    machine.send(["after"])
    machine.process.kill()
    machine.up().expect(["before", "retried", "after"])
