"""The rows of `--only distant-query`: the query rows, from a host that is 150 ms from the servers.

Each host is a network namespace. The reference is a NATS leaf node on the distant host, connected
with TLS to one server beside the program that answers.
"""

import json
import os
import subprocess
import tempfile
from contextlib import closing
from functools import partial
from pathlib import Path

import calls
from clusters import NATS_SERVER, Cluster
from distribution import PORT, namespaces
from library import package_flags

ROUND_TRIP_MS, QUERIES = 150, 10
SHOP, OFFICE = 0, 1
LOADS = (*calls.QUERIES,
         ("a query after 15 s / NATS", partial(calls.after_pause, pause_ms=15_000), None))


class DistantCallers(calls.Callers):
    def __init__(self, directory, hosts, given):
        super().__init__(directory, PORT, given)
        self.hosts, self.seeds = hosts, {"s0": f"{hosts.address(OFFICE)}:{PORT - 1}"}

    def address(self, i):
        return self.hosts.address(i)

    def command(self, i, *options, program="peer"):
        return [*self.hosts.prefix(OFFICE if program == "seed" else i),
                *super().command(i, *options, program=program)]

    def environment(self, host=SHOP):
        return [*self.hosts.prefix(host), *super().environment()]


class Leaf(Cluster):
    started = OFFICE, SHOP

    def __init__(self, directory, hosts, given):
        super().__init__(directory, PORT)
        self.hosts, self.given = hosts, given

    def start(self):
        hub = self.hosts.address(OFFICE)
        subprocess.run("openssl req -x509 -newkey ed25519 -nodes -keyout key -out cert"
                       f" -subj /CN=bench -addext subjectAltName=IP:{hub}".split(),
                       cwd=self.directory, capture_output=True, check=True)
        sides = {OFFICE: {"listen": f"{hub}:{PORT + 1}",
                          "tls": {"cert_file": "cert", "key_file": "key"}},
                 SHOP: {"remotes": [{"url": f"tls://{hub}:{PORT + 1}",
                                     "tls": {"ca_file": "cert"}}]}}
        for host, leaf in sides.items():
            config = {**self.settings(host), "leafnodes": leaf, "log_file": f"{host}.log"}
            (self.directory / f"{host}.conf").write_text(json.dumps(config, indent=1))
        for host in self.started:
            self.start_server(host)

    def settings(self, host):
        return {"listen": f"127.0.0.1:{PORT}"}

    def start_server(self, host):
        log = self.directory / f"{host}.log"
        self.spawn([*self.hosts.prefix(host), NATS_SERVER, "-c", f"{host}.conf"])
        self.wait(lambda: log.exists() and "Server is ready" in log.read_text(), "nats-server")

    def program(self, host):
        return [*self.hosts.prefix(host), *calls.nats_program(self.given, PORT)]


def measure(system, given):
    """Returns the milliseconds of each load. The delay varies little, so one round will do."""
    with namespaces.Hosts(3) as hosts, tempfile.TemporaryDirectory(dir=given.out) as directory, \
            closing(system(Path(directory), hosts, given)) as cluster:
        cluster.start()
        hosts.delay_line(SHOP, ROUND_TRIP_MS / 2, 0)
        cluster.spawn([*cluster.program(OFFICE), "serve"])
        count = (2 if given.quick else QUERIES) * calls.CALLS_SHARE
        return [load(cluster, given, count) / 1000 for _, load, _ in LOADS]


def query(given):
    """Returns the rows, and their figures."""
    systems = {"ours": DistantCallers}
    if NATS_SERVER and package_flags("libnats"):
        systems["reference"] = Leaf
    if namespaces.why_not() or not os.access("/dev/net/tun", os.R_OK | os.W_OK):
        return [], {}
    given.out.mkdir(parents=True, exist_ok=True)
    results = {name: measure(system, given) for name, system in systems.items()}
    return [calls.row("distant-query", f"at {ROUND_TRIP_MS} ms, {title}", "ms",
                      {name: [figures[i]] for name, figures in results.items()})
            for i, (title, _, _) in enumerate(LOADS)], results
