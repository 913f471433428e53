"""A distant machine reports readings: what a day costs (`--only posts`), and how long a backlog
takes (`--only post-backlog`).

The networks are those of long_line.py. The reference is a NATS leaf node with a stream, which a
stream of the hub sources over TLS; it does not sync each record. The line counts both directions,
with headers and idle traffic. For a day's cost, the machine's state is on a loop device, which
needs root. A backlog's time includes starting and connecting the distant program.
"""

import json
import os
import random
import subprocess
import tempfile
import time
from argparse import Namespace
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import long_line
from clusters import NATS_SERVER, JetStream
from distant_calls import OFFICE, ROUND_TRIP_MS, SHOP
from distribution import PORT, namespaces
from durable import SIZE
from long_line import FAR, Figures, Mirror, Ours, timed
from network import Failed
from rows import Bar, Row
from wear import loop_device

FLUSH_SECONDS = 30  # as Linux writes back unsynced data
RUN_SECONDS, QUICK_SECONDS = 660, 3  # with the warm-up
PAUSES = 1, 10  # seconds between readings
BACKLOG = 100_000
METERED = """[liveness]
interval = 1m
timeout = 3m
busy_interval = 5m
[seed]
period = 10m
[overlay]
repair_max = 5m
"""


def reading(second: int) -> str:
    """Returns a weather station's JSON of SIZE bytes, with noise in each measurement."""
    def between(least: float, most: float, count: int = 1) -> str:
        return ",".join(f"{random.uniform(least, most):.2f}" for _ in range(count))

    return (f'{{"station":"harbor-north-pier","id":"{os.urandom(4).hex()}",'
            f'"time":{1_800_000_000 + second},"air_celsius":{between(14, 16)},'
            f'"soil_celsius":[{between(10, 13, 3)}],"humidity":{between(60, 70)},'
            f'"pressure_hpa":{between(1010, 1015)},"wind_mps":[{between(1, 9, 4)}],'
            f'"wind_degrees":{between(200, 260)},"battery_volts":{between(12, 13)},'
            '"state":"charging"}')


class PostedReadings(Ours):
    title, folder, template = "default", f"host{FAR}", "{}\n"
    warm_seconds = 420  # a new daemon rotates its links, and logs every ping
    handler = "post/readings = file:{}/readings"

    def prepare_writer(self) -> list:
        (self.directory / "readings").touch()
        self.start_daemon(FAR)
        self.await_figure("machines", FAR + 1, 0)  # the sender's own status would add traffic
        return self.command(FAR, "post", "readings", "--machine", "host0")

    def arrived(self) -> int:
        return (self.directory / "readings").read_bytes().count(b"\n")

    def queue_offline(self, records: list[str]) -> None:
        self.join()
        self.network.cut([FAR], verdict="reject with tcp reset")
        self.peer(FAR, "post", "readings", "--machine", "host0", "--wait", "60",
                  text="\n".join(records))
        self.stop_daemon(FAR)
        self.network.heal()

    def send_backlog(self, count: int, record: Callable[[int], str] = reading) -> Figures:
        records, path = list(map(record, range(count))), self.directory / "readings"
        path.touch()
        self.queue_offline(records)
        arrived = 0
        with path.open("rb") as file, timed(self.line_bytes) as figures:
            self.start_daemon(FAR)
            while arrived < count:
                time.sleep(0.05)
                arrived += self.wait(file.read, "more posts").count(b"\n")
        if [json.loads(line)["data"] for line in path.read_bytes().splitlines()] != records:
            raise Failed("the posts did not arrive once and in order")
        return figures


class Compressed(PostedReadings):
    title, far_settings = "compressed", "[store]\ncompress = yes\n"


class Metered(PostedReadings):
    title, common_settings = "metered", METERED
    warm_seconds = 60  # leaves one period, with its renewal


class MeteredCompressed(Metered, Compressed):
    title = "metered, compressed"


class SourcedStream(Mirror):
    # The writer reads nothing, so it answers the server's pings in advance.
    title, folder, template = "NATS", f"store{SHOP}", f"PUB readings {SIZE}\r\n{{}}\r\nPONG\r\n"
    warm_seconds, started = 60, (OFFICE, SHOP)

    def api(self, host: int) -> JetStream:
        return JetStream(self.directory, PORT, self.given.yards, self.hosts.address(host))

    def start(self) -> None:
        super().start()
        self.api(SHOP).request("STREAM.CREATE.b", name="b", storage="file", subjects=["readings"])

    def collect(self) -> None:
        # A source that finds no route to its stream would pause for seconds.
        self.wait(lambda: f"$JS.host{SHOP}.API" in self.routes(OFFICE), "the leaf's link")
        self.api(OFFICE).request("STREAM.CREATE.all", name="all", storage="file", sources=[
            {"name": "b", "external": {"api": f"$JS.host{SHOP}.API"}}])

    def prepare_writer(self) -> list:
        self.collect()
        return [*self.hosts.prefix(SHOP), "bash", "-c",
                f'exec >/dev/tcp/{self.hosts.address(SHOP)}/{PORT}; echo "$0"; exec cat',
                f"CONNECT {json.dumps({'verbose': False})}\r"]

    def arrived(self) -> int:
        return self.api(OFFICE).request("STREAM.INFO.all")["state"]["messages"]

    def send_backlog(self, count: int, record: Callable[[int], str] = reading) -> Figures:
        self.api(SHOP).publish(PORT, [("readings", record(i)) for i in range(count)])
        leaf = self.processes.pop()
        leaf.terminate()
        leaf.wait()
        self.wait(lambda: f"$JS.host{SHOP}.API" not in self.routes(OFFICE), "the leaf's end")
        (self.directory / f"{SHOP}.log").unlink()  # it says that the server is ready
        with timed(lambda: self.hosts.line_bytes(SHOP)) as figures:
            self.start_server(SHOP)
            self.collect()
            self.wait(lambda: self.arrived() == count, "each record, once")
        return figures


DAILY = PostedReadings, Metered, MeteredCompressed
# By system, pause and figure.
DAILY_BARS = {(PostedReadings, 1, "line"): Bar("value", "<=", 65, 55),
              (PostedReadings, 1, "disk"): Bar("value", "<=", 2000, 1200)}
BACKLOG_BARS = dict.fromkeys((PostedReadings, Compressed), Bar("ratio", "<=", 1.1, 0.8))


def daily_cost(system: type, pause: int, given: Namespace) -> Figures:
    """Returns megabytes a day."""
    def counters_after(first: int, end: int) -> Figures:
        begin = time.monotonic() - first
        for second in range(first + pause, end + 1, pause):
            os.write(pipe.fileno(), system.template.format(reading(second)).encode())
            time.sleep(max(0, begin + second - time.monotonic()))
            if second % FLUSH_SECONDS == 0:
                written()
        cluster.wait(lambda: cluster.arrived() == end // pause, "each record, once")
        return {"line": hosts.line_bytes(cluster.far), "disk": written()}

    warm, total = (1, QUICK_SECONDS) if given.quick else (system.warm_seconds, RUN_SECONDS)
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory, \
            loop_device(Path(directory, system.folder)) as written, \
            namespaces.Hosts(FAR + 1) as hosts, \
            closing(system(Path(directory), hosts, given)) as cluster:
        hosts.delay_line(cluster.far, ROUND_TRIP_MS / 2, 0)
        cluster.start()
        with cluster.spawn(cluster.prepare_writer(), stdin=subprocess.PIPE).stdin as pipe:
            before, after = counters_after(0, warm), counters_after(warm, total)
    return {name: (after[name] - before[name]) / (total - warm) * 86400 / 1e6 for name in after}


def obstacle(*devices: str) -> str | None:
    if not all(os.access(device, os.W_OK) for device in devices):
        return f"needs root and {', '.join(devices)}"
    return namespaces.why_not()


def beside_nats(title: str) -> str:
    return f"{title} / NATS{'' if NATS_SERVER else ' (not run)'}"


def posts(given: Namespace) -> tuple[list[Row], dict]:
    """Returns the rows, and their figures. Bytes vary little and need no free core, so all
    networks run once, side by side."""
    def row(system: type, pause: int, name: str) -> Row:
        return Row("posts", beside_nats(f"a post every {pause} s, {system.title}: {name}"),
                   "MB/day", None, bar=DAILY_BARS.get((system, pause, name)),
                   values=[costs[system, pause][name]],
                   references=[costs[SourcedStream, pause][name]] if NATS_SERVER else [])

    if reason := obstacle("/dev/net/tun", "/dev/loop-control"):
        return [Row("posts", "posts", "", None, note=reason)], {}
    pauses = PAUSES[:1] if given.quick else PAUSES
    systems = [*DAILY, SourcedStream] if NATS_SERVER else DAILY
    cases = [(system, pause) for system in systems for pause in pauses]
    with ThreadPoolExecutor(len(cases)) as pool:
        costs = dict(zip(cases, pool.map(lambda case: daily_cost(*case, given), cases)))
    rows = [row(system, pause, "line") for system in DAILY for pause in pauses]
    rows += [row(PostedReadings, pause, "disk") for pause in pauses]
    return rows, {f"{system.title}, {pause} s": cost for (system, pause), cost in costs.items()}


def backlog(given: Namespace) -> tuple[list[Row], dict]:
    """Returns the rows, and the figures of all rounds."""
    if reason := obstacle("/dev/net/tun"):
        return [Row("post-backlog", "waiting posts", "", None, note=reason)], {}
    count = BACKLOG // long_line.QUICK_DIVISOR if given.quick else BACKLOG
    systems = [*BACKLOG_BARS, SourcedStream] if NATS_SERVER else [*BACKLOG_BARS]
    results: dict[str, list[Figures]] = {system.title: [] for system in systems}
    for system in systems * given.rounds:
        results[system.title].append(long_line.measure(system, system.send_backlog, count, given))
    return [Row("post-backlog", beside_nats(f"{count:,} waiting posts, {system.title}"), unit, None,
                bar=bar if unit == "s" and NATS_SERVER else None,
                values=[one[unit] for one in results[system.title]],
                references=[one[unit] for one in results.get(SourcedStream.title, [])])
            for system, bar in BACKLOG_BARS.items() for unit in ("s", "MB")], results
