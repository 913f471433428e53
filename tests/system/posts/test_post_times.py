"""A piped line gets the time at which it arrived."""

import array
import fcntl
import json
import os
import re
import signal
import socket
import termios
import time
from pathlib import Path
from subprocess import PIPE

import procfs
import pytest
from journal_host import bulk, numbered
from machine_helpers import as_input
from net import PEER, freeze, wait_until
from posting_shop import WAIT, PostingShop
from shifted_clock import ShiftedClock

POST = ("post", "log", "--machine=office", *WAIT)


@pytest.fixture
def shop(net):
    return PostingShop(net)


def now_ms():
    return time.time_ns() // 1000000


def unread(pipe):
    count = array.array("i", [0])
    fcntl.ioctl(pipe.popen.stdin, termios.FIONREAD, count)
    return count[0]


def is_watching(pipe):
    return "arrivals" in procfs.thread_names(pipe.pid)


def start_waiting(shop, **how):
    """Returns a `post` that has read the line `first`, and waits for the daemon."""
    pipe = shop.pipeline(*POST, **how)
    pipe.say("first\n")
    wait_until(lambda: is_watching(pipe))
    return pipe


def count_sleeps(pipe):
    """Returns how often the thread that notes arrivals has begun to wait."""
    for task in Path(f"/proc/{pipe.pid}/task").iterdir():
        status = (task / "status").read_text()
        if status.startswith("Name:\tarrivals"):
            return int(re.search(r"^voluntary_ctxt_switches:\s*(\d+)", status, re.M)[1])
    return pytest.fail("nothing watches stdin")


def print_apart(pipe, lines):
    """Writes the lines at once, and waits until `post` has noted them. Returns the times
    before and after that."""
    began = now_ms()
    pipe.say(as_input(lines))
    sleeps = count_sleeps(pipe)
    wait_until(lambda: count_sleeps(pipe) >= sleeps + 3)
    return began, now_ms()


def finish(shop, *pipes):
    """Returns the time of each post by its data, in the order of the queue."""
    for pipe in pipes:
        pipe.popen.stdin.close()
        assert pipe.wait() == 0
    shop.open_office().arrived()
    posts = map(json.loads, (shop.office.directory / "log").read_text().splitlines())
    return {post["data"]: post["time_ms"] for post in posts}


@pytest.mark.sanitize
@pytest.mark.parametrize("outage", ["down", "frozen"])
def test_lines_stay_unread_in_an_outage_and_keep_their_times(shop, outage):
    if outage == "down":
        shop.down()
    else:
        freeze(shop.process.pid)
    pipe, lines = start_waiting(shop), numbered("reading", 6)
    printed = {line: print_apart(pipe, [line]) for line in lines}
    assert unread(pipe) == len(as_input(lines))
    if outage == "down":
        shop.up()
    else:
        shop.process.send_signal(signal.SIGCONT)
    times = finish(shop, pipe)
    assert list(times) == ["first", *lines]
    assert all(began - 2 <= times[line] <= noted + 2 for line, (began, noted) in printed.items())
    assert min(times[line] - printed[line][0] for line in lines[1:]) < 50


@pytest.mark.sanitize
def test_a_list_has_one_time_wherever_it_begins_in_a_call(shop):
    shop.down()
    pipe = start_waiting(shop)
    lists = [numbered(prefix, count) for prefix, count in (("a", 1500), ("b", 1000), ("c", 1500))]
    for lines in lists:
        print_apart(pipe, lines)
    shop.up()
    times = finish(shop, pipe)
    assert [len({times[line] for line in lines}) for lines in lists] == [1, 1, 1]


@pytest.mark.sanitize
def test_no_call_exceeds_its_limits_to_finish_a_list(shop):
    lines = [*numbered("", 9000), *bulk(5, 32768), *bulk(3000, 50, "line")]
    began = now_ms()
    shop.queue(lines)
    ended = now_ms()
    times = finish(shop)
    assert list(times) == lines
    assert [began - 2, *times.values(), ended] == sorted([began - 2, *times.values(), ended])


@pytest.mark.parametrize("kind", ["socket", "pipe"])
def test_no_read_cuts_a_packet_to_fill_a_call(shop, kind):
    if kind == "socket":
        reader, writer = (end.detach() for end in socket.socketpair(type=socket.SOCK_SEQPACKET))
    else:
        reader, writer = os.pipe2(os.O_DIRECT)
    for _ in range(8):
        os.write(writer, b"1\n" * 1024)
    os.close(writer)
    with open(reader, "rb") as packets:
        assert shop.run(*POST, input=None, stdin=packets).returncode == 0
    assert shop.status()["posts_waiting"] == 8192


def test_a_call_begins_after_the_last_post_even_after_a_restart(shop):
    shop.queue(["earlier"])
    shop.restart()
    shop.local_call("post", b"a\nb\nc\n", lines="yes", times="0,2:0,1:1")
    times = finish(shop)
    assert [ms - times["earlier"] for ms in times.values()] == [0, 1, 1, 2]


def test_the_clocks_of_post_may_differ_from_those_of_the_daemon(net, shop):
    clock = ShiftedClock(net.directory)
    clock.set(date=-10**9, uptime=86400)  # as in a time namespace
    began = now_ms()
    # A call from such a clock is dated when it is stored, and later lines cannot precede it.
    with shop.held("post queued") as reached:
        pipe = start_waiting(shop, env=clock.env)
        reached()
        print_apart(pipe, ["second"])
        time.sleep(0.5)
        printed, _ = print_apart(pipe, ["third"])
    times = finish(shop, pipe)
    assert began - 2 <= times["first"] < times["second"] < times["third"] - 400
    assert printed - 2 <= times["third"] <= now_ms()


@pytest.mark.root
def test_a_clock_that_is_set_back_does_not_age_a_line(net, shop):
    behind = "unshare", "--time", "--boottime=-1", "--monotonic=-1"
    if net.run(*behind, "true").returncode != 0:
        pytest.skip("needs a time namespace")
    began = now_ms()
    assert net.run(*behind, *shop.prefix, PEER, *POST, input=b"line\n").returncode == 0
    assert finish(shop)["line"] >= began - 2


def test_the_watch_leaves_the_last_descriptors_to_the_call(shop):
    pipe = shop.start(["prlimit", "--nofile=6", PEER, *POST], "post", stdin=PIPE)
    pipe.say("first\n")
    shop.wait_status(posts_waiting=1)
    pipe.popen.stdin.close()
    assert pipe.wait() == 0
