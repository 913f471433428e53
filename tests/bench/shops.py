"""The rows of `--only shops`: files of random data on slow lines, beside `rsync -cz` over ssh.

There are three servers, and shops of three machines behind a router with 8 Mbit/s down and
512 kbit/s up. With rsync, each of those machines pulls from a server, and an upload goes to only
one server. Copies are counted in one direction of a line, with headers.
"""

import contextlib
import os
import tempfile
import time
from functools import partial
from pathlib import Path

from distribution import LIMIT_SECONDS, Rsync, Upload, has_rsync, namespaces
from network import Failed
from rows import Bar, Row

SERVERS, PER_SHOP = 3, 3


class NumberedHosts:
    """Numbers the servers, and then the machines behind the other hosts."""

    def __init__(self, hosts):
        self.prefixes = [*map(hosts.prefix, range(SERVERS))]
        for router in range(SERVERS, hosts.n):
            self.prefixes += [hosts.add_behind(router) for _ in range(PER_SHOP)]
            hosts.limit_line(router, "8mbit", "512kbit", queue=64000)
        self.n, self.address = len(self.prefixes), hosts.address

    def prefix(self, i):
        return self.prefixes[i]


class ShopUpload(Upload):
    def address(self, i):
        return "0.0.0.0"

    def configure(self, i):
        super().configure(i)
        if i in range(SERVERS):
            with (self.directory / f"host{i}.ini").open("a") as file:
                file.write("[overlay]\nmax_links = 4\n")

    def wait_linked(self, i, links):
        super().wait_linked(i, min(links, 1))

    def transfers(self, writer, name):
        return [self.command(writer, "upload", name, "--confirm", "--all")]

    def copies(self, name):
        for i in self.servers:
            if self.status(i)["files_missing"]:
                raise Failed(f"host {i} confirmed a file that it lacks")
            self.spawn(self.command(i, "download", name, f"{name}.{i}")).wait(LIMIT_SECONDS)
            yield self.directory / f"{name}.{i}"


class ShopRsync(Rsync):
    def __init__(self, directory, hosts):
        super().__init__(directory, hosts)
        self.receivers = [0]

    def transfers(self, writer, name):
        remote = f"{self.hosts.address(0)}:{self.directory}/{name}"
        jobs = ([(writer, name, f"{remote}.0")] if writer else
                [(i, remote, f"{name}.{i}") for i in range(SERVERS, self.hosts.n)])
        return [[*self.hosts.prefix(i), "rsync", "-cz", "--fsync", "-e", "ssh -F client", *paths]
                for i, *paths in jobs]

    def copies(self, name):
        return self.directory.glob(f"{name}.*")


def transfer(cluster, hosts, name, writer, size):
    """Sends a new file, and compares every copy with it."""
    def counters():
        lines = [hosts.line_counters(router) for router in range(SERVERS, hosts.n)]
        return {"seconds": time.monotonic(), "up": lines[0][1] / size,
                "down": sum(down for down, _ in lines) / len(lines) / size}

    data = os.urandom(size)
    (cluster.directory / name).write_bytes(data)
    before = counters()
    for process in [cluster.spawn(argv) for argv in cluster.transfers(writer, name)]:
        if process.wait(LIMIT_SECONDS) != 0:
            raise Failed(cluster.errors.read_text()[-1000:])
    figures = {figure: value - before[figure] for figure, value in counters().items()}
    if {path.read_bytes() == data for path in cluster.copies(name)} != {True}:
        raise Failed(f"a copy of {name} differs")
    return figures


def measure(system, given):
    count, divisor = (1, 50) if given.quick else (3, 1)
    files = ("small", 0, 4_000_000), ("report", SERVERS, 250_000), ("large", 0, 30_000_000)
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory, \
            namespaces.Hosts(SERVERS + count) as hosts, \
            contextlib.closing(system(Path(directory), NumberedHosts(hosts))) as cluster:
        cluster.start()
        return {name: transfer(cluster, hosts, name, writer, size // divisor)
                for name, writer, size in files}


def shops(given):
    """Returns the rows, and their figures. The lines are slow, so there is one round."""
    obstacle = namespaces.why_not()
    systems = {"ours": partial(ShopUpload, programs=given.bin)}
    if has_rsync():
        systems["rsync"] = ShopRsync
    results = {} if obstacle else {name: measure(one, given) for name, one in systems.items()}

    def row(title, unit, file, figure, *limits):
        ours, rsync = ([results[name][file][figure]] if name in results else []
                       for name in ("ours", "rsync"))
        return Row("shops", f"shops: {title} / rsync{'' if rsync else ' (not run)'}", unit, None,
                   bar=Bar("value", "<=", *limits), values=ours, references=rsync,
                   note=obstacle or "")

    return [row("4 MB to all", "s", "small", "seconds", 25, 8),
            row("30 MB, down a line", "copies", "large", "down", 1.8, 1.2),
            row("250 kB from a shop, up its line", "copies", "report", "up", 2.5, 1.3)], results
