"""The rows of `--only thin-line`: backlogs on a line of 2 Mbit/s, where the bytes decide the time.

The networks and the jobs are those of long_line.py and readings.py. Our distant machine runs with
and without `[store] compress`; NATS has its default settings, with which it compresses.
"""

from argparse import Namespace

from clusters import NATS_SERVER
from long_line import QUICK_DIVISOR, Figures, Bottleneck, Mirror, measure
from readings import Compressed, PostedReadings, SourcedStream, beside_nats, obstacle
from rows import Row

THIN, COUNT = Bottleneck(mbit=2, queue_ms=500), 10_000
OURS = PostedReadings, Compressed
# Each job has our load, and the reference with its load.
JOBS = {"waiting posts": (PostedReadings.send_backlog, SourcedStream, SourcedStream.send_backlog),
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
