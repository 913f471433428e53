"""Machines that post files, or collect them as `reports` in a folder."""

import contextlib
import hashlib
import json
import os

from fixtures import preloaded
from journal_host import JournalHost
from machine_helpers import gather
from net import SLOW, wait_until
from shifted_clock import ShiftedClock

MB = 1_000_000
WAIT = f"--wait={60 * SLOW:.0f}"
CONFIRM = ("--confirm", WAIT)


def sha256(data):
    return hashlib.sha256(data).hexdigest()


def contents(folder):
    """Returns the hash of each file that matches FOLDER/*/*, where * also matches a dot."""
    return {str(path.relative_to(folder)): sha256(path.read_bytes()) for path in folder.glob("*/*")}


def hashes(files, sender="shop"):
    """Returns what contents() gives after these files have arrived."""
    return {f"{sender}/{name}": sha256(data) for name, data in files.items()}


class ReportHost(JournalHost):
    def __init__(self, net, name, shims=False, **settings):
        """shims: its daemon obeys fault() and `clock`."""
        super().__init__(net, name, **{"peer__name": name, **settings})
        self.state, self.folder = self.journal.parent, self.directory / "in"
        self.folder.mkdir()
        self.clock = None
        self.set(**{"queries__post/reports": f"'folder:{self.folder}'"})
        if shims:
            self.clock = ShiftedClock(self.directory)
            both = [self.clock.env, preloaded("path_shim", self.directory)]
            self.env = {**self.clock.env, "LD_PRELOAD": " ".join(env["LD_PRELOAD"] for env in both)}

    def run(self, *options, **how):
        """A command shares its daemon's clock, on which the deadlines of its calls are."""
        return super().run(*options, env=self.clock and self.clock.env, **how)

    # --- as a sender

    def command(self, name, data, to="reports"):
        """Writes the source, unless `data` is None. Returns the arguments that post it."""
        if data is not None:
            (self.directory / name).write_bytes(data)
        return "post", to, "--machine=office", f"--file={name}"

    def post(self, name, data, *options, to="reports", status=0):
        """Checks the exit status, and returns stderr."""
        done = self.run(*self.command(name, data, to), *(options or [WAIT]))
        assert done.returncode == status, (name, done.stderr)
        return done.stderr.decode()

    def start_post(self, name, data, *options, **how):
        return self.pipeline(*self.command(name, data), *(options or [WAIT]), **how)

    def change(self, words):
        return self.run("to", "posts", *words.split()).returncode

    def queues(self, field="waiting"):
        return {queue["name"]: queue[field] for queue in self.ask("to", "posts")}

    def wait_trouble(self, text, queue="reports/"):
        wait_until(lambda: text in self.queues("trouble").get(queue, ""), 60)

    def copies(self):
        """Returns the size of each file in its outbox, by path."""
        sizes = {}
        for path in self.state.glob("outbox/*/*"):
            with contextlib.suppress(FileNotFoundError):
                sizes[path] = path.stat().st_size
        return sizes

    # --- as a collector

    def arrived(self):
        return contents(self.folder)

    def partials(self):
        return list(self.folder.glob(".partial-*"))

    def losses(self):
        path = self.folder / ".lost"
        return path.read_text().splitlines() if path.exists() else []

    def findings(self):
        """Returns a line "FINDING TEXT" for each finding of doctor."""
        found = map(json.loads, self.run("doctor", "--json").stdout.splitlines())
        return "".join(f"{one['finding']} {one['text']}\n" for one in found)

    # --- faults

    def hits(self):
        return (self.directory / "path.hits").stat().st_size

    @contextlib.contextmanager
    def fault(self, link, text, size=0):
        """See path_shim.c. Yields a function that waits until a call has met the fault."""
        (self.directory / "path.hits").write_bytes(b"")
        os.symlink(f"{size} {text}", self.directory / link)
        try:
            yield lambda: wait_until(self.hits, 60, f"a call meets {link}")
        finally:
            (self.directory / link).unlink()


def shop_and_office(net, shims=False, **settings):
    """The settings are the shop's."""
    net.start_seeds(1)
    return gather(net, ReportHost(net, "shop", shims, **settings), ReportHost(net, "office", shims))
