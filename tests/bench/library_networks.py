"""The networks of library.py: servers, a publisher and subscribers, all on 127.0.0.1."""

import json
import os
import select
import socket
import subprocess

from clusters import NATS_SERVER, Cluster
from network import Failed

OLD_MESSAGES = 150_000  # of 256 bytes: a little more than a default store holds


def readable(process, seconds):
    return select.select([process.stdout], [], [], seconds)[0]


def listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Clients(Cluster):
    """Drives the programs in clients/. Subclasses provide the servers and settings(host)."""

    def __init__(self, directory, base, case, command):
        super().__init__(directory, base)
        self.case, self.command = case, command
        self.delivered = 0  # to each subscriber

    def start_servers(self):
        pass

    def verify(self):
        if any(process.poll() is not None for process in self.processes):
            raise Failed(f"a process ended: {self.errors.read_text()[-1000:]}")

    def answer(self, client):
        self.wait(lambda: readable(client, 0.5), "a client", 0)
        line = os.read(client.stdout.fileno(), 64)
        if not line:
            raise Failed(f"a client ended: {self.errors.read_text()[-1000:]}")
        return int(line)

    def ask(self, command, count=0, width=0):
        os.write(self.publisher.stdin.fileno(), f"{command} {count} {width}\n".encode())
        return self.answer(self.publisher)

    def start_client(self, host, topic):
        client = self.spawn([*self.command, topic, self.case.size, *self.settings(host)],
                            subprocess.PIPE, subprocess.PIPE)
        self.answer(client)
        return client

    def probe(self):
        self.ask("probe", 1, self.case.topics)
        return all(readable(client, 0) for client in self.subscribers)

    def fill_stores(self, scale):
        pass

    def start(self, scale=1):
        self.start_servers()
        self.fill_stores(scale)
        self.publisher = self.start_client(0, "echo" if self.case.trip else "")
        self.subscribers = [self.start_client(host, i % self.case.topics)
                            for i, host in enumerate(self.case.hosts)]
        self.wait(self.probe, "the subscriptions")
        for client in self.subscribers:
            self.answer(client)

    def burst(self, count):
        """Returns the number of deliveries, once all have been checked."""
        self.ask("burst", count, self.case.topics)
        self.delivered += count
        if any(self.answer(client) != self.delivered for client in self.subscribers):
            raise Failed("a subscriber did not receive every message once")
        return count * len(self.subscribers)


class Seedpeer(Clients):
    def __init__(self, *arguments, command, programs):
        super().__init__(*arguments, ["env", f"LD_LIBRARY_PATH={programs}/lib",
                                      f"PYTHONPATH={programs}/lib", *command])
        self.programs = programs

    def settings(self, host):
        return [f"{host}.ini"]

    def configure(self, host):
        (self.directory / f"{host}.ini").write_text(
            f"[seeds]\ns = 127.0.0.1:{self.base + 9}\n[control]\ndirectory = run{host}\n"
            + ("" if self.case.daemons else "clients = no\n")
            + ("[security]\nkey_file = key\n" if self.case.deployed else "[log]\nlevel = warn\n"))

    def status(self, host):
        done = subprocess.run(
            [self.programs / "peer", "-c", f"{host}.ini", "--to", str(self.base + host), "status"],
            cwd=self.directory, capture_output=True, check=False)
        return json.loads(done.stdout) if done.returncode == 0 else {}

    def start_servers(self):
        key = self.directory / "key"
        key.touch(0o600)
        key.write_bytes(subprocess.check_output([self.programs / "peer", "--genkey"]))
        for host in {"s", 0, *self.case.hosts, *range(self.case.daemons)}:
            self.configure(host)
        self.spawn([self.programs / "seed", "-c", "s.ini", "--log-dir", "log", "s"])
        self.wait(lambda: any(self.directory.glob("runs/*.sock")), "the seed")
        for host in range(self.case.daemons):
            state = ["--set", f"peer.state_dir=state{host}"] if self.case.journal else []
            self.spawn([self.programs / "peer", "-c", f"{host}.ini", "--log-dir", "log",
                        "-l", f"127.0.0.1:{self.base + host}", *state])
            self.wait(lambda: self.status(host).get("neighbors") == host, f"daemon {host}")

    def fill_stores(self, scale):
        """Each `send` finds no daemon in its control directory, and so is a run of its own."""
        runs = self.case.old_runs
        for _ in range(int(runs * scale)):
            subprocess.run([self.programs / "peer", "-c", "s.ini", "send", "--topic", "old"],
                           input=(b"x" * 256 + b"\n") * (OLD_MESSAGES // runs),
                           cwd=self.directory, capture_output=True, check=True)
        for host in range(self.case.daemons if runs and scale == 1 else 0):
            self.wait(lambda: self.status(host)["store_bytes"] > 63 << 20, "a full store")

    def verify(self):
        """A client that joined by itself, or a failing journal, would measure something else."""
        super().verify()
        for host in range(self.case.daemons):
            status = self.status(host)
            if (status.get("clients") != (0, *self.case.hosts).count(host)
                    or status.get("journal_up", self.case.journal) != self.case.journal):
                raise Failed(f"daemon {host} did not run as intended: {status}")


class Nats(Clients):
    """One server, or in the deployed rows one for each host with TLS between them."""

    def settings(self, host):
        return [f"nats://127.0.0.1:{self.base + (host if self.case.deployed else 0)}",
                "asap" if self.case.trip else "buffered"]

    def start_servers(self):
        hosts = range(self.case.daemons if self.case.deployed else 1)
        routes = [f"127.0.0.1:{self.base + len(hosts) + host}" for host in hosts]
        if self.case.deployed:
            subprocess.run("openssl req -x509 -newkey ed25519 -nodes -keyout key -out cert"
                           " -subj /CN=bench -addext subjectAltName=IP:127.0.0.1".split(),
                           cwd=self.directory, capture_output=True, check=True)
        for host in hosts:
            config = {"listen": f"127.0.0.1:{self.base + host}"}
            if self.case.deployed:
                config["cluster"] = {
                    "name": "bench", "listen": routes[host],
                    "routes": [f"nats://{route}" for route in routes[:host]],
                    "tls": {"cert_file": "cert", "ca_file": "cert", "key_file": "key"}}
            (self.directory / f"{host}.conf").write_text(json.dumps(config, indent=1))
            self.spawn([NATS_SERVER, "-c", f"{host}.conf"])
            self.wait(lambda: listening(self.base + host), "nats-server")


class Zenoh(Clients):
    """Peers that connect directly to the publisher over TCP, without discovery."""

    def settings(self, host):
        publisher = [f"tcp/127.0.0.1:{self.base}"]
        return [json.dumps({
            "mode": "peer",
            "listen": {"endpoints": [] if host else publisher},
            "connect": {"endpoints": publisher if host else []},
            "transport": {"shared_memory": {"enabled": False}},
            "scouting": {"delay": 0, "multicast": {"enabled": False},
                         "gossip": {"enabled": False}}})]
