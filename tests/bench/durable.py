"""The rows of `--only journal`: daemons with journals, without them, and NATS JetStream.

One client publishes lines of 256 bytes and three read them. The time runs from the start of
the publisher until all lines are acknowledged and every reader has printed them. The servers
write below --out; the clients' input and output stay in memory.
"""

import contextlib
import os
import subprocess
import sys
import tempfile
import time
from functools import partial
from pathlib import Path

import machine
from clusters import NATS_SERVER, SERVERS, Daemons, JetStream
from network import Failed
from nodes import line
from rows import Bar, Row

SIZE = 256
WARM_UP = 1000  # messages before the clock starts


def memory_file():
    return open(os.memfd_create("bench"), "w+b")


def transfer(cluster, outputs, lines):
    """Publishes the lines, and returns the rate and the CPU time of servers and readers."""
    def printed():
        return min(os.fstat(output.fileno()).st_size for output in outputs)

    goal, command = printed() + SIZE * len(lines), cluster.sender()
    pids = [p.pid for p in cluster.processes if p.poll() is None]
    with memory_file() as source:
        source.writelines(lines)
        source.seek(0)
        begin, cpu = time.monotonic(), machine.cpu_seconds(pids)
        sender = cluster.spawn(command, stdin=source)
        cluster.wait(lambda: sender.poll() == 0 and printed() >= goal, "all messages", 0.005)
        return {"per_s": len(lines) / (time.monotonic() - begin),
                "cpu_us": (machine.cpu_seconds(pids) - cpu) * 1e6 / len(lines)}


def measure(make_cluster, given, lines):
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(dir=given.out))
        cluster = make_cluster(Path(directory), given.base)
        stack.callback(cluster.close)
        cluster.start()
        outputs = [stack.enter_context(memory_file()) for _ in SERVERS]
        for i, output in enumerate(outputs):
            cluster.spawn(cluster.reader(i), stdout=output)
        transfer(cluster, outputs, lines[:WARM_UP])
        result = transfer(cluster, outputs, lines[WARM_UP:])
        cluster.verify(len(lines))
        for output in outputs:
            output.seek(0)
            if sorted(output) != sorted(lines):
                raise Failed("a reader did not print every message once")
        return result


def require_disk(directory):
    directory.mkdir(parents=True, exist_ok=True)
    kind = subprocess.check_output(["stat", "-f", "-c", "%T", directory], text=True).strip()
    if kind in ("tmpfs", "ramfs"):
        raise Failed(f"{directory} is on {kind}; give --out a directory on a disk")


def table(results):
    def row(title, unit, figure, reference, bar=None):
        values, references = ([one[figure] for one in results.get(name, ())]
                              for name in ("journal", reference))
        return Row("journal", f"journal, {title} / {reference}", unit, None, bar=bar,
                   values=values if references else [], references=references,
                   note="" if references else "not installed")

    return [row("messages", "/s", "per_s", "memory", Bar("ratio", ">=", 0.4)),
            row("messages", "/s", "per_s", "JetStream", Bar("ratio", ">=", 2)),
            row("CPU a message", "us", "cpu_us", "memory"),
            row("CPU a message", "us", "cpu_us", "JetStream")]


def journal(given):
    """Returns the rows, and the figures of all rounds."""
    require_disk(given.out)
    clusters = {"memory": partial(Daemons, programs=given.bin.resolve(), persist=False),
                "journal": partial(Daemons, programs=given.bin.resolve(), persist=True)}
    if NATS_SERVER:
        clusters["JetStream"] = partial(JetStream, yards=given.yards.resolve())
    # At full size this is more than a store holds, so eviction is included. JetStream evicts
    # nothing, and gets a third of the lines to keep the run short.
    lines = [line(ord("M"), 0, i, SIZE) for i in range(WARM_UP + 3 * given.sizes.small)]
    results = {name: [] for name in clusters}
    for number in range(given.rounds):
        for name in reversed(clusters) if number % 2 else clusters:
            count = WARM_UP + given.sizes.small if name == "JetStream" else len(lines)
            results[name].append(measure(clusters[name], given, lines[:count]))
            print(f"  journal    {name:12} {results[name][-1]['per_s']:9,.0f} /s", file=sys.stderr)
    return table(results), results
