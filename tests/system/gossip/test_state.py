"""What outlives a peer: its port, its incarnation, whom it knows ([peer] state_dir)."""

import hashlib
import socket
from subprocess import PIPE

import pytest

import client
from net import PEER, free_port, wait_until


def facts(directory):
    """The file `memory` as a dictionary, its peers as a set; empty without one."""
    try:
        lines = (directory / "memory").read_text().splitlines()
    except FileNotFoundError:  # also for a moment after a damaged one was set aside
        lines = []
    out = {key: int(value) for key, value in (line.split(" ") for line in lines if " " in line)
           if key in ("port", "incarnation", "published")}
    out["peers"] = {line.split()[1] for line in lines if line.startswith(("dialed", "accepted"))}
    return out


def write_facts(directory, *lines):
    """The file as a peer writes it."""
    text = "".join(line + "\n" for line in ("seedpeer-memory 1", *lines))
    check = hashlib.blake2b(text.encode(), digest_size=16).hexdigest()
    directory.mkdir(mode=0o700, exist_ok=True)
    (directory / "memory").write_text(f"{text}check {check}\n")


def give_port(net, name):
    """One that nobody is given while the peer is down; the kernel's own choice may be."""
    write_facts(net.directory / name, f"port {free_port(net.host)}", "incarnation 1")


def start(net, name, *options, wait=True, **how):
    """A peer that listens on any port, with the state directory of that name."""
    where = net.directory / name
    before = facts(where).get("incarnation", 0)
    p = net.peer("-l", f"{net.host}:0", *options, settings={"peer.state_dir": str(where)}, **how)
    p.state = where
    wait_until(lambda: facts(where).get("incarnation", 0) > before or not p.running(),
               what=f"{name} notes its new incarnation")
    port = facts(where)["port"]
    p.address = client.join_address(net.host, port)
    p.log_path = net.directory / "logs" / "clients" / f"output_{port}.log"
    if wait:
        net.wait_answer(p)
    return p


def test_its_old_port_may_be_taken_and_its_clock_behind(net, seed):
    far = 4 * 10**12  # the year 2096
    with socket.create_server((net.host, 0)) as taken:
        port = taken.getsockname()[1]
        write_facts(net.directory / "one", f"port {port}", f"incarnation {far}")
        p = start(net, "one")
        assert facts(p.state)["port"] != port
        wait_until(lambda: f"port {port}, where it was before, is taken" in p.err())
    assert facts(p.state)["incarnation"] == client.identity(p.address)[1]
    assert far < facts(p.state)["incarnation"] <= far + 2**24


def test_a_file_that_is_damaged_or_cannot_be_written_is_said_once(net, seed):
    where = net.directory / "one"
    write_facts(where, "port 1234", "incarnation 77")
    damaged = (where / "memory").read_bytes()[:-9]
    (where / "memory").write_bytes(damaged)
    (where / "memory.new").mkdir()  # in the way of every write
    p = net.peer(settings={"peer.state_dir": str(where)}, wait=True)
    assert (where / "memory.bad").read_bytes() == damaged
    wait_until(lambda: "Is a directory" in p.err())
    (where / "memory.new").rmdir()
    wait_until(lambda: facts(where).get("incarnation", 0) > 77, what="it tries again by itself")
    assert p.ends() == 0
    assert p.err().count("memory.bad") == p.err().count("Is a directory") == 1, p.err()


def test_half_of_a_network_comes_back_without_any_seed(net, seed, full):
    n = 20 if full else 4
    for i in range(n // 2):
        give_port(net, f"peer{i}")
    peers = [start(net, f"peer{i}") for i in range(n - 1)]
    peers.append(start(net, "speaker", stdin=PIPE))
    net.wait_connected(peers)
    addresses = {p.address for p in peers}
    peers[-1].say("".join(f"send {i}\n" for i in range(10)))
    wait_until(lambda: all(len(facts(p.state)["peers"]) >= 3 for p in peers),
               what="all know some others")
    wait_until(lambda: peers[n // 2].status()["delivered"] == 10, what="others have its messages")
    seed.kill()
    for i in range(n // 2):
        peers[i].kill() if i else peers[i].ends()
    for i in range(n // 2):
        peers[i] = start(net, f"peer{i}")
    net.wait_connected(peers)
    assert {p.address for p in peers} == addresses
    wait_until(lambda: all(p.status()["delivered"] == 10 for p in peers[:n // 2]),
               what="nothing is missing")


def test_a_pipeline_does_without_what_a_daemon_has(net, seed):
    daemon = start(net, "one")
    where = ["--set", f"peer.state_dir={daemon.state}"]
    done = net.send([b"deploy 42"], *where)
    assert (done.returncode, done.stderr) == (0, b"")
    r = net.peer("--receive", "--count", "1", *where)
    assert r.wait() == 0 and r.out() == b"deploy 42\n"
    assert "another daemon has it; running without saved state" in r.err()
    for needs in (["--receive", "--since-last"], ["--send", "--set", "security.sign=yes"], []):
        assert net.run(PEER, "-c", "config.ini", *needs, *where).returncode == 78


def test_kill_9_in_a_loop_loses_and_spoils_nothing(net, seed, full):
    others = net.peers(2)
    give_port(net, "one")
    p = start(net, "one")
    wait_until(lambda: len(facts(p.state)["peers"]) == 2, what="it knows both")
    before = facts(p.state)
    for i in range(60 if full else 6):
        p.kill()
        p = start(net, "one", wait=i % 2 == 0)
        now = facts(p.state)
        assert now["port"] == before["port"]
        assert now["incarnation"] > before["incarnation"]
        assert now["peers"] == {o.address for o in others}
        before = now
    assert not list(p.state.glob("*.bad"))
