"""Posts under random faults, on real file systems. Run by `scripts/soak.sh posts`.

Two senders are behind NAT on a long line, and one of them compresses. Each round of faults begins
while one of their queues sends a backlog, and so has several batches in flight.

SEED=N repeats a plan of faults, but not its timing.
"""

import collections
import contextlib
import itertools
import json
import os
import random
import shutil
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import hosts
import pytest
import real_disk
from journal_host import JournalHost
from local_host import KEY
from net import SLOW, wait_until

pytestmark = pytest.mark.slow
KILLS, POWER_CUTS, CRASHES_IN_A_ROUND = 200, 30, 5
NEAR, FAR = 0, 1  # the hosts at the ends of the long line
ROUND_TRIP_MS, MBIT = 300, 8
BACKLOG = 3500  # over 30 batches
LARGE_STORE = {"gossip__store_bytes": "128M"}  # keeps all backlogs between two restores
SMALL_STORE = {"gossip__store_bytes": "256K", "gossip__max_data": "8K"}
# It stores outside the collector's disk, like a client of a database.
HANDLER = """[ ! -e fail-before ] || exit 1
[ ! -e fail-sometimes ] || [ $(($$ % 3)) != 0 ] || exit 1
while [ -e hang ]; do sleep 0.2; done
cat >>handled
[ ! -e fail-after ]
"""


def read_posts(path, may_be_torn=False):
    *lines, rest = path.read_bytes().split(b"\n")
    assert may_be_torn or not rest
    return list(map(json.loads, lines))


class PostWriter:
    """Posts numbered lines to one queue, and records what each exit status has promised."""

    def __init__(self, host, name, seed):
        self.host, self.name, self.chance = host, name, random.Random(seed)
        self.machine = host.settings["peer.name"]
        self.lacked_room = self.machine == "small"
        self.offered = []
        self.queued, self.confirmed = set(), set()
        self.erased = set()  # from the collector's file, by a restore
        self.statuses = collections.Counter()
        self.turn = threading.Lock()

    def line(self, number):
        """Half of the lines compress as far as a connection allows."""
        size = self.chance.choice([10, 10, 256, 2000])
        filler = self.chance.choice(["." * size, self.chance.randbytes(size // 2).hex()])
        return f"{number} {filler}"[:size]

    def post(self, count, *options):
        numbers = range(len(self.offered), len(self.offered) + count)
        lines = list(map(self.line, numbers))
        self.offered += lines
        confirmed = self.confirmed  # a restore during the call replaces the set
        done = self.host.run("post", self.name, "--machine=office", *options,
                             input="\n".join(lines).encode())
        assert done.returncode in (0, 3, 69), done.stderr
        self.statuses[done.returncode] += 1
        if done.returncode != 69:
            self.queued.update(numbers)
        if done.returncode == 0 and "--confirm" in options:
            confirmed.update(numbers)
        return done.returncode

    def write_until(self, stop):
        while not stop.wait(self.chance.uniform(0, 0.15)):
            with self.turn:
                self.post(self.chance.choice([1, 1, 3, 20]), "--wait=1",
                          *self.chance.choice([[], ["--confirm"]]))

    def waiting(self):
        return self.host.status()["posts_waiting"]

    def start_backlog(self):
        """Returns when the first part is confirmed, which has widened the window."""
        with self.turn:
            assert self.post(BACKLOG, "--wait=60") == 0
        wait_until(lambda: self.waiting() < 0.9 * BACKLOG, 120, "the backlog is under way")

    def first_arrivals(self, posts):
        """Returns its posts by number. A repeat must have the same id, time and data."""
        first = {}
        for post in posts:
            if post["machine"] == self.machine:
                number = int(post["data"].split()[0])
                original = first.setdefault(number, post)
                assert (post["id"], post["time_ms"], post["data"]) == (
                    original["id"], original["time_ms"], self.offered[number])
        return first

    def check(self, posts):
        """Only a restore loses posts, and only of a sender that had no room to keep them."""
        first = self.first_arrivals(posts)
        assert list(first) == sorted(first)
        assert len({post["id"] for post in first.values()}) == len(first)
        missing = (self.queued | self.erased) - first.keys()
        assert missing <= (self.erased if self.lacked_room else set())
        assert [number for before, number in itertools.pairwise([-1, *first])
                if bool(first[number].get("after_gap"))
                == missing.isdisjoint(range(before, number))] == []
        return {"posts": len(first), "behind after_gap": len(missing)}


class PostingFleet:
    def __init__(self, net, network, cleanup, chance):
        def machine(name, far=False, **settings):
            host = real_disk.DiskHost(net, "ext4", cleanup, name=name, peer__name=name, **settings)
            host.prefix[:0] = network.add_behind(FAR) if far else network.prefix(NEAR)
            host.set(peer__listen=f"0.0.0.0:{host.port}")
            return host

        self.net, self.chance, self.counts = net, chance, collections.Counter()
        net.set_key(KEY)
        self.network = network
        with network.inside(NEAR), mock.patch.object(net, "host", network.address(NEAR)):
            self.seed, = net.start_seeds(1)
        self.office = office = machine("office")
        self.distant = [machine("far", far=True, **LARGE_STORE),
                        machine("packed", far=True, store__compress="yes", **LARGE_STORE)]
        self.senders = [machine("shop1"), machine("shop2", store__use_relay="yes"),
                        machine("small", **SMALL_STORE), *self.distant]
        self.files = {"file": office.device.path / "posts", "program": office.directory / "handled"}
        self.backup = office.directory / "backup"
        (office.directory / "handler").write_text(HANDLER)
        office.configure({"queries.post/file": f"file:{self.files['file']}",
                          "queries.post/program": "/bin/sh -e handler"})
        for host in office, *self.senders:
            host.device.sync()
            host.up()
        for host in office, *self.senders:
            host.wait_status(machines=1 + len(self.senders))
        self.writers = [PostWriter(host, name, chance.random())
                        for host in self.senders for name in self.files]

    def in_the_file(self):
        posts = read_posts(self.files["file"], may_be_torn=True)
        return {writer: set(writer.first_arrivals(posts))
                for writer in self.writers if writer.name == "file"}

    def crash(self, kind, busy):
        """Prefers the two ends of the busy writer's backlog."""
        time.sleep(self.chance.uniform(0, 0.8))
        ends = [self.office, self.office, busy.host]
        host = self.chance.choice([host for host in ends * 2 + self.senders
                                   if not host.process.killed])
        assert host.process.running(), host.process.err()
        if host in ends and busy.waiting() > BACKLOG / 10:
            self.counts[f"{kind} within a backlog"] += 1
        host.process.kill()
        if kind == "power cuts":
            host.device.lose_power()
            host.device.power_on()
        if kind == "power cuts" and host is self.office:  # before the senders can fill a hole
            for writer, numbers in self.in_the_file().items():
                assert writer.confirmed <= numbers
        host.up()
        self.counts[f"{kind} of {'the collector' if host is self.office else 'senders'}"] += 1

    def wait_for_progress(self, tasks):
        def all_advanced():
            for task in tasks:
                assert not task.done(), task.result()
            return all(len(writer.confirmed) > count for writer, count in before.items())
        before = {writer: len(writer.confirmed) for writer in self.writers}
        wait_until(all_advanced, 120, "each queue has a post confirmed")

    # --- conditions that last for a round

    @contextlib.contextmanager
    def full_disk(self, host):
        for writer in self.writers:
            writer.lacked_room |= writer.host is host
        host.device.fill()
        yield
        host.device.make_room()

    @contextlib.contextmanager
    def bad_handler(self, how):
        (self.office.directory / how).touch()
        try:
            yield
        finally:
            (self.office.directory / how).unlink()

    @contextlib.contextmanager
    def outage(self):
        self.office.process.kill()
        self.seed.kill()
        yield
        with self.network.inside(NEAR):
            self.seed = self.net.seed(0)
        self.office.up()

    @contextlib.contextmanager
    def bad_line(self, **how):
        self.network.cut([FAR], **how)
        yield
        self.network.heal()

    def drain(self):
        for writer in self.writers:
            with writer.turn:
                assert writer.post(1, "--confirm", f"--wait={120 * SLOW}") == 0

    def back_up(self):
        self.drain()  # or each backup is as old as the last, until senders keep too little
        self.office.down()
        shutil.rmtree(self.backup, ignore_errors=True)
        shutil.copytree(self.office.device.path, self.backup)
        self.office.up()

    @contextlib.contextmanager
    def restore(self):
        self.office.down()
        before = self.in_the_file()
        shutil.rmtree(self.office.state)
        shutil.copytree(self.backup, self.office.device.path, dirs_exist_ok=True)
        self.office.device.sync()
        for writer, numbers in self.in_the_file().items():
            writer.erased |= before[writer] - numbers
            writer.confirmed = set()
        self.office.up()
        yield
        self.back_up()

    def conditions(self):
        while True:
            deck = [("full disks", self.full_disk(self.office)),
                    ("full disks", self.full_disk(self.chance.choice(self.senders[1:-1]))),
                    ("failing handlers", self.bad_handler("fail-before")),
                    ("failing handlers", self.bad_handler("fail-after")),
                    ("failing handlers", self.bad_handler("fail-sometimes")),
                    ("lost answers", self.bad_line(way=hosts.TO)),
                    ("resets", self.bad_line(verdict="reject with tcp reset")),
                    ("hung handlers", self.bad_handler("hang")),
                    ("outages", self.outage()), ("restores", self.restore()),
                    *[("rounds with only crashes", contextlib.nullcontext())] * 2]
            yield from self.chance.sample(deck, len(deck))

    def suffer(self, tasks):
        crashes = ["kills"] * KILLS + ["power cuts"] * POWER_CUTS
        self.chance.shuffle(crashes)
        self.wait_for_progress(tasks)
        self.back_up()
        distant = itertools.cycle(writer for writer in self.writers if writer.host in self.distant)
        for at, (name, condition), busy in zip(range(0, len(crashes), CRASHES_IN_A_ROUND),
                                               self.conditions(), distant):
            print(f"{time.strftime('%T', time.gmtime())} crash {at}: {name}", flush=True)
            busy.start_backlog()
            with condition:
                for kind in crashes[at:at + CRASHES_IN_A_ROUND]:
                    self.crash(kind, busy)
            self.counts[name] += 1
            self.wait_for_progress(tasks)

    def check(self):
        self.drain()
        posts = {name: read_posts(path) for name, path in self.files.items()}
        for name, lines in posts.items():
            self.counts[f"repeats in the {name}"] = len(lines) - len({post["id"] for post in lines})
        for writer in self.writers:
            self.counts.update(writer.check(posts[writer.name]))
            self.counts.update({f"status {status}": n for status, n in writer.statuses.items()})
        assert self.counts["kills within a backlog"] >= KILLS / 10
        for host in self.senders:
            host.wait_status(posts_waiting=0)
        for host in self.office, *self.senders:
            assert not list(host.state.glob("*.damaged-*"))


@pytest.fixture
def long_line():
    if reason := hosts.why_not():
        pytest.skip(reason)
    if not os.access("/dev/net/tun", os.R_OK | os.W_OK):
        pytest.skip("needs /dev/net/tun")
    with hosts.Hosts(2) as network:
        network.limit_line(FAR, f"{MBIT}mbit", f"{MBIT}mbit", queue=MBIT * 125 * ROUND_TRIP_MS)
        network.delay_line(FAR, ROUND_TRIP_MS / 2, 0)
        yield network


@pytest.mark.hosts
def test_no_queued_post_is_lost(long_line, net, report):
    if reason := real_disk.enter_namespace() or real_disk.why_not("ext4"):
        pytest.skip(reason)
    signal.alarm(int(3000 * SLOW))  # replaces the time limit of slow tests
    seed, stop = int(os.environ.get("SEED", random.randrange(10**6))), threading.Event()
    print(f"SEED={seed}")
    with contextlib.ExitStack() as cleanup, contextlib.closing(net):
        fleet = PostingFleet(net, long_line, cleanup, random.Random(seed))
        with ThreadPoolExecutor(len(fleet.writers)) as pool:
            tasks = [pool.submit(writer.write_until, stop) for writer in fleet.writers]
            try:
                fleet.suffer(tasks)
            finally:
                stop.set()
        for task in tasks:
            task.result()
        fleet.check()
    report(f"SEED={seed}; " + ", ".join(f"{name}: {n}" for name, n in sorted(fleet.counts.items())))


def test_a_handler_that_hangs_forever_is_ended_after_five_minutes(net, report):
    signal.alarm(int(900 * SLOW))
    net.start_seeds(1)
    office, shop = (JournalHost(net, name, peer__name=name) for name in ("office", "shop"))
    (office.directory / "handler").write_text("mkdir hung && exec sleep 900; cat >>handled\n")
    office.configure({"queries.post/program": "/bin/sh handler"})
    office.up()
    shop.up().wait_status(machines=2)
    writer, began = PostWriter(shop, "program", 0), time.monotonic()
    assert writer.post(100, "--confirm", "--wait=450") == 0
    seconds = time.monotonic() - began
    writer.check(read_posts(office.directory / "handled"))
    report(f"posts got past a hung handler after {seconds:.0f} s")
    assert seconds > 300
