"""Numbered messages under kills, power loss and disk faults. See also soak_senders.py."""

import contextlib
import errno
from concurrent.futures import ThreadPoolExecutor

import pytest
from journal_host import cut_off, pair
from net import wait_until

T = 60


class NumberingTill:
    def __init__(self, host, peer):
        self.host, self.peer = host, peer
        self.log = host.journal.with_name("sender-till.log")

    def sell(self, number, data=None, sender="till", timeout=T, **options):
        return self.peer.publish(data or f"sale {number}", sender=sender, number=number,
                                 timeout=timeout, **options)

    def last(self):
        return self.peer.last_number("till", timeout=T)

    def last_line(self):
        """The state and the number."""
        return " ".join(self.log.read_text().split("\n")[-1].split()[2:4])

    def crash(self, line, number, **options):
        """Sells, while the disk shim kills the daemon at that line of the log."""
        with self.host.disk(line), pytest.raises(TimeoutError):
            self.sell(number, **options)
        self.host.process.kill()
        assert self.last_line() == f"pending {number}"

    @contextlib.contextmanager
    def stuck(self, file, number, data=None):
        """Sells in the background, while the syncs of that file wait."""
        stall = self.log.with_name(f"{file}.stall")
        stall.touch()
        before = self.host.status()["published"]
        with ThreadPoolExecutor() as pool:
            call = pool.submit(self.sell, number, data)
            try:
                wait_until(lambda: self.host.status()["published"] > before)
                yield call
            finally:
                stall.unlink()


@pytest.fixture
def open_till(net, seedpeer, monkeypatch):
    """Returns a till that has published the sale 1, and the other machine."""
    def start(scene, **settings):
        host, other, *_ = scene(net, faulty_disk=True, store__sync="1h", **settings)
        monkeypatch.chdir(host.directory)
        till = NumberingTill(host, peers.enter_context(seedpeer.Peer({"receive": "no"})))
        till.sell(1)
        return till, other
    with contextlib.ExitStack() as peers:
        yield start


def test_a_kill_before_the_commit_leaves_the_number_free(open_till):
    till, other = open_till(pair)
    till.crash("pending", 2)
    till.host.up()
    till.peer.publish("another", timeout=T)
    assert till.last() == 1
    assert not till.sell(2).repeated
    other.expect(["sale 1", "another", "sale 2"])


def test_the_next_start_notes_a_committed_message_as_done(open_till):
    till, _ = open_till(cut_off)
    till.crash("done", 2, ttl=0.001)
    till.host.up()
    assert till.last_line() == "done 2"
    assert till.sell(2).repeated
    assert till.host.status()["published"] == 0


def test_an_acknowledged_message_survives_a_power_loss(open_till):
    till, _ = open_till(cut_off)
    large = "x" * 60000
    with till.host.disk("volatile"):
        assert till.sell(2, large).queued
        till.host.lose_power()
    assert till.last_line() == "pending 2"
    till.host.up()
    assert till.sell(2, large).repeated
    till.host.expect(["sale 1", large])


def lose_blocks(till, number, data):
    """Cuts the power during a sale. That spares a later message, and the row of the sale, but not
    its blocks. Returns False if the data survived in the row, where the daemon puts it after a
    write that took over a second."""
    host = till.host
    host.restart()  # the sale is the first of its run
    with host.disk("volatile"), till.stuck(host.blocks.name, number, data):
        wait_until(lambda: not till.log.with_suffix(".log.undo").exists(), what="the log's sync")
        till.peer.send("later")
        host.wait_status(published=2)
        host.process.kill()
    wal = host.journal.with_name("messages.db-wal")
    wal.with_name("messages.db-wal.undo").unlink()
    assert host.lose_power() > 0
    lost = data[:1000].encode() not in host.journal.read_bytes() + wal.read_bytes()
    host.up()
    return lost


@pytest.mark.parametrize("online", [False, True])
def test_a_message_that_the_journal_knows_but_has_lost_is_repeated(open_till, net, online):
    till, other = open_till(cut_off)
    for letter in "vwxyz":
        last, large = till.last(), letter * 60000
        if lose_blocks(till, last + 1, large):
            break
    else:
        pytest.fail("each sale survived in its row")
    if online:
        net.seed(0)
        other.up()
        till.host.wait_status(neighbors=1)
    assert till.last() == last
    assert not till.sell(last + 1, large).repeated


def test_a_full_or_failing_disk_refuses_until_it_works(open_till):
    till, other = open_till(pair)
    for number, error in (2, errno.ENOSPC), (3, errno.EIO):
        with till.host.disk("errno", error), pytest.raises(BlockingIOError):
            till.sell(number, "refused")
        till.host.wait_status(journal="ok")
        assert not till.sell(number).repeated
    with till.host.disk("sync", 1), pytest.raises(TimeoutError):
        till.sell(4)
    assert till.sell(4).repeated
    other.expect([f"sale {number}" for number in range(1, 5)])


def test_a_damaged_log_never_skips_a_number(open_till):
    till, _ = open_till(pair)
    till.sell(2)
    text = till.log.read_bytes()
    for damaged, last in ((text[:-9], 2), (text + bytes(100), 2),
                          (text.replace(b"done 2", b"done 9"), 2),
                          (text.replace(b" 2 127", b" 9 127"), 1), (bytes(len(text)), 0)):
        till.log.write_bytes(damaged)
        assert till.last() == last
    till.sell(3)
    assert till.last() == 3
    till.log.write_bytes(till.log.read_bytes() + b"\n" * 40000)
    till.sell(4)
    assert " done 3 " in till.log.read_text() and till.log.stat().st_size < 1000


def test_slow_syncs_hold_up_nobody_else(open_till):
    def is_locked():
        with pytest.raises(OSError) as failure:
            till.peer.last_number("till", timeout=0.05)
        return "another call" in str(failure.value)
    till, _ = open_till(pair)
    with till.stuck(till.log.name, 2) as call:
        till.sell(1, sender="other")
        wait_until(is_locked, what="a second call of that sender waits its turn")
        till.peer.publish("plain", timeout=T)
        assert not call.done()
    assert not call.result().repeated
    with till.stuck("messages.db-wal", 3) as call:
        till.peer.publish("plain", timeout=T)
        assert not call.done()
    assert not call.result().repeated
