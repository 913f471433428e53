"""Consumers that print JSON events into a pipe, which a test reads at a pace of its choice."""

import contextlib
import json
import os
import select
import sys
from pathlib import Path

from net import BIN, PEER, wait_until

LIBRARY_READER = str(Path(__file__).parents[1] / "programs/library_reader.py")
NO_CLIENTS = {"control.clients": "no"}  # neither serves clients nor is one
HOOK = """exec >"$1"
printf '{"origin":"%s",' "$SEEDPEER_ORIGIN"
if [ "$SEEDPEER_EVENT" = lost ]; then
    printf '"event":"gap","first":%s,"last":%s}\\n' "$SEEDPEER_FIRST" "$SEEDPEER_LAST"
else
    printf '"seq":%s,"data":"%s"}\\n' "$SEEDPEER_SEQ" "$(cat)"
fi
"""


class Consumer:
    """It stalls unless read() is called."""

    def __init__(self, net):
        self.net, self.process = net, None
        self.path = net.directory / f"pipe{net.count}"
        os.mkfifo(self.path)
        self.fd = os.open(self.path, os.O_RDWR | os.O_NONBLOCK)
        net.fakes.append(self)  # to be stopped with the network
        self.partial = b""
        self.messages = []  # (origin, seq, data without padding)
        self.lost = []  # (origin, seq)

    def stop(self):
        os.close(self.fd)

    def start(self, argv, **how):
        with open(self.path, "wb") as pipe:
            self.process = self.net.start(argv, "consumer", stdout=pipe, **how)
        return self

    def stdout(self, *options, settings=None):
        """Settings go into the environment, because --set would make it a member."""
        env = {f"SEEDPEER_{key.replace('.', '_').upper()}": str(value)
               for key, value in {**self.net.common, **(settings or {})}.items()}
        return self.start([PEER, "--receive", "--json", *options], env=env)

    def library(self, settings):
        """Unbuffered, Python would drop the rest of a write that a stop has interrupted."""
        return self.start([sys.executable, LIBRARY_READER, json.dumps(settings)],
                          env={"PYTHONPATH": str(BIN / "lib"), "PYTHONUNBUFFERED": ""})

    def hook(self, *options):
        script = self.path.with_suffix(".sh")
        script.write_text(HOOK)
        command = f"sh {script.name} {self.path.name}"
        self.process = self.net.peer(*options, settings={
            **NO_CLIENTS, "hooks.message": command, "hooks.lost": command, "hooks.timeout": "1h"})
        return self

    def read(self, limit=1 << 20):
        """Takes what is waiting. Returns how many messages have been delivered or lost."""
        with contextlib.suppress(BlockingIOError):
            self.partial += os.read(self.fd, limit)
        *lines, self.partial = self.partial.split(b"\n")
        for e in map(json.loads, lines):
            if "data" in e:
                self.messages.append((e["origin"], e["seq"], e["data"].strip()))
            else:
                assert e["event"] == "gap", e
                self.lost += [(e["origin"], seq) for seq in range(e["first"], e["last"] + 1)]
        return len(self.messages) + len(self.lost)

    def wait(self, count):
        """Reads at full speed until that many messages have been delivered or lost."""
        def drained():
            while self.read() < count and select.select([self.fd], [], [], 0.1)[0]:
                pass
            return self.read() >= count
        wait_until(drained, what=f"{count} messages or gaps")

    def data(self):
        return [data for _, _, data in self.messages]
