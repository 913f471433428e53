"""Machines with agents and default settings, each in a network namespace."""

import base64
import contextlib
import ctypes
import ctypes.util
import os
import subprocess
import time

import hosts
import procfs
import pytest
from bad_days_fleet import NAMES, SEEDS, HookedHost
from deploy_fleet import DEPLOY, Outcome
from local_host import KEY, LocalHost
from net import BIN, PEER, SLOW, wait_until


class AgentMachine(HookedHost):
    """Has its own key file, an agent, and no hooks."""

    programs = BIN

    def __init__(self, net, network, number, name):
        self.hosts, self.number, self.name = network, number, name
        LocalHost.__init__(self, net, "0.0.0.0:4000", name, network.prefix(number))
        self.program, self.process, self.daemon_env = PEER, None, {}
        self.configure({"peer.name": name, "peer.state_dir": "state", "seed.state_dir": "seed",
                        **self.key_file("key", KEY)})
        self.directory.chmod(0o755)
        (self.directory / "config.ini").chmod(0o644)

    def run_deploy(self, *words):
        return self.net.run(*self.prefix, DEPLOY, "-c", "config.ini", *map(str, words), timeout=60)

    def start_seed(self):
        """Its own session gives the seed a share of the cores that 100 daemons cannot take."""
        self.seed = self.start(["setsid", str(self.programs / "seed"), "--log-dir", "logs",
                                self.name], "seed")
        self.seed.address = self.net.seeds[self.number]
        self.seed.log_path = self.directory / "logs" / "servers" / f"output_{self.name}.log"
        self.net.wait_answer(self.seed)

    def up(self):
        """Asks for no status, because that makes the daemon count the machines for ten minutes."""
        self.process = self.daemon(wait=False, program=self.program)
        wait_until(self.socket.exists, 20, "the daemon starts")

    def start_agent(self):
        self.agent = self.start([str(self.programs / "deploy"), "agent", "-c", "config.ini",
                                 "--state", "agent"], f"agent-{self.name}")

    def key(self):
        return self.file("key")

    def changed_at(self, name):
        return (self.directory / name).stat().st_mtime


class AgentFleet:
    """Three servers with seeds, and a machine for each further entry of `places`."""

    def __init__(self, net, network, places):
        self.net, self.network, self.signer = net, network, net.directory / "ann"
        subprocess.run(["ssh-keygen", "-qted25519", "-N", "", "-f", self.signer], check=True)
        net.seeds[:] = [f"{network.address(i)}:5345" for i in range(SEEDS)]
        net.config.write_text("[seeds]\n" + "".join(
            f"{name} = {seed}\n" for name, seed in zip(NAMES, net.seeds)))
        net.set_key(KEY)
        self.servers = [AgentMachine(net, network, i, NAMES[i]) for i in range(SEEDS)]
        self.shops = [AgentMachine(net, network, place, f"shop{i}")
                      for i, place in enumerate(places)]
        self.alpha, self.machines = self.servers[0], self.servers + self.shops

    def start(self):
        for server in self.servers:
            server.start_seed()
        for machine in self.machines:
            assert machine.run_deploy("setup", f"{self.signer}.pub").returncode == 0
            machine.up()
        for machine in self.machines:
            machine.start_agent()

    def boot(self):
        self.start()
        self.wait_applied()

    def wait_applied(self):
        def applied():
            rows = Outcome(self.alpha.run_deploy("machines", "--json")).rows
            return {row["name"] for row in rows if row["result"] == "applied"} >= {
                machine.name for machine in self.machines}
        seconds_until(applied, "all machines have reported")

    def order(self, *words, wait=120):
        """Runs `exclude` or `rekey` on alpha."""
        return Outcome(self.alpha.run_deploy(*words, "--since", "now", "--sign", self.signer,
                                             "--wait", wait, "--json"))

    def cpu_seconds(self):
        return sum(cpu_seconds(p) for p in list(self.net.processes) if p.running())

    def invent(self, count):
        """Adds absent machines with valid keys to alpha's list."""
        sodium = ctypes.CDLL(ctypes.util.find_library("sodium"))
        public, secret = ctypes.create_string_buffer(32), ctypes.create_string_buffer(64)
        assert self.alpha.agent.ends(seconds=30) == 0
        with open(self.alpha.directory / "known-machines", "a") as known:
            for i in range(count):
                sodium.crypto_sign_keypair(public, secret)
                key = base64.b64encode(b"\0\0\0\x0bssh-ed25519\0\0\0 " + public.raw).decode()
                known.write(f"seen absent{i} {key} 1700000000000\n")
        self.alpha.start_agent()
        self.wait_applied()


@contextlib.contextmanager
def namespaces(net, count):
    if reason := hosts.why_not():
        pytest.skip(reason)
    with hosts.Hosts(count) as network, contextlib.closing(net):
        yield network


def seconds_until(condition, what, limit=120):
    began = time.monotonic()
    while not condition():
        assert time.monotonic() - began < limit * SLOW, what
        time.sleep(0.2)
    return time.monotonic() - began


def cpu_seconds(process):
    """Includes its children, also those that have ended."""
    stats = [procfs.read(pid, "stat").rpartition(")")[2].split()
             for pid in procfs.family(process.pid)]
    return sum(int(ticks) for stat in stats for ticks in stat[11:15]) / os.sysconf("SC_CLK_TCK")
