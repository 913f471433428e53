"""The rows of `--only posts`: what it costs a distant machine to report 256 bytes a second.

The networks are those of long_line.py. The reference is a NATS leaf node with a stream, which a
stream of the hub sources over TLS; it does not sync each record. The line counts both directions,
with headers and idle traffic. The machine's state is on a loop device, so this needs root.
"""

import json
import os
import subprocess
import tempfile
import time
from argparse import Namespace
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

from clusters import NATS_SERVER, JetStream
from distant_calls import OFFICE, ROUND_TRIP_MS, SHOP
from distribution import PORT, namespaces
from durable import SIZE
from long_line import FAR, Figures, Mirror, Ours
from rows import Bar, Row
from wear import loop_device

FLUSH_SECONDS = 30  # as Linux writes back unsynced data
MEASURED_SECONDS, QUICK_SECONDS = 120, 2
BARS = {"line": Bar("value", "<=", 115, 80), "disk": Bar("value", "<=", 2000, 1200)}


class Posts(Ours):
    folder, template = f"host{FAR}", "{}\n"
    warm_seconds = 420  # a new daemon rotates its links, and logs every ping

    def configure(self, i: int) -> None:
        super().configure(i)
        if i == 0:
            with (self.directory / "host0.ini").open("a") as file:
                file.write(f"[queries]\npost/readings = file:{self.directory}/readings\n")

    def prepare_writer(self) -> list:
        (self.directory / "readings").touch()
        self.join()
        return self.command(FAR, "post", "readings", "--machine", "host0")

    def arrived(self) -> int:
        return (self.directory / "readings").read_bytes().count(b"\n")


class Source(Mirror):
    # The writer reads nothing, so it answers the server's pings in advance.
    folder, template = f"store{SHOP}", f"PUB readings {SIZE}\r\n{{}}\r\nPONG\r\n"
    warm_seconds, started = 30, (OFFICE, SHOP)

    def api(self, host: int) -> JetStream:
        return JetStream(self.directory, PORT, self.given.yards, self.hosts.address(host))

    def prepare_writer(self) -> list:
        self.api(SHOP).request("STREAM.CREATE.b", name="b", storage="file", subjects=["readings"])
        self.wait(lambda: f"$JS.host{OFFICE}.API" in self.routes(), "the leaf's link")
        self.api(OFFICE).request("STREAM.CREATE.all", name="all", storage="file", sources=[
            {"name": "b", "external": {"api": f"$JS.host{SHOP}.API"}}])
        return [*self.hosts.prefix(SHOP), "bash", "-c",
                f'exec >/dev/tcp/{self.hosts.address(SHOP)}/{PORT}; echo "$0"; exec cat',
                f"CONNECT {json.dumps({'verbose': False})}\r"]

    def arrived(self) -> int:
        return self.api(OFFICE).request("STREAM.INFO.all")["state"]["messages"]


def report(pipe: int, template: str, seconds: int, flush: Callable[[], int]) -> None:
    begin = time.monotonic()
    for second in range(1, seconds + 1):
        os.write(pipe, template.format(os.urandom(SIZE // 2).hex()).encode())
        time.sleep(max(0, begin + second - time.monotonic()))
        if second % FLUSH_SECONDS == 0:
            flush()


def measure(system: type, given: Namespace) -> Figures:
    """Returns megabytes a day."""
    def counters_after(count: int) -> Figures:
        cluster.wait(lambda: cluster.arrived() == count, "each record, once")
        return {"line": hosts.line_bytes(cluster.far), "disk": written()}

    warm, seconds = (1, QUICK_SECONDS) if given.quick else (system.warm_seconds, MEASURED_SECONDS)
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory, \
            loop_device(Path(directory, system.folder)) as written, \
            namespaces.Hosts(FAR + 1) as hosts, \
            closing(system(Path(directory), hosts, given)) as cluster:
        hosts.delay_line(cluster.far, ROUND_TRIP_MS / 2, 0)
        cluster.start()
        with cluster.spawn(cluster.prepare_writer(), stdin=subprocess.PIPE).stdin as pipe:
            report(pipe.fileno(), system.template, warm, written)
            before = counters_after(warm)
            report(pipe.fileno(), system.template, seconds, written)
            after = counters_after(warm + seconds)
    return {name: (after[name] - before[name]) / seconds * 86400 / 1e6 for name in BARS}


def posts(given: Namespace) -> tuple[list[Row], dict]:
    """Returns the rows, and their figures. These vary little, so there is one round."""
    obstacle = namespaces.why_not()
    if not all(os.access(device, os.W_OK) for device in ("/dev/net/tun", "/dev/loop-control")):
        obstacle = "needs root, /dev/net/tun and a loop device"
    if obstacle:
        return [Row("posts", "posts", "", None, note=obstacle)], {}
    ours = measure(Posts, given)
    nats = measure(Source, given) if NATS_SERVER else {}
    rows = [Row("posts", f"posts: the sender's {name} / NATS{'' if nats else ' (not run)'}",
                "MB/day", None, bar=bar, values=[ours[name]],
                references=[nats[name]] if nats else []) for name, bar in BARS.items()]
    return rows, {"ours": ours, "nats": nats}
