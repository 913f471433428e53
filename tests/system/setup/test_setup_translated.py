"""Setup on servers whose public address is on no interface, or changes."""

import contextlib
import sys

import hosts
import pytest
from net import BIN, PEER, SEED, SLOW, wait_until

pytestmark = [pytest.mark.hosts, pytest.mark.slow]

NAMES = """10.77.0.1 alpha dual several
10.77.0.2 beta several
fd77::1 dual six
"""


@pytest.fixture
def network(net):
    if reason := hosts.why_not():
        pytest.skip(reason)
    with hosts.Hosts(2) as created, contextlib.closing(net):
        yield created


class NatMachine:
    def __init__(self, net, name, prefix, names=NAMES):
        self.net, self.name, self.home = net, name, net.directory / name
        self.home.mkdir()
        self.config = self.home / "config.ini"
        (self.home / "hosts").write_text(names)
        self.prefix = [*prefix, "unshare", "-mu", "sh", "-ec",
                       'mount -n --bind $0/hosts /etc/hosts; hostname $0; exec "$@"', name,
                       "env", f"XDG_STATE_HOME={self.home}", "RESOLV_MULTI=on"]

    def run(self, *words, program=PEER, status=0):
        done = self.net.run(*self.prefix, program, "-c", self.config, *words)
        said = (done.stdout + done.stderr).decode()
        assert status in (None, done.returncode), said
        return said

    def start(self, program, *words):
        return self.net.start([*self.prefix, program, "-c", str(self.config),
                               "--log-dir", self.name, *words], self.name)

    def shell(self, script):
        hosts.run([*self.prefix[:3], "sh", "-e"], script)

    def wait_for(self, text, *words):
        wait_until(lambda: text in self.run(*words, status=None), 30, text)


@pytest.fixture
def server(net, network):
    """A machine behind the router 10.77.0.1, which forwards the seed's port from outside."""
    machine = NatMachine(net, "server", network.add_behind(0))
    network.forward_port(0, 5345)
    return machine


def join(net, network, server):
    other = NatMachine(net, "other", network.prefix(1))
    other.run("join", server.home / "join")
    return other


def test_setup_detects_the_seed_that_leads_here(net, network):
    network.put_in_cloud([0])
    server = NatMachine(net, "server", network.prefix(0))
    said = server.run("init", "beta", "alpha")
    assert "node2 &" in said and "node1" not in said
    other = join(net, network, server)
    other.start(SEED, "node1")
    other.wait_for("ok     seed node1", "doctor")
    assert "node1" not in server.run("init", "beta", "alpha")


def test_the_own_outdated_seed_does_not_prevent_a_repair(net, network):
    server = NatMachine(net, "server", network.prefix(0))
    server.run("init", "alpha", "beta")
    other = join(net, network, server)
    other.start(SEED, "node2")
    (server.home / "key").write_text(server.run("--genkey"))
    server.run("init", "alpha", "beta")
    server.start(SEED, "node1")
    server.wait_for("ok     seed node1", "doctor")
    other.wait_for("ok     seed node2", "doctor")
    stranger = NatMachine(net, "stranger", network.prefix(0))
    stranger.run("init", "alpha:6000")
    stranger.start(SEED, "node1")
    stranger.wait_for("ok     seed node1", "doctor")
    assert "different key" in other.run("join", stranger.home / "join", "--update", status=78)
    other.run("join", server.home / "join", "--update")
    assert (other.home / "key").read_text() == (server.home / "key").read_text()


def test_here_sets_up_a_seed_that_cannot_dial_itself(net, network, server):
    for seed, here in ("alpha", "beta"), ("several", "several"):
        assert "one of the seeds" in server.run("init", seed, "--here", here, status=78)
    assert "--here HOST" in server.run("init", "alpha")
    assert "node1 &" in server.run("init", "alpha", "--here", "alpha")
    assert "node1 &" in server.run("init", "--update", "alpha", "--here", "alpha:5345")
    server.start(SEED, "node1")
    server.wait_for("node1: 127.0.0.1:5345 answers", "doctor")
    server.start(PEER)
    other = join(net, network, server)
    other.wait_for("server", "members")
    log = server.home / "servers/output_node1.log"
    wait_until(lambda: "listens on all addresses" in log.read_text())
    said = server.run("init", "--update", "alpha", "beta")
    assert "5345 (seed)" in said and "node1 &" not in said
    assert "Stop the seed node1" in server.run("init", "--update", "beta")


def test_doctor_accepts_the_seed_of_a_relayed_server(server):
    server.run("init", "alpha", "--here", "alpha")
    server.start(SEED, "node1")
    doctor = "doctor", "--set", "store.use_relay=yes"
    server.wait_for("offers to relay", *doctor)
    assert "leave it out" not in server.run(*doctor)


def test_only_a_named_seed_with_a_key_listens_everywhere(server):
    server.run("init", "alpha", "several:6000", "--here", "alpha")
    keyless = "--set", "security.key_file=", "--set", "security.insecure=yes"
    for words in [], ["node2"], ["node1", *keyless]:
        assert "cannot start" in server.run(*words, program=SEED, status=1)


def test_ipv4_is_served_if_only_ipv6_is_on_an_interface(net, network, server):
    server.shell("ip address add fd77::1/64 dev wire nodad")
    assert "node1 &" in server.run("init", "dual")
    server.start(SEED, "node1")
    join(net, network, server).wait_for("ok     seed node1: 10.77.0.1", "doctor")


def test_a_translated_ipv6_address(server):
    server.shell("ip address add fd77::2/64 dev wire nodad")
    server.run("init", "six", "--here", "six")
    server.start(SEED, "node1")
    server.start(PEER)
    server.wait_for("[fd77::2]:4000", "members")


@pytest.mark.skipif(SLOW > 1, reason="Python cannot load a sanitized library")
def test_an_embedded_seed_is_marked_while_it_runs(net, server):
    server.run("init", "alpha", "--here", "alpha")
    code = f"""import os, seedpeer, sys
with seedpeer.Peer(config=sys.argv[1], seed="node1"):
    assert os.spawnl(os.P_WAIT, "{PEER}", "peer", "-c", sys.argv[1], "members") == 0
    assert "@seedpeer-seed-" in open("/proc/net/unix").read()
assert "@seedpeer-seed-" not in open("/proc/net/unix").read()"""
    done = net.run(*server.prefix, sys.executable, "-c", code, server.config,
                   env={"PYTHONPATH": str(BIN / "lib")})
    assert done.returncode == 0, done.stderr


def test_a_single_seed_follows_a_late_or_new_address(net, network):
    alpha = NatMachine(net, "alpha", network.prefix(0), "127.0.1.1 alpha\n")
    alpha.run("init", "alpha")
    alpha.shell("ip address flush dev wire")
    alpha.start(SEED, "node1", "--set", "seed.period=1s")
    alpha.start(PEER)
    alpha.wait_for("127.0.0.1:4000", "members")
    for address in "10.77.0.1", "10.77.1.1":
        alpha.shell(f"ip address flush dev wire; ip address add {address}/32 dev wire\n"
                    f"ip route add default via {hosts.ROUTER} dev wire onlink")
        alpha.wait_for(f"{address}:4000", "members")
    wait_until(lambda: alpha.run("members").count("alpha") == 1, 30)
