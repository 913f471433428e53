"""Short-lived publishers: every `peer --send` is a run of its own, and there are thousands."""

import time

import client
import pytest
from net import SLOW, wait_until

RECORDS = 16_384
RUNS = RECORDS + 500
VISITOR = "192.0.2.1:4000"


def visits(first, last):
    """A message of each of these runs, as a neighbor sends them on."""
    frames = []
    for i in range(first, last + 1):
        frames.append(client.frame(client.message(
            "Message", origin=VISITOR, incarnation=i, seq=1, time=0, data=f"{i}"), hops=1))
    return b"".join(frames)


def numbers(peer):
    return [int(line) for line in peer.lines()]


@pytest.mark.slow
def test_thousands_of_short_runs_are_printed_once_and_caught_up_with_quickly(net):
    """One reader runs throughout, and another starts when all messages are in the store."""
    net.start_seeds(1, gossip__max_runs=RECORDS)
    there = net.peer("--receive", wait=True)
    fake = net.fake()
    link = fake.link(there.address, 30 * SLOW)
    link.send_bytes(visits(1, RUNS))
    wait_until(lambda: len(there.lines()) >= RUNS, 60, "all runs are printed")
    # The first runs no longer have records, but their duplicates are still recognized.
    link.send_bytes(visits(1, 1000) + visits(RUNS + 1, RUNS + 1000))
    link.ping(30 * SLOW)
    wait_until(lambda: len(there.lines()) >= RUNS + 1000)
    assert sorted(numbers(there)) == list(range(1, RUNS + 1001))

    begun = time.monotonic()
    late = net.peer("--receive")
    wait_until(lambda: len(late.lines()) >= RECORDS - 500, 60, "what the other one holds")
    print(f"caught up with {len(late.lines())} runs in {time.monotonic() - begun:.1f} s")
    got = numbers(late)  # more may come yet
    assert len(set(got)) == len(got)
