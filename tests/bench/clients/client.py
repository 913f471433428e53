"""The Python counterpart of client.c, for one topic and without round trips.

usage: client.py Peer|AsyncPeer TOPIC SIZE CONFIG
"""

import asyncio
import random
import struct
import sys

import seedpeer

HEADER = struct.Struct("QQ")  # the message's number, and the total at the end of its burst
API, TOPIC, SIZE, CONFIG = sys.argv[1:]
BODY = random.Random(1).randbytes(int(SIZE) - HEADER.size)
SETTINGS = {"topic": TOPIC} if TOPIC else {"receive": "no"}


def answer(number):
    sys.stdout.write(f"{number}\n")
    sys.stdout.flush()


class Tally:
    def __init__(self):
        self.probed, self.total, self.seen = False, 0, set()

    def add(self, event):
        if not isinstance(event, seedpeer.Message) or event.data[HEADER.size:] != BODY:
            sys.exit(f"lost or damaged: {event}")
        number, goal = HEADER.unpack_from(event.data)
        if goal == 0:
            if not self.probed:
                answer(0)
            self.probed = True
            return
        if number < self.total or number in self.seen:
            sys.exit(f"message {number} is repeated")
        self.seen.add(number)
        if self.total + len(self.seen) == goal:
            self.total, self.seen = goal, set()
            answer(goal)


def outgoing():
    """Yields the messages that the commands on stdin ask for, and None for a flush."""
    total = 0
    for command, count, _ in map(str.split, sys.stdin):
        if command == "burst":
            first, total = total, total + int(count)
            for number in range(first, total):
                yield HEADER.pack(number, total) + BODY
        else:
            yield HEADER.pack(0, 0) + BODY if command == "probe" else None
        answer(0)


def run_blocking(tally):
    with seedpeer.Peer(SETTINGS, config=CONFIG) as peer:
        answer(0)
        if TOPIC:
            for event in peer:
                tally.add(event)
        for data in outgoing():
            if data:
                peer.send(data, topic="0")
            else:
                peer.flush()


async def run_async(tally):
    async with seedpeer.AsyncPeer(SETTINGS, config=CONFIG) as peer:
        answer(0)
        if TOPIC:
            async for event in peer:
                tally.add(event)
        for data in outgoing():
            await (peer.send(data, topic="0") if data else peer.flush())


if API == "Peer":
    run_blocking(Tally())
else:
    asyncio.run(run_async(Tally()))
