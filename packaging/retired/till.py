#!/usr/bin/env python3
# This program can lose sales. It stays here unchanged, because existing units run this path.
# It sends sales as messages. A full store evicts them before the office has read them, and the
# office ignores the reused numbers of a till that was restored or got a new disk.
# Copy the programs and units in share/seedpeer/shop instead. They start with new databases.
"""A till that also sells offline. Each sale reaches office.py, even if the till is killed.

usage: till.py SHOP DIRECTORY      then type an item, such as `tea`, for each sale

It needs `queries = group` in [control], unless it runs as root or as the daemon's user.
If the daemon stays away, it ends with an error; till.service then starts it again.
"""

from __future__ import annotations

import json
import re
import sqlite3
import sys
from pathlib import Path

import seedpeer


def price_of(peer: seedpeer.Peer, item: str) -> bytes | None:
    """Asks the office. Without an answer, it uses this machine's copy of the price list."""
    try:
        answer = peer.query("price", item, machine="office", timeout=1)
        if answer:
            return answer.members[0].data
        reason = answer.members[0].result if answer.members else answer.summary
    except OSError as error:
        reason = str(error)
    print(f"using the price list: {reason}", file=sys.stderr)
    return peer.get(f"price.{item}")


def office_has(peer: seedpeer.Peer, sent: seedpeer.Sent) -> bool:
    """A receipt comes from the office's daemon, which keeps the sale for office.py."""
    try:
        return bool(peer.confirm(sent, machine="office", timeout=2))
    except OSError:
        return False


def publish_new_sales(peer: seedpeer.Peer, db: sqlite3.Connection, shop: str) -> None:
    """The daemon knows the last number that it has published, so the till needs no outbox."""
    last = peer.last_number("till")
    if last > db.execute("SELECT ifnull(max(id), 0) FROM sales").fetchone()[0]:
        sys.exit(f"the database lacks sale {last}, so new sales would reuse published numbers")
    for number, item, cents in db.execute("SELECT * FROM sales WHERE id > ? ORDER BY id", [last]):
        sale = json.dumps({"id": number, "item": item, "cents": cents})
        sent = peer.publish(sale, topic=f"sales.{shop}", sender="till", number=number)
        if sent.queued:
            print(f"sale {number} is queued on this machine", flush=True)
        elif office_has(peer, sent):
            print(f"sale {number} is at the office", flush=True)
        else:
            print(f"sale {number} is published, without a receipt from the office", flush=True)


def main(shop: str, directory: Path) -> None:
    db = sqlite3.connect(directory / "till.db")
    db.execute("CREATE TABLE IF NOT EXISTS sales (id INTEGER PRIMARY KEY, item, cents)")
    with seedpeer.Peer({"receive": False}) as peer:
        publish_new_sales(peer, db, shop)  # those that the last run has only stored
        for item in map(str.strip, sys.stdin):
            price = price_of(peer, item) if re.fullmatch("[a-z0-9]{1,40}", item) else None
            if price is None:
                print(f"{item} has no price", flush=True)
                continue
            with db:
                db.execute("INSERT INTO sales (item, cents) VALUES (?, ?)", [item, int(price)])
            print(f"sold {item} for {int(price)} cents", flush=True)
            publish_new_sales(peer, db, shop)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(sys.argv[1], Path(sys.argv[2]))
