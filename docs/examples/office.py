#!/usr/bin/env python3
"""A head office: it tells till.py the prices, and stores each of its sales once.

usage: office.py DIRECTORY

It runs on the machine "office", with `price` and `sales` in [queries]; see office.service.
"""

import json
import sqlite3
import sys
from pathlib import Path

import seedpeer

PRICES = {"tea": "250", "cake": "400"}  # in cents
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
    with db:  # this commits before the till gets its answer
        for number, uid, item, cents in offer["sales"]:
            if isinstance(item, str) and isinstance(cents, int):
                db.execute("INSERT OR IGNORE INTO sales VALUES (?, ?, ?, ?, ?)",
                           [uid, shop, number, item, cents])
            else:  # it is set aside, because it would fail in every attempt
                db.execute("INSERT OR IGNORE INTO invalid VALUES (?, ?, ?, ?)",
                           [uid, shop, number, json.dumps([item, cents])])
                print(f"sale {number!r} of {shop!r} is invalid", file=sys.stderr)
                invalid.append(number)
    return json.dumps({"stored": True, "invalid": invalid})


def answer(db: sqlite3.Connection, query: seedpeer.Query) -> None:
    try:
        query.reply(store(db, query.data) if query.name == "sales" else PRICES[query.data.decode()])
    except (ValueError, TypeError, KeyError, OverflowError, RecursionError, sqlite3.Error) as error:
        print(f"{query.name}: {error!r:.200}", file=sys.stderr)
        query.reply(type(error).__name__, ok=False)


def main(directory: Path) -> None:
    db = sqlite3.connect(directory / "office.db")
    db.execute("PRAGMA synchronous = EXTRA")  # by default, a power loss can undo a commit
    db.executescript(TABLES)
    with seedpeer.Peer({"receive": False}) as peer:
        for item, cents in PRICES.items():
            peer.put(f"price.{item}", cents)  # every machine keeps a copy
        peer.serve("price")
        peer.serve("sales")
        for event in peer:
            if isinstance(event, seedpeer.Query):
                answer(db, event)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]))
