"""When a queue records its handled posts, and what a snapshot of a running sender repeats."""

import contextlib
import errno
import json
import shutil
import signal
import sqlite3
import time

import pytest
from fixtures import preloaded
from journal_host import overwrite
from machine_helpers import gather, machine
from net import freeze, wait_until
from post_batches import collected

QUEUE = "posts,readings,office,queue.db"
CONFIRM = ["--confirm", "--wait=60"]


class Pair:
    """The shop's queue is on a faulty disk, and its uptime can jump."""

    def __init__(self, net, clock):
        net.start_seeds(1)
        self.shop = machine(net, "shop")
        self.office = machine(net, "office", **{"queries__post/readings": "sh handler"})
        self.handle_with("cat >>readings")
        shims = [env["LD_PRELOAD"] for env in (clock.env, preloaded("disk_shim", net.directory))]
        self.shop.env = {**clock.env, "LD_PRELOAD": " ".join(shims), "DISK_SHIM_FILE": QUEUE}
        self.clock, self.skipped = clock, 0
        self.state, self.snapshot = self.shop.journal.parent, self.shop.directory / "snapshot"
        gather(net, self.shop, self.office)

    def handle_with(self, script):
        draft = self.office.directory / "draft"
        draft.write_text(script)
        draft.rename(draft.with_name("handler"))

    def post(self, *lines, options=CONFIRM):
        done = self.shop.run("post", "readings", "--machine=office", *options, env=self.clock.env,
                             input="".join(f"{line}\n" for line in lines).encode())
        assert done.returncode == 0, done.stderr

    def skip(self, seconds):
        """A queue with a connection notices that within a second."""
        self.skipped += seconds
        self.clock(0, uptime=self.skipped)

    def fail_record(self, call):
        with self.shop.disk(call, 1):
            self.skip(90)
            wait_until((self.shop.directory / "disk.failed").exists)

    def take_snapshot(self):
        shutil.rmtree(self.snapshot, ignore_errors=True)
        freeze(self.shop.process.pid)
        shutil.copytree(self.state, self.snapshot)
        self.shop.process.send_signal(signal.SIGCONT)

    def restore(self):
        self.shop.down()
        shutil.rmtree(self.state)
        self.snapshot.rename(self.state)
        self.shop.up()

    def recorded(self):
        self.take_snapshot()
        with contextlib.closing(sqlite3.connect(self.snapshot / QUEUE)) as queue:
            return queue.execute("SELECT handled FROM posts ORDER BY seq DESC").fetchone()[0]

    def queue(self):
        queue = json.loads(self.shop.run("to", "posts", "--json", env=self.clock.env).stdout)
        return queue["waiting"], queue["cause"]


@pytest.fixture
def pair(net, clock):
    return Pair(net, clock)


def test_a_snapshot_of_a_busy_sender_repeats_only_its_latest_posts(pair):
    pair.post("a")
    pair.post("b")
    pair.take_snapshot()
    pair.post("c", "d")
    pair.restore()
    pair.post("e")
    pair.shop.restart()
    pair.post("f")
    assert collected(pair.office) == list("abcdbef")
    assert len(set(collected(pair.office, "id"))) == 6
    assert not any(collected(pair.office, "after_gap"))


def test_a_snapshot_of_an_idle_sender_repeats_nothing(pair):
    pair.post("a", "b")
    pair.skip(86)  # the queue closes its connection, and sleeps for the rest of 90 s
    wait_until(lambda: pair.recorded() == 2, 30)
    pair.take_snapshot()
    pair.post("c")
    pair.restore()
    pair.post("d")
    assert collected(pair.office) == list("abcd")


def test_a_post_a_minute_causes_no_extra_write(pair):
    for number in range(2):
        pair.post("reading")
        pair.skip(60)
        time.sleep(1.5)
        assert pair.recorded() == number


def test_many_handled_posts_are_recorded_at_once(pair):
    pair.post(*range(300))
    wait_until(lambda: pair.recorded() == 300, 10)


@pytest.mark.parametrize("fault", ["write", "sync"])
def test_a_failed_record_is_no_trouble_and_harms_no_later_post(pair, fault):
    pair.post("a")
    with pair.shop.disk("volatile"):
        pair.fail_record(fault)
        assert pair.queue() == (0, "")
        pair.office.down()
        pair.post("b", options=[])
        pair.shop.lose_power()
    pair.office.up()
    pair.shop.up()
    pair.post()
    assert collected(pair.office) == ["a", "b"]
    assert not any(collected(pair.office, "after_gap"))


def test_a_record_whose_sync_failed_is_not_taken_for_damage(pair):
    large = "b" * 8000  # its record takes more pages than the next post
    pair.post("a", large)
    pair.fail_record("sync")
    pair.office.down()
    pair.post("c", options=[])
    pair.shop.process.kill()
    pair.office.up()
    pair.shop.up()
    pair.post("d")
    assert collected(pair.office) == ["a", large, "c", "d"]
    assert not any(collected(pair.office, "after_gap"))


def test_no_post_depends_on_a_log_that_an_earlier_run_may_not_have_synced(pair):
    log = pair.state / f"{QUEUE}-wal"
    pair.post("a", "b")
    synced = log.stat().st_size
    pair.skip(90)
    wait_until(lambda: pair.recorded() == 2, 30)
    pair.shop.process.kill()
    cached = log.read_bytes()[synced:]
    assert cached
    pair.office.down()
    pair.shop.up()
    for line in "cd":
        pair.post(line, options=[])
    pair.shop.process.kill()
    if log.read_bytes()[synced:].startswith(cached):  # a power cut after a failed write-back
        overwrite(log, synced, bytes(len(cached)))
    pair.office.up()
    pair.shop.up()
    pair.post("e")
    assert collected(pair.office) == list("abcde")
    assert not any(collected(pair.office, "after_gap"))


def test_a_failed_record_is_repeated_after_the_hourly_probe(pair):
    pair.post("a")
    pair.fail_record("write")

    def is_recorded():
        pair.skip(3600)
        pair.post()
        return pair.recorded() == 1
    wait_until(is_recorded, 30)


def test_a_restored_collector_gets_posts_from_a_disk_that_has_become_read_only(pair):
    state = pair.office.journal.parent
    pair.office.down()
    shutil.copytree(state, state.with_name("backup"))
    pair.office.up()
    pair.post("a", "b")
    with pair.shop.read_only(), pair.shop.disk("errno", errno.EROFS):
        pair.skip(90)
        time.sleep(1.5)
        assert pair.queue() == (0, "")
        pair.office.down()
        shutil.rmtree(state)
        state.with_name("backup").rename(state)
        pair.office.up()
        pair.skip(3600)
        pair.post()
        wait_until(lambda: collected(pair.office) == list("abab"), 60)


def test_waiting_posts_leave_a_disk_that_hangs(pair):
    pair.handle_with("test ! -e readings && test $(tee batch | wc -l) = 1 && cp batch readings")
    pair.post("a", "b", "c", options=[])
    wait_until(lambda: pair.queue() == (2, "failed"), 60)
    with pair.shop.disk("stall"):
        pair.skip(90)
        time.sleep(1.5)
        pair.handle_with("cat >>readings")
        wait_until(lambda: collected(pair.office) == list("abc"), 60)
