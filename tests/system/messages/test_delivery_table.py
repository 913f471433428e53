"""Every kind of consumer gets the same messages and the same gaps, at every pace."""

from collections import namedtuple
from itertools import product

import pytest
from consumers import NO_CLIENTS, Consumer
from net import SLOW, wait_until

Cell = namedtuple("Cell", "kind source ordered pace")
READ_BYTES = {"fast": 1 << 20, "slow": 8192, "stalled": 0}  # every 20 ms
KINDS = ["stdout", "hook"] + ["library"] * (SLOW == 1)  # Python cannot load a sanitized library
CELLS = [cell for cell in map(Cell._make, product(KINDS, ["member", "daemon"], [False, True],
                                                  READ_BYTES))
         if not (cell.kind == "hook" and cell.ordered)]
LIVE, EVICTED, HISTORY = "192.0.2.1:1", "192.0.2.1:2", "192.0.2.1:3"
MESSAGES = [(LIVE, seq, str(seq)) for seq in [1, *range(6, 46)]]
LOST = [(LIVE, 2), (LIVE, 3), (LIVE, 4), (LIVE, 5), (EVICTED, 3), (EVICTED, 4)]
HOUR_MS = 3_600_000


def start(net, cell):
    settings = {"gossip.max_output": "128K", "gossip.max_data": "16K",
                **(NO_CLIENTS if cell.source == "member" else {})}
    if cell.kind == "stdout":
        return Consumer(net).stdout(*["--ordered"] * cell.ordered, settings=settings)
    if cell.kind == "library":
        return Consumer(net).library({**settings, "ordered": cell.ordered})
    return Consumer(net).hook(*["--receive"] * (cell.source == "member"))


def send(link, seqs):
    """Forty of these overflow a pipe and the queue behind it."""
    for seq in seqs:
        link.send("Message", origin=LIVE, incarnation=1, seq=seq, time=0, data=f"{seq:<12000}")


def read_at_pace(consumers):
    """Returns whether the daemon's reading clients have everything. The others may depend on a
    stalled neighbor."""
    counts = {cell: c.read(READ_BYTES[cell.pace]) for cell, c in consumers.items()}
    return all(count >= len(MESSAGES + LOST) for cell, count in counts.items()
               if is_client(cell) and cell.pace != "stalled")


def is_client(cell):
    return cell.source == "daemon" and cell.kind != "hook"


@pytest.mark.sanitize
def test_all_consumers_get_the_same_messages_and_gaps(net, seed):
    daemon = net.peer(wait=True, settings={"overlay.max_links": 15})
    link = net.fake().link(daemon.address, 30 * SLOW, ages=True)
    send(link, [1])
    consumers = {cell: start(net, cell) for cell in CELLS}
    for consumer in consumers.values():
        consumer.wait(1)
    assert daemon.status()["clients"] == sum(map(is_client, CELLS))

    link.send("Have", ranges=[], ages=[[HISTORY, 1, 9, 9, HOUR_MS],
                                       [EVICTED, 1, 4, 2, HOUR_MS, 4, 0],
                                       [LIVE, 1, 5, 5, 0]])
    send(link, [seq ^ 1 for seq in range(6, 46)] + [6, 45])  # swapped pairs, and two copies
    wait_until(lambda: read_at_pace(consumers), what="stalled consumers delay no client")
    wait_until(lambda: min(c.read() for c in consumers.values()) >= len(MESSAGES + LOST))

    send(link, [46])  # anything surplus would precede it
    for cell, consumer in consumers.items():
        consumer.wait(len(MESSAGES + LOST) + 1)
        messages = consumer.messages if cell.ordered else sorted(consumer.messages)
        assert (messages, sorted(consumer.lost)) == ([*MESSAGES, (LIVE, 46, "46")], LOST), cell
