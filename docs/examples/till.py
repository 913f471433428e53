#!/usr/bin/env python3
"""A till that also sells offline. Each sale reaches the database of office.py once.

usage: till.py SHOP DIRECTORY      then type an item, such as `tea`, for each sale

The till's database is the queue: a thread sends its sales as queries, and only the office's
answer counts as delivery. It needs `queries = group` in [control], unless it runs as root or as
the daemon's user.
"""

import json
import re
import sqlite3
import sys
import threading
import uuid
from pathlib import Path
from typing import TextIO

import seedpeer

BATCH_BYTES = 60_000  # of the sales in one query, which has at most 64 KiB
CHECK_SECONDS = 600  # without a sale, it asks this often whether the office still has them all
RETRY_SECONDS = 60  # at most, after a failure
# A restored till reuses ids, so the office tells sales apart by their random uid.
SALES = "sales (id INTEGER PRIMARY KEY, uid NOT NULL DEFAULT (hex(randomblob(16))), item, cents)"
Sale = tuple[int, str, object, object]
last_prices: dict[str, bytes] = {}  # for sales while the daemon is stopped


def encode(data: object) -> str:
    return json.dumps(data, separators=(",", ":"), default=lambda _: None)


def say(line: str, file: TextIO = sys.stdout) -> None:
    print(f"{line}\n", end="", file=file, flush=True)  # one write, because two threads print


def ask(peer: seedpeer.Peer, name: str, data: str, timeout: float) -> bytes:
    """Returns the office's whole answer, or raises OSError."""
    results = peer.query(name, data, machine="office", timeout=timeout)
    answers = [member for member in results.members if member.result != "skipped"]
    if len(answers) != 1:
        raise ConnectionError(results.summary)
    if not results or answers[0].truncated:
        raise ConnectionError("truncated" if results else answers[0].result)
    return answers[0].data


def price_of(peer: seedpeer.Peer, item: str) -> bytes | None:
    """Asks the office. Without an answer, it uses the daemon's copy of the price list."""
    try:
        return ask(peer, "price", item, timeout=1)
    except OSError as error:
        say(f"using the price list: {error}", sys.stderr)
    try:
        return peer.get(f"price.{item}")
    except OSError as error:
        say(f"no price list: {error}", sys.stderr)
        return last_prices.get(item)


def next_batch(db: sqlite3.Connection, done: int) -> list[Sale]:
    """Returns as many sales after `done` as fit into a query."""
    batch, size = [], 0
    for sale in db.execute("SELECT * FROM sales WHERE id > ? ORDER BY id LIMIT 1000", [done]):
        if len(encode(sale)) > BATCH_BYTES:
            sale = (*sale[:2], None, None)  # the office will call it invalid
        size += len(encode(sale))
        if size > BATCH_BYTES:
            break
        batch.append(sale)
    return batch


def deliver(peer: seedpeer.Peer, db: sqlite3.Connection, shop: str, done: int) -> int:
    """Offers the sales after `done`, and returns the id up to which the office has all.
    The office takes them only if it has sale `done`. If not, the till goes back until it does."""
    step, batch = 1, next_batch(db, done)
    while True:
        after, = db.execute("SELECT (SELECT uid FROM sales WHERE id <= ? ORDER BY id DESC)",
                            [done]).fetchone()
        offer = encode({"shop": shop, "after": after, "sales": batch})
        answer = json.loads(ask(peer, "sales", offer, timeout=30))
        if answer["stored"]:
            break
        done, step, batch = max(done - step, 0), 2 * step, []
    for done, *_ in batch:
        say(f"sale {done} is {'invalid' if done in answer['invalid'] else 'at the office'}")
    return done


def courier(peer: seedpeer.Peer, path: Path, shop: str, sold: threading.Event,
            closing: threading.Event) -> None:
    """Delivers after each sale, and once more when the till closes."""
    db, retry = sqlite3.connect(path), 1
    db.text_factory = lambda text: text.decode(errors="replace")
    done = newest = sys.maxsize
    while True:
        sold.clear()
        is_last = closing.is_set()
        try:
            newest, = db.execute("SELECT ifnull(max(id), 0) FROM sales").fetchone()
            done = min(done, newest)
            done = deliver(peer, db, shop, done)
            while done < newest:
                done = deliver(peer, db, shop, done)
            pause, retry = CHECK_SECONDS, 1
        except (OSError, ValueError, KeyError, TypeError, sqlite3.Error) as error:
            say(f"no delivery: {error}", sys.stderr)
            if done < newest:
                say(f"sale {newest} is queued on this machine")
            pause, retry = retry, min(2 * retry, RETRY_SECONDS)
        if is_last:
            return
        sold.wait(pause)


def main(shop: str, directory: Path) -> None:
    db = sqlite3.connect(directory / "till.db")
    db.execute("PRAGMA synchronous = EXTRA")  # by default, a power loss can undo a commit
    db.execute(f"CREATE TABLE IF NOT EXISTS {SALES}")
    sold, closing = threading.Event(), threading.Event()
    with seedpeer.Peer({"receive": False}) as peer:
        thread = threading.Thread(target=courier, daemon=True,
                                  args=(peer, directory / "till.db", shop, sold, closing))
        thread.start()
        for item in map(str.strip, sys.stdin):
            price = price_of(peer, item) if re.fullmatch("[a-z0-9]{1,40}", item) else None
            if price is None or not re.fullmatch(b"-?[0-9]{1,15}", price.strip()):
                last_prices.pop(item, None)
                say(f"{item} has no price")
                continue
            last_prices[item] = price
            with db:
                db.execute("INSERT INTO sales (uid, item, cents) VALUES (?, ?, ?)",
                           [uuid.uuid4().hex, item, int(price)])
            say(f"sold {item} for {int(price)} cents")
            sold.set()
        closing.set()
        sold.set()
        thread.join()


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(sys.argv[1], Path(sys.argv[2]))
