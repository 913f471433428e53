"""The rows of `--only library`: libseedpeer against libnats and zenoh-c.

One program publishes binary messages, one call for each. Subscribers check that every message
arrives once and intact. The networks of a row run side by side and take turns, after one turn
to warm up. A turn repeats bursts, each of which ends when all subscribers have received it.
"""

import contextlib
import os
import shlex
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass, replace
from functools import cache, partial
from pathlib import Path

from clusters import NATS_SERVER
from durable import require_disk
from library_networks import Nats, Seedpeer, Zenoh
from rows import Bar, Row

CLIENTS = Path(__file__).resolve().parent / "clients"
TURN_SECONDS = 0.8
# A burst fits into our store, and into the buffer that NATS allows a subscriber.
BURST_MESSAGES, BURST_BYTES = 50_000, 32 << 20
NO_SLOWER = Bar("ratio", "<=", 1.1)  # than --against, with a margin for noise


@dataclass(frozen=True)
class Case:
    title: str
    must: float = None
    aim: float = None
    hosts: tuple = (1,)  # of the subscribers; the publisher is on host 0
    size: int = 256
    topics: int = 1
    daemons: int = 0  # without any, the programs are members
    deployed: bool = False  # with a key and the default log
    journal: bool = False
    old_runs: int = 0  # that fill the stores at the start
    python: bool = False
    trip: int = 0  # measures the time until the last of this many messages is echoed

    @property
    def references(self):
        if self.python:
            return ["Peer"]
        if self.old_runs:
            return ["empty stores"]
        return ["NATS"] if self.daemons or self.trip else ["NATS", "zenoh"]


EIGHT = (1,) * 8
DEPLOYED = {"hosts": (0, 1, 2), "daemons": 3, "deployed": True}
CASES = {
    "library-one": Case("members 1:1, 256 B", 1.0),
    "library-eight": Case("members 1:8, 256 B", 1.0, hosts=EIGHT),
    "library-one-16k": Case("members 1:1, 16 KiB", 1.2, size=16384),
    "library-eight-16k": Case("members 1:8, 16 KiB", 1.2, hosts=EIGHT, size=16384),
    "library-daemons": Case("daemons 1:8, 256 B", 1.0, 1.5, hosts=EIGHT, daemons=2),
    "library-hosts": Case("3 hosts, key, log", 1.05, 1.6, **DEPLOYED),
    "library-journals": Case("3 hosts, key, log, journals", 0.95, 1.2, journal=True, **DEPLOYED),
    "library-full": Case("3 hosts, journals, full of 300 runs", 0.85, 1, journal=True,
                         old_runs=300, **DEPLOYED),
    "library-topics": Case("100 clients, a topic each", 0.9, 2, hosts=(1,) * 100, topics=100,
                           daemons=2),
    "library-async": Case("AsyncPeer", 0.5, 0.8, daemons=2, python=True),
    "library-trip": Case("members, round trip", trip=1),
    "library-ten": Case("members, last of ten", trip=10),
    "library-daemons-trip": Case("daemons, round trip", trip=1, daemons=2),
    "library-daemons-ten": Case("daemons, last of ten", trip=10, daemons=2),
    "library-journals-trip": Case("3 hosts, journals, round trip", trip=1, daemons=3,
                                  deployed=True, journal=True),
}


def package_flags(package):
    """The compiler's flags for a library; none if it is not installed."""
    flags = shlex.split(subprocess.run(["pkg-config", "--cflags", "--libs", package],
                                       capture_output=True, text=True, check=False).stdout)
    return flags + [f"-Wl,-rpath,{flag[2:]}" for flag in flags if flag.startswith("-L")]


@cache
def build_client(directory, transport, *flags, main="client"):
    program = directory.resolve() / f"client_{transport}"
    subprocess.run([*shlex.split(os.environ.get("CC", "cc")), "-O2", "-pthread", "-o", program,
                    CLIENTS / f"{main}.c", CLIENTS / f"{transport}.c", *flags], check=True)
    return [program]


def seedpeer_flags(given):
    return f"-I{CLIENTS.parents[2]}/include", given.bin.resolve() / "lib/libseedpeer.so.0"


def seedpeer_client(given):
    return build_client(given.out, "seedpeer", *seedpeer_flags(given))


def systems(case, given):
    """The constructors of a row's networks, by name."""
    programs, found = given.bin.resolve(), {}
    if case.python:
        script = [sys.executable, CLIENTS / "client.py"]
        command = [*script, "AsyncPeer"]
        found["Peer"] = partial(Seedpeer, command=[*script, "Peer"], programs=programs)
    else:
        command = seedpeer_client(given)
    found["ours"] = partial(Seedpeer, command=command, programs=programs)
    if case.old_runs:
        found["empty stores"] = lambda directory, base, _: found["ours"](
            directory, base, replace(case, old_runs=0))
    if given.against:
        found["other"] = partial(Seedpeer, command=command, programs=given.against.resolve())
    if "NATS" in case.references and NATS_SERVER and (flags := package_flags("libnats")):
        found["NATS"] = partial(Nats, command=build_client(given.out, "nats", *flags))
    if "zenoh" in case.references and (flags := package_flags("zenohc")):
        found["zenoh"] = partial(Zenoh, command=build_client(given.out, "zenoh", *flags))
    return found


def turn(network, scale):
    """Returns deliveries per second, or the microseconds of a round trip."""
    case = network.case
    if case.trip:
        return network.ask("trips", int(1000 * scale), case.trip) / 1000
    count = int(min(BURST_MESSAGES, BURST_BYTES / case.size) * scale / case.topics)
    begin, deliveries = time.monotonic(), 0
    while not deliveries or time.monotonic() - begin < TURN_SECONDS * scale:
        deliveries += network.burst(count)
    delivered = time.monotonic()
    network.ask("flush")
    return deliveries / ((time.monotonic() if case.journal else delivered) - begin)


def measure(case, given):
    """Returns the figures of all rounds, by system."""
    if case.journal:
        require_disk(given.out)
    scale, networks = 0.01 if given.quick else 1, {}
    with contextlib.ExitStack() as stack:
        for i, (name, create) in enumerate(systems(case, given).items()):
            directory = stack.enter_context(tempfile.TemporaryDirectory(dir=given.out))
            network = networks[name] = create(Path(directory), given.base + 10 * i, case)
            stack.callback(network.close)
            network.start(scale)
            turn(network, scale)
        results = {name: [] for name in networks}
        for number in range(given.rounds):
            for name in reversed(networks) if number % 2 else networks:
                results[name].append(turn(networks[name], scale))
        for network in networks.values():
            network.verify()
        return results


def table(case, results):
    def row(reference, bar=None):
        known = reference in results
        return Row("library", f"{case.title} / {reference}{'' if known else ' (not installed)'}",
                   "us" if case.trip else "/s", None, bar=bar if known else None,
                   values=results["ours"], references=results.get(reference, []),
                   others=results.get("other", []))

    rows = [row(case.references[0], case.must and Bar("ratio", ">=", case.must, case.aim))]
    if "zenoh" in results:
        rows.append(row("zenoh"))
    if case.trip and "other" in results:
        rows.append(row("other", NO_SLOWER))
    return rows


def run(case, given):
    given.out.mkdir(parents=True, exist_ok=True)
    results = measure(case, given)
    return table(case, results), results


ROWS = {name: partial(run, case) for name, case in CASES.items()}
