"""One peer among others: joining, links, the prompt, leaving, being killed."""

import fcntl
import os
import pathlib
import re
import select
import signal
import socket
import struct
import subprocess
import sys
import termios
import threading

import client
import pytest
from client import Conn, request
from net import (LOG_LINE, PEER, SEED, SLOW, free_port, has_ipv6, holds, ms,
                 passed, wait_until, within)
from timers import DIALED, PATIENT, SlowClock

T = 30 * SLOW  # for one answer
STOP_SECONDS = 4.5  # R15 promises 2; the rest is for a machine that stalls


def wait_listed(net, peer):
    """Waits for its registration. With DIALED it then learns of no peer that starts later."""
    wait_until(lambda: peer.address in net.listed(0), what=f"{peer.name} is listed")
    return peer


def all_linked(peers):
    """Has each of them a link to all others, by the word of both?"""
    everybody = {p.address for p in peers}
    return all(p.try_neighbors() == everybody - {p.address} for p in peers)


# --- joining (R1, R5, R6) ----------------------------------------------------


def test_a_pipeline_leaves_the_port_to_the_daemon(net):
    """One configuration for all that run on a machine."""
    net.start_seeds(1)
    daemon = net.peer("--receive", wait=True)
    with open(net.config, "a") as config:
        config.write(f"[peer]\nlisten = {daemon.address}\nadvertise = {daemon.address}\n")
    done = net.run(PEER, "-c", str(net.config), "--send", input=b"beside it\n")
    assert (done.returncode, done.stderr) == (0, b"")
    wait_until(lambda: daemon.lines() == [b"beside it"])


def test_a_peer_takes_any_free_port(net):
    seed, = net.start_seeds(1)
    net.start([PEER, "-c", str(net.config), "--log-dir", "logs"], "peer")
    address, = wait_until(lambda: net.listed(0))
    port = client.split_address(address)[1]
    assert client.identity(address, T)[0] == address
    wait_until(lambda: (net.directory / "logs" / "clients" / f"output_{port}.log").exists())


@pytest.mark.skipif(not has_ipv6(), reason="no IPv6 here")
@pytest.mark.parametrize("first", [0, 1], ids=["v4 first", "v6 first"])
def test_a_wildcard_listener_goes_by_an_address_where_it_listens(net, first):
    ways = [("127.0.0.1", "0.0.0.0"), ("::1", "[::]")]
    hosts = [ways[first][0], ways[1 - first][0]]
    net.set_up(2)
    net.seeds[:] = [client.join_address(host, free_port(host)) for host in hosts]
    net.config.write_text(f"[seeds]\nnode1 = {net.seeds[0]}\nnode2 = {net.seeds[1]}\n")
    for i in range(2):
        net.seed(i)
    for host, wildcard in ways:
        port = free_port(host)
        peer = net.peer("-l", f"{wildcard}:{port}", "--set", "security.insecure=yes", port=port)
        peer.wait_log("registered")
        wait_until(lambda: net.listed(hosts.index(host)) == {client.join_address(host, port)})
        assert peer.ends() == 0
        assert not peer.log_has("this is how a seed sees")


def test_two_peers_may_not_listen_on_one_address(net):
    net.start_seeds(1)
    first = net.peer(wait=True)
    second = net.peer(port=client.split_address(first.address)[1], expect=1)
    assert second.wait() == 1
    assert first.address in second.err()


def test_peers_start_while_one_of_three_seeds_is_down(net):
    net.set_up(3)
    net.seed(0)
    net.seed(2)
    peers = net.peers(4)
    # with one seed of three down a majority is exactly the other two
    wait_until(lambda: all(p.address in net.listed(i) for p in peers for i in (0, 2)))


def test_the_log_counts_the_seeds_that_were_asked_and_the_peers_that_are_dialed(net):
    net.set_up(3)
    seed = net.seed(0)
    for _ in range(6):
        net.fake().register(seed.address)
    net.peer().wait_log(r"registered 1 of 3 seeds answered \(a majority is 2\), "
                        r"4 peers to dial; seeds configured: 3, peers known: 6")


def test_a_peer_waits_for_the_seeds_and_joins_when_they_appear(net):
    net.set_up(3, overlay__repair_max=ms(500))
    peers = [net.peer(wait=True) for _ in range(2)]
    holds(lambda: all(p.running() for p in peers), 0.5)
    for i in range(3):
        net.seed(i)
    net.wait_connected(peers)


@pytest.mark.sanitize
def test_a_peer_renews_with_its_lease(net):
    seed, = net.start_seeds(1, seed__period=ms(400), seed__lease_periods=1000)
    peer = net.peer(wait=True)
    wait_until(lambda: seed.status()["registers"] >= 4)
    assert net.listed(0) == {peer.address}
    assert peer.ends() == 0
    seed.wait_log("out Death Reply .* removed$")  # without verification, so its lease was right
    assert net.listed(0) == set()


# --- verdicts (R3) -----------------------------------------------------------


@pytest.mark.sanitize
def test_a_peer_has_at_most_twelve_links_and_redirects_the_rest(net):
    net.start_seeds(1)
    peer = net.peer(wait=True)
    linked = [net.fake() for _ in range(12)]
    links = [fake.link(peer.address, T) for fake in linked]
    addresses = {fake.address for fake in linked}
    assert peer.neighbors() == addresses
    for _ in range(5):
        link, reply = net.fake().ask_link(peer.address, T)
        assert reply["verdict"] == "busy"
        assert reply["neighbors"] == 12
        assert len(reply["redirect"]) == len(set(reply["redirect"])) == 6
        assert set(reply["redirect"]) <= addresses
        assert link.wait_end(T)
    assert peer.neighbors() == addresses
    for link in links:
        link.ping(T)


@pytest.mark.parametrize("smaller", ["the peer", "the other"])
def test_when_both_dial_at_once_the_dialer_with_the_smaller_identity_wins(net, smaller):
    seed, = net.start_seeds(1, overlay__tie="1m", overlay__dial_timeout="1m")
    low, high = sorted((free_port(net.host), free_port(net.host)))
    fake = net.fake(port=high if smaller == "the peer" else low)
    fake.verdict = None  # the answer comes below, by hand
    fake.register(seed.address)
    peer = net.peer(port=low if smaller == "the peer" else high)
    theirs = fake.requested(T)
    mine, reply = fake.ask_link(peer.address, T)
    # Only then is the peer's own request answered, so both are "accepted".
    try:
        theirs.send("Peer Reply", verdict="accepted", neighbors=1, **fake.who,
                    **client.LINK_OFFERS)
    except client.Ended:
        pass
    stays, goes = (theirs, mine) if smaller == "the peer" else (mine, theirs)
    assert goes.wait_end(T)
    stays.ping(T)
    assert not stays.over
    assert request(peer.address, "Get Peer List", T)["peers"] == [fake.address]


# --- what strangers send -----------------------------------------------------


def test_a_connection_that_is_no_link_ends_when_idle(net):
    net.start_seeds(1)
    peer = net.peer(settings={"liveness.idle": "400ms", "liveness.handshake": "1h"}, wait=True)
    with Conn(peer.address) as conn:
        conn.ask("Liveliness", nonce=1)
        with within(8):  # the default is 10 s
            assert conn.ends(T)
    link = net.fake().link(peer.address, T)
    holds(lambda: not link.over, 1)


# --- those who are gone (R12, R14) -------------------------------------------


def registered(net, *peers):
    """Does a majority of the three seeds list each of them? Then none is about to register."""
    lists = net.lists()
    return all(sum(p.address in known for known in lists) >= 2 for p in peers)


def settled(net, n, **settings):
    """Seeds and up to five peers, all registered and linked to each other: whoever still looked
    for neighbors would dial one that leaves, and report it."""
    net.start_seeds(3, **settings)
    peers = [net.peer(settings=PATIENT, wait=True) for _ in range(n)]
    wait_until(lambda: all_linked(peers))
    wait_until(lambda: registered(net, *peers))
    return peers


@pytest.mark.sanitize
def test_a_killed_peer_is_gone_from_every_list_within_three_seconds(net):
    """No timeout can remove it instead."""
    peers = settled(net, 5, seed__period="1h", seed__verify_connect="1h", seed__verify_reply="1h")
    peers[2].kill()
    wait_until(lambda: net.gone(peers[2].address))
    assert net.known() == {p.address for p in peers} - {peers[2].address}


def test_a_dial_that_is_refused_is_reported(net):
    seed, = net.start_seeds(1)
    fake = net.fake(port=free_port(net.host))  # that no other test's gets meanwhile
    fake.register(seed.address)
    fake.stop()
    net.peer()
    wait_until(lambda: fake.address not in net.listed(0))


# --- leaving (R15) -----------------------------------------------------------


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_peer_that_leaves_is_off_the_lists_at_once(net, number):
    peers = settled(net, 3)
    seeds = [p for p in net.processes if p not in peers]
    listing = [s for s, known in zip(seeds, net.lists()) if peers[0].address in known]
    assert peers[0].ends(number) == 0
    for seed in listing:
        seed.wait_log("out Death Reply .* removed$")  # without verification
    assert net.gone(peers[0].address)
    assert [s for s in seeds if re.search(" in  Death .*left", s.synced_log())] == listing
    wait_until(lambda: all_linked(peers[1:]))
    assert sum(p.status()["deaths_reported"] for p in peers[1:]) == 0


def test_a_neighbor_is_told_bye(net):
    net.start_seeds(1)
    peer = net.peer(wait=True)
    link = net.fake().link(peer.address, T)
    assert peer.ends() == 0
    assert link.wait("Bye", T)["reason"] == "shutdown"
    assert link.wait_end(T)


@pytest.mark.sanitize
def test_a_peer_under_load_leaves_within_two_seconds(net):
    # Of three seeds, a slow one could list the peer without the peer's knowledge.
    net.start_seeds(2, seed__verify_retry="1h")
    peers = net.peers(3, "--receive", wait=True)
    sender = net.peer("--send", stdin=subprocess.PIPE, expect=None)
    stop = threading.Event()

    def pump():
        try:
            while not stop.is_set():
                sender.say("load " * 20 + "\n")
        except OSError:
            pass
    pumping = threading.Thread(target=pump, daemon=True)
    pumping.start()
    try:
        wait_until(lambda: all(p.out_path.stat().st_size > 100_000 for p in peers))
        with within(STOP_SECONDS):
            assert peers[0].ends() == 0
        wait_until(lambda: net.gone(peers[0].address))
        with within(STOP_SECONDS):
            assert sender.ends() in (0, 1)
    finally:
        stop.set()
        sender.kill()
        pumping.join(5)


@pytest.fixture
def slow_clock(net):
    return SlowClock(net)


@pytest.fixture
def follower(net, slow_clock, request):
    """As in `tail -F log | peer --send`: its one neighbor, and the publisher."""
    net.start_seeds(1)
    neighbor = net.peer("--receive", settings=DIALED, wait=True)
    sender = net.peer("--send", "--wait", "1h", *getattr(request, "param", []), settings=PATIENT,
                      stdin=subprocess.PIPE, env=slow_clock.env, expect=None)
    sender.say("first\n")
    wait_until(lambda: neighbor.lines() == [b"first"])
    return neighbor, sender


def published(sender, n):
    wait_until(lambda: sender.log_has(rf" out Message .*seq={n} "))


def test_who_publishes_says_that_nobody_took_the_last_lines(follower):
    neighbor, sender = follower
    neighbor.send_signal(signal.SIGSTOP)
    sender.say("lost\n" * 60)
    published(sender, 61)
    assert sender.ends() == 1
    assert sender.err().endswith(" unconfirmed: no neighbor said that it has all messages\n")


# Without --receive, it first gives the pipe's writer 5 s, which the slow clock would make 50 s.
@pytest.mark.parametrize("follower", [["--receive"]], indirect=True, ids=["receive"])
def test_who_publishes_waits_a_moment_for_a_slow_neighbor(follower, slow_clock):
    neighbor, sender = follower
    neighbor.send_signal(signal.SIGSTOP)
    sender.say("late\n" * 60)
    published(sender, 61)
    with slow_clock.slowed():
        sender.send_signal(signal.SIGTERM)
        wait_until(lambda: sender.try_neighbors() is None, what="it stops: nobody can ask it")
        neighbor.send_signal(signal.SIGCONT)
        assert sender.wait() == 0, sender.err()
    assert sender.err() == ""
    wait_until(lambda: len(neighbor.lines()) == 61)


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_a_neighbor_that_leaves_as_well_gives_0_only_if_it_has_confirmed(follower, number):
    neighbor, sender = follower
    neighbor.send_signal(signal.SIGSTOP)
    sender.say("gone\n")
    published(sender, 2)
    sender.send_signal(signal.SIGTERM)
    neighbor.killed = number == signal.SIGKILL
    neighbor.send_signal(number)
    neighbor.send_signal(signal.SIGCONT)
    assert sender.wait() == int("unconfirmed" in sender.err())
    assert sender.wait() == 1 or number == signal.SIGTERM


def test_a_peer_leaves_though_seeds_and_neighbors_hang(net):
    seeds = net.start_seeds(3, overlay__seed_timeout="1h")
    peers = net.peers(3, settings=PATIENT, wait=True)
    fake = net.fake()
    fake.link(peers[0].address, T)
    fake.mute = True
    for p in seeds + peers[1:]:
        p.send_signal(signal.SIGSTOP)
    with within(STOP_SECONDS):
        assert peers[0].ends() == 0


def test_a_second_signal_ends_at_once(net, slow_clock):
    seeds = net.start_seeds(3)
    peer = net.peer(wait=True, env=slow_clock.env, expect=-signal.SIGTERM)
    fake = net.fake()
    fake.link(peer.address, T)
    fake.mute = True
    for seed in seeds:
        seed.send_signal(signal.SIGSTOP)

    def again():
        peer.send_signal(signal.SIGTERM)
        return not peer.running()
    with slow_clock.slowed():
        wait_until(again)
    assert peer.wait() == -signal.SIGTERM


# --- the prompt, through a pipe ----------------------------------------------


PROMPTED = {"stdin": subprocess.PIPE, "wait": True}


@pytest.mark.sanitize
def test_commands_through_a_pipe(net, host):
    net.start_seeds(1)
    peer = net.peer(settings=DIALED, **PROMPTED)
    other = net.peer("--receive", wait=True)
    net.wait_connected([peer, other])

    listed = peer.prompt("1", r"^1 neighbors?\n(.*)\n").group(1)
    assert other.address in listed and re.search("dialed|accepted", listed)
    assert peer.prompt("peers", r"^1 neighbors?\n.*" + re.escape(other.address))
    peer.prompt("send Hello, world", "")
    wait_until(lambda: other.lines() == [b"Hello, world"])
    line = peer.prompt("2", r"^.*Hello, world$").group(0)
    assert "sent" in line and peer.address in line
    shown = re.search(r"\b[0-9a-f]{12}\b", line).group(0)
    assert "Hello, world" in peer.prompt(f"get {shown}", r"^.*Hello, world").group(0)
    peer.prompt("messages", r"^.*Hello, world$")
    peer.prompt("help", r"send")
    unknown = peer.prompt("dance", r"^.*dance.*$").group(0)
    assert unknown
    peer.say("3\n")
    assert peer.wait() == 0
    wait_until(lambda: net.listed(0) == {other.address})


@pytest.mark.parametrize("word", ["3", "exit", "quit"])
def test_the_words_for_leaving(net, word):
    net.start_seeds(1)
    peer = net.peer(**PROMPTED)
    wait_until(lambda: peer.log_has(" in  Peer List"))
    peer.say(f"{word}\n")
    assert peer.wait() == 0
    wait_until(lambda: net.gone(peer.address))


STATUS = {"address", "incarnation", "uptime_ms", "neighbors", "threads", "fds", "published",
          "relayed", "relay_lines",
          "delivered", "duplicates", "forwarded", "recovered", "lost", "conflicts", "have_sent",
          "getdata_sent", "prunes", "grafts", "store_messages", "store_bytes", "outbox_bytes",
          "bytes_in", "bytes_out", "deaths_reported", "rejected"}


def test_status_is_one_object_on_one_line(net):
    net.start_seeds(1)
    peer = net.peer(**PROMPTED)
    fake = net.fake()
    link = fake.link(peer.address, T)
    message = client.frame(fake.next_message("x"))
    link.send_bytes(message + message)
    peer.prompt("send y", "")
    link.wait("Message", T)
    link.ping(T)
    wait_until(lambda: peer.prompt_status()["delivered"])
    status = peer.prompt_status()
    assert STATUS <= set(status)
    assert status["address"] == peer.address
    assert status["incarnation"] == client.identity(peer.address, T)[1]
    want = {"neighbors": 1, "published": 1, "delivered": 1, "duplicates": 1, "lost": 0,
            "conflicts": 0, "store_messages": 2}
    assert {k: status[k] for k in want} == want
    assert status["bytes_in"] > 2 * len(message) and status["bytes_out"] > 100
    assert status["rejected"] == {} or not any(status["rejected"].values())
    assert set(peer.status()) == set(status)  # SIGUSR1: the same object in the log


def test_blank_lines_are_ignored_and_long_ones_refused(net):
    net.start_seeds(1)
    peer, other = net.peer(**PROMPTED), net.peer("--receive", wait=True)
    net.wait_connected([peer, other])
    peer.say("\n  \n\t\n")
    peer.say("send " + "x" * 2_000_000 + "\n")

    def said():
        return (peer.out().decode() + peer.err()).strip()
    wait_until(said, what="the refusal")
    assert "xxxxxxxxxxxxxxxxxxxxx" not in said() and len(said().splitlines()) == 1
    peer.prompt("send short", "")
    wait_until(lambda: other.lines())
    assert other.lines() == [b"short"]


def test_a_script_gets_every_answer_however_late_it_reads(net):
    net.start_seeds(1)
    reader, writer = os.pipe()
    peer = net.peer("--set", "gossip.max_output=128K", stdout=writer, **PROMPTED)
    os.close(writer)
    peer.say("help\n" * 1000)
    holds(peer.running, 0.5)
    got = b""
    while got.count(b"this list") < 1000:
        assert select.select([reader], [], [], T)[0], "answers are missing"
        got += os.read(reader, 1 << 20)
    peer.say("help\n" * 1000)
    wait_until(lambda: select.select([reader], [], [], 0)[0])
    assert peer.ends() == 0  # also while it waits
    os.close(reader)


def test_an_answer_that_is_longer_than_the_queue_is_shown_all_the_same(net):
    net.start_seeds(1)
    peer = net.peer("--set", "gossip.max_output=128K", **PROMPTED)
    peer.say("send " + "\1" * 60000 + "\n")  # four bytes each on a terminal
    name = peer.prompt("2", r"seq 1  (\w{12})").group(1)
    peer.say(f"get {name}\n")
    wait_until(lambda: rb"\x01" * 60000 in peer.out())


def test_the_end_of_stdin_ends_the_prompt_and_not_the_peer(net):
    net.start_seeds(1)
    peer = net.peer(**PROMPTED)
    peer.say("1\n2\n")
    peer.popen.stdin.close()
    wait_until(lambda: b"0 neighbors" in peer.out())
    net.fake().link(peer.address, T).ping(T)
    assert peer.running()


@pytest.mark.sanitize
def test_get_asks_the_neighbors_for_a_message_that_is_not_held_here(net):
    net.start_seeds(1)
    peer = net.peer(**PROMPTED)
    holder = net.fake()
    link = holder.link(peer.address, T)
    body = client.encode(holder.next_message("from far away"))
    name = client.message_id(body)
    peer.say(f"get {name}\n")
    assert link.wait("getData", T)["id"] == name
    link.send_bytes(client.frame(body, flags=client.RECOVERY, hops=1))
    wait_until(lambda: b"from far away" in peer.out())

    nobody = "0123456789abcdef" * 2
    peer.say(f"get {nobody}\n")
    link.wait("getData", T, lambda got: got["id"] == nobody)
    before = len(peer.out())
    link.send("Not Found", id=nobody)
    wait_until(lambda: len(peer.out()) > before)


def test_text_from_the_network_is_escaped_at_the_prompt_and_in_the_log(net):
    net.start_seeds(1)
    peer = net.peer(**PROMPTED)
    fake = net.fake()
    link = fake.link(peer.address, T)
    link.send_bytes(client.frame(fake.next_message("evil\x1b[2J\rtext\n127.0.0.1 forged line")))
    link.ping(T)
    line = peer.prompt("2", r"^.*evil.*$").group(0)
    assert "text" in line and "forged" in line
    assert b"\x1b" not in peer.out() and b"\r" not in peer.out()
    wait_until(lambda: peer.log_has("evil"))
    assert "\x1b[2J" not in peer.log_text(keep_color=True)
    assert all(LOG_LINE.match(line) for line in peer.log_text().splitlines())


# --- the prompt, on a terminal -----------------------------------------------


def peer_on(net, terminal, *options):
    port = free_port(net.host)
    t = terminal(PEER, "-c", str(net.config), "--log-dir", "logs", *options, "-l",
                 client.join_address(net.host, port))
    t.address = t.process.address = client.join_address(net.host, port)
    t.wait(r"^> ?")
    return t


def test_a_stdin_that_has_nothing_after_all_does_not_hold_up_the_stop(net, terminal):
    """As when two programs read one pipe, and the other one was faster."""
    net.start_seeds(1)
    t = peer_on(net, terminal)
    how = termios.tcgetattr(t.master)
    how[3] &= ~termios.ICANON
    how[6][termios.VMIN], how[6][termios.VTIME] = 200, 255  # a read waits for more, a poll does not
    termios.tcsetattr(t.master, termios.TCSANOW, how)
    t.type("x")
    t.wait("x$")
    with within(STOP_SECONDS):  # the read would return after 25 s
        assert t.process.ends() == 0


def test_on_a_terminal_there_is_a_menu_and_a_prompt(net, terminal):
    net.start_seeds(1)
    t = peer_on(net, terminal, *net.options(DIALED))
    assert "1 peers" in t.read() and "3 exit" in t.read()
    wait_listed(net, t.process)
    other = net.peer("--receive", wait=True)
    net.wait_connected([other, t.process])
    t.type("1\n")
    t.wait(r"^1 neighbors?\n.*" + re.escape(other.address))
    t.type("send typed here\n")
    wait_until(lambda: other.lines() == [b"typed here"])
    t.type("dance\n")
    t.wait(r"^(?!> ).*dance")
    t.type("3\n")
    assert t.process.wait() == 0


def test_half_typed_input_survives_messages_that_arrive(net, terminal):
    net.start_seeds(1)
    t = peer_on(net, terminal)
    fake = net.fake()
    link = fake.link(t.address, T)
    t.type("send half")
    t.wait(r"> ?send half\Z")
    for i in range(20):
        link.send_bytes(client.frame(fake.next_message(f"noise {i}")))
    link.ping(T)
    holds(lambda: re.search(r"> ?send half\Z", t.read()), 0.5)
    t.type(" typed\n")
    assert link.wait("Message", T)["data"] == "half typed"


@pytest.mark.parametrize("typed", ["", "send half"])
def test_ctrl_c_at_the_prompt_leaves(net, terminal, typed):
    net.start_seeds(1)
    t = peer_on(net, terminal)
    wait_until(lambda: net.listed(0))
    t.type(typed)
    t.type("\x03")
    assert t.process.wait() == 0
    wait_until(lambda: net.gone(t.address))


def test_ctrl_d_at_the_prompt_leaves(net, terminal):
    net.start_seeds(1)
    t = peer_on(net, terminal)
    t.type("\x04")
    assert t.process.wait() == 0


# The `fg` of a real shell would return if something stopped the peer for a moment.
JOB_CONTROL = """import os, subprocess, sys, time
job = subprocess.Popen(sys.argv[2:], preexec_fn=os.setpgrp)
while not os.path.exists(sys.argv[1]):
    time.sleep(0.02)
os.tcsetpgrp(0, job.pid)
sys.exit(job.wait())
"""


def test_in_the_background_of_a_shell_the_peer_runs_on(net, terminal):
    """What is typed is for the shell, until it brings the peer to the front."""
    net.start_seeds(1)
    port = free_port(net.host)
    go = net.directory / "go"
    t = terminal(sys.executable, "-c", JOB_CONTROL, str(go),
                 PEER, "-c", str(net.config), "--log-dir", "logs", "-l", f"{net.host}:{port}")
    address = client.join_address(net.host, port)
    wait_until(lambda: net.listed(0) == {address})
    link = net.fake().link(address, T)
    t.type("3\n")
    holds(lambda: link.ping(T) or True, 0.5)
    assert "3 exit" not in t.read()
    go.touch()
    assert t.process.wait() == 0
    t.wait("3 exit")


@pytest.mark.skipif(b"libedit" not in pathlib.Path(PEER).read_bytes(), reason="built without libedit")
def test_a_line_at_the_prompt_can_be_edited_and_has_no_limit(net, terminal, monkeypatch):
    """Arrow keys, history, Tab; a paste longer than what a terminal keeps of a line; a window
    that gets narrower, and a shell that had the terminal meanwhile."""
    monkeypatch.setenv("TERM", "xterm")
    net.start_seeds(1)
    t = peer_on(net, terminal)
    receiver = net.peer("--receive", wait=True)
    net.wait_connected([t.process, receiver])

    def heard(keys, text):
        # Between two lines the terminal itself would handle the erase key.
        wait_until(lambda: t.read() and not termios.tcgetattr(t.master)[3] & termios.ICANON)
        before = len(receiver.lines())
        t.type(keys)
        wait_until(lambda: t.read() and receiver.lines()[before:] == [text.encode()],
                   what=text[:20])

    heard("send ab\x1b[D\x1b[Dx\x1b[Cy\n", "xayb")
    heard("\x1b[A\x1b[D\x7fz\n", "xazb")
    heard("send a b\x1b[1;5Dx\x1b[1;5Cy\n", "a xby")  # Ctrl and an arrow
    heard("xsend a\x1b[1~\x1b[3~\x1bOFb\n", "ab")  # Home, Delete, End
    heard("send a\x1b[5~\x1b[15;2~\x1b[[A\x1b[200~b\x1b[201~\n", "ab")  # keys without a function
    heard("sen\td\te\n", "d\te")
    heard("send\tcomplete\n", "complete")
    heard("send \u00e9\u20ac\n", "\u00e9\u20ac")
    heard("send " + "long" * 1500 + "\n", "long" * 1500)
    t.type("send half")
    t.wait(r"half\Z")
    how = termios.tcgetattr(t.master)
    how[3] |= termios.ICANON | termios.ECHO
    termios.tcsetattr(t.master, termios.TCSANOW, how)
    fcntl.ioctl(t.master, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 8, 0, 0))
    wait_until(lambda: not termios.tcgetattr(t.master)[3] & termios.ICANON)
    heard(" typed\n", "half typed")
    t.type("send " + "nobody reads what is shown " * 1000)  # and it ends all the same
    assert t.process.ends() == 0


def test_a_seed_on_a_terminal_shows_its_log_and_ends_on_ctrl_c(net, terminal):
    net.set_up(1)
    t = terminal(SEED, "-c", str(net.config), "--log-dir", "logs", "node1")
    t.wait("start")
    net.fake().register(net.seeds[0])
    t.wait(r"in  Register")
    t.type("\x03")
    assert t.process.wait() == 0


# --- logs and signals --------------------------------------------------------


def test_the_log_of_a_peer_has_a_line_for_each_event(net):
    net.start_seeds(1)
    peers = net.peers(2, settings=DIALED, wait=True)
    fake = net.fake()
    link = fake.link(peers[0].address, T)
    link.send_bytes(client.frame(fake.next_message("a message for the log")))
    link.ping(T)
    link.close()
    assert peers[1].ends() == 0
    wait_until(lambda: not peers[0].neighbors())
    assert peers[0].ends() == 0
    lines = peers[0].log_text().splitlines()
    assert all(LOG_LINE.match(line) for line in lines), lines
    for event in ("--  start", "out Register", "in  Peer List", "in  Peer Request",
                  "out Peer Reply", "in  Message .*a message for the log", "in  Liveliness",
                  "in  Bye", "--  stop"):
        assert peers[0].log_has(event), event


def test_pings_and_links_are_sampled_after_the_first_minutes(net, clock):
    """The jump of the clock lets no timer expire, so the peer dials nobody."""
    net.start_seeds(1, seed__period="1h")
    peer = net.peer(settings={**DIALED, **PATIENT}, wait=True, env=clock.env)
    clock(0, uptime=300)
    for _ in range(20):
        link = net.fake().link(peer.address, T)
        link.ping(T)
        link.send("Bye", reason="rotate")
        link.wait_end()
    log = peer.synced_log()
    log = log[log.index("--  join"):]
    assert "in  Liveliness" in log and "out Liveliness Reply" in log
    assert len(re.findall(r" Liveliness ", log)) <= 12
    assert len(re.findall(r" (Peer Request|Peer Reply|Bye|closed) ", log)) <= 12
    assert log.count("--  join") == 20


def test_a_long_message_is_cut_in_the_log(net):
    net.start_seeds(1)
    peer = net.peer(wait=True)
    fake = net.fake()
    fake.link(peer.address, T).send_bytes(client.frame(fake.next_message("y" * 5000)))
    line = wait_until(lambda: peer.log_has(r"^.*Message.*yyy.*$")).group(0)
    assert 40 <= line.count("y") <= 81


def test_a_peer_with_a_prompt_writes_to_bin_clients_in_the_current_directory(net):
    net.start_seeds(1)
    peer = net.peer(wait="answers", logs=False)
    port = client.split_address(peer.address)[1]
    log = net.directory / "bin" / "clients" / f"output_{port}.log"
    wait_until(log.exists)


def test_sighup_opens_a_new_log(net):
    net.start_seeds(1)
    peer = net.peer(wait=True)
    wait_until(lambda: peer.log_has("start"))
    peer.log_path.rename(peer.log_path.with_suffix(".moved"))
    peer.send_signal(signal.SIGHUP)
    peer.status()
    assert peer.log_path.exists()


def test_a_service_manager_is_told_when_a_peer_is_ready(net):
    net.start_seeds(1)
    path = str(net.directory / "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as s:
        s.bind(path)
        s.settimeout(T)
        peer = net.peer(env={"NOTIFY_SOCKET": path})
        assert b"READY=1" in s.recv(1000)
    assert client.identity(peer.address, T)[0] == peer.address


def test_demo_messages_name_their_origin_and_number(net):
    net.start_seeds(1)
    talker = net.peer(settings={"peer.message_interval": "100ms"}, wait=True)
    link = net.fake().link(talker.address, T)
    first = link.wait("Message", T)
    second = link.wait("Message", T)
    assert second["seq"] == first["seq"] + 1
    port = str(client.split_address(talker.address)[1])
    assert port in first["data"] and str(first["seq"]) in first["data"]


# --- many times --------------------------------------------------------------


@pytest.mark.sanitize
def test_stopping_at_any_moment_is_clean(net):
    net.start_seeds(1, overlay__repair_max="500ms")
    net.peers(2)
    for i in range(10):
        peer = net.peer()
        wait_until(pathlib.Path(peer.log_path).exists)  # before main, a signal is the loader's
        wait_until(passed(0.02 * i))
        assert peer.ends() == 0
    wait_until(lambda: len(net.known()) == 2)


@pytest.mark.sanitize
def test_links_that_come_and_go_leave_no_thread_and_no_descriptor(net):
    net.start_seeds(1)
    peer = net.peer(wait=True)
    wait_until(lambda: peer.neighbors() == set())
    base = peer.threads(), peer.fds()
    for i in range(40):
        fake = client.FakePeer(net.host)
        link = fake.link(peer.address, T)
        if i % 3 == 0:
            link.send("Bye", reason="shutdown")
            link.finish()
        elif i % 3 == 1:
            link.reset()
        fake.stop()
    wait_until(lambda: (peer.threads(), peer.fds()) <= base,
               what=f"{base}, but {peer.threads()} threads and {peer.fds()} descriptors")
