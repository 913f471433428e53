#!/usr/bin/env python3
# This program can lose sales. It stays here unchanged, because existing units run this path.
# It sends sales as messages. A full store evicts them before the office has read them, and the
# office ignores the reused numbers of a till that was restored or got a new disk.
# Copy the programs and units in share/seedpeer/shop instead. They start with new databases.
"""A head office: it tells till.py the prices, and stores each sale once, even if it is killed.

usage: office.py DIRECTORY

It runs on the machine "office", with `price = unix:/run/office/price.sock` in [queries].
"""

import json
import sqlite3
import sys
from pathlib import Path

import seedpeer

PRICES = {"tea": "250", "cake": "400"}  # in cents


def store(db: sqlite3.Connection, message: seedpeer.Message) -> None:
    """After a crash the message may come again. The primary key makes that harmless."""
    try:
        sale = json.loads(message.data)
        row = message.topic, int(sale["id"]), str(sale["item"]), int(sale["cents"])
        with db:
            db.execute("INSERT OR IGNORE INTO sales VALUES (?, ?, ?, ?)", row)
    except (ValueError, TypeError, KeyError, OverflowError):  # it would fail in every run
        print(f"not a sale: {message.data[:80]!r}", file=sys.stderr)


def main(directory: Path) -> None:
    db = sqlite3.connect(directory / "office.db")
    db.execute("CREATE TABLE IF NOT EXISTS sales (topic, id, item, cents, PRIMARY KEY (topic, id))")
    settings = {"topic": "sales.*", "since_last": True, "peer.state_dir": directory / "checkpoint"}
    with seedpeer.Peer(settings) as peer:
        for item, cents in PRICES.items():
            peer.put(f"price.{item}", cents)  # every machine keeps a copy
        peer.serve("price")
        for event in peer:
            if isinstance(event, seedpeer.Query):
                price = PRICES.get(event.data.decode(errors="replace"))
                event.reply(price or "unknown item", ok=price is not None)
            elif isinstance(event, seedpeer.Message):
                store(db, event)
                peer.commit()  # only now, so that a crash loses no sale
            elif isinstance(event, seedpeer.Lost):
                print(f"sales may be missing: {event}", file=sys.stderr)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]))
