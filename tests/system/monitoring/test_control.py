"""A running daemon is asked over its socket: bin/peer --to, bin/seed --to, and scripts."""

import json
import os
import re
import signal
import socket
import subprocess

import client
import pytest
from local_host import listens
from net import PEER, SEED, SLOW, wait_until


def port_of(peer):
    return str(client.split_address(peer.address)[1])


def ask(net, program, *words, status=0, **how):
    """What it prints, as text; or on stderr, when it says nothing else."""
    done = net.run(program, "-c", str(net.config), "--to", *words, **how)
    assert done.returncode == status, done
    return (done.stdout or done.stderr).decode()


def objects(text):
    return [json.loads(line) for line in text.splitlines()]


def path_of(net, name):
    return net.directory / "bin" / "run" / f"{name}.sock"


def talk(path, data):
    """One connection of a script: bytes in, all that comes out."""
    with socket.socket(socket.AF_UNIX) as s:
        s.settimeout(30 * SLOW)
        s.connect(str(path))
        s.sendall(data)
        return b"".join(iter(lambda: s.recv(65536), b""))


@pytest.mark.sanitize
def test_a_running_peer_says_what_its_prompt_would(net):
    net.start_seeds(1)
    a, b = net.peers(2, "--receive")
    text = ['you  "there"\n', "-l", "host:1", "--json"]  # behind send no option is one
    assert ask(net, PEER, port_of(a), "send", *text) == ""
    wait_until(b.lines, 10)
    # Of two links, when both have dialed, one goes: for a moment there may be none.
    known = rf"1 neighbor\n  {re.escape(a.address)} +(dialed|accepted) .*\n"
    wait_until(lambda: re.fullmatch(known, ask(net, PEER, port_of(b), "peers")), 10)
    neighbor, = wait_until(lambda: objects(ask(net, PEER, port_of(b), "peers", "--json")), 10)
    assert neighbor["address"] == a.address and neighbor["dialed"] in (True, False)
    heard, = objects(ask(net, PEER, port_of(b), "messages", "--json"))
    assert (heard["data"], heard["sent"], heard["hops"]) == (" ".join(text), False, 1)
    said, = objects(ask(net, PEER, port_of(a), "--json", "messages"))
    assert (said["id"], said["sent"], said["hops"]) == (heard["id"], True, 0)
    short = re.search(r"received +\S+  seq 1  (\w{12})  hops 1  you  \"there",
                      ask(net, PEER, port_of(b), "messages"))[1]
    assert 'you  "there"' in ask(net, PEER, port_of(b), "get", short)
    # As lists print the address, and as people paste an id.
    assert 'you  "there"' in ask(net, PEER, b.address, "get", f" {short.upper()} ")
    assert json.loads(ask(net, PEER, f":{port_of(b)}", "status"))["address"] == b.address
    assert "not on this machine" in ask(net, PEER, "192.0.2.1:5001", "peers", status=2)
    one, = objects(ask(net, PEER, port_of(b), "get", heard["id"], "--json"))
    assert one["data"] == heard["data"]
    assert json.loads(ask(net, PEER, port_of(b), "status"))["delivered"] == 1
    assert "no such message" in ask(net, PEER, port_of(b), "get", "0" * 32, status=1)
    assert "unknown command: dance" in ask(net, PEER, port_of(b), "dance", status=2)
    error, = objects(ask(net, PEER, port_of(b), "get", "xyz", "--json", status=2))
    assert "hex digits" in error["error"]


@pytest.mark.slow
def test_send_waits_for_its_answer_longer_than_a_question(net):
    """The text may go out late; told that nobody answers, its user would send it once more."""
    net.set_up(1)
    path = net.directory / "busy.sock"
    with socket.socket(socket.AF_UNIX) as busy:
        busy.bind(str(path))
        busy.listen()
        sender = net.start([PEER, "--to", str(path), "send", "hello"], "sender")
        with busy.accept()[0] as waiting:
            assert b"hello" in waiting.recv(1000)
            asker = net.start([PEER, "--to", str(path), "status"], "asker", expect=69)
            assert asker.wait(40) == 69 and "does not answer" in asker.err()
            waiting.sendall(b'{"status":0,"bytes":0}\n')
        assert sender.wait() == 0


@pytest.mark.sanitize
def test_the_prompt_and_the_socket_may_ask_the_neighbors_at_once(net):
    net.start_seeds(1)
    a, _ = net.peers(2, stdin=subprocess.PIPE)
    path, n = path_of(net, f"peer-{port_of(a)}"), 100
    a.say("".join(f"get {i:032x}\n" for i in range(n)))
    for i in range(n):
        assert talk(path, f"get {i + n:032x}\n".encode()) == b"no such message\n"
    wait_until(lambda: a.lines().count(b"no such message") == n)


def test_frequent_pauses_do_not_postpone_the_return_of_a_removed_socket(net, seed):
    peer = net.peer(wait=True)
    path = path_of(net, f"peer-{port_of(peer)}")

    def answers_after_a_pause():
        peer.send_signal(signal.SIGSTOP)
        peer.send_signal(signal.SIGCONT)
        return listens(path)
    path.unlink()
    wait_until(answers_after_a_pause)
    assert peer.address in ask(net, PEER, port_of(peer), "status")


def test_a_running_daemon_is_not_called_stopped_if_it_is_selected_in_the_wrong_way(net, seed):
    assert "it is not running" in ask(net, PEER, "till", "status", status=7)
    peer = net.peer("--set", "peer.name=till", wait=True)
    assert ask(net, PEER, "till", "status", status=7).endswith(
        f"no such socket; --to takes a daemon's port; these are running: {port_of(peer)}\n")
    assert ask(net, SEED, port_of(seed), "status", status=7).endswith(
        "no such socket; --to takes an entry of [seeds]; these are running: node1\n")
    net.config.write_text(net.config.read_text().replace("[seeds]\n", "[seeds]\n2 = 127.0.0.1:9\n"))
    assert ask(net, SEED, "2", "status", status=7).endswith("it is not running\n")


def test_without_a_port_the_only_one_is_meant(net, seed):
    assert "none is running" in ask(net, PEER, "peers", status=7)
    assert "/\\x1b[2J: it is not running" in ask(net, PEER, "./\x1b[2J", "peers", status=7)
    done = net.run_where_nothing_is_seen(PEER, "--set", "control.directory=bin/run",
                                         "--to", "status")
    assert (done.returncode, done.stderr) == (
        1, b"peer: bin/run: Permission denied; ask as the user of the daemon, as a member of "
        b"its group, or as root\n")
    a, b = net.peer(wait=True), net.peer(wait=True)
    both = ", ".join(sorted([port_of(a), port_of(b)]))
    assert f"several are running: {both};" in ask(net, PEER, "status", status=2)
    b.kill()  # its socket stays behind
    assert path_of(net, f"peer-{port_of(b)}").exists()
    assert json.loads(ask(net, PEER, "status"))["address"] == a.address
    assert "is not running" in ask(net, PEER, port_of(b), "status", status=7)
    said = ask(net, PEER, "stauts", status=2)
    assert "not a command" in said and "bin/" not in said  # it may be installed elsewhere
    reader, writer = os.pipe()
    os.close(reader)
    ask(net, PEER, "status", stdout=writer)  # a reader that went away had what it wanted
    os.close(writer)
    # The command ends when the peer has left: no seed lists it any more.
    wait_until(lambda: a.address in net.listed(0), 10)
    assert ask(net, PEER, "leave") == ""
    assert not path_of(net, f"peer-{port_of(a)}").exists()
    assert a.address not in net.listed(0)
    assert a.wait() == 0


@pytest.mark.sanitize
def test_a_seed_lists_its_peers_forgets_one_and_changes_its_log_level(net, seed):
    a, b = net.fake(), net.fake()
    a.register(seed.address)
    assert ask(net, SEED, "loglevel") == "info\n"
    assert ask(net, SEED, "loglevel", "error") == "error\n"
    b.register(seed.address)
    assert ask(net, SEED, "loglevel", "info") == "info\n"
    assert "error, warn" in ask(net, SEED, "loglevel", "loud", status=2)
    text = ask(net, SEED, "node1", "list")
    assert text.startswith("2 peers\n") and f"  {a.address} " in text
    entries = objects(ask(net, SEED, "list", "--json"))
    assert {e["address"] for e in entries} == {a.address, b.address}
    assert all(e["state"] == "listed" and 0 < e["lease_ms"] <= 180000 for e in entries)
    assert ask(net, SEED, "node1", "forget", a.address) == ""
    assert "not in the list" in ask(net, SEED, "node1", "forget", a.address, status=1)
    assert net.listed(0) == {b.address}
    assert ask(net, SEED, "node1", "why", a.address).endswith(" removed: asked to\n")
    assert json.loads(ask(net, SEED, str(path_of(net, "seed-node1")), "status"))["count"] == 1
    assert "is not running" in ask(net, SEED, "node2", "status", status=7)
    a.register(seed.address)
    assert len(re.findall(r"^\S+ in  Register", seed.synced_log(), re.M)) == 2  # of three
