"""The rows of `--only costs`: the traffic and the disk writes of a shop behind NAT, per day.

Three servers each run a seed and a daemon, and eight shops are behind masquerading routers. Round
trips take 150 ms. The first server writes items of 256 bytes. Each load has a network of its own,
and all run at once, for a quarter of an hour. Lines are counted in both directions, with Ethernet
headers, and disks as in wear.py.
"""

import argparse
import contextlib
import os
import statistics
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import NamedTuple

from distribution import PORT, Upload, namespaces
from durable import SIZE
from network import Failed
from rows import Row
from wear import loop_device

SERVERS, ONE_WAY_MS, KEYS, SMALL_STORE = 3, 75, 20, 5000
# A daemon logs its pings at first, and a shop rotates its links every ten minutes.
WARM_UP_SECONDS, SECONDS = 300, 600
FIGURES = ("a shop's line", "a shop's disk", "the writer's disk")


class Load(NamedTuple):
    title: str
    pause: int = 0  # seconds between two items; 0: there are none
    values: bool = False
    full: bool = False


LOADS = (Load("idle"), Load("a put in 10 s", 10, values=True), Load("a message in 10 s", 10),
         Load("a message in 10 s, store full", 10, full=True), Load("a message a second", 1),
         Load("a message a second, store full", 1, full=True))


class CostChain(Upload):
    def __init__(self, directory: Path, hosts: namespaces.Hosts, programs: Path,
                 load: Load) -> None:
        prefixes = [hosts.prefix(i) if i < SERVERS else hosts.add_behind(i) for i in range(hosts.n)]
        machines = SimpleNamespace(n=hosts.n, address=hosts.address, prefix=prefixes.__getitem__)
        super().__init__(directory, machines, programs)
        self.seeds = {f"s{i}": f"{hosts.address(i)}:{PORT - 1}" for i in range(SERVERS)}
        self.work, self.sent = load, 0

    def address(self, i: int) -> str:
        return "0.0.0.0"

    def configure(self, i: int | str) -> None:
        super().configure(i)
        if self.work.full:
            with (self.directory / f"host{i}.ini").open("a") as file:
                file.write(f"[gossip]\nstore_messages = {SMALL_STORE}\n")

    def wait_linked(self, i: int, links: int) -> None:
        super().wait_linked(i, min(links, 1))

    def fill(self, singly: int) -> None:
        """The first messages, which the load evicts, get a row each, like those of the load."""
        sender = self.spawn(self.sender(), stdin=subprocess.PIPE)
        with sender.stdin:
            for number in range(SMALL_STORE):
                os.write(sender.stdin.fileno(), b"%0*d\n" % (SIZE, number))
                time.sleep(0.05 if number < singly else 0)
        self.wait(lambda: sender.poll() == 0, "the publisher")

    def run(self, seconds: int) -> None:
        began = time.monotonic()
        for second in range(seconds):
            if self.work.pause and second % self.work.pause == 0:
                verb = ["put", f"key{self.sent % KEYS}"] if self.work.values else ["send"]
                subprocess.run(self.command(0, *verb, os.urandom(SIZE // 2).hex()),
                               cwd=self.directory, check=True)
                self.sent += 1
            time.sleep(max(0, began + second + 1 - time.monotonic()))

    def require_all(self) -> None:
        field, count = "store_messages", SMALL_STORE if self.work.full else self.sent
        if self.work.values:
            field, count = "values", min(self.sent, KEYS)
        self.wait(lambda: all(self.status(i).get(field) == count for i in self.servers), field)
        self.require_value_files(self.servers)
        if any(self.status(i)["journal_failures"] for i in self.servers):
            raise Failed("a journal failed")


def measure(given: argparse.Namespace, load: Load) -> list[float]:
    """Returns FIGURES in MB a day. The line is the median shop's, and the disk the last one's."""
    shops, warm_up, seconds = (1, 1, 1) if given.quick else (8, WARM_UP_SECONDS, SECONDS)
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=given.out)))
        hosts = stack.enter_context(namespaces.Hosts(SERVERS + shops))
        meters = [partial(hosts.line_bytes, i) for i in range(SERVERS, hosts.n)]
        meters += [stack.enter_context(loop_device(directory / f"host{i}"))
                   for i in (hosts.n - 1, 0)]
        chain = CostChain(directory, hosts, given.bin, load)
        stack.enter_context(contextlib.closing(chain))
        hosts.delay(ONE_WAY_MS, 0)
        chain.start()
        warm = time.monotonic() + warm_up
        if load.full:
            chain.fill(warm_up + seconds)
        chain.run(round(warm - time.monotonic()))
        before = [meter() for meter in meters]
        chain.run(seconds)
        daily = [(meter() - was) * 86400 / seconds / 1e6
                 for meter, was in zip(meters, before, strict=True)]
        chain.require_all()
    return [statistics.median(daily[:shops]), *daily[shops:]]


def costs(given: argparse.Namespace) -> tuple[list[Row], dict[str, list[float]]]:
    """Returns the rows, and their figures. These vary little, so there is one round."""
    if obstacle := "needs root" if os.geteuid() != 0 else namespaces.why_not():
        return [Row("costs", "costs of a shop", "MB/day", None, note=obstacle)], {}
    given.out.mkdir(parents=True, exist_ok=True)
    with ThreadPoolExecutor(len(LOADS)) as pool:  # each thread enters its own namespace
        results = list(pool.map(partial(measure, given), LOADS))
    rows = [Row("costs", f"{load.title}: {figure}", "MB/day", None, values=[value])
            for load, values in zip(LOADS, results, strict=True)
            for figure, value in zip(FIGURES, values, strict=True)]
    return rows, {row.title: row.values for row in rows}
