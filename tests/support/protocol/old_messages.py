"""Hands a daemon the messages of earlier days. The torture test uses it without pytest."""

import contextlib
import time

import client
from hosts import ROUTER

DAY_MS = 86_400_000


@contextlib.contextmanager
def old_neighbor(address, host=ROUTER, **offers):
    """Yields the link of a fake neighbor, which then leaves in good order."""
    with client.FakePeer(host) as fake:
        link = fake.link(address, graft=False, neighbors=0, urgent=True, **offers)
        yield link
        link.ping()
        link.send("Bye", reason="shutdown")
        link.wait_end()


def fill_stores(address, host, runs, messages):
    """Sends a daemon so many messages in all, of so many runs, from a neighbor on that host.
    They have expired, so they are stored but reach no consumer. Returns the runs."""
    then, each = int(time.time() * 1000) - DAY_MS, -(-messages // runs)
    origins = [(f"{host}:{1000 + i}", then + i) for i in range(runs)]
    with old_neighbor(address, host) as link:
        link.send("Have", ranges=[], all=True)
        for at, start in origins:
            link.send("Have", ranges=[], ages=[[at, start, 0, each, DAY_MS]])
            link.send_bytes(b"".join(client.frame(client.message(
                "Message", origin=at, incarnation=start, seq=seq + 1, time=start, data="sale",
                ttl=1000)) for seq in range(each)))
            link.ping()
    return origins
