"""receive --since-last gives a pipe one line at a time, and counts it once it has been read."""

import os
import select
import signal

import pytest
from journal_host import bulk, single
from net import passed, wait_until

RESUME = "--since-last", "--set", "peer.state_dir=marks"
JOBS = ["a", "b", "c"]


def await_line(pipe):
    wait_until(lambda: select.select([pipe], [], [], 0)[0], what="a line is printed")


def piped(till, *options, **how):
    """Returns a `receive` that has printed a line, and the pipe that holds it."""
    reader, writer = os.pipe()
    receive = till.pipeline("receive", *options, stdout=writer, **how)
    os.close(writer)
    await_line(reader)
    return receive, open(reader, "rb", buffering=0)


def next_run(till, count):
    return till.run("receive", *RESUME, "--count", str(count)).stdout.decode().split()


def signal_twice(process):
    process.send_signal(signal.SIGSTOP)  # so that both signals wait for it
    os.kill(process.pid, signal.SIGINT)
    os.kill(process.pid, signal.SIGTERM)
    process.send_signal(signal.SIGCONT)


@pytest.fixture
def till(net):
    host = single(net)
    host.send(JOBS)
    return host


def test_the_next_run_gets_what_an_ended_reader_has_left(till):
    receive, pipe = piped(till, *RESUME)
    with pipe:
        assert pipe.read(100) == b"a\n"
        await_line(pipe)
    assert (receive.wait(), receive.err()) == (0, "")
    assert next_run(till, 2) == ["b", "c"]


def test_a_reader_that_outlives_a_repeated_signal_gets_no_line_twice(till):
    receive, pipe = piped(till, *RESUME)
    with pipe:
        signal_twice(receive)
        assert (receive.wait(), receive.err(), pipe.read()) == (0, "", b"")
    assert next_run(till, 3) == JOBS


def test_a_second_signal_kills_a_receive_without_a_checkpoint(till):
    till.send(bulk(3))
    receive, pipe = piped(till, expect=None)
    with pipe:
        signal_twice(receive)
        assert receive.wait() == -signal.SIGTERM


def test_the_wait_does_not_end_while_the_reader_is_busy(till):
    receive, pipe = piped(till, *RESUME, "--wait", "1")
    with pipe:
        assert pipe.read(100) == b"a\n"
        wait_until(passed(2))
        assert pipe.read() == b"b\nc\n"
    assert receive.wait() == 0


@pytest.mark.slow
@pytest.mark.parametrize("end", [("--wait", "1"), ("--count", "3")], ids=["wait", "count"])
def test_a_program_may_read_after_the_end(till, end):
    receive, pipe = piped(till, *RESUME, *end)
    with pipe:
        assert (receive.wait(60), pipe.read()) == (0, b"a\nb\nc\n")
    till.send(["d"])
    assert next_run(till, 1) == ["d"]
