"""Machines behind NAT return together with 5,000 posts each. Run by `scripts/soak.sh posts`.

They have default settings, and lines without delay. MACHINES=20 makes it smaller.
"""

import collections
import json
import os
import re
import signal
import statistics
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from net import SLOW, wait_until
from routers import shops

pytestmark = [pytest.mark.slow, pytest.mark.hosts]
MACHINES = int(os.environ.get("MACHINES", "100"))
LINES = [str(number).ljust(256, ".") for number in range(5000)]


def peak_megabytes(process):
    status = Path(f"/proc/{process.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) * 1024 / 1e6


def query_ms(asker, machine):
    """Includes the start of the command, and of the query's program."""
    began = time.monotonic()
    done = asker.run("query", "echo", "x", "--machine", machine.name)
    assert done.returncode == 0, done.stdout + done.stderr
    return (time.monotonic() - began) * 1000


def describe(delays):
    return f"median {statistics.median(delays):.0f} ms, at most {max(delays):.0f} of {len(delays)}"


def queue_and_stop(till):
    done = till.run("post", "readings", "--machine=alpha", "--wait=60",
                    input="\n".join(LINES).encode())
    assert done.returncode == 0, done.stderr
    till.down()


def count_in_order(path):
    counts, ids = collections.Counter(), set()
    with path.open() as file:
        for post in map(json.loads, file):
            assert post["data"] == LINES[counts[post["machine"]]]
            assert post["id"] not in ids and "after_gap" not in post
            counts[post["machine"]] += 1
            ids.add(post["id"])
    return counts


def test_all_posts_arrive_once_and_in_order(net, report):
    signal.alarm(int(1200 * SLOW))  # replaces the time limit of slow tests
    with shops(net, MACHINES, 1, cloud=True) as (_, (office, asker, bystander), tills):
        for till in tills:
            till.up()
        for till in tills:
            wait_until(till.is_relayed, 120, f"{till.name} uses a relay")
        with ThreadPoolExecutor(10) as pool:  # the office has no handler yet
            list(pool.map(queue_and_stop, tills))
        office.down()
        office.configure({"queries.post/readings": f"file:{office.directory}/readings"})
        office.up()
        wait_until(lambda: asker.run("query", "ping", "--machine=alpha").returncode == 0)
        report(f"before: the collector has {peak_megabytes(office.process):.0f} MB; a query: "
               + describe([query_ms(asker, office) for _ in range(20)]))

        began, delays, busy = time.monotonic(), {office: [], bystander: []}, list(tills)
        for till in tills:
            till.process = till.daemon(wait=False)
        while busy:
            for machine, times in delays.items():
                times.append(query_ms(asker, machine))
            time.sleep(0.2)
            while busy and busy[-1].status().get("posts_waiting") == 0:
                busy.pop()
        report(f"{MACHINES} x {len(LINES)} posts in {time.monotonic() - began:.0f} s; "
               f"the collector's peak: {peak_megabytes(office.process):.0f} MB; a query to it: "
               f"{describe(delays[office])}; to another server: {describe(delays[bystander])}")
    assert count_in_order(office.directory / "readings") == {t.name: len(LINES) for t in tills}
