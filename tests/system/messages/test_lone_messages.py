"""Lone messages, which are sent before their commit and read by the thread that waits for them;
and the shortcuts for a flood."""

import ctypes.util
import errno
import re
import select
import shutil
import signal
import time
from pathlib import Path
from subprocess import PIPE

import client
import pytest
from journal_host import bulk, numbered, pair, single
from local_helpers import Raw
from local_host import KEY
from lone_messages import EARLIER, LonePublisher, LoneReader, Scene, start_program
from net import SLOW, holds, ms, wait_until
from timers import PATIENT, SlowClock

COPY, DEFERRED = 1, 2
uses_library = pytest.mark.usefixtures("seedpeer")


# --- a crash before the commit


@uses_library
def test_a_message_that_only_an_absent_neighbor_has_is_not_repeated(net):
    scene = Scene(net)
    scene.crash(reaches_neighbor=True)
    scene.host.up()
    assert scene.publisher.flush() == "ok"
    scene.host.expect([*EARLIER, "lone"])
    scene.revive_neighbor()
    assert scene.finish() == [["lone"], ["lone"]]


@uses_library
@pytest.mark.parametrize("sign,data,options", [
    pytest.param("no", "lone", {}, id="plain", marks=pytest.mark.slow),
    pytest.param("no", b"\0\xff\n", {"topic": "a.b", "ttl": 600}, id="all-fields"),
    pytest.param("yes", b"\0\xff\n", {"topic": "a.b", "ttl": 600}, id="signed")])
def test_a_message_that_reached_nobody_is_restored_unchanged(net, sign, data, options):
    scene = Scene(net, security__sign=sign)
    original = scene.crash(False, data, **options)
    assert ("origin_key" in original) == (sign == "yes")
    assert ("ttl_ms" in original) == ("topic" in original) == bool(options)
    scene.publisher.send("later")
    scene.revive_neighbor()
    scene.host.up()
    assert scene.finish() == [[original["data"], "later"]] * 2
    assert scene.far.events()[len(EARLIER)]["id"] == original["id"]  # a hash of all fields


@uses_library
def test_a_client_that_does_not_return_leaves_no_hole(net):
    """The message after the lost one cannot have been deferred, so its client repeats it."""
    scene = Scene(net)
    lost = scene.crash(reaches_neighbor=False)
    scene.publisher.process.kill()
    guest = Guest(scene.host.up(), copies=True)
    guest.message("for the journal's id", 0)
    journal = guest.hear()["journal"]
    run, seq = (lost["origin"], lost["incarnation"]), lost["seq"] + 1
    guest.message("next", COPY, *run, seq)
    guest.say({"type": "Have", "ranges": [[*run, seq, seq]], "journal": journal})
    while (receipt := guest.hear())["ranges"][0][1] != lost["incarnation"]:
        pass
    guest.close()
    assert receipt["state"] == "dropped"


@uses_library
def test_an_acknowledged_copy_survives_a_power_loss(net):
    scene = restart_without_the_copy(net)
    with scene.host.power_loss_after():
        scene.publisher.process.send_signal(signal.SIGCONT)
        assert scene.publisher.flush() == "ok"
        scene.publisher.process.kill()
    scene.host.up().expect([*EARLIER, "lone"])


@uses_library
@pytest.mark.parametrize("keeper", ["journal", "neighbor"])
def test_a_hook_waits_until_a_crash_cannot_lose_its_message(net, keeper):
    ran = net.directory / "ran"
    scene = Scene(net, hooks__message=f"touch {ran}", hooks__message_topic="command")
    scene.other.process.send_signal(signal.SIGSTOP)
    with scene.host.disk("stall"):
        scene.defer(topic="command")
        holds(lambda: not ran.exists(), 0.4)
        if keeper == "neighbor":
            scene.revive_neighbor()
            wait_until(ran.exists)
    wait_until(ran.exists)
    scene.revive_neighbor()


@uses_library
def test_a_hook_runs_if_neither_disk_nor_neighbor_can_take_its_message(net):
    ran = net.directory / "ran"
    scene = Scene(net, hooks__message=f"touch {ran}", hooks__message_topic="command")
    scene.other.process.send_signal(signal.SIGSTOP)
    with scene.host.disk("errno", errno.EIO):
        scene.defer(topic="command")
        holds(lambda: not ran.exists(), 0.2)
        scene.other.process.kill()
        wait_until(ran.exists)
    scene.revive_neighbor()


def restart_without_the_copy(net):
    """The publisher is frozen, so the test can break the disk before the copy arrives."""
    scene = Scene(net)
    scene.crash(reaches_neighbor=False)
    scene.publisher.process.send_signal(signal.SIGSTOP)
    scene.host.up().expect(EARLIER)
    return scene


@uses_library
def test_a_copy_is_acknowledged_once_it_is_committed(net):
    scene = restart_without_the_copy(net)
    with scene.host.disk("stall"):
        scene.publisher.process.send_signal(signal.SIGCONT)
        scene.host.wait_status(store_messages=3)
        assert scene.publisher.flush(0.6) == "ETIMEDOUT"
    assert scene.publisher.flush() == "ok"
    scene.publisher.process.kill()
    scene.host.process.kill()
    scene.host.up().expect([*EARLIER, "lone"])


@uses_library
@pytest.mark.slow
def test_with_a_failed_journal_a_copy_is_acknowledged_once_a_neighbor_has_it(net):
    scene = restart_without_the_copy(net)
    with scene.host.disk("errno", errno.ENOSPC):
        scene.publisher.process.send_signal(signal.SIGCONT)
        scene.host.wait_status(store_messages=3, journal_up=0)
        assert scene.publisher.flush(1) == "ETIMEDOUT"
        scene.revive_neighbor()
        assert scene.publisher.flush() == "ok"
        scene.publisher.process.kill()
        scene.host.process.kill()
    assert "lone" in scene.other.texts()


@uses_library
@pytest.mark.parametrize("reaches_neighbor", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_after_a_wiped_journal_flush_reports_the_doubt(net, reaches_neighbor):
    scene = Scene(net)
    scene.crash(reaches_neighbor)
    shutil.rmtree(scene.host.journal.parent)
    if not reaches_neighbor:
        scene.revive_neighbor()
    scene.host.up()
    assert scene.publisher.flush() == "ECONNRESET"
    scene.revive_neighbor()
    assert scene.finish() == [["lone"], ["lone"] * reaches_neighbor]


@uses_library
@pytest.mark.slow
def test_after_a_wiped_journal_a_neighbor_confirms_the_message(net):
    scene = Scene(net)
    scene.crash(reaches_neighbor=True)
    shutil.rmtree(scene.host.journal.parent)
    scene.revive_neighbor()
    scene.host.up()
    assert scene.publisher.flush() == "ok"
    assert scene.finish() == [["lone"], ["lone"]]


# --- a client that writes the frames itself


class Guest(Raw):
    def __init__(self, host, **follow):
        super().__init__(host.net, host.process, host.socket.parent, max_data=100, **follow)
        assert self.verdict == "accepted"

    def message(self, data, flags, origin="0.0.0.0:1", incarnation=1, seq=1):
        self.say(client.message("Message", origin=origin, incarnation=incarnation, seq=seq,
                                time=int(time.time() * 1000), data=data), flags)

    def publish(self, data, flags=0, **identity):
        """Waits until the message is numbered, and then for an acknowledgement."""
        self.message(data, flags, **identity)
        for state in "numbered", "taken":
            while self.hear()["state"] != state:
                pass


def run_of(machine):
    return dict(zip(("origin", "incarnation"), client.identity(machine.listen)))


@pytest.mark.sanitize
def test_a_copy_must_continue_a_run_of_this_machine(net):
    host, other, _ = pair(net)
    other.send(["theirs"])
    host.send(["ours"])
    ours = run_of(host)
    host.expect(["theirs", "ours"])
    host.restart()
    guest = Guest(host, copies=True)
    guest.message("another machine", COPY, **run_of(other), seq=2)
    guest.message("an unknown run", COPY, origin=host.listen, incarnation=1, seq=1)
    guest.message("an absurd seq", COPY, **ours, seq=10**12)
    guest.message("a changed text", COPY, **ours, seq=1)
    guest.message("valid", COPY, **ours, seq=2)
    guest.publish("last")
    guest.close()
    for machine in host, other:
        machine.expect(["theirs", "ours", "valid", "last"])


@pytest.mark.sanitize
def test_the_flags_of_a_client_without_copies_are_ignored(net):
    host, other, _ = pair(net)
    host.send(["first"])
    guest, ours = Guest(host), run_of(host)
    for flags in COPY, DEFERRED, COPY | DEFERRED:
        guest.publish(f"flags {flags}", flags, **ours, seq=100)
    guest.close()
    other.wait_status(store_messages=4)
    assert [(message["seq"], message["data"]) for message in other.stored()] == [
        (1, "first"), (2, "flags 1"), (3, "flags 2"), (4, "flags 3")]


# --- acknowledgements


@uses_library
def test_flush_does_not_wait_for_the_timers(net):
    """They take at least 40 ms, so repeating the measurement cannot hide them."""
    net.set_key(KEY)
    publisher = LonePublisher(pair(net)[0])
    wait_until(lambda: publisher.call("median_flush_seconds", 5) < 0.02, 60, "a quick flush")


@uses_library
def test_deferred_messages_share_their_requests(net):
    """The daemon's clock stands still, so only the flush ends the deferral."""
    def requests():
        return scene.host.process.synced_log().count(f" out Liveliness {scene.other.listen} ")

    clock = SlowClock(net)
    scene = Scene(net, clock, log__level="debug", **PATIENT)  # or only some requests are logged
    with clock.stopped():
        before = requests()
        for count in range(1, 21):
            scene.defer()
            scene.far.wait_count(len(EARLIER) + count)
            scene.host.process.wait_idle()  # the next one is lone only after this one's receipt
        assert requests() == before
        assert scene.publisher.flush() == "ok"
        assert requests() == before + 1


@uses_library
def test_a_stopping_daemon_acknowledges_deferred_messages(net):
    clock = SlowClock(net)
    scene = Scene(net, clock)
    scene.other.process.send_signal(signal.SIGSTOP)
    with clock.slowed():
        scene.defer()
        scene.host.down()
    assert scene.publisher.flush() == "ok"
    scene.publisher.process.kill()
    scene.host.up().expect([*EARLIER, "lone"])


# --- seedpeer_receive


class Receiver:
    """A daemon, a fake neighbor, and lone_receiver.py with these ways to wait."""

    def __init__(self, net, *ways, interval="1h", timeout="2h"):
        net.set_key(KEY)
        self.host, self.fake = single(net), net.fake()
        self.process = start_program(
            self.host, "lone_receiver", *ways, stdout=PIPE,
            settings={"liveness.interval": interval, "liveness.timeout": timeout})
        self.connect()

    def connect(self):
        self.host.wait_clients(1)
        self.link = self.fake.link(self.host.listen)

    def read(self):
        pipe = self.process.popen.stdout.raw
        return pipe.readline().decode() if select.select([pipe], [], [], client.TIMEOUT)[0] else ""

    def deliver(self, count):
        """Each message waits for the previous one, so none makes up for a missed wake-up."""
        for i in range(count):
            time.sleep(i % 4 / 2000)
            text = f"m{self.fake.seq}"
            self.link.send_bytes(client.frame(self.fake.next_message(text)))
            assert self.read() == f"{text}\n"


@uses_library
@pytest.mark.parametrize("ways", [["-1,poll,1,-1,-1,0,poll,poll,2"], ["-1", "-1,1,poll"]],
                         ids=["one-thread", "two-threads"])
def test_receive_gets_each_message_at_once_even_after_a_restart(net, ways):
    receiver = Receiver(net, *ways)
    receiver.deliver(200)
    receiver.host.restart()
    receiver.connect()
    receiver.deliver(200)


@uses_library
def test_a_waiting_thread_learns_of_a_frozen_daemon(net):
    receiver = Receiver(net, "-1", interval=ms(100), timeout=ms(1000))
    receiver.deliver(20)
    receiver.host.process.send_signal(signal.SIGSTOP)
    assert "the daemon does not answer" in receiver.read()
    receiver.host.process.send_signal(signal.SIGCONT)
    receiver.deliver(20)


@uses_library
def test_a_signal_interrupts_receive(net):
    receiver = Receiver(net, "-1")
    for _ in range(3):
        receiver.deliver(20)
        receiver.process.wait_idle()
        receiver.process.send_signal(signal.SIGUSR1)
        assert receiver.read() == "EINTR\n"


# --- floods


def test_a_flood_is_logged_by_the_batch_after_10000_lines(net):
    count = 60000 if SLOW == 1 else 150000
    host = single(net, log__max_size="100M")
    host.send(numbered("m", count))
    log = host.process.synced_log()
    lines = [int(seq) for seq in re.findall(r" Message .*seq=(\d+) ", log)]
    batches = [range(int(first), int(last) + 1)
               for first, last in re.findall(r" Messages .*seq=(\d+)\.\.(\d+)$", log, re.M)]
    assert lines[:10000] == list(range(1, 10001)) and batches
    assert sorted(lines + [seq for batch in batches for seq in batch]) == list(range(1, count + 1))


def has_fast_aes():
    flags = set(Path("/proc/cpuinfo").read_text().split())
    return {"aes", "pclmulqdq", "avx"} <= flags and (
        ctypes.util.find_library("crypto") == "libcrypto.so.3")


@pytest.mark.sanitize
@pytest.mark.root  # to see the maps of a daemon with a key
def test_libcrypto_takes_over_during_a_large_burst(net):
    def loaded():
        return ["libcrypto" in Path(f"/proc/{machine.process.pid}/maps").read_text()
                for machine in (host, other)]
    net.set_key(KEY)
    host, other, _ = pair(net)
    reader, lines = LoneReader(other), bulk(400)
    other.wait_clients(1)
    host.send(lines[:20])
    reader.wait_count(20)
    assert loaded() == [False, False]
    host.send(lines[20:])
    reader.wait_count(len(lines))
    intact = reader.texts() == lines  # a diff of 24 MB would take minutes
    assert intact
    assert loaded() == [True, True] or not has_fast_aes()
