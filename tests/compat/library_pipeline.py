"""`peer --send` and `peer --receive` on the library in PYTHONPATH, so one test serves both."""

import argparse
import sys
from itertools import islice

import seedpeer


def send(options):
    with seedpeer.Peer({"receive": False}) as peer:
        for line in sys.stdin:
            peer.send(line.rstrip("\n"), topic=options.topic)
        peer.flush()


def receive(options):
    with seedpeer.Peer({"topic": options.topic, "ordered": options.ordered}) as peer:
        for event in islice(peer, options.count):
            print(event.data.decode(), flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--send", dest="role", action="store_const", const=send)
    parser.add_argument("--receive", dest="role", action="store_const", const=receive)
    parser.add_argument("--topic", required=True)
    parser.add_argument("--ordered", action="store_true")
    parser.add_argument("--count", type=int)
    given = parser.parse_args()
    given.role(given)
