"""The programs on one machine: a publisher, readers and a hook. They have no key, so every
message passes through the daemon. A message is known by its text: (publisher, number)."""

import os
import selectors
import subprocess
import time

from net import PEER, REPORT, Process
from world import HANG_SECONDS, text

BATCH_SECONDS = 0.5  # between two runs of --send on one machine
HOOK = """#!/bin/sh
read -r name number rest
echo "$name $number ${#rest}" >>"$1"
"""


class Client:
    """One process."""

    def __init__(self, world, place, kind, options, config="client.ini", **how):
        self.world, self.number = world, next(world.client_numbers)
        self.process = Process(
            [*world.wrap, *world.hosts.prefix(place.number), PEER, "-c", config,
             "--set", f"control.directory=run{place.number}", "--wait", "86400", *options],
            world.directory, f"{kind}{place.number}.{self.number}", **how)

    def succeeded(self):
        """Checks a process that has ended. Only SIGKILL excuses a status other than 0."""
        p = self.process
        if REPORT.search(p.err()) or (p.popen.returncode != 0 and not p.killed):
            self.world.problem(f"{p.name} ended with {p.popen.returncode}: {p.err()[:8000]}")
        p.err_path.unlink()
        return p.popen.returncode == 0


class SendLoop:
    """Runs --send for the lines that have gathered. Status 0 acknowledges them."""

    def __init__(self, world, place):
        self.world, self.place, self.name = world, place, str(place.number)
        self.fed = 0  # guarded by world.mu
        self.batch, self.client, self.next_start = range(1, 1), None, 0.0

    def feed(self, n):
        self.fed += n

    def push(self):
        """Called by the feeding thread. Only the main thread starts processes: see check()."""

    def busy(self):
        return self.client or self.fed >= self.batch.stop

    def check(self):
        if self.client and not self.client.process.running():
            if "queued on this machine" in self.client.process.err():
                self.world.counts["acknowledged as queued"] += len(self.batch)
            if self.client.succeeded():
                self.world.acknowledged.update((self.name, n) for n in self.batch)
                self.world.counts["acknowledged"] += len(self.batch)
            self.client = None
        if not self.client and self.busy() and time.monotonic() >= self.next_start:
            self.batch = range(self.batch.stop, self.fed + 1)
            self.next_start = time.monotonic() + BATCH_SECONDS * self.world.slow
            with open(os.memfd_create("batch"), "w+") as lines:
                lines.writelines(text(self.name, n) + "\n" for n in self.batch)
                lines.seek(0)
                self.client = Client(self.world, self.place, "send", ["--send"], stdin=lines,
                                     stdout=subprocess.DEVNULL)

    def kill(self):
        if self.client:
            self.client.process.kill()


class ReceiveLoop:
    """A --receive, or with `resumes` a series of them with one checkpoint."""

    def __init__(self, world, place, resumes=False):
        self.world, self.place = world, place
        self.kind = "since-last" if resumes else "receive"
        self.name = f"--{self.kind} on machine {place.number}"
        self.options = ["--receive", "--json"]
        if resumes:
            self.options += ["--since-last", "--set", f"peer.state_dir=reader{place.number}"]
        self.seen = {}  # message: the latest client that printed it; guarded by world.mu
        self.start()

    def start(self):
        c = Client(self.world, self.place, self.kind, self.options, stdout=subprocess.PIPE)
        c.reader, c.part, c.unread_until = self, b"", 0.0
        self.world.selector.register(c.process.popen.stdout, selectors.EVENT_READ, c)
        self.client = c

    def stop(self, kill=False):
        process, self.client.unread_until = self.client.process, 0.0
        if kill or not process.can_stop():
            process.kill()
        else:
            process.ends(seconds=HANG_SECONDS)
        self.client.succeeded()
        self.client = None

    def restart(self, kill):
        self.stop(kill)
        self.start()

    def check(self):
        if self.client and not self.client.process.running():
            self.world.problem(f"{self.name} ended by itself: {self.client.process.err()[:8000]}")
            self.client = None

    def record(self, client, message):
        """Only the output of a killed process may be repeated, and only by a later one."""
        if message in self.seen:
            earlier, client = sorted((self.seen[message], client), key=lambda c: c.number)
            self.world.repeated(self, message, earlier is not client and earlier.process.killed)
        self.seen[message] = client


class Hook:
    """Follows the file that a daemon's message hook appends to."""

    def __init__(self, world, place):
        self.world, self.name = world, f"the hook on machine {place.number}"
        self.path = world.directory / f"hook{place.number}.out"
        self.path.touch()
        self.offset, self.seen = 0, set()
        self.crashes = self.repeats = 0

    def check(self):
        with self.path.open("rb") as file:
            file.seek(self.offset)
            lines = file.read().split(b"\n")[:-1]
        with self.world.mu:
            for line in lines:
                self.offset += len(line) + 1
                if not line.startswith(b"stranger"):
                    self.record(*line.decode().split())

    def record(self, name, number, size):
        """Each crash of the daemon may repeat one message."""
        message = name, int(number)
        self.world.counts["hooks run"] += 1
        if int(size) != len(text(*message).split()[2]):
            self.world.problems.append(f"{self.name} got {size} bytes of {message}")
        if message in self.seen:
            self.repeats += 1
            self.world.repeated(self, message, self.repeats <= self.crashes)
        self.seen.add(message)
