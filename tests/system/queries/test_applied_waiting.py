"""What waiting for members costs, and questions about many keys at once."""

import contextlib
import os
import signal
import time

import hosts
import pytest
from bad_days import Day
from local_host import KEY
from machine_helpers import gather, switch_off
from net import PEER, Terminal, free_port, wait_until, within
from rollout_helpers import Command, began, fleet, hold, wait_began, with_hook
from value_host import as_import

pytestmark = pytest.mark.slow
both_paths = pytest.mark.parametrize("has_key", [True, False], ids=["direct", "delegated"])
LOGGED = {"log__level": "debug", "hooks__value_batch": "yes"}


def looks(host):
    return host.process.synced_log().count(" Look ")


@both_paths
def test_a_finished_member_is_asked_twice_and_a_pending_one_rarely(net, has_key):
    a, b, c = fleet(net, a=LOGGED, b=LOGGED, c=LOGGED)
    release = hold(c)
    a.run("--put", "--json", "--confirm", input=as_import({f"app.{i}": "1" for i in range(400)}))
    assert a.run("--applied", "app.>", "--machine=b", "--wait=1m").returncode == 0
    before = looks(b), looks(c)
    asked = Command(a, has_key, "--applied", "app.>", "--all", "--json", "--wait=5m")
    time.sleep(9)
    release()
    assert asked.end() == (0, ["a applied", "b applied", "c applied"])
    assert 20 <= looks(b) - before[0] < 30  # 400 keys take 10 questions
    assert looks(c) - before[1] < 90


def test_each_key_of_a_question_has_its_own_result(net):
    a, b = fleet(net, a={}, b={})
    release = hold(b)
    (a.directory / "lines").write_bytes(as_import({f"app.{i}": "1" for i in range(5)}))
    with open(a.directory / "lines") as lines:
        asked = Command(a, True, "--put", "--applied", "--json", stdin=lines)
    wait_until(lambda: began(b), 30)
    assert b.run("--put", "app.3", "2").returncode == 0
    wait_began(a, "app.3=2")
    release()
    assert asked.end()[0] == 1
    assert asked.rows()["b"].items() >= {"result": "replaced", "key": "app.3"}.items()


@both_paths
def test_finished_keys_are_left_alone_until_the_last_check(net, has_key):
    a, b = fleet(net, a=LOGGED, b={"log__level": "debug", "hooks__value_keys": "app.a app.z"})
    keys = ["app.a", *(f"app.key-with-a-long-name-{i}" for i in range(998))]
    assert a.run("--put", "--json", "--applied", "--all",
                 input=as_import(dict.fromkeys(keys, "1"))).returncode == 0
    release = hold(b)
    a.run("--put", "app.z", "1")
    wait_began(b, "app.z=1")
    before = looks(b)
    asked = Command(a, has_key, "--applied", "app.>", "--all", "--json", "--wait=5m")
    time.sleep(9)
    assert looks(b) - before < 180  # all keys take 91
    assert b.run("--put", "app.a", "2").returncode == 0
    release()
    assert asked.end()[0] == 1
    assert asked.rows()["b"].items() >= {"result": "replaced", "key": "app.a"}.items()


def lists_sent(seed):
    return seed.synced_log().count(" members, up to change ") // 2  # each takes two replies


def logged_fleet(net):
    """Returns a seed that logs each list that it sends, and two machines."""
    net.set_up(1)
    net.set_key(KEY)
    seed = net.seed(0, settings={"log.level": "debug"})
    return seed, *gather(net, with_hook(net, "a"), with_hook(net, "b"))


@pytest.mark.hosts
def test_a_slow_member_list_is_not_fetched_after_the_wait(net):
    """At a round trip of 1.5 s, the list takes 7.5 s and the answers 4.5 s. --wait includes the
    list before a write."""
    if reason := hosts.why_not():
        pytest.skip(reason)
    if not os.access("/dev/net/tun", os.R_OK | os.W_OK):
        pytest.skip("needs /dev/net/tun")
    with hosts.Hosts(5) as network, contextlib.closing(net):
        day = Day(net, network, None, None)
        day.beta.configure({"hooks.timeout": "10m"})
        day.start(values={"app.done": "1"})
        (day.beta.directory / "app.open.pause").write_text("600")
        day.alpha.load({"app.open": "1"})
        network.delay_line(day.edge.number, 750, loss_percent=0)
        began_at = time.monotonic()
        with within(31):
            pending = day.edge.command("--applied", "app.open", "--all", "--wait=22")
            with within(18):
                assert day.edge.command("--applied", "app.done", "--all", "--wait=1").wait(90) == 0
            assert pending.wait(90) == 1 and "4 of 5" in pending.err()
        assert time.monotonic() - began_at >= 22
        with within(16):  # 12 s; 18 s if the list did not count
            writes = [Command(day.edge, has_key, "--put", f"app.{has_key}", "2", "--applied",
                              "--all", "--wait=10", "--json") for has_key in (True, False)]
            assert [asked.end()[0] for asked in writes] == [1, 1]
        assert [asked.rows()["beta"]["result"] for asked in writes] == ["waiting"] * 2
        day.beta.down()


@both_paths
def test_no_list_is_read_while_all_members_answer(net, has_key):
    seed, a, b = logged_fleet(net)
    release = hold(b)
    asked = Command(a, has_key, "--put", "app.k", "1", "--applied", "--all", "--json")
    wait_began(b, "app.k=1")
    time.sleep(2.5)
    before = lists_sent(seed)
    time.sleep(7)  # two more rounds begin
    assert lists_sent(seed) == before
    gather(net, with_hook(net, "c"), machines=3)  # the final check finds it
    release()
    assert asked.end() == (0, ["a applied", "b applied", "c applied"])


def test_a_member_that_has_left_the_list_is_asked_at_its_last_address(net):
    seed, a, b = logged_fleet(net)
    b.process.send_signal(signal.SIGSTOP)
    asked = Command(a, True, "--put", "k", "1", "--confirm", "--json", "--wait=5m")
    wait_until(asked.process.out, 30)
    b.process.kill()
    wait_until(lambda: b.listen not in net.known(), 60)
    before = lists_sent(seed)
    wait_until(lambda: lists_sent(seed) > before, 60)
    seed.kill()
    b.set(peer__name="renamed")
    b.up(wait=False)
    assert b.run("--put", "k", "2", "--wait=1m").returncode == 0  # a newer write counts
    assert asked.end() == (0, ["a ok", "b ok"])


def start_reader(net, host, name, address):
    reader = host.start([PEER, "--receive", "-l", address, "--set", f"peer.name={name}",
                         "--set", "peer.state_dir="], "reader", expect=None)
    wait_until(lambda: address in net.known(), 30)
    return reader


def test_a_daemon_gives_no_receipt_for_a_reader_of_its_name(net):
    a, = fleet(net, a={})
    b = with_hook(net, "b")
    reader = start_reader(net, b, "b", f"{net.host}:{free_port(net.host)}")
    reader.send_signal(signal.SIGSTOP)
    asked = Command(a, True, "--send", "x", "--confirm", "--json", "--wait=8",
                    "--set", "overlay.dial_timeout=1s")
    wait_until(asked.process.out, 30)
    b.up()
    assert asked.end() == (1, ["a ok", "b unreachable"])
    reader.kill()


def test_no_success_without_a_current_list(net):
    seed, a, b = logged_fleet(net)
    release = hold(b)
    asked = Command(a, True, "--put", "app.k", "1", "--applied", "--wait=10")
    wait_began(b, "app.k=1")
    time.sleep(1)  # the list becomes too old
    seed.kill()
    release()
    status, _, errors = asked.texts()
    assert status != 0 and "no seed answers" in errors, errors


def test_silent_seeds_neither_delay_nor_prevent_receipts(net):
    seed, a, b = logged_fleet(net)
    b.process.send_signal(signal.SIGSTOP)
    late, patient = [Command(a, True, "--put", "k", "1", "--confirm", "--json", f"--wait={wait}",
                             "--set", "overlay.dial_timeout=1s",
                             "--set", f"overlay.seed_timeout={timeout}")
                     for wait, timeout in ((5, "1h"), (300, "10s"))]
    wait_until(lambda: late.process.out() and patient.process.out(), 30)
    seed.send_signal(signal.SIGSTOP)
    assert late.end() == (1, ["a ok", "b unreachable"])
    b.process.send_signal(signal.SIGCONT)
    assert patient.end() == (0, ["a ok", "b ok"])
    seed.send_signal(signal.SIGCONT)


@pytest.mark.parametrize("term, erases", [("xterm", True), ("dumb", False)])
def test_the_progress_line_needs_a_terminal_that_can_erase_it(net, term, erases):
    a, = fleet(net, a={})
    for words in "query ping", "put k 1 --confirm", "put app.k 1 --applied":
        terminal = Terminal(net, [*a.prefix, f"TERM={term}", PEER, *words.split()], "operator")
        terminal.wait("1 of 1 member [sca]", 60)
        assert terminal.process.wait() == 0 and (b"\033" in terminal.screen) == erases
        terminal.close()


@pytest.mark.hosts
def test_the_wait_for_an_absent_machine_asks_no_seed_to_relay(net):
    if reason := hosts.why_not():
        pytest.skip(reason)
    with hosts.Hosts(5) as network, contextlib.closing(net):
        day = Day(net, network, None, None)
        day.start()
        day.beta.down()
        before = network.line_bytes(day.edge.number)
        asked = day.edge.command("--put", "app.k", "1", "--confirm", "--all", "--wait=7")
        assert asked.wait(60) == 1 and "4 of 5" in asked.err()
        assert network.line_bytes(day.edge.number) - before < 70_000  # 103 kB with relays


def test_the_search_for_a_restarted_daemon_backs_off(net):
    seed, a, b = logged_fleet(net)
    asked = Command(a, True, "--query", "q", "--await-restart", "--machine=b", "--json")
    wait_began(b, "query")
    time.sleep(10)
    before = lists_sent(seed)
    time.sleep(10)
    assert lists_sent(seed) - before <= 2
    b.restart()
    assert asked.end() == (0, ["b ok"]) and lists_sent(seed) > before


def test_the_search_for_a_moved_machine_backs_off(net):
    seed, a, b = logged_fleet(net)
    switch_off(net, b)
    asked = Command(a, True, "--put", "k", "1", "--confirm", "--all", "--json", "--wait=5m")
    wait_until(asked.process.out, 30)
    before = lists_sent(seed)
    time.sleep(26)
    assert 0 < lists_sent(seed) - before <= 5  # after 4, 8, 16 and 24 s
    b.up()
    assert asked.end() == (0, ["a ok", "b ok"])
