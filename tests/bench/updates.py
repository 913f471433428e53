"""The rows of `--only updates`: the bytes of a first release and of updates, beside `rsync -cz`.

One machine gets a folder over a line of 8 Mbit/s down and 512 kbit/s up. All bytes on that line
count, in both directions and with headers. rsync uses an ssh connection that is already open.
"""

import contextlib
import random
import shutil
import subprocess
import tempfile
from functools import partial
from pathlib import Path

from deployment import Deploy
from distribution import LIMIT_SECONDS, Rsync, has_rsync, namespaces
from network import Failed
from rows import Bar, Row


class FolderRsync(Rsync):
    def start(self):
        super().start()
        self.spawn([*self.hosts.prefix(0), "ssh", "-NMF", "client", "-S", "master",
                    self.hosts.address(1)])
        self.wait((self.directory / "master").exists, "ssh")

    def push(self):
        return [*self.hosts.prefix(0), "rsync", "-rlpcz", "--delete", "-e",
                "ssh -F client -S master", "source/",
                f"{self.hosts.address(1)}:{self.directory}/files1/app"]


def generate(root, files):
    """Returns two releases of text: one gains a line, and the other a fifth of its size."""
    chance = random.Random(1)

    def text(lines):
        return "".join(f"<li>article {chance.randrange(10**6):06} is in stock today</li>\n"
                       for _ in range(lines))

    old = {f"{i:03}.html": text(1200) for i in range(files)}
    changes = {"one line": {"001.html": text(1) + old["001.html"]},
               "insertion": {"001a.html": text(1200 * files // 5)}}
    for release, changed in changes.items():
        for version, pages in ("old", old), ("new", old | changed):
            (root / release / version).mkdir(parents=True)
            for name, page in pages.items():
                (root / release / version / name).write_text(page)
    return [root / release for release in changes]


def copy(cluster, folder, line):
    shutil.rmtree(cluster.directory / "source", ignore_errors=True)
    shutil.copytree(folder, cluster.directory / "source", symlinks=True)
    if line:
        (cluster.directory / "source/line").write_text(line)


def push(cluster, folder, line=""):
    """Deploys the folder, compares the result with it, and returns the bytes on the line."""
    copy(cluster, folder, line)
    before = cluster.hosts.line_bytes(1)
    if cluster.spawn(cluster.push()).wait(LIMIT_SECONDS) != 0:
        raise Failed(cluster.errors.read_text()[-1000:])
    used = cluster.hosts.line_bytes(1) - before
    subprocess.run(["diff", "-qr", "source", "files1/app"], cwd=cluster.directory, check=True)
    return used


def catch_up(cluster):
    """Starts our machine, and returns the bytes on its line until it has the source."""
    def is_done():
        same = subprocess.run(["diff", "-qr", "source", "files1/app"], cwd=cluster.directory,
                              capture_output=True).returncode == 0
        return same and cluster.status(1).get("neighbors") == 2 and subprocess.run(
            cluster.command(0, "get", "seedpeer.deploy.agent.host1"), cwd=cluster.directory,
            capture_output=True).stdout not in (b"", agent.encode())

    agent = cluster.output(cluster.command(0, "get", "seedpeer.deploy.agent.host1"))
    before = cluster.hosts.line_bytes(1)
    cluster.start_daemon(1)
    cluster.wait(is_done, "the release", pause=0.2)
    return cluster.hosts.line_bytes(1) - before


def missed(cluster, folder):
    """Returns the bytes for a machine that has missed the folder, and two more lines after it.
    Our servers restart meanwhile, so that they have only what they have stored. Like rsync's
    login, a start with nothing to fetch does not count."""
    if not isinstance(cluster, Deploy):
        return push(cluster, folder, "2")
    cluster.stop_daemon(1)
    login = catch_up(cluster)
    cluster.stop_daemon(1)
    for line in "", "1", "2":
        copy(cluster, folder, line)
        cluster.output([word for word in cluster.push() if word != "--all"])
    for i in 0, 2:
        cluster.stop_daemon(i)
        cluster.start_daemon(i)
        cluster.wait_linked(i, 1)
    total = catch_up(cluster)
    print(f"a start takes {login} bytes, and {total} after the releases")
    return total - login


@contextlib.contextmanager
def started(system, count):
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory, \
            namespaces.Hosts(count) as hosts, \
            contextlib.closing(system(Path(directory), hosts)) as cluster:
        for i in range(hosts.n):
            Path(directory, f"files{i}").mkdir(0o755)
        hosts.limit_line(1, "8mbit", "512kbit", queue=64000)
        cluster.start()
        yield cluster


def measure(system, release):
    size = sum(path.stat().st_size for path in release.glob("old/**/*") if path.is_file())
    with started(system, 2) as cluster:
        figures = {"first release": 100 * push(cluster, release / "old") / size,
                   "update": push(cluster, release / "new") / 1000}
    with started(system, 3) as cluster:  # a release needs a machine that is on
        push(cluster, release / "old")
        return figures | {"three missed releases": missed(cluster, release / "new") / 1000}


def updates(given):
    """Returns the rows, and their figures. Bytes vary little, so there is one round."""
    if obstacle := namespaces.why_not():
        return [Row("updates", "updates", "kB", None, note=obstacle)], {}
    systems = {"ours": partial(Deploy, programs=given.bin)}
    if has_rsync():
        systems["rsync"] = FolderRsync
    with tempfile.TemporaryDirectory() as root:
        results = [{"name": release.name,
                    **{name: measure(one, release) for name, one in systems.items()}}
                   for release in given.release or generate(Path(root), 5 if given.quick else 200)]

    def row(result, figure, unit, bar):
        rsync = [result["rsync"][figure]] if "rsync" in result else []
        return Row("updates", f"{result['name']}: {figure} / rsync{'' if rsync else ' (not run)'}",
                   unit, None, bar=bar if rsync else None, values=[result["ours"][figure]],
                   references=rsync)

    kinds = [("first release", "% of size", Bar("ratio", "<=", 1.25, 1)),
             ("update", "kB", Bar("ratio", "<=", 2, 0.5)),
             ("three missed releases", "kB", Bar("ratio", "<=", 2, 0.5))]
    return [row(result, *kind) for result in results for kind in kinds], results
