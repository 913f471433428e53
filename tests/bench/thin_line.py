"""The rows of `--only thin-line`: backlogs on a line of 2 Mbit/s, where the bytes decide the time.

The networks and the jobs are those of long_line.py and readings.py. Our distant machine runs with
and without `[store] compress`; NATS has its default settings, with which it compresses.
"""

import random
import time
from argparse import Namespace
from functools import partial

from clusters import NATS_SERVER
from long_line import QUICK_DIVISOR, Figures, Bottleneck, Mirror, measure
from readings import Compressed, PostedReadings, SourcedStream, beside_nats, obstacle
from rows import Row

THIN, COUNT = Bottleneck(mbit=2, queue_ms=500), 10_000
OURS = PostedReadings, Compressed
PAGES = "/", "/cart", "/api/prices", "/static/site.css", "/static/logo.png", "/account/orders"
BROWSERS = ("Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0",
            "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 Chrome/130.0.0.0",
            "Mozilla/5.0 (iPhone; CPU iPhone OS 17_6 like Mac OS X) Mobile/15E148", "curl/7.88.1")


def log_line(second: int) -> str:
    """Returns a line of a web server's access log, in which most words repeat."""
    chance = random.Random(second)
    client = chance.randrange(200)
    date = time.strftime("%d/%b/%Y:%H:%M:%S", time.gmtime(1_800_000_000 + second))
    return (f'198.51.100.{client} - - [{date} +0000] "GET {chance.choice(PAGES)} HTTP/1.1" '
            f'{chance.choice((200, 200, 200, 304))} {chance.randrange(20_000)} "-" '
            f'"{BROWSERS[client % len(BROWSERS)]}"')


# Each job has our load, and the reference with its load.
JOBS = {"waiting posts": (PostedReadings.send_backlog, SourcedStream, SourcedStream.send_backlog),
        "posted log lines": (partial(PostedReadings.send_backlog, record=log_line), SourcedStream,
                             partial(SourcedStream.send_backlog, record=log_line)),
        "missed messages": (PostedReadings.messages, Mirror, Mirror.fetch)}


def thin_line(given: Namespace) -> tuple[list[Row], dict]:
    """Returns the rows, and the figures of all rounds."""
    if reason := obstacle("/dev/net/tun"):
        return [Row("thin-line", "thin line", "", None, note=reason)], {}
    count = COUNT // QUICK_DIVISOR if given.quick else COUNT
    rows, results = [], {}
    for job, (load, other, other_load) in JOBS.items():
        ours: dict[str, list[Figures]] = {system.title: [] for system in OURS}
        theirs: list[Figures] = []
        for _ in range(given.rounds):
            for system in OURS:
                ours[system.title].append(measure(system, load, count, given, THIN))
            if NATS_SERVER:
                theirs.append(measure(other, other_load, count, given, THIN))
        results[job] = {**ours, "NATS": theirs}
        rows += [Row("thin-line", beside_nats(f"{THIN.mbit} Mbit/s: {count:,} {job}, {title}"),
                     unit, None, values=[one[unit] for one in rounds],
                     references=[one[unit] for one in theirs])
                 for title, rounds in ours.items() for unit in ("s", "MB")]
    return rows, results
