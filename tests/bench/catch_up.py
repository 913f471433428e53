"""Rows of `--only values`: a daemon with an empty state_dir joins three that hold values.

The time runs from the start of its process until it answers that a key is missing, which only a
complete daemon does. Meanwhile, and for a second afterwards while it saves the values, a trickle
of messages goes from daemon 0 to daemon 1 and to the new one. The delays to the new daemon
include its start.
"""

import contextlib
import os
import subprocess
import tempfile
import threading
import time
from pathlib import Path

import machine
from clusters import SERVERS, WAIT_SECONDS, Daemons
from durable import SIZE
from network import Failed
from rows import Bar, Row

NEW = len(SERVERS)  # the number of the new daemon
PAUSE_SECONDS = 0.01  # between two messages
SAVE_SECONDS = 1


class Trickle:
    """Publishes the time at daemon 0, until stop()."""

    def __init__(self, cluster):
        self.cluster, self.sent, self.stopped = cluster, [], threading.Event()
        self.sender = cluster.spawn(cluster.sender(), stdin=subprocess.PIPE)
        self.thread = threading.Thread(target=self._send, daemon=True)
        self.thread.start()

    def _send(self):
        with contextlib.suppress(BrokenPipeError), self.sender.stdin as pipe:
            while not self.stopped.wait(PAUSE_SECONDS):
                self.sent.append(time.monotonic_ns())
                os.write(pipe.fileno(), b"%d\n" % self.sent[-1])

    def _receive(self, reader, arrivals):
        with reader.stdout as lines:
            for line in lines:
                arrivals[int(line)] = time.monotonic_ns()

    def listen(self, i):
        """Starts a reader at daemon i. Returns a dict that it fills: arrival by time of sending."""
        reader, arrivals = self.cluster.spawn(self.cluster.reader(i), stdout=subprocess.PIPE), {}
        threading.Thread(target=self._receive, args=(reader, arrivals), daemon=True).start()
        return arrivals

    def stop(self):
        self.stopped.set()
        self.thread.join(WAIT_SECONDS)

    def longest_ms(self, arrivals, begin):
        """Returns the longest delay of the messages since `begin`, once all have arrived."""
        sent = [at for at in self.sent if at >= begin]
        self.cluster.wait(lambda: all(at in arrivals for at in sent), "the messages")
        return max(arrivals[at] - at for at in sent) / 1e6


def random_values(count):
    """Returns text by key. The keys form groups of ten, such as bulk.77.0 to bulk.77.9."""
    return {f"bulk.{i // 10}.{i % 10}": os.urandom(SIZE // 2).hex() for i in range(count)}


def fill(cluster, count):
    cluster.load(random_values(count))
    cluster.wait(lambda: all(cluster.status(i).get("values") == count for i in cluster.servers),
                 "the values")
    time.sleep(SAVE_SECONDS)


def wait_complete(cluster):
    done = subprocess.run(cluster.command(NEW, "--get", "missing", "--wait", str(WAIT_SECONDS)),
                          cwd=cluster.directory, capture_output=True, check=False)
    if done.returncode != 1:
        raise Failed(f"the new daemon did not become complete: {done.stderr}")


def join(cluster, trickle, count):
    """Starts the new daemon, and returns the figures of its catch-up."""
    between = trickle.listen(1)
    cluster.wait(lambda: between, "the first message")
    begin = time.monotonic_ns()
    daemon = cluster.start_daemon(NEW)
    # Without the socket, the reader would join by itself.
    cluster.wait(lambda: any(cluster.directory.glob(f"run{NEW}/local-*.sock")),
                 "the new daemon", 0.002)
    to_new = trickle.listen(NEW)
    wait_complete(cluster)
    seconds = (time.monotonic_ns() - begin) / 1e9
    if (status := cluster.status(NEW)).get("values") != count:
        raise Failed(f"the new daemon is complete without all values: {status}")
    time.sleep(SAVE_SECONDS)
    trickle.stop()
    if (status := cluster.status(NEW)).get("clients") != 1:
        raise Failed(f"the reader does not use the new daemon: {status}")
    return {"seconds": seconds, "to_new_ms": trickle.longest_ms(to_new, begin),
            "between_ms": trickle.longest_ms(between, begin),
            "peak_mib": machine.peak_mib(daemon.pid)}


def measure(given, count):
    """Returns the figures of one round, in a fresh network."""
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(dir=given.out))
        cluster = Daemons(Path(directory), given.base, given.bin.resolve(), log_level="info")
        stack.callback(cluster.close)
        cluster.start()
        fill(cluster, count)
        trickle = Trickle(cluster)
        stack.callback(trickle.stop)
        result = join(cluster, trickle, count)
        cluster.require_value_files([*SERVERS, NEW])
        return result


def table(count, seconds, rounds):
    def row(title, unit, figure, limit=None):
        return Row("values", f"new daemon, {count:,} values: {title}", unit, None,
                   bar=limit and Bar("value", "<=", limit), values=[one[figure] for one in rounds])

    return [row("complete", "s", "seconds", seconds),
            row("peak memory", "MiB", "peak_mib", 3 * count * SIZE / 2**20 + 10),
            row("longest delay to it", "ms", "to_new_ms"),
            row("longest delay of others", "ms", "between_ms")]
