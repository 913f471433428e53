"""SIGHUP: a running daemon takes another configuration, and loses nothing by it."""

import os
import re
import signal
import subprocess

import client
import pytest
from net import SLOW, wait_until


def write(net, seeds, more=""):
    """The configuration file of everybody: these seeds, by number, and what else."""
    entries = "".join(f"{net.names[i]} = {net.seeds[i]}\n" for i in seeds)
    fresh = net.directory / "config.new"
    fresh.write_text(f"[seeds]\n{entries}{more}")
    os.replace(fresh, net.config)


def told(process):
    """What it said about its configuration."""
    return re.findall(r"config (.*)$", process.log_text(), re.M)


def reload(process, lines=1):
    """SIGHUP; returns the lines it has to say about that. The outcome is the last one."""
    before = len(told(process))
    process.send_signal(signal.SIGHUP)
    wait_until(lambda: len(told(process)) >= before + lines, 10,
               f"{process.name} reads its configuration")
    return told(process)[before:]


@pytest.mark.sanitize
def test_peers_move_to_another_seed_and_find_others_there(net):
    net.set_up(2)
    write(net, [0])
    net.seed(0)
    a, b = net.peers(2)
    write(net, [1])
    net.seed(1)
    c = net.peer(wait=True)
    wait_until(lambda: net.listed(1) == {c.address}, 10, "it is alone at the other seed")
    write(net, [1], "[log]\nlevel = debug\n")
    assert reload(a) == [f"{net.config}: changed: log.level seeds.node1 seeds.node2"]
    reload(b)
    wait_until(lambda: net.listed(1) == {a.address, b.address, c.address}, 10, "it lists all")
    net.wait_connected([a, b, c])
    # But for the second of two links, which goes when both have dialed.
    logs = a.synced_log() + b.synced_log()
    assert not re.findall(r"^.* (?:lost|Bye) (?!.* duplicate$).*$", logs, re.M)


def test_what_is_wrong_or_needs_a_restart_is_named_and_changes_nothing(net):
    seed, = net.start_seeds(1)
    a = net.peer(wait=True)
    good = net.config.read_text()
    assert reload(a) == [f"{net.config}: unchanged"]
    net.config.write_text(good + "[overlay]\ndials = many\n")
    [line] = reload(a)
    assert line.startswith(f"{net.config}:4: dials must be ")
    assert line.endswith("; keeping the old configuration")
    net.config.unlink()
    assert reload(a) == [f"{net.config}: No such file or directory; keeping the old configuration"]
    write(net, [0], f"[peer]\nstate_dir = {net.directory}/state\n[log]\nlevel = error\n"
                    "[security]\nsign = yes\nrequire_signed = yes\n[seed]\nperiod = 5s\n")
    assert reload(a, 2) == [
        "needs a restart: peer.state_dir security.sign security.require_signed",
        f"{net.config}: changed: log.level"]

    # A seed takes other limits but stays where it listens.
    net.config.write_text(f"[seeds]\nnode1 = {net.host}:9\n[seed]\nperiod = 7s\n"
                          "[gossip]\ntree = no\n[hooks]\njoin = true\n")
    assert reload(seed, 2) == ["needs a restart: seeds.node1",
                               f"{net.config}: changed: seed.period"]
    net.fake().register(seed.address)
    wait_until(lambda: seed.log_has("listed, renew in 7000 ms"), 10, "the new period is told")


def test_links_that_are_there_get_the_new_limits(net):
    """A neighbor that reads nothing was allowed to, for an hour."""
    net.start_seeds(1)
    write(net, [0], "[gossip]\nslow = 1h\npublish_wait = 100ms\n")
    lines = net.config.with_name("lines")
    lines.write_bytes(b"".join(b"%d " % i + b"x" * 10000 + b"\n" for i in range(800)))
    with lines.open("rb") as text:
        a = net.peer("--send", "--wait", "100", stdin=text, wait=True, expect=None)
    fake = net.fake()
    with client.Conn(a.address, timeout=30 * SLOW) as deaf:
        assert deaf.ask("Peer Request", **fake.who, neighbors=4)["verdict"] == "accepted"
        write(net, [0], "[gossip]\nslow = 300ms\npublish_wait = 100ms\n")
        assert reload(a) == [f"{net.config}: changed: gossip.slow"]
        wait_until(lambda: a.log_has(rf"lost +{re.escape(fake.address)} too slow"), 20,
                   "it is let go")


@pytest.mark.sanitize
def test_reloads_under_load_lose_nothing(net):
    seed = net.start_seeds(1)[0]
    lines, rounds = [b"%d" % i for i in range(3000)], 30
    relay = net.peer(wait=True)
    sink = net.peer("--receive", "--count", str(len(lines)), "--log-dir", "logs", wait=True)
    source = net.peer("--send", "--log-dir", "logs", stdin=subprocess.PIPE, wait=True)
    for i in range(rounds):
        write(net, [0], f"[gossip]\nhave_flush = {50 + i}ms\n[liveness]\ninterval = {1000 + i}ms\n")
        for process in (seed, relay, sink, source):
            process.send_signal(signal.SIGHUP)
        source.say(b"".join(line + b"\n" for line in lines[i * 100:i * 100 + 100]))
        wait_until(lambda: len(sink.lines()) >= i * 100, 20, "it comes through")
    source.popen.stdin.close()
    assert source.wait(30) == sink.wait(30) == 0
    assert sorted(sink.lines()) == sorted(lines)  # nearly always in order, but nothing says so
    relay.wait_log("changed: liveness.interval gossip.have_flush")
