"""The rows of `--only long-line`: bulk jobs for a machine that is 150 ms away, at 40 Mbit/s.

It is behind NAT, and the network has three servers. The references are an rsync daemon without
encryption, and a NATS leaf node that mirrors a stream over TLS. Each time includes starting and
connecting the distant program, except for the import, the backlog, our posted file, and our folder,
which is timed from its upload until it is installed. Every job has a new network.

Messages and values are JSON, because NATS compresses its link. Files are random, like pictures.
"""

import json
import os
import random
import shutil
import subprocess
import tempfile
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from typing import NamedTuple

from clusters import NATS_SERVER, Cluster, JetStream
from distant_calls import OFFICE, ROUND_TRIP_MS, SHOP, Leaf
from distribution import LIMIT_SECONDS, PORT, Upload, namespaces
from network import Failed
from rows import Row

FAR = 3  # our distant machine; the servers come before it
FILE_BYTES, PICTURE_BYTES, DATA_BYTES = 20_000, 200_000, 100
QUICK_DIVISOR = 50
Figures = dict[str, float]  # by unit


class Bottleneck(NamedTuple):
    mbit: int  # in each direction
    queue_ms: int  # a packet that would wait longer is dropped
    round_trip_ms: int = ROUND_TRIP_MS


LONG = Bottleneck(40, ROUND_TRIP_MS)


@contextmanager
def timed(line_bytes: Callable[[], int] | None = None) -> Iterator[Figures]:
    """Measures the seconds of a block and, if it is given a line's counter, the megabytes."""
    figures: Figures = {}
    before, begin = line_bytes() if line_bytes else 0, time.monotonic()
    yield figures
    figures["s"] = time.monotonic() - begin
    if line_bytes:
        figures["MB"] = (line_bytes() - before) / 1e6


def texts(count: int) -> list[str]:
    """Returns a till's sales of 500 articles, each as JSON of DATA_BYTES. They never vary."""
    chance = random.Random(1)
    names = ["".join(chance.choices("aaeeiioulmnrstbdgk", k=9)) for _ in range(500)]

    def sale(second: int) -> str:
        article = chance.randrange(len(names))
        return (f'{{"id":"{chance.getrandbits(32):08x}","time":{1_800_000_000 + second},'
                f'"till":{chance.randint(1, 4)},"sku":{4_000_000 + 37 * article},'
                f'"name":"{names[article]}","count":{chance.randint(1, 4)},'
                f'"price":{chance.uniform(1, 9.99):.2f}}}')

    return list(map(sale, range(count)))


def make_files(folder: Path, count: int, size: int = FILE_BYTES) -> list[Path]:
    folder.mkdir()
    for i in range(count):
        (folder / f"file{i}").write_bytes(os.urandom(size))
    return list(folder.iterdir())


def run(cluster: Cluster, argv: list, text: str = "") -> bytes:
    done = subprocess.run(argv, cwd=cluster.directory, input=text.encode(), capture_output=True,
                          timeout=LIMIT_SECONDS, check=False)
    if done.returncode != 0:
        raise Failed(f"{argv}: {done.stderr[-1000:]!r}")
    return done.stdout


class Ours(Upload):
    far = FAR
    handler = common_settings = far_settings = ""

    def __init__(self, directory: Path, hosts: namespaces.Hosts, given: Namespace) -> None:
        prefixes = [*map(hosts.prefix, range(FAR)), hosts.add_behind(FAR)]
        super().__init__(directory, Namespace(n=FAR, address=hosts.address,
                                              prefix=prefixes.__getitem__), given.bin)
        self.network = hosts

    def address(self, i: int) -> str:
        return "0.0.0.0"

    def configure(self, i: int) -> None:
        super().configure(i)
        own = {0: f"[queries]\n{self.handler.format(self.directory)}\n", FAR: self.far_settings}
        with (self.directory / f"host{i}.ini").open("a") as file:
            file.write(self.common_settings + own.get(i, ""))

    def line_bytes(self) -> int:
        return self.network.line_bytes(FAR)

    def peer(self, i: int, *words: str | Path, text: str = "") -> bytes:
        return run(self, self.command(i, *words), text)

    def await_figure(self, field: str, least: int, *machines: int) -> None:
        for i in machines:
            self.wait(lambda i=i: self.status(i).get(field, -1) >= least, f"{field} of host {i}")

    def await_files(self, i: int, count: int) -> None:
        self.await_figure("files_received_bytes", count * FILE_BYTES, i)
        self.wait(lambda: self.status(i)["files_missing"] == 0, f"the files of host {i}")

    def join(self) -> None:
        self.start_daemon(FAR)
        self.await_figure("machines", FAR + 1, 0, FAR)

    def visit(self) -> None:
        """Makes the distant machine a member that is off."""
        self.join()
        self.stop_daemon(FAR)

    def records(self, count: int, owned: bool) -> str:
        prefix = "key"
        if owned:
            secret = self.directory / "host0/state/owner.key"
            secret.touch(0o600)
            secret.write_bytes(self.peer(0, "genkey"))
            prefix = self.peer(0, "to", "owner").decode().strip()
        return "".join(json.dumps({"key": f"{prefix}.{i}", "data": data}) + "\n"
                       for i, data in enumerate(texts(count)))

    def fetch(self, field: str, count: int) -> Figures:
        self.await_figure(field, count, *self.servers)
        with timed(self.line_bytes) as figures:
            self.start_daemon(FAR)
            self.await_figure(field, count, FAR)
        return figures

    def files(self, count: int) -> Figures:
        self.visit()
        paths = make_files(self.directory / "source", count)
        for path in paths:
            self.peer(0, "upload", path, path.name)
        for i in self.servers[1:]:
            self.await_files(i, count)
        with timed() as figures:
            self.start_daemon(FAR)
            self.await_files(FAR, count)
        if any(self.peer(FAR, "download", path.name, "-") != path.read_bytes() for path in paths):
            raise Failed("a copy differs")
        return figures

    def folder(self, count: int) -> Figures:
        self.join()
        source, copy = self.directory / "source", self.directory / "copy"
        make_files(source, count, PICTURE_BYTES)
        copy.mkdir()
        with timed() as figures:
            self.peer(0, "upload", "--mirror", source, "site", "--confirm", "--all")
            self.peer(FAR, "download", "--mirror", "site", copy)
        run(self, ["diff", "-r", source, copy / "current"])
        return figures

    def messages(self, count: int) -> Figures:
        self.visit()
        self.peer(0, "send", text="\n".join(texts(count)))
        return self.fetch("store_messages", count)

    def values(self, count: int, owned: bool = False) -> Figures:
        self.peer(0, "put", "--json", text=self.records(count, owned))
        return self.fetch("values", count)

    def confirmed_import(self, count: int) -> Figures:
        self.join()
        records = self.records(count, owned=True)
        with timed() as figures:
            self.peer(0, "put", "--json", "--confirm", "--all", "--wait", "300", text=records)
        return figures

    def backlog(self, count: int) -> Figures:
        self.visit()
        self.network.cut([FAR], verdict="reject with tcp reset")
        self.start_daemon(FAR)
        self.wait_linked(FAR, 0)
        self.peer(FAR, "send", text="\n".join(texts(count)))
        _, before = self.network.line_counters(FAR)
        self.network.heal()
        self.wait_linked(FAR, 1)
        with timed() as figures:
            self.await_figure("store_messages", count, *self.servers)
        return {**figures, "MB": (self.network.line_counters(FAR)[1] - before) / 1e6}


class PostedFile(Ours):
    handler = "post/reports = folder:{}/reports"

    def post(self, megabytes: int) -> Figures:
        path, = make_files(self.directory / "source", 1, megabytes * 10**6)
        (self.directory / "reports").mkdir()
        self.join()
        with timed(self.line_bytes) as figures:
            self.peer(FAR, "post", "reports", "--file", path, "--machine", "host0", "--confirm")
        run(self, ["diff", "-r", "source", f"reports/host{FAR}"])
        return figures


class FarRsync(Cluster):
    far, title = SHOP, "rsync"

    def __init__(self, directory: Path, hosts: namespaces.Hosts, _: Namespace) -> None:
        super().__init__(directory, PORT)
        self.hosts = hosts

    def start(self) -> None:
        log = self.directory / "log"
        self.directory.chmod(0o755)  # the daemon reads as another user
        (self.directory / "config").write_text(
            f"log file = {log}\nreverse lookup = false\n[source]\npath = {self.directory}/source\n"
            f"[reports]\npath = {self.directory}/reports\nread only = false\nuid = 0\ngid = 0\n")
        self.spawn([*self.hosts.prefix(OFFICE), "rsync", "--config=config", "--daemon",
                    "--no-detach"])
        self.wait(lambda: log.exists() and "listening" in log.read_text(), "rsync")

    def fetch(self, count: int, size: int = FILE_BYTES) -> Figures:
        make_files(self.directory / "source", count, size)
        with timed() as figures:
            run(self, [*self.hosts.prefix(SHOP), "rsync", "-r", "--fsync",
                       f"rsync://{self.hosts.address(OFFICE)}/source/", "copy"])
        run(self, ["diff", "-r", "source", "copy"])
        return figures

    def push(self, megabytes: int) -> Figures:
        path, = make_files(self.directory / "source", 1, megabytes * 10**6)
        (self.directory / "reports").mkdir()
        with timed(partial(self.hosts.line_bytes, SHOP)) as figures:
            run(self, [*self.hosts.prefix(SHOP), "rsync", "--fsync", path,
                       f"rsync://{self.hosts.address(OFFICE)}/reports/"])
        run(self, ["diff", "-r", "source", "reports"])
        return figures


class Mirror(Leaf):
    far, title = SHOP, "NATS mirror"
    started = (OFFICE,)

    def settings(self, host: int) -> dict:
        address = self.hosts.address(host)
        return {"listen": f"{address}:{PORT}", "http": f"{address}:{PORT + 2}",
                "jetstream": {"domain": f"host{host}", "store_dir": f"store{host}"}}

    def routes(self, host: int) -> str:
        with closing(HTTPConnection(self.hosts.address(host), PORT + 2, timeout=10)) as monitor:
            monitor.request("GET", "/leafz?subs=1")
            return monitor.getresponse().read().decode()

    def fetch(self, count: int, keyed: bool = False) -> Figures:
        hub, leaf = (JetStream(self.directory, PORT, self.given.yards, self.hosts.address(host))
                     for host in (OFFICE, SHOP))
        stream = {"name": "b", "storage": "file", "max_msgs_per_subject": 1 if keyed else -1}
        hub.request("STREAM.CREATE.b", subjects=["key.*"], **stream)
        hub.publish(PORT, [(f"key.{i * keyed}", data) for i, data in enumerate(texts(count))])
        api = f"$JS.host{OFFICE}.API"
        with timed(partial(self.hosts.line_bytes, SHOP)) as figures:
            self.start_server(SHOP)
            # A mirror that finds no route to its source would pause for seconds.
            self.wait(lambda: api in self.routes(SHOP), "the leaf's link")
            leaf.request("STREAM.CREATE.b", mirror={"name": "b", "external": {"api": api}},
                         **stream)
            self.wait(lambda: leaf.request("STREAM.INFO.b")["state"]["messages"] == count,
                      "the mirror")
        return figures


# Each job has a count, a title, our network with its load, and the reference with its load.
JOBS = {"files": (100, "small files", Ours, Ours.files, FarRsync, FarRsync.fetch),
        "folder": (200, "pictures in a folder", Ours, Ours.folder, FarRsync,
                   partial(FarRsync.fetch, size=PICTURE_BYTES)),
        "post": (50, "MB in a posted file", PostedFile, PostedFile.post, FarRsync, FarRsync.push),
        "messages": (100_000, "missed messages", Ours, Ours.messages, Mirror, Mirror.fetch),
        "values": (20_000, "values", Ours, Ours.values, Mirror, partial(Mirror.fetch, keyed=True)),
        "owned": (20_000, "owned values", Ours, partial(Ours.values, owned=True), None, None),
        "import": (20_000, "owned values, imported and confirmed", Ours, Ours.confirmed_import,
                   None, None),
        "queued": (50_000, "queued messages, up the line", Ours, Ours.backlog, None, None)}


def measure(system: type, load: Callable[..., Figures], count: int, given: Namespace,
            line: Bottleneck = LONG) -> Figures:
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory, \
            namespaces.Hosts(FAR + 1) as hosts, \
            closing(system(Path(directory), hosts, given)) as cluster:
        rate = f"{line.mbit}mbit"
        hosts.limit_line(cluster.far, rate, rate, queue=line.mbit * 125 * line.queue_ms)
        hosts.delay_line(cluster.far, line.round_trip_ms / 2, 0)
        cluster.start()
        return load(cluster, count)


def long_line(name: str, given: Namespace) -> tuple[list[Row], dict]:
    """Returns the rows of one job, and the figures of all rounds."""
    size, job, system, load, other, other_load = JOBS[name]
    count = size // QUICK_DIVISOR if given.quick else size
    title = f"long line: {count:,} {job}"
    obstacle = namespaces.why_not()
    if obstacle or not os.access("/dev/net/tun", os.R_OK | os.W_OK):
        return [Row("long-line", title, "", None, note=obstacle or "needs /dev/net/tun")], {}
    # In a user namespace, rsync cannot switch to its unprivileged user.
    installed = {FarRsync: shutil.which("rsync") and Path("/").owner() == "root",
                 Mirror: NATS_SERVER}
    ours, theirs = [], []
    for _ in range(given.rounds):
        ours.append(measure(system, load, count, given))
        if installed.get(other):
            theirs.append(measure(other, other_load, count, given))
    if other:
        title += f" / {other.title}{'' if theirs else ' (not run)'}"
    return [Row("long-line", title, unit, None, values=[one[unit] for one in ours],
                references=[one[unit] for one in theirs])
            for unit in ours[0]], {"ours": ours, "reference": theirs}


ROWS = {f"long-line-{name}": partial(long_line, name) for name in JOBS}
