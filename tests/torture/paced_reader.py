"""A `receive` whose output a thread reads at a given pace, and enters in an account."""

import json
import os
import subprocess
import threading
import time

import gaps
from clients import Client
from world import HANG_SECONDS


class PacedReader:
    def __init__(self, world, place, name, *options, rate=float("inf"), env=None):
        self.world, self.place, self.options, self.rate = world, place, options, rate
        self.env = env
        self.name = f"the {name} reader on {place.name}"
        self.account = gaps.Account(world.sent, "--ordered" in options)  # guarded by world.mu
        self.reports = []  # gaps whose witnesses are not known yet
        self.gaps = []     # of this round
        self.printed = self.reported = 0  # messages of this round
        self.start()

    def start(self):
        self.client = Client(self.world, self.place, "receive",
                             ["--receive", "--json", *self.options],
                             config=self.place.config, env=self.env, stdout=subprocess.PIPE)
        self.thread = threading.Thread(target=self.world.guarded, args=(self._read,), daemon=True)
        self.thread.start()

    def stop(self):
        self.client.process.ends(seconds=HANG_SECONDS)
        self.thread.join()
        self.client.succeeded()
        self.client = None

    def _read(self):
        out, rest, due = self.client.process.popen.stdout, b"", 0.0
        while chunk := os.read(out.fileno(), 1 << 16):
            began = time.monotonic()
            *lines, rest = (rest + chunk).split(b"\n")
            for line in lines:
                self.enter(json.loads(line))
            due = max(due + len(chunk) / self.rate, began - 0.1)
            if (ahead := due - time.monotonic()) > 0:
                time.sleep(ahead)
        out.close()

    def enter(self, line):
        if line.get("event") == "gap":
            with self.world.mu:
                self.reports.append(((line["origin"], line["first"], line["last"]),
                                     (self.printed, self.reported)))
                self.reported += line["last"] - line["first"] + 1
            return
        wrong = f"reported {line}" if "event" in line else None
        with self.world.mu:
            self.world.counts["delivered"] += 1
            self.printed += 1
            wrong = wrong or self.account.add_message(line["origin"], line["seq"])
        if wrong:
            self.world.problem(f"{self.name} {wrong}")

    def check(self):
        if self.client and not self.client.process.running():
            self.world.problem(f"{self.name} ended by itself: {self.client.process.err()[:8000]}")
            self.client = None
        count = len(self.reports)
        if count == 0:
            return
        witnesses = self.world.witnesses(self.place, [read for _, read in self.reports[:count]])
        with self.world.mu:
            for names in witnesses:
                span, _ = self.reports.pop(0)
                self.gaps.append(self.account.add_gap(gaps.Gap(*span, names)))
