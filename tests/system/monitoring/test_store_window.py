"""What a user learns about the longest absence, and about history that may be missing."""

import time
from functools import partial

import pytest
from api_host import ApiHost
from deadlines import run_briefly
from journal_host import JournalHost, cut_off, single
from net import PEER, SLOW, freeze, wait_until
from shifted_clock import ShiftedClock

SMALL = {"gossip__store_messages": 100}


def window(host):
    return host.status().get("store_window_seconds")


def metric(host):
    with host.request("GET", "/metrics", None, {}) as response:
        lines = response.read().decode().splitlines()
    return [int(line.split()[1]) for line in lines if line.startswith("seedpeer_store_window_")]


def test_the_window_is_reported_after_a_restart_and_after_catching_up(net):
    net.start_seeds(1)
    host = ApiHost(net, **SMALL).up()
    assert (window(host), metric(host), host.diagnosis("store")) == (None, [], [])
    began = time.monotonic()
    host.send(range(60))
    wait_until(lambda: window(host) >= 2)
    host.restart()
    late = JournalHost(net, "late", **SMALL).up()
    wait_until(lambda: late.status()["store_messages"] == 60)
    for seconds in window(host), *metric(host), window(late):
        assert 2 <= seconds <= time.monotonic() - began
    note, = host.diagnosis("store")
    assert (note["finding"], note["cure"]) == ("note",
                                               "raise [gossip] store_messages on all machines")


def test_doctor_names_the_setting_that_limits_the_window(net):
    def cure():
        return host.diagnosis("store")[0]["cure"]
    net.start_seeds(1)
    host = JournalHost(net, gossip__store_bytes="256K").up()
    host.send(["x" * 10_000] * 15)
    assert "store_bytes" in cure()
    host.reload(store__max_age="1s")
    wait_until(lambda: window(host) == 1)
    assert "max_age" in cure()


def receive_until(host, stdout, warning=None):
    """Asserts that `receive` soon prints these messages, with that warning or without any."""
    def is_expected(done):
        return (done.returncode, done.stdout) == (0, stdout) and (
            warning in done.stderr if warning else not done.stderr)
    run_briefly(partial(host.run, "receive"), is_expected)


def test_receive_warns_only_if_its_daemon_has_no_neighbor(net):
    host = single(net, peer__name="office")
    other = JournalHost(net, "shop", peer__name="shop").up()
    other.send(["sale"])
    host.wait_status(store_messages=1, machines=2, neighbors=1)
    receive_until(host, b"sale\n")
    other.down()
    host.wait_status(neighbors=0)
    receive_until(host, b"sale\n", b"has no neighbor, so messages may be missing")
    host.restart()  # the seed now lists it alone, but it knows the shop
    host.send(["refund"])
    receive_until(host, b"sale\nrefund\n", b"has no neighbor")


@pytest.mark.parametrize("options, status", [
    ((), 69), (("--count", "1"), 69), (("--exec", "cat"), 69),
    (("--since-last", "--set", "peer.state_dir=marks"), 0)])
def test_an_offline_receive_that_prints_nothing_fails_without_a_checkpoint(net, options, status):
    host, _ = cut_off(net)
    host.send(["sale"])
    run_briefly(partial(host.run, "receive", "--topic", "recalls", *options),
                lambda done: (done.returncode, done.stdout) == (status, b"")
                and b"has no neighbor" in done.stderr)


def test_a_receive_without_a_daemon_fails_if_its_neighbor_has_left_and_nothing_matched(net):
    host = single(net)
    host.send(["sale"])
    receive = net.peer("--receive", "--topic", "recalls", "--wait", str(5 * SLOW), expect=69)
    wait_until(lambda: receive.log_has(" in +Message "))
    host.down()
    assert receive.wait() == 69


def test_receive_does_not_warn_on_the_only_machine(net):
    host = single(net)
    host.send(["sale"])
    receive_until(host, b"sale\n")


def test_receive_warns_on_a_new_machine_that_reaches_no_seed(net):
    net.start_seeds(1)[0].kill()
    host = JournalHost(net).up()
    host.send(["sale"])
    receive_until(host, b"sale\n", b"messages may be missing")


def test_receive_does_not_wait_long_for_a_frozen_daemon_to_name_its_neighbors(net):
    net.start_seeds(1)
    host = JournalHost(net).up()
    host.send(["sale"])
    reader = host.start([PEER, "receive", "--wait=2"], "reader")
    wait_until(lambda: reader.out() == b"sale\n")
    freeze(host.process.pid)
    began = time.monotonic()
    assert reader.wait() == 0 and time.monotonic() - began < 2 + 1.5 * SLOW
    host.process.kill()


def test_the_note_ends_at_three_days_and_a_wrong_clock_does_not_end_it(net):
    def shift(wall_hours, boot_hours):
        clock.set(date=wall_hours * 3600, uptime=boot_hours * 3600)
    clock = ShiftedClock(net.directory)
    net.start_seeds(1)
    host = JournalHost(net, **SMALL)
    host.env.update(clock.env)
    host.up().send(range(60))
    shift(1000, 0)
    assert window(host) < 3600
    host.restart()
    assert window(host) < 3600
    shift(1071, 71)
    wait_until(lambda: host.diagnosis("store") and window(host) // 3600 == 71)
    shift(1073, 73)
    wait_until(lambda: window(host) // 3600 == 73)
    assert host.diagnosis("store") == []
