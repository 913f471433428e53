"""The Python counterpart of the queries in calls.c, once the other program answers.

usage: asker.py CONFIG COUNT   prints the median in nanoseconds
"""

import statistics
import sys
import time

import seedpeer


def time_query(peer, number):
    data = b"%256d" % number
    begin = time.monotonic_ns()
    results = peer.query("echo", data, machine="host1")
    if not results or results.members[0].data != data:
        sys.exit(f"query {number} got no answer, or a wrong one: {results}")
    return time.monotonic_ns() - begin


with seedpeer.Peer({"receive": "no"}, config=sys.argv[1]) as asker:
    print(statistics.median_low(time_query(asker, i) for i in range(int(sys.argv[2]))))
