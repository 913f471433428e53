#!/usr/bin/env python3
"""A head office: it tells till.py the prices, and stores each of its sales once.

usage: office.py DIRECTORY

It runs on the machine "office", with `price` and `sales` in [queries]; see office.service.
"""

import json
import sqlite3
import sys
import threading
from collections.abc import Callable
from pathlib import Path

import seedpeer

# Each name becomes part of a key, so it may have ASCII letters, digits and - _ : / @ + = .
PRICES = {"tea": "250", "cake": "400"}  # in cents
READER_SECONDS = 5  # sales wait this long for a reader of office.db; then the till retries
TABLES = """
CREATE TABLE IF NOT EXISTS sales (uid PRIMARY KEY, shop, id, item, cents);
CREATE TABLE IF NOT EXISTS invalid (uid PRIMARY KEY, shop, id, sale);
CREATE VIEW IF NOT EXISTS received AS SELECT uid FROM sales UNION ALL SELECT uid FROM invalid;
"""


def store(db: sqlite3.Connection, data: bytes) -> str:
    """Takes sales only after one that it has. So it never lacks an earlier one, and after a
    restore from a backup the tills send them again. The uid makes a repetition harmless."""
    offer, invalid = json.loads(data), []
    shop, after = offer["shop"], offer["after"]
    if after and not db.execute("SELECT 1 FROM received WHERE uid = ?", [after]).fetchone():
        return json.dumps({"stored": False})
    try:
        for number, uid, item, cents in offer["sales"]:
            if isinstance(item, str) and isinstance(cents, int):
                db.execute("INSERT OR IGNORE INTO sales VALUES (?, ?, ?, ?, ?)",
                           [uid, shop, number, item, cents])
            else:  # it is set aside, because it would fail in every attempt
                db.execute("INSERT OR IGNORE INTO invalid VALUES (?, ?, ?, ?)",
                           [uid, shop, number, json.dumps([item, cents])])
                print(f"sale {number!r} of {shop!r} is invalid", file=sys.stderr)
                invalid.append(number)
        db.commit()  # before the till gets its answer
    finally:
        db.rollback()  # after a failed commit, `with db` keeps the lock in Python before 3.9.7
    return json.dumps({"stored": True, "invalid": invalid})


def answer(peer: seedpeer.Peer, handle: Callable[[bytes], str]) -> None:
    for query in peer:
        if not isinstance(query, seedpeer.Query):
            continue
        try:
            query.reply(handle(query.data))
        except (ValueError, TypeError, KeyError, OverflowError, RecursionError,
                sqlite3.Error) as error:
            print(f"{query.name}: {error!r:.200}", file=sys.stderr)
            query.reply(type(error).__name__, ok=False)


def main(directory: Path) -> None:
    # Not in WAL mode, because `cp office.db` would then miss sales.
    db = sqlite3.connect(directory / "office.db", timeout=READER_SECONDS)
    db.execute("PRAGMA synchronous = EXTRA")  # by default, a power loss can undo a commit
    db.executescript(TABLES)
    # Prices have their own peer and thread, so that they never wait for the database.
    with seedpeer.Peer({"receive": False}) as prices, seedpeer.Peer({"receive": False}) as sales:
        for item, cents in PRICES.items():
            prices.put(f"price.{item}", cents)  # every machine keeps a copy
        sales.serve("sales")
        prices.serve("price")
        threading.Thread(target=answer, daemon=True,
                         args=(prices, lambda item: PRICES[item.decode()])).start()
        answer(sales, lambda offer: store(db, offer))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]))
