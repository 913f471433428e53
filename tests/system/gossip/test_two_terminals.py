"""The terminals of somebody who runs a seed and peers by hand."""

import contextlib
import fcntl
import re
import shlex
import signal
import struct
import subprocess
import termios
from pathlib import Path

import pytest

import client
import hosts
from net import PEER, SEED, SLOW, free_port, wait_until
from timers import DIALED
from value_host import ValueHost

T = 20 * SLOW
WAITING = r"peer: waiting up to \S+ s for a daemon on this machine; start one"


def at_prompt(net, terminal):
    address = client.join_address(net.host, free_port(net.host))
    screen = terminal(PEER, "-c", str(net.config), "--log-dir", "logs", "-l", address)
    screen.process.address = address
    screen.process.log_path = net.directory / f"logs/clients/output_{address.rsplit(':', 1)[1]}.log"
    screen.wait(r"^> ?", T)
    return screen


def crash(process):
    process.expect = None
    process.send_signal(signal.SIGKILL)
    process.wait()


@pytest.mark.slow
@pytest.mark.sanitize
@pytest.mark.parametrize("term", ["xterm", "dumb"])
def test_a_death_appears_at_the_prompt_above_the_typed_line(net, terminal, monkeypatch, term):
    monkeypatch.setenv("TERM", term)
    net.start_seeds(1)
    screen = at_prompt(net, terminal)
    victim = net.peer(wait=True)
    net.wait_connected([screen.process, victim])
    screen.type("dan")
    screen.wait(r"dan\Z", T)
    crash(victim)
    redrawn = "dan" if term == "xterm" and b"libedit" in Path(PEER).read_bytes() else ""
    screen.wait(rf"\d\d:\d\d:\d\d  peer {re.escape(victim.address)} seems dead \(\w+\).*\n"
                rf"\r*> {redrawn}", T)
    screen.type("ce\n")
    screen.wait("unknown command: dance", T)


@pytest.mark.slow
@pytest.mark.parametrize("text", ["x" * 170, "\u6f22" * 85, "e\u0301" * 170],
                         ids=["ascii", "wide", "combining"])
def test_a_death_erases_every_row_of_a_wrapped_line(net, terminal, monkeypatch, text):
    monkeypatch.setenv("TERM", "xterm")
    net.start_seeds(1)
    screen = at_prompt(net, terminal)
    fcntl.ioctl(screen.master, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 80, 0, 0))
    victim = net.peer(wait=True)
    net.wait_connected([screen.process, victim])
    screen.type(text + "end")
    screen.wait("end", T)
    crash(victim)
    screen.wait("seems dead", T)
    assert ("\x1b[2A\r\x1b[J" in screen.read()) == (b"libedit" in Path(PEER).read_bytes())


@pytest.mark.slow
def test_a_death_is_not_printed_into_a_pipe(net):
    net.start_seeds(1)
    peer, victim = ValueHost(net).up(stdin=subprocess.PIPE).process, net.peer(wait=True)
    net.wait_connected([peer, victim])
    crash(victim)
    wait_until(lambda: peer.log_has("in  Death Reply"))
    peer.prompt("dance", "unknown command")
    assert b"dead" not in peer.out()


def shown_so_far(screen):
    """Returns the screen once it has all notices that were posted before this call."""
    start = len(screen.read())
    screen.type("dance\n")
    screen.wait(r"unknown command(?s:.*)> ", T, start)
    return screen.read()


def test_a_peer_without_a_seed_says_so_once_and_then_that_it_has_joined(net, terminal):
    net.set_up(1)
    screen = at_prompt(net, terminal)
    screen.wait(r"cannot join: no seed answers \(node1 at .*: connection refused\)\n"
                rf".*\[seeds\] in {re.escape(str(net.config))}", T)
    wait_until(lambda: screen.process.log_text().count("does not answer") >= 3)
    net.seed(0)
    screen.wait("joined: seed node1 lists this peer", T)
    assert screen.read().count("cannot join") == 1


@pytest.mark.hosts
def test_a_peer_on_loopback_names_the_line_to_change_if_its_seed_is_not(net, terminal):
    if hosts.why_not():
        pytest.skip(hosts.why_not())
    with hosts.Hosts(0), contextlib.closing(net):
        net.config.write_text(f"[seeds]\nnode1 = {hosts.ROUTER}:5345\n[security]\ninsecure = yes\n")
        seed = terminal(SEED, "-c", str(net.config), "--log-dir", "logs", "node1")
        seed.wait("start", T)
        screen = at_prompt(net, terminal)
        screen.wait(r"is loopback\n.*\[peer\] listen = 0\.0\.0\.0:0 in ", T)
        wait_until(lambda: screen.process.log_text().count("does not list") >= 3)
        assert shown_so_far(screen).count("is loopback") == 1


def test_a_failed_dial_is_reported_to_the_seeds_but_not_announced(net, terminal):
    """Otherwise a frozen neighbor, which is dialed again, would die twice."""
    net.start_seeds(1)
    gone = net.peer(wait=True)
    crash(gone)
    screen = at_prompt(net, terminal)
    wait_until(lambda: f"address={gone.address} refused" in screen.process.log_text())
    assert "dead" not in shown_so_far(screen)


def test_a_frozen_neighbor_and_its_return_are_announced(net, terminal):
    net.start_seeds(1, liveness__timeout="3s")
    frozen = net.peer(wait=True)
    screen = at_prompt(net, terminal)
    wait_until(lambda: f"join {frozen.address} " in screen.process.log_text())
    frozen.send_signal(signal.SIGSTOP)
    try:
        screen.wait(rf"peer {frozen.address} seems dead \(silent\)", T)
        frozen.send_signal(signal.SIGCONT)
        screen.wait(rf"peer {frozen.address} is a neighbor again", 3 * T)
    finally:
        crash(frozen)


def test_the_default_log_shows_each_message_of_the_original_design(net):
    net.start_seeds(1)
    early = ValueHost(net)
    early.configure(DIALED)
    early.up()
    early.process.wait_log(" registered ")
    early.succeeds("--to", str(early.port), "send", "before the other peer")
    late = net.peer(wait=True, settings={"liveness.interval": "300ms"})
    for line in ("out Register", "in  Peer List", "out Peer Request", "in  Peer Reply",
                 "out getData", "in  Message", "out Liveliness", "in  Liveliness Reply"):
        late.wait_log(f"{line} ")
    early.process.wait_log("in  getData ")


def test_the_log_counts_the_neighbors(net):
    net.start_seeds(1)
    peer, other = net.peer(wait=True), net.peer(wait=True)
    wait_until(lambda: peer.log_has(", 1 neighbor now"))
    crash(other)
    wait_until(lambda: peer.log_has(", 0 neighbors now"))


def test_the_terminal_of_a_seed_omits_routine_requests_and_the_file_has_them(net, terminal):
    def requests(text):
        return re.findall(r"(?:in |out) (Register|Get Peer List|Peer List) ", text)

    def logged():
        return requests((net.directory / "logs/servers/output_node1.log").read_text())

    net.set_up(1)
    screen = terminal(SEED, "-c", str(net.config), "--log-dir", "logs", "node1")
    screen.wait("start", T)
    peer = net.fake()
    peer.register(net.seeds[0])
    peer.register(net.seeds[0])  # a renewal
    net.listed(0)
    wait_until(lambda: logged().count("Peer List") == 3)
    assert logged().count("Register") == 2 and "Get Peer List" in logged()
    screen.process.send_signal(signal.SIGUSR1)
    screen.wait("--  status", T)
    assert requests(screen.read()) == ["Register", "Peer List"]
    assert f"join {peer.address}" in screen.read()
    assert net.run(SEED, "-c", net.config, "--to", "loglevel", "debug").returncode == 0
    net.listed(0)
    screen.wait("in  Get Peer List", T)


def test_a_miss_of_get_is_a_missing_value_unless_the_word_is_an_id(net):
    net.start_seeds(1)
    host = ValueHost(net)
    host.up()
    host.succeeds("--values")  # the table is complete
    host.put({"facade": "hex digits only"})
    for words, status, answer in [
            (["color"], 1, "no such value\n"),
            (["abc"], 1, "no such value\n"),
            (["facade"], 0, "hex digits only\n"),
            (["decade"], 1, "no such value or message here; give a whole id of 32 digits to "
                            "ask the neighbors\n"),
            ([], 2, "usage: get KEY, or get ID\n")]:
        done = host.run("--to", str(host.port), "get", *words)
        assert (done.returncode, (done.stdout + done.stderr).decode()) == (status, answer)


@pytest.mark.parametrize("command", [["--put", "a", "b"], ["--forget", "a"]])
def test_a_command_says_at_once_that_it_waits_for_a_daemon(net, command):
    net.set_up(1)
    waiting = net.start([PEER, "-c", str(net.config), *command, "--wait", "1h"], "waiting")
    wait_until(lambda: re.search(WAITING, waiting.err()))
    assert shlex.split(waiting.err().split("terminal: ")[1]) == [PEER, "-c", str(net.config)]
    crash(waiting)


def test_the_suggested_daemon_has_the_settings_of_the_command(net):
    net.set_up(1)
    path = net.directory / "bob's (1).ini"
    path.write_text(net.config.read_text())
    waiting = net.start([PEER, "put", "-c", str(path), "--set", "peer.network=a", "--wait", "1h",
                         "--set=log.level = debug", "--", "key", "--set=value"], "waiting")
    wait_until(lambda: re.search(WAITING, waiting.err()))
    assert shlex.split(waiting.err().split("terminal: ")[1]) == [
        str(PEER), "-c", str(path), "--set", "peer.network=a", "--set", "log.level = debug"]
    crash(waiting)


@pytest.mark.slow
def test_the_wait_is_announced_once_and_during_a_restart_only_on_a_terminal(net, terminal):
    def announced(wait):
        done = net.run(PEER, "-c", net.config, "--get", "a", "--wait", wait)
        assert done.returncode == 69
        return len(re.findall(WAITING, done.stderr.decode()))

    net.set_up(1)
    assert announced("3") == 1
    daemon = at_prompt(net, terminal)
    daemon.type("3\n")
    assert daemon.process.wait() == 0
    assert announced("0.1") == 0
    screen = terminal(PEER, "-c", str(net.config), "--get", "a", "--wait", "1h")
    screen.wait(WAITING, T)
    crash(screen.process)


def test_the_log_has_each_request_once_and_before_its_reply(net):
    net.start_seeds(1)
    peer, fake = net.peer(settings={"log.level": "debug"}, wait=True), net.fake()
    link, _ = fake.ask_link(peer.address)
    link.ping()
    link.send("Get Peer List")
    address = re.escape(fake.address)
    peer.wait_log(f"out Peer List {address}")
    expected = ["in  Liveliness", "out Liveliness Reply", "in  Get Peer List", "out Peer List"]
    assert re.findall(rf"({'|'.join(expected)}) {address}\b", peer.log_text()) == expected


@pytest.mark.parametrize("program", [PEER, SEED], ids=["peer", "seed"])
def test_the_example_for_choosing_among_several_daemons_works(net, program):
    def ask(*words):
        return net.run(program, "-c", net.config, *words)

    net.start_seeds(2)
    net.peers(2, wait=True)
    refused = ask("--to", "status")
    example = refused.stderr.decode().partition(" as in ")[2].splitlines()[0]
    assert (refused.returncode, ask(*example.split()).returncode) == (2, 0)
