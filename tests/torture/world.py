"""The network under torture: places for peers and seeds, one process at a time in each, what
it was told to say and what it printed.

The main thread starts and ends processes; a thread of its own reads what peers print and
gives them lines. `mu` guards what they share of a peer, marked (w).
"""

import contextlib
import datetime
import fcntl
import json
import os
import re
import selectors
import signal
import subprocess
import threading
import time
import traceback
from collections import Counter

import procfs
from net import PEER, REPORT, SEED, Patience, Process

PENDING_MAX = 1 << 18  # bytes that wait for a peer that does not read its stdin
TERM_SECONDS = 2.0     # a daemon says "stop" so soon after SIGTERM
HANG_SECONDS = 30
UNSENT = re.compile(r"^peer: \d+ lines? (not published$|unconfirmed: )", re.M)


def text(name, n):
    """The nth line of that publisher; anybody can tell whether it is right."""
    size = 20 + n * 7919 % 180
    if n % 1009 == 0:
        size = 60_000
    elif n % 97 == 0:
        size = 5_000
    return f"{name} {n} " + "abcdefghijklmnopqrstuvwxyz"[n % 26] * size


def is_right(data, seq):
    return data == text(data.split(" ", 1)[0], seq)


class Daemon:
    """One process, of a seed or a peer."""

    def __init__(self, place, process):
        self.place = place
        self.process = process
        self.address = place.address
        self.told = None  # when it was told to end, and how long it may take

    def running(self):
        """Until World.check() has seen its end."""
        return self.process.popen.returncode is None


class Peer(Daemon):
    def __init__(self, place, process, catches_up):
        super().__init__(place, process)
        self.catches_up = catches_up  # it is owed what was said before it came
        self.name = f"{place.number}.{place.generation}"
        self.heard = {}  # (w) run: set of seqs
        self.gaps = []   # (w) what it said nobody has
        self.fed = 0     # (w) lines it was given
        self.pending = bytearray()  # (w)
        self.part = b""
        self.unread_until = 0.0
        os.set_blocking(process.popen.stdout.fileno(), False)
        if place.sends:
            os.set_blocking(process.popen.stdin.fileno(), False)
            with contextlib.suppress(OSError):
                fcntl.fcntl(process.popen.stdin.fileno(), fcntl.F_SETPIPE_SZ, 65536)

    def feed(self, n):
        """n more lines for its stdin; with mu."""
        while n > 0 and len(self.pending) <= PENDING_MAX:
            n, self.fed = n - 1, self.fed + 1
            self.pending += text(self.name, self.fed).encode() + b"\n"

    def push(self):
        """Gives it what its stdin takes; with mu."""
        with contextlib.suppress(BlockingIOError, BrokenPipeError, ValueError):
            while self.pending:
                n = os.write(self.process.popen.stdin.fileno(), self.pending[:65536])
                del self.pending[:n]


class Place:
    def __init__(self, hosts, number, port=0, steady=False, sends=False):
        self.hosts = hosts
        self.number = number  # also of its host
        self.port = port
        self.steady = steady  # whoever is here lives throughout
        self.sends = sends
        self.generation = 0
        self.daemon = None

    @property
    def address(self):
        return f"{self.hosts.address(self.number)}:{self.port}"


class World:
    COUNTS = ()  # further rows of the summary

    def __init__(self, hosts, directory, options, settings):
        self.hosts = hosts
        self.directory = directory
        self.wrap = options.wrap
        self.mu = threading.Lock()
        self.problems = []
        self.counts = Counter()
        self.stop_seconds = []
        self.ids = {}           # (run, seq): id, of every message anybody delivered
        self.steady_heard = {}  # run: seqs that a peer delivered which lives throughout
        self.strangers = set()  # their runs
        self.over = threading.Event()
        self.selector = selectors.DefaultSelector()
        self.rate = 0.0         # lines a second, all publishers together
        n = options.peers
        self.places = [Place(hosts, i, steady=i < n * 2 // 5, sends=i % 2 == 0) for i in range(n)]
        self.seeds = [Place(hosts, n + i, port=5300 + i) for i in range(3)]
        (directory / "config.ini").write_text("[seeds]\n" + "".join(
            f"node{s.number} = {s.address}\n" for s in self.seeds))
        self.set = [word for item in settings.items() for word in ("--set", "=".join(item))]
        self.thread = threading.Thread(target=self.guarded, args=(self._serve,))

    def problem(self, what):
        with self.mu:
            self.problems.append(what)

    def published(self):
        return len(self.ids)

    # --- starting

    def _start(self, place, kind, argv, log, **how):
        logs = f"logs{place.number}"
        process = Process(
            [*self.wrap, *self.hosts.prefix(place.number), *argv, "-c", "config.ini",
             "--log-dir", logs, *self.set], self.directory,
            f"{kind}{place.number}.{place.generation}", **how)
        process.log_path = self.directory / logs / log
        return process

    def prepare(self, judge):
        """Runs once all processes are started, before the first message."""

    def seed_options(self, place):
        return []

    def start_seed(self, place):
        place.generation += 1
        name = f"node{place.number}"
        place.daemon = Daemon(place, self._start(place, "seed", [SEED, name, *self.seed_options(place)],
                                                 f"servers/output_{name}.log"))

    def start_peer(self, place, other_port=False, catches_up=True):
        place.generation += 1
        if other_port or not place.port:
            place.port = self.hosts.free_port(place.number)
        argv = [PEER, "-l", place.address, "--receive", "--json",
                "--set", f"control.directory=run{place.number}"]  # two hosts may have one port
        if place.sends:
            argv += ["--send", "--wait", "86400"]
        if not catches_up:
            argv += ["--set", "gossip.catch_up=no"]
        process = self._start(place, "peer", argv, f"clients/output_{place.port}.log",
                              stdin=subprocess.PIPE if place.sends else subprocess.DEVNULL,
                              stdout=subprocess.PIPE)
        place.daemon = Peer(place, process, catches_up)
        self.selector.register(process.popen.stdout, selectors.EVENT_READ, place.daemon)

    # --- who is there and was not told to leave

    def _live(self, places):
        return [p.daemon for p in places
                if p.daemon and p.daemon.running() and not p.daemon.told]

    def peers(self):
        return self._live(self.places)

    def publishers(self):
        return [p for p in self.peers() if p.place.sends]

    def outputs(self):
        return self.peers()

    def mortal(self):
        return [p for p in self.peers() if not p.place.steady]

    def live_seeds(self):
        return self._live(self.seeds)

    def everybody(self):
        return self.peers() + self.live_seeds()

    # --- reading and saying

    def guarded(self, work):
        """A thread of ours that ends early is a failure of the test, and not a silent one."""
        try:
            work()
        except Exception:
            self.problem("the test itself: " + traceback.format_exc())

    def _serve(self):
        before, owed, turn = time.monotonic(), 0.0, 0
        while not self.over.wait(0.01):
            now = time.monotonic()
            for key, _ in self.selector.select(0):
                if key.data.unread_until <= now:
                    self._read(key.data)
            owed, before = owed + (now - before) * self.rate, now
            publishers = self.publishers()
            with self.mu:
                while owed >= 1:
                    owed, turn = owed - 1, turn + 1
                    if publishers:
                        publishers[turn % len(publishers)].feed(1)
                for p in publishers:
                    p.push()

    def _read(self, peer):
        out = peer.process.popen.stdout
        chunk = os.read(out.fileno(), 1 << 18)
        if not chunk:
            self.selector.unregister(out)
            out.close()
            return
        *lines, peer.part = (peer.part + chunk).split(b"\n")
        with self.mu:
            for line in lines:
                self._on_line(peer, json.loads(line))

    def _on_line(self, peer, line):
        """One object that a peer printed."""
        if line.get("event") == "gap":
            peer.gaps.append(((line["origin"], line["incarnation"]), line["first"], line["last"]))
            return
        run, seq = (line["origin"], line["incarnation"]), line["seq"]
        heard = peer.heard.setdefault(run, set())
        self.counts["delivered"] += 1
        if seq in heard:
            self.counts["delivered twice"] += 1
            self.problems.append(f"{peer.name} at {peer.address} was given {run} {seq} twice")
        heard.add(seq)
        known = self.ids.setdefault((run, seq), line["id"])
        if known != line["id"]:
            self.problems.append(f"{run} {seq} is {known} and, at {peer.name}, {line['id']}")
        elif line["data"][:1].isdigit() and not is_right(line["data"], seq):
            self.problems.append(f"{run} {seq} is not what was said: {line['data'][:60]!r}")
        if peer.place.steady:
            self.steady_heard.setdefault(run, set()).add(seq)

    # --- ending

    def signal(self, daemon, number):
        """To a process of ours that has not been waited for."""
        if daemon.running():
            os.kill(daemon.process.pid, number)

    def kill(self, daemon):
        daemon.process.kill()
        self._look_at_end(daemon)

    def terminate(self, daemon):
        """SIGTERM; check() sees what comes of it. A stopped one goes on with it."""
        daemon.told = time.time(), Patience(TERM_SECONDS), Patience(HANG_SECONDS)
        self.signal(daemon, signal.SIGTERM)
        self.signal(daemon, signal.SIGCONT)

    def check(self):
        """Nobody ends by itself, and everybody who is told to. To be called all the time."""
        for place in self.places + self.seeds:
            daemon = place.daemon
            if not daemon or not daemon.running():
                continue
            process = daemon.process
            if process.popen.poll() is None:
                if daemon.told and daemon.told[2].over():
                    self.problem(f"{process.name} does not end on SIGTERM: {waits(process.pid)}")
                    process.kill()
            elif daemon.told:
                self._look_at_status(daemon)
                self._look_at_end(daemon)
            else:
                self.problem(f"{process.name} ended by itself with {process.popen.returncode}: "
                             f"{process.err()[:8000]}")

    def _look_at_status(self, daemon):
        """How a process ended that was told to: exit status and time."""
        process, (when, patience, _) = daemon.process, daemon.told
        status, err = process.popen.returncode, process.err()
        if status == 1 and daemon.place.sends and UNSENT.search(err):
            self.counts["exit 1, unsent lines told"] += 1
        elif status != 0:
            self.problem(f"{process.name} ended on SIGTERM with {status}: {err[-2000:]}")
        else:
            self.counts["exit 0"] += 1
        took = said_stop(process) - when
        self.stop_seconds.append(took)
        if took > patience.seconds and patience.over():
            self.problem(f"{process.name} took {took:.2f} s to stop on SIGTERM")

    def _look_at_end(self, daemon):
        process = daemon.process
        if REPORT.search(process.err()):
            self.counts["sanitizer reports"] += 1
            self.problem(f"{process.name} has a sanitizer's report:\n{process.err()[:8000]}")
        with self.mu, contextlib.suppress(OSError):
            if process.popen.stdin:
                process.popen.stdin.close()
        for path in (process.err_path, process.out_path):
            path.unlink(missing_ok=True)

    def close(self):
        self.over.set()
        if self.thread.ident:
            self.thread.join()
        for place in self.places + self.seeds:
            if place.daemon and place.daemon.running():
                place.daemon.process.kill()


def said_stop(process):
    """When the last line of its log was written: all that comes after "stop" is the end of
    the process, in which a sanitizer looks for leaks."""
    with contextlib.suppress(ValueError, IndexError):
        stamp = process.log_text().splitlines()[-1].split()[0]
        return datetime.datetime.fromisoformat(stamp.replace("Z", "+00:00")).timestamp()
    return time.time()


def waits(pid):
    """Where each thread of a process hangs."""
    return ", ".join(f"{name.strip()}: {procfs.read(pid, f'task/{tid}/wchan')}"
                     for tid, name in procfs.threads(pid, "comm").items())
