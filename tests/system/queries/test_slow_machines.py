"""One machine on a full line does not use up the time of the others (R31)."""

import contextlib
import math
import signal
import socket
import threading

import pytest
from machine_helpers import gather, machine, ping, switch_off
from net import PEER, free_port, freeze, holds, passed, wait_until, within
from proxy import Proxy
from rollout_helpers import Command

pytestmark = pytest.mark.slow
SELL = {"peer__tags": "role=till", "queries__sell": "touch sold"}


class FullLine(Proxy):
    """While it is full, the machine's answers after the handshake arrive byte by byte. That is
    progress, so no timeout ends the wait for them. Only `handshakes` more are answered at all."""

    def __init__(self, host):
        self.clear = threading.Event()
        self.clear.set()
        self.handshakes = math.inf
        super().__init__(host)

    def _pass(self, a, b, kept, forth):
        if forth:
            return super()._pass(a, b, kept, forth)
        clear = self.clear  # A new event fills the line for later connections only.
        with a, b:
            try:
                a.settimeout(None)
                b.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self.handshakes -= 1
                if self.handshakes < 0:
                    clear.wait()
                b.sendall(a.recv(65536))
                while data := a.recv(65536 if clear.wait(0.12) else 1):
                    b.sendall(data)
            except OSError:
                pass


@pytest.fixture
def line(net):
    proxy = FullLine(net.host)
    yield proxy
    proxy.clear.set()
    proxy.close()


@pytest.fixture
def seed(net):
    net.set_key(net.run(PEER, "genkey").stdout.decode().strip())
    return net.start_seeds(1, liveness__timeout="10m")[0]


@pytest.fixture
def hosts(net, seed, line):
    """A server, and a shop that is dialed through the line."""
    server, = gather(net, machine(net, "server", overlay__dial_timeout="10m", **SELL))
    shop = machine(net, "shop", peer__advertise=line.address, **SELL)
    line.target = shop.listen
    shop.up()
    server.wait_status(machines=2)
    wait_until(lambda: ping(server, "--all") == (0, ["server ok", "shop ok"]), 20)
    return server, shop


def remove_seed(net, host):
    config = host.directory / "config.ini"
    config.write_text(config.read_text().replace(net.seeds[0], f"{net.host}:{free_port(net.host)}"))


def restart_unlisted(net, line, shop, **settings):
    """Restarts the shop without a seed or a neighbor, so that it cannot register."""
    shop.down()
    wait_until(lambda: line.address not in net.known(), 20)
    shop.set(peer__state_dir="", **settings)
    remove_seed(net, shop)
    shop.up()


@pytest.mark.parametrize("options, expected", [
    (["--all"], ["server ok", "shop expired"]),
    (["--tag", "role=till"], ["server ok", "shop expired"]),
    (["--machine", "shop"], ["shop expired"])], ids=["all", "tag", "machine"])
def test_a_query_ends_at_its_wait(hosts, line, options, expected):
    def ask():
        with within(9):
            return ping(server, *options, "--wait=2")
    server, _ = hosts
    line.clear.clear()
    wait_until(lambda: ask() == (1, expected), 20)


@pytest.mark.parametrize("selection, expected", [
    ({"all": True}, {"server": "ok", "shop": "unreachable"}),
    ({"machine": "shop"}, {"shop": "unreachable"})], ids=["all", "machine"])
def test_the_daemon_ends_a_programs_query(hosts, line, seedpeer, monkeypatch, selection, expected):
    def ask():
        with within(9), contextlib.suppress(TimeoutError):
            return {m.name: m.result for m in peer.query("ping", timeout=2, **selection).members}
    server, _ = hosts
    monkeypatch.chdir(server.directory)
    with seedpeer.Peer({"wait": 10, "receive": False}) as peer:
        line.clear.clear()
        wait_until(lambda: ask() == expected, 20)


@pytest.mark.parametrize("options, handshakes, result", [
    (["--all"], 0, "shop unreachable"),
    (["--machine", "shop"], 1, "shop expired")], ids=["none", "first-dial"])
def test_a_query_is_expired_only_after_a_handshake(hosts, line, options, handshakes, result):
    def ask():
        line.handshakes = handshakes
        with within(9):
            return ping(server, *options, "--wait=2")[1]
    server, _ = hosts
    line.clear.clear()
    wait_until(lambda: result in ask(), 20)


def test_a_query_is_expired_once_the_machine_has_accepted_the_call_in_its_tunnel(net, line):
    """The shop's tunnel stays fast, but the asker's handshake is too slow for it."""
    net.set_key(net.run(PEER, "genkey").stdout.decode().strip())
    net.start_seeds(1)
    server, = gather(net, machine(net, "server", overlay__dial_timeout="10m"))
    shop = machine(net, "shop", store__use_relay="yes")
    line.target = net.seeds[0]
    config = shop.directory / "config.ini"
    config.write_text(config.read_text().replace(net.seeds[0], line.address))
    shop.up()
    wait_until(lambda: ping(server) == (0, ["server ok", "shop ok"]), 20)
    line.clear = threading.Event()
    wait_until(lambda: ping(server, "--wait=1") == (1, ["server ok", "shop expired"]), 20)


@pytest.mark.parametrize("settings, expected", [
    ({}, (0, ["server ok", "shop ok"])),
    ({"peer__name": "other"}, (1, ["server ok", "shop absent"])),
    ({"peer__tags": "role=kiosk"}, (0, ["server ok"]))], ids=["same", "name", "tags"])
def test_an_unlisted_machine_is_asked_beside_the_members(net, hosts, line, settings, expected):
    """It is sent the query only if it still has its name and the selected tags."""
    def ask():
        line.clear.clear()
        asked = Command(server, True, "query", "sell", "--all", "--tag=role=till", "--json",
                        "--wait=10m")
        with within(9):
            wait_until(asked.rows, what="the server has answered")
        line.clear.set()
        return asked.end()
    server, shop = hosts
    restart_unlisted(net, line, shop, **settings)
    # If the asker pauses, the probe can time out before it has seen any progress.
    wait_until(lambda: ask() == expected, 30)
    assert (shop.directory / "sold").exists() == (not settings)


def test_an_unlisted_machine_that_has_begun_to_answer_is_not_absent(net, hosts, line):
    def is_only_expired():
        done = server.run("query", "ping", "--all", "--wait=3")
        said = done.stdout + done.stderr
        return b"expired" in said and b"absent" not in said
    server, shop = hosts
    restart_unlisted(net, line, shop)
    line.clear.clear()
    wait_until(is_only_expired, 20)


def test_a_list_does_not_wait_longer_than_its_wait(net, hosts, line):
    server, shop = hosts
    restart_unlisted(net, line, shop)
    line.clear.clear()
    with within(9):
        assert b"absent" in server.run("members", "--all", "--wait=1").stdout


def run_while_briefly_full(line, host, *options):
    """Returns a command's status and output. The line clears after short probes have ended."""
    line.clear.clear()
    command = Command(host, True, *options, "--all")
    wait_until(passed(4))
    line.clear.set()
    return command.texts()[:2]


def test_without_seeds_a_slow_probe_starts_no_second_census(seed, hosts, line):
    """That census would wait for the shop until the dial timeout. A command that is paused
    takes the seed for late and waits too, so it is repeated."""
    def ask():
        line.clear.clear()
        asked = Command(server, True, "query", "ping", "--all", "--json", "--wait=10m")
        gives_up = passed(10)
        wait_until(lambda: asked.rows() or gives_up(), 20)
        early = len(asked.rows())
        line.clear.set()
        return early, asked.end()
    server, _ = hosts
    server.wait_status(neighbors=1)
    seed.kill()
    wait_until(lambda: ask() == (1, (0, ["server ok", "shop ok"])), 40)


def test_no_probe_is_cut_short_while_all_seeds_are_late(seed, hosts, line):
    """The asker itself may be distant, and a round would then overrun --wait."""
    server, _ = hosts
    server.wait_status(neighbors=1)
    freeze(seed.pid)
    line.clear.clear()
    asked = Command(server, True, "query", "ping", "--all", "--json", "--wait=10m")
    holds(lambda: not asked.rows(), 5)
    line.clear.set()
    assert asked.end() == (0, ["server ok", "shop ok"])
    seed.kill()


def test_without_seeds_a_list_waits_for_a_slow_machine(seed, hosts, line):
    def is_live():
        status, out = run_while_briefly_full(line, server, "members", "--wait=1")
        return status == 0 and "shop" in out and "absent" not in out
    server, _ = hosts
    seed.kill()
    wait_until(is_live, 20)


@pytest.fixture
def pipeline(net, hosts, line):
    """Replaces the shop's daemon with a listed pipeline of its name, on the same line."""
    _, shop = hosts
    shop.down()
    wait_until(lambda: line.address not in net.known(), 20)
    with contextlib.closing(FullLine(net.host)) as port:
        port.clear, port.target = line.clear, f"{net.host}:{free_port(net.host)}"
        shop.pipeline("--receive", "--set", "control.clients=no", "-l", port.target,
                      "--set", "peer.name=shop", "--set", f"peer.advertise={port.address}")
        wait_until(lambda: port.address in net.known(), 20)
        yield


def test_a_slow_pipeline_does_not_hide_that_its_machine_is_absent(hosts, line, pipeline):
    server, _ = hosts
    wait_until(lambda: "absent" in run_while_briefly_full(
        line, server, "members", "--wait=1")[1], 20)


def test_a_slow_pipeline_does_not_hide_an_unlisted_daemon(net, hosts, line, pipeline):
    def ask():
        return run_while_briefly_full(line, server, "query", "ping", "--wait=1m")[0]
    server, shop = hosts
    shop.set(peer__state_dir="")
    remove_seed(net, shop)
    shop.up()
    wait_until(lambda: ask() == 0, 20)


def test_a_round_that_is_held_up_finds_a_machine_that_returns(net, hosts, line):
    server, _ = hosts
    kiosk, = gather(net, machine(net, "kiosk"), machines=3)
    server.wait_status(machines=3)
    switch_off(net, kiosk)
    line.clear.clear()
    asked = Command(server, True, "put", "k", "1", "--confirm", "--all", "--json", "--wait=12")
    is_wait_over = passed(13)
    wait_until(passed(3), what="the first round should have ended")
    kiosk.up()
    wait_until(is_wait_over, 20)
    line.clear.set()
    assert "kiosk ok" in asked.end()[1]


def test_a_relayed_machine_is_not_told_to_open_its_port(net):
    net.set_key(net.run(PEER, "genkey").stdout.decode().strip())
    net.start_seeds(1, seed__period="500ms")
    server, = gather(net, machine(net, "server"))
    shop = machine(net, "shop", store__use_relay="yes").up()
    wait_until(lambda: ping(server) == (0, ["server ok", "shop ok"]))
    server.wait_status(machines=2, neighbors=1)
    remove_seed(net, shop)  # It keeps its link, but loses its tunnel.
    shop.process.send_signal(signal.SIGHUP)
    note = b"shop: linked, but cannot be dialed; the line may be full"
    wait_until(lambda: note in server.run("query", "ping", "--all").stderr, 30)
    wait_until(lambda: note in server.run("members", "--all").stderr)
