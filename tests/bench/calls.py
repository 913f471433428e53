"""The rows of `--only query` and `--only numbered`: one call after the other, with 256 bytes.

Three daemons have a key, journals and the default log. A program on one host asks a program on
another; the reference is a request of libnats among three servers with TLS between them. Numbered
messages are compared with a JetStream of three replicas and `Nats-Msg-Id`, without TLS and
connected to the leader. We sync each message before it is acknowledged, and JetStream does not.
"""

import contextlib
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path

from clusters import NATS_SERVER, Daemons, JetStream
from durable import require_disk
from library import CLIENTS, DEPLOYED, Case, build_client, package_flags, seedpeer_flags
from library_networks import Nats
from lockstep import alternate
from network import Failed
from rows import Bar, Row

CALLS_SHARE = 4  # a turn has this part of Sizes.large
PAUSE_MS = 1100  # longer than a daemon keeps idle threads
PAUSES = 3  # in a turn


class Callers(Daemons):
    def __init__(self, directory, base, given, programs=None):
        super().__init__(directory, base, (programs or given.bin).resolve(), log_level="info",
                         named=True)
        self.given = given
        # The path of --out may be too long for a socket.
        self.sockets = tempfile.TemporaryDirectory(prefix="bench-")

    def configure(self, i):
        super().configure(i)
        with (self.directory / f"host{i}.ini").open("a") as file:
            file.write(f"[queries]\necho = unix:{self.sockets.name}/{i}\n")

    def close(self):
        super().close()
        self.sockets.cleanup()

    def environment(self, host=0):
        return ["env", f"LD_LIBRARY_PATH={self.programs}/lib", f"PYTHONPATH={self.programs}/lib"]

    def program(self, host):
        client = build_client(self.given.out, "seedpeer_caller", *seedpeer_flags(self.given),
                              main="calls")
        return [*self.environment(host), *client, f"host{host}.ini"]


def nats_program(given, port):
    return [*build_client(given.out, "nats_caller", *package_flags("libnats"), main="calls"),
            f"nats://127.0.0.1:{port}"]


class Servers(Nats):
    def __init__(self, directory, base, given):
        super().__init__(directory, base, Case("", **DEPLOYED), None)
        self.given = given

    def start(self):
        self.start_servers()

    def program(self, host):
        return nats_program(self.given, self.base + host)


class NumberedStream(JetStream):
    def __init__(self, directory, base, given):
        super().__init__(directory, base, given.yards)
        self.given = given

    def program(self, _):
        return nats_program(self.given, self.leader_port())


def start_clusters(stack, given, reference):
    given.out.mkdir(parents=True, exist_ok=True)
    kinds = {"ours": Callers}
    if given.against:
        kinds["other"] = partial(Callers, programs=given.against)
    if NATS_SERVER and package_flags("libnats"):
        kinds["reference"] = reference
    clusters = {}
    for i, (name, create) in enumerate(kinds.items()):
        directory = stack.enter_context(tempfile.TemporaryDirectory(dir=given.out))
        clusters[name] = create(Path(directory), given.base + 10 * i, given)
        stack.callback(clusters[name].close)
        clusters[name].start()
    return clusters


def nanoseconds(cluster, command):
    client = cluster.spawn(command, stdout=subprocess.PIPE)
    said, _ = client.communicate(timeout=120)
    if client.returncode != 0:
        raise Failed(f"a program failed: {cluster.errors.read_text()[-1000:]}")
    return int(said)


def in_sequence(cluster, _, count):
    return nanoseconds(cluster, [*cluster.program(0), "query", count // CALLS_SHARE]) / 1000


def after_pause(cluster, given, _, pause_ms=PAUSE_MS):
    count = 1 if given.quick else PAUSES
    return nanoseconds(cluster, [*cluster.program(0), "query", count, pause_ms]) / 1000


def from_python(cluster, given, count):
    """The reference remains a C program."""
    if not isinstance(cluster, Callers):
        return in_sequence(cluster, given, count)
    return nanoseconds(cluster, [*cluster.environment(), sys.executable, CLIENTS / "asker.py",
                                 "host0.ini", count // CALLS_SHARE]) / 1000


def messages(cluster, _, count):
    count //= CALLS_SHARE
    return count * 1e9 / nanoseconds(cluster, [*cluster.program(0), "publish", count])


def row(group, title, unit, results, bar=None):
    reference = results.get("reference", [])
    return Row(group, f"{title}{'' if reference else ' (not installed)'}", unit, None,
               bar=bar if reference else None, values=results["ours"], references=reference,
               others=results.get("other", []))


QUERIES = (("a query to one machine / NATS", in_sequence, Bar("ratio", "<=", 1, 0.7)),
           ("a query after a pause / NATS", after_pause, Bar("ratio", "<=", 1.6, 1)),
           ("a query from Python / NATS from C", from_python, Bar("ratio", "<=", 1.6, 1)))


def query(given):
    """Returns the rows, and the figures of all rounds."""
    with contextlib.ExitStack() as stack:
        clusters = start_clusters(stack, given, Servers)
        for cluster in clusters.values():
            cluster.spawn([*cluster.program(1), "serve"])
        results = {load.__name__: alternate(load, clusters, given) for _, load, _ in QUERIES}
    return [row("query", title, "us", results[load.__name__], bar)
            for title, load, bar in QUERIES], results


def numbered(given):
    """Returns the row, and the figures of all rounds."""
    require_disk(given.out)
    with contextlib.ExitStack() as stack:
        clusters = start_clusters(stack, given, NumberedStream)
        results = alternate(messages, clusters, given)
        clusters["ours"].require_journals()
    return [row("numbered", "numbered messages in sequence / JetStream", "/s", results)], results
