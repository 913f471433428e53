"""A till that sells without a pause, and prints "stored N" and "published N" for each sale.

usage: numbered_till.py resume|repeat STORED [LAST]

Its database has the sales up to STORED. After a start or an error, it publishes all after
last_number (resume), or repeats its last call (repeat). It ends after the sale LAST.
"""

import errno
import sys

import seedpeer


def sale(number):
    """Some are large enough for the journal's block file."""
    return f"{number} ".ljust(60000 if number % 10 == 0 else 100, ".")


def main(pattern, stored, last=sys.maxsize):
    peer, number = seedpeer.Peer({"receive": "no"}), None
    while number is None or number <= last:
        try:
            if number is None:
                number = peer.last_number("till") + 1 if pattern == "resume" else max(stored, 1)
                continue
            if number > stored:
                stored = number
                print("stored", number, flush=True)
            peer.publish(sale(number), topic="sales", sender="till", number=number)
            print("published", number, flush=True)
            number += 1
        except OSError as error:
            if error.errno not in (errno.EAGAIN, errno.ETIMEDOUT):
                raise
            number = None


if __name__ == "__main__":
    main(sys.argv[1], *map(int, sys.argv[2:]))
