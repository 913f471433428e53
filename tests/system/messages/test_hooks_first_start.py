"""The message hook of a new machine begins at the present."""

import hashlib
import time

import pytest
from hook_helpers import expect, expect_only, keeper, publisher, start, stop
from journal_host import JournalHost
from net import wait_until
from shifted_clock import ShiftedClock
from timers import become_history


def with_history(net):
    """Returns a daemon that stores two old commands."""
    net.start_seeds(1)
    other = keeper(net)
    publisher(net, other)("relay-off", "reboot")
    return other


@pytest.mark.sanitize
def test_stored_messages_are_skipped_and_counted_but_a_downtime_is_not(net):
    other = with_history(net)
    become_history()
    peer = start(net)
    peer.wait_log("skipped 2 messages from before")
    expect_only(net, peer, other)
    assert peer.status()["message_hook_failed"] == 0
    stop(peer)
    publisher(net, other)("missed")
    expect_only(net, start(net), other, "missed")


def test_the_start_survives_a_crash_before_the_first_neighbor(net):
    net.start_seeds(1)
    other = JournalHost(net, "other").up()
    other.send(["reboot"])
    become_history()
    other.down()
    start(net).kill()
    other.up().send(["missed"])
    wait_until(lambda: other.listen in net.known())
    start(net).wait_log("skipped 1 message from before")
    other.send(["new"])
    expect(net, "missed new")


def test_a_machine_that_has_run_before_gets_the_stored_messages(net):
    other = with_history(net)
    stop(start(net, hooks__message="", store__persist="no"))
    expect_only(net, start(net), other, "relay-off reboot")


def test_a_machine_with_a_damaged_checkpoint_skips_nothing(net):
    other = with_history(net)
    (net.directory / "state").mkdir(mode=0o700)
    (net.directory / "state/hooks.handled").write_text("damaged\n")
    expect_only(net, start(net), other, "relay-off reboot")


def head(net):
    return (net.directory / "state/hooks.handled").read_text().split("\n")[0].split()


def reboot(net):
    """Gives the checkpoint, which has no ranges, the number of another boot."""
    name, since, until, start_ms, boot, _ = head(net)
    line = f"{name} {since} {until} {start_ms} {int(boot) ^ 1} "
    seal = hashlib.blake2b(line.encode(), digest_size=16).hexdigest()[:8]
    (net.directory / "state/hooks.handled").write_text(f"{line}{seal}\n")


def test_a_wrong_date_after_a_reboot_skips_nothing_once_the_network_was_heard(net):
    net.start_seeds(1)
    other = keeper(net)
    peer = start(net)
    net.wait_connected([peer, other])
    wait_until(lambda: int(head(net)[2]) > int(head(net)[1]))
    stop(peer)
    reboot(net)
    publisher(net, other)("missed")
    become_history()
    clock = ShiftedClock(net.directory)
    clock.set(date=-86400)
    expect_only(net, start(net, env=clock.env), other, "missed")


def test_the_start_survives_a_reboot_before_the_first_neighbor(net):
    net.start_seeds(1)
    other = JournalHost(net, "other").up()
    other.send(["reboot"])
    become_history()
    other.down()
    stop(start(net))
    reboot(net)
    other.up()
    wait_until(lambda: other.listen in net.known())
    start(net).wait_log("skipped 1 message from before")
    other.send(["new"])
    expect(net, "new")
    assert not (net.directory / "state/hooks.handled.bad").exists()


def test_the_skipping_ends_in_a_silent_network_and_takes_the_corrected_date(net):
    other = with_history(net)
    become_history()
    clock = ShiftedClock(net.directory)
    clock.set(date=-86400)
    peer = start(net, env=clock.env)
    peer.wait_log("skipped 2 messages")
    clock.set(uptime=61)
    wait_until(lambda: len(head(net)) == 4)
    assert abs(int(head(net)[1]) / 1000 - time.time()) < 3600
    stop(peer)
    expect_only(net, start(net), other)
