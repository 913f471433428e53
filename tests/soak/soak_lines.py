"""Two tills with default settings publish more than a store holds, while their router answers
for a dead line. OUTAGE_SECONDS=60 makes the outage shorter, and the publishers faster."""

import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from answering_router import open_shop, shop
from net import SLOW

pytestmark = [pytest.mark.slow, pytest.mark.hosts]
OUTAGE_SECONDS = int(os.environ.get("OUTAGE_SECONDS", "300"))
BATCHES, BATCH, SIZE = 60, 22, 60_000  # 79 MB for each till; a store holds 67 MB
LABEL = 20  # the first bytes of a message tell which one it is


def publish(till, began):
    """Returns the labels of the acknowledged messages, and how many of them were called queued."""
    acknowledged, queued = set(), 0
    for batch in range(BATCHES):
        time.sleep(max(0, began + batch * OUTAGE_SECONDS / BATCHES - time.monotonic()))
        labels = [f"{till.name} {batch} {i}".encode().ljust(LABEL) for i in range(BATCH)]
        done = till.run("send", "--wait=3",
                        input=b"".join(label.ljust(SIZE, b".") + b"\n" for label in labels))
        if done.returncode == 0:
            acknowledged.update(labels)
            queued += BATCH * (b"queued" in done.stderr)
    return acknowledged, queued


def await_messages(reader, missing):
    """Removes from `missing` what the reader prints, until it makes no more progress."""
    with open(reader.out_path, "rb") as out:
        progress = time.monotonic()
        while missing and time.monotonic() - progress < 90 * SLOW:
            if reader.out_path.stat().st_size - out.tell() > SIZE:
                missing.discard(out.readline()[:LABEL])
                progress = time.monotonic()
            else:
                time.sleep(0.5)


@pytest.mark.parametrize("kind", ["reject", "login_page", "own_address", "null_address"])
def test_nothing_acknowledged_is_lost(net, report, kind):
    signal.alarm(int(OUTAGE_SECONDS + 600 * SLOW))  # replaces the time limit of slow tests
    with shop(net) as (router, servers, tills):
        open_shop(servers, tills)
        reader = servers[0].command("receive")
        servers[0].wait_clients(1)

        router.fail(kind)
        began = time.monotonic()
        with ThreadPoolExecutor() as pool:
            acknowledged, queued = zip(*pool.map(lambda till: publish(till, began), tills))
        time.sleep(max(0, began + OUTAGE_SECONDS - time.monotonic()))
        assert not reader.out(), "the line was not down"
        router.recover()
        ended, missing = time.monotonic(), set().union(*acknowledged)
        count = len(missing)
        await_messages(reader, missing)

        report(f"{kind} for {ended - began:.0f} s: {len(tills) * BATCHES * BATCH} messages "
               f"offered, {count} acknowledged, {sum(queued)} called queued, {len(missing)} lost "
               f"{time.monotonic() - ended:.0f} s after the line's return")
        assert not missing
        assert all(len(labels) * SIZE > 25e6 for labels in acknowledged), "a till blocked early"
