"""A stop signal reaches `post` or `send` while the writer of its pipe waits for the daemon."""

import select
import signal

import procfs
import pytest
from journal_host import bulk
from machine_helpers import as_input
from net import passed, wait_until
from posting_shop import PostingShop

POST = ["post", "log", "--machine=office"]
BATCH = bulk(100, 1000)  # more than a pipe holds, but less than a call and a pipe together


@pytest.fixture
def shop(net):
    return PostingShop(net).open_office()


def fill_pipe(shop, command, writer):
    """Starts the writer, and waits until the pipe to the command is full."""
    with command.popen.stdin as pipe:
        shop.start(writer, "writer", stdout=pipe, expect=None)
        wait_until(lambda: command.can_stop() and not select.select([], [pipe], [], 0)[1])


def signal_when_blocked(shop, command, writer):
    fill_pipe(shop, command, writer)
    command.send_signal(signal.SIGTERM)


def await_call(post):
    """The thread `arrivals` watches stdin for as long as a call to the daemon lasts."""
    wait_until(lambda: "arrivals" in procfs.thread_names(post.pid))


def test_a_signal_during_a_wait_for_the_daemon_loses_no_line(shop):
    (shop.directory / "batch").write_bytes(as_input(BATCH))
    shop.queue(["earlier"])  # after the signal, the daemon then has no queue to create
    shop.down()
    with shop.held("before the control socket") as reached:
        shop.up(wait=False)
        post = shop.pipeline(*POST)
        post.say("first\n")
        await_call(post)
        reached()
        signal_when_blocked(shop, post, ["cat", "batch"])
        wait_until(passed(2))
    assert post.wait() == 0
    assert shop.arrived() == ["earlier", "first", *BATCH]


def test_a_wait_for_the_daemon_after_a_signal_loses_no_line(shop):
    (shop.directory / "batch").write_bytes(as_input(BATCH))
    post = shop.pipeline(*POST)
    with shop.held("post queued") as reached:  # one long call does not make waits usual
        post.say("earlier\n")
        reached()
        wait_until(passed(2))
    wait_until(lambda: "arrivals" not in procfs.thread_names(post.pid))
    with shop.held("post queued") as reached:
        post.send_signal(signal.SIGSTOP)
        post.say("first\n")
        post.send_signal(signal.SIGTERM)
        post.send_signal(signal.SIGCONT)
        reached()
        fill_pipe(shop, post, ["cat", "batch"])
        wait_until(passed(2))
    assert post.wait() == 0
    assert shop.arrived() == ["earlier", "first", *BATCH]


def test_an_endless_writer_does_not_prevent_the_stop(shop):
    post = shop.pipeline(*POST)
    signal_when_blocked(shop, post, ["yes", "x" * 999])
    assert post.wait() == 0


def test_a_daemon_that_is_always_slow_gets_the_calls_of_5_s_and_the_rest_of_the_pipe(net):
    shop = PostingShop(net, faulty_disk=True)
    shop.queue(["earlier"])
    with shop.disk("slow", 800):
        post = shop.pipeline(*POST)
        for count in 2, 3:
            post.say("line\n")
            shop.wait_status(posts_waiting=count)
        with shop.held("post queued") as reached:
            post.say("line\n")
            reached()
            signal_when_blocked(shop, post, ["yes", "x" * 32767])
        assert post.wait(60) == 0
    calls = 5000 // 800 + 1
    assert shop.status()["posts_waiting"] <= 4 + 4 * calls + 2  # a call has 128 KiB, a pipe 64


def test_send_reports_the_lines_that_a_frozen_daemon_kept_it_from_reading(shop):
    (shop.directory / "batch").write_bytes(as_input(bulk(40000, 1000)))
    send = shop.pipeline("send", expect=None)
    send.say("first\n")
    shop.wait_status(store_messages=1)
    shop.process.send_signal(signal.SIGSTOP)
    signal_when_blocked(shop, send, ["cat", "batch"])
    status = send.wait(60)
    shop.process.send_signal(signal.SIGCONT)
    assert status != 0 and "not published" in send.err()


@pytest.mark.parametrize("command, counter", [(POST, "posts_waiting"),
                                              (["send"], "store_messages")], ids=["post", "send"])
def test_a_writer_has_seconds_to_flush_and_its_first_lines_do_not_wait(net, command, counter):
    shop = PostingShop(net)
    reader = shop.pipeline(*command)
    reader.say("first\n")
    shop.wait_status(**{counter: 1})
    reader.send_signal(signal.SIGTERM)
    reader.say("second\n")
    wait_until(passed(1.5))
    shop.wait_status(**{counter: 2})
    reader.say("last\n")
    reader.popen.stdin.close()
    assert reader.wait() == 0
    shop.wait_status(**{counter: 3})
