"""The rows of `--only small`: what a shop does all day, on the line of long_line.py.

Each of the three servers also runs a seed. The shop is a full member or an edge.
"""

import base64
import os
import time
from argparse import Namespace
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from distant_calls import ROUND_TRIP_MS
from distribution import PORT
from long_line import FAR, LONG, Bottleneck, make_files, measure, timed
from network import Failed
from readings import PostedReadings, obstacle
from rows import Bar, Row

NEAR, FALLBACK_MS = Bottleneck(mbit=4, queue_ms=600, round_trip_ms=10), 600
POST_BYTES = 150  # of base64, which hardly shrinks
POSTS_A_SECOND = 4000  # more than NEAR carries, so that a backlog outlasts its measurement


class Shop(PostedReadings):
    title = "a full member"

    def start(self) -> None:
        self.seeds = {f"s{i}": f"{self.network.address(i)}:{PORT - 1}" for i in self.servers}
        super().start()

    def idle(self, seconds: int) -> float:
        """Returns megabytes a day. The shop first gets a sixth of the time to settle."""
        self.join()
        time.sleep(seconds / 6)
        with timed(self.line_bytes) as cost:
            time.sleep(seconds)
        return cost["MB"] * 86400 / cost["s"]

    def first_get(self, _: int) -> float:
        self.peer(0, "put", "price", "12", "--confirm", "--all")
        with timed() as cost:
            self.start_daemon(FAR)
            self.wait(lambda: any(self.directory.glob(f"run{FAR}/*.sock")), "the daemon", 0.005)
            if self.peer(FAR, "get", "price").strip() != b"12":
                raise Failed("the shop got a wrong value")
        return cost["s"]

    def uploads(self, count: int) -> float:
        """Returns the round trips of one."""
        self.join()
        self.wait_linked(FAR, 2)
        paths = make_files(self.directory / "source", count)
        with timed() as cost:
            for path in paths:
                self.peer(FAR, "upload", path, path.name)
        self.await_files(0, count)
        return cost["s"] * 1000 / ROUND_TRIP_MS / count

    def longer_route(self, seconds: int) -> float:
        """Returns the posts a second of a backlog, so long after its round trip has grown."""
        (self.directory / "readings").touch()
        backlog = POSTS_A_SECOND * (seconds * 4 // 3 + 2)
        self.queue_offline([base64.b64encode(os.urandom(POST_BYTES))[:POST_BYTES].decode()
                            for _ in range(backlog)])
        self.start_daemon(FAR)
        self.wait(lambda: self.arrived() > POSTS_A_SECOND / 2, "the first posts")
        self.network.change_delay(FALLBACK_MS / 2)
        time.sleep(seconds)
        before = self.arrived()
        with timed() as cost:
            time.sleep(seconds / 3)
        return (self.arrived() - before) / cost["s"]


class Edge(Shop):
    title = "an edge"

    def start(self) -> None:
        super().start()
        invitation = self.peer(0, "invite", f"host{FAR}").decode().splitlines()
        (self.directory / "edge-key").touch(0o600)
        (self.directory / "edge-key").write_text(
            next(line.removeprefix("key ") for line in invitation if line.startswith("key ")))

    def configure(self, i: int) -> None:
        super().configure(i)
        if i == FAR:
            path = self.directory / f"host{i}.ini"
            path.write_text(path.read_text().replace("key_file = key", "key_file = edge-key"))


class Job(NamedTuple):
    title: str
    unit: str
    load: Callable[[Shop, int], float]
    size: int
    bar: Bar | None = None
    systems: tuple[type[Shop], ...] = (Shop, Edge)
    line: Bottleneck = LONG


JOBS = {"idle": Job("an idle line", "MB/day", Shop.idle, 120),
        "start": Job("from a new daemon's start to a get", "s", Shop.first_get, 1,
                     Bar("value", "<=", 2.4)),
        "upload": Job("an upload of 20 kB", "round trips", Shop.uploads, 10, Bar("value", "<=", 5),
                      systems=(Shop,)),  # an edge cannot upload
        "route": Job(f"a backlog after its round trip grew to {FALLBACK_MS} ms", "/s",
                     Shop.longer_route, 30, Bar("value", ">=", 1600), systems=(Shop,), line=NEAR)}


def small_job(job: Job, given: Namespace) -> tuple[list[Row], dict]:
    """Returns the rows of one job, and the figures of all rounds."""
    if reason := obstacle("/dev/net/tun"):
        return [Row("small", job.title, "", None, note=reason)], {}
    size = 1 if given.quick else job.size
    results = {system.title: [measure(system, job.load, size, given, job.line)
                              for _ in range(given.rounds)] for system in job.systems}
    return [Row("small", f"{role}: {job.title}", job.unit, None, bar=job.bar, values=rounds)
            for role, rounds in results.items()], results


ROWS = {f"small-{name}": partial(small_job, job) for name, job in JOBS.items()}
