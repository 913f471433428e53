"""C and Python post files, and wait for the collector's confirmation."""

import asyncio
import base64
import concurrent.futures
import errno
import json
import os
import signal
import sys
import tempfile
import time
from subprocess import PIPE

import pytest
from build_helpers import program
from file_posts import CONFIRM, MB, hashes, sha256, shop_and_office
from net import BIN, wait_until
from post_batches import collected
from procfs import thread_names

SETTINGS = {"receive": False, "wait": "60s"}
OUTBOX = "/state/outbox/"


@pytest.fixture
def site(net, seedpeer, monkeypatch):
    """Yields a peer in the shop, the shop and the office."""
    shop, office = shop_and_office(net, shims=True)
    monkeypatch.chdir(shop.directory)
    with seedpeer.Peer(SETTINGS) as peer:
        yield peer, shop, office


@pytest.fixture
def background():
    """background(function, ...) returns the future of a call on another thread."""
    pool = concurrent.futures.ThreadPoolExecutor()
    yield pool.submit
    pool.shutdown(wait=False)


@pytest.fixture
def socket_path():
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        yield f"{folder}/handler.sock"


def source(shop, name, data):
    (shop.directory / name).write_bytes(data)
    return shop.directory / name


def failure_after_queuing(post, *arguments):
    """Returns the error of a post that waits briefly for its confirmation. On a busy machine, the
    timeout must grow until it suffices for queuing."""
    for timeout in 1, 4, 16, 60:
        with pytest.raises(OSError) as failure:
            post(*arguments, machine="office", confirm=True, timeout=timeout)
        if failure.value.errno not in (errno.EAGAIN, errno.ETIMEDOUT):
            break
    return failure.value


@pytest.mark.sanitize
def test_a_c_program_posts_and_gets_confirmations(net):
    shop, office = shop_and_office(net)
    office.reload(**{"queries__post/log": f"file:{office.directory}/log"})
    data = os.urandom(300_000)
    source(shop, "a.db", data)
    done = net.run(*shop.prefix, program("posts"), timeout=90)
    assert (done.returncode, done.stderr.decode()) == (0, "")
    assert office.arrived() == hashes({"a.db": data})
    assert shop.queues()["nowhere/"] == 1


def test_a_file_that_only_the_program_can_see_arrives_across_a_kill(site, background):
    (peer, shop, office), data, reports = site, os.urandom(3 * MB), []
    folder = os.open(source(shop, "a", data).parent, os.O_RDONLY)
    with shop.fault("hold.write", OUTBOX, MB) as reached:
        call = background(peer.post_file, "reports", f"/proc/self/fd/{folder}/a", machine="office",
                          confirm=True, progress=lambda *report: reports.append(report))
        reached()
        os.close(folder)
        (shop.directory / "a").unlink()
        wait_until(lambda: any(stage == "copying" and 0 < done < total == 3 * MB
                               for stage, done, total in reports))
        shop.process.kill()
    shop.up()
    call.result(60)
    assert office.arrived() == hashes({"a": data})
    assert reports[-1] == ("transferring", 3 * MB, 3 * MB)


def test_each_failure_says_whether_the_file_is_queued(site, background, seedpeer):
    peer, shop, office = site
    office.down()
    with shop.fault("hold.write", OUTBOX, MB) as reached:
        call = background(peer.post_file, "reports", source(shop, "busy", bytes(3 * MB)),
                          machine="office")
        reached()
        os.truncate("busy", 4 * MB)
    assert call.exception(60).errno == errno.EBUSY
    with pytest.raises(TypeError):
        peer.post_file("reports", 0, machine="office")
    peer.post_file("reports", source(shop, "skipped", b"1"), machine="office")
    late = failure_after_queuing(peer.post_file, "reports", source(shop, "late", b"2"))
    assert isinstance(late, seedpeer.Unconfirmed) and isinstance(late, TimeoutError)
    assert shop.queues() == {"reports/": 2}
    reports = []
    call = background(peer.post_file, "reports", "skipped", machine="office", confirm=True,
                      progress=lambda stage, *_: reports.append(stage))
    wait_until(lambda: "transferring" in reports)
    assert shop.change("skip reports/ office") == 0
    office.up()
    assert call.exception(60).errno == errno.EREMOTEIO
    shop.wait_status(posts_waiting=0)
    assert office.arrived() == hashes({"late": b"2"})
    shop.down()
    with pytest.raises(BlockingIOError, match="not queued: "):
        peer.post_file("reports", "late", machine="office", timeout=0.1)


def test_ctrl_c_ends_a_call_whose_daemon_hangs_and_queues_nothing(site):
    _, shop, office = site
    source(shop, "half", bytes(3 * MB))
    code = ("import seedpeer, sys\n"
            "with seedpeer.Peer({'receive': False}) as peer:\n"
            "    try:\n"
            "        peer.post_file('reports', 'half', machine='office', timeout=3600)\n"
            "    except KeyboardInterrupt:\n"
            "        print('interrupted', flush=True)\n"
            "        sys.stdin.read()\n")
    with shop.fault("hold.write", OUTBOX, MB) as reached:
        poster = shop.start([sys.executable, "-Bc", code], "poster", stdin=PIPE,
                            env={"PYTHONPATH": str(BIN / "lib")})
        reached()
        poster.send_signal(signal.SIGINT)
        wait_until(lambda: poster.lines() == [b"interrupted"])
        wait_until(lambda: "task" not in thread_names(poster.pid))
    shop.post("next", b"x", *CONFIRM)
    assert office.arrived() == hashes({"next": b"x"})
    poster.popen.stdin.close()
    assert (poster.wait(), poster.err()) == (0, "")


def test_posts_are_queued_while_earlier_ones_await_their_confirmation(site, seedpeer):
    async def main():
        async with await seedpeer.AsyncPeer.open(SETTINGS) as other:
            posts = [asyncio.create_task(other.post("readings", n, machine="office", confirm=True))
                     for n in numbers]
            await asyncio.sleep(0)
            await other.post("readings", "last", machine="office")
            assert not any(post.done() for post in posts)
            office.up()
            await asyncio.gather(*posts)

    (peer, _, office), numbers = site, list(map(str, range(20)))
    office.down()
    office.set(**{"queries__post/readings": "tee -a readings"})
    asyncio.run(main())
    assert isinstance(failure_after_queuing(peer.post, "nowhere", "x"), seedpeer.Unconfirmed)
    peer.post("readings", "confirmed", machine="office", confirm=True)
    assert collected(office) == [*numbers, "last", "confirmed"]


def test_the_largest_post_travels_between_programs(site, seedpeer, background, socket_path):
    """Binary data makes the longest line."""
    (peer, _, office), data = site, os.urandom(16 << 20)
    office.reload(**{"queries__post/readings": f"unix:{socket_path}"})
    with pytest.raises(OSError, match="16 MiB") as refusal:
        peer.post("readings", data + b"x", machine="office")
    assert refusal.value.errno == errno.EMSGSIZE
    with seedpeer.Peer({**SETTINGS, "control.directory": office.directory / "run"},
                       config=office.directory / "config.ini") as handler:
        handler.serve("post/readings")
        peer.post("readings", data, machine="office")
        call = background(peer.post, "readings", "small", machine="office", confirm=True)
        large = handler.receive(60)
        assert sha256(base64.b64decode(json.loads(large.data)["data"])) == sha256(data)
        assert large.reply()
        small = handler.receive(60)
        assert json.loads(small.data)["data"] == "small" and not call.done()
        small.reply()
        call.result(60)


def test_a_post_gets_a_millisecond_more_for_each_kib(site):
    peer, shop, _ = site
    shop.down()
    began = time.monotonic()
    with pytest.raises(BlockingIOError):
        peer.post("readings", bytes(2000 << 10), machine="office", timeout=0.001)
    assert time.monotonic() - began > 1.8
