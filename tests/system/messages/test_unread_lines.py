"""receive --since-last warns if the reader of its pipe ends with lines left in it."""

import os
import select
import signal

import pytest
from journal_host import bulk, single
from net import wait_until

RESUME = "--since-last", "--set", "peer.state_dir=marks"
WARNING = "ended with unread lines"


def piped(net, *options):
    """Returns a `receive` that has printed a line, and the pipe that holds it."""
    till = single(net)
    till.send(["job"])
    reader, writer = os.pipe()
    receive = till.pipeline("receive", *options, stdout=writer)
    os.close(writer)
    wait_until(lambda: select.select([reader], [], [], 0)[0], what="the line is printed")
    return receive, open(reader, "rb", buffering=0)


@pytest.mark.parametrize("options, reads, warnings",
                         [(RESUME, False, 1), (RESUME, True, 0), ((), False, 0)],
                         ids=["unread", "read", "no checkpoint"])
def test_the_reader_ends_first(net, options, reads, warnings):
    receive, pipe = piped(net, *options)
    with pipe:
        assert not reads or pipe.readline() == b"job\n"
    assert (receive.wait(), receive.err().count(WARNING)) == (0, warnings)


def test_both_are_stopped(net):
    receive, pipe = piped(net, *RESUME)
    receive.send_signal(signal.SIGSTOP)  # so that it meets all three events at once
    pipe.close()
    os.kill(receive.pid, signal.SIGINT)
    os.kill(receive.pid, signal.SIGTERM)
    receive.send_signal(signal.SIGCONT)
    assert (receive.wait(), receive.err().count(WARNING)) == (0, 1)


def test_a_reader_that_outlives_the_stop_causes_no_warning(net):
    receive, pipe = piped(net, *RESUME)
    with pipe:
        assert (receive.ends(), receive.err()) == (0, "")
        assert pipe.read() == b"job\n"


def test_a_second_signal_still_kills_a_receive_whose_pipe_is_full(net):
    def is_full():
        return not select.select([], [writer], [], 0)[1]
    till = single(net)
    till.send(bulk(3))
    reader, writer = os.pipe()
    with open(reader, "rb"), open(writer, "wb"):
        receive = till.pipeline("receive", *RESUME, stdout=writer, expect=None)
        wait_until(is_full)
        receive.send_signal(signal.SIGSTOP)  # so that both signals wait for it
        os.kill(receive.pid, signal.SIGINT)
        os.kill(receive.pid, signal.SIGTERM)
        receive.send_signal(signal.SIGCONT)
        assert receive.wait() == -signal.SIGTERM
