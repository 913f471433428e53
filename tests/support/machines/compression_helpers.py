"""Helpers for the tests of [store] compress."""

import noise
from journal_host import bulk
from machine_helpers import machine
from net import wait_until

BULK_BYTES = 200_000


def keyed_machine(net, name, compress=False, **settings):
    """The first one also starts a seed."""
    if not net.seeds:
        net.set_up(1)
        net.set_key(noise.make_key())
        net.seed(0)
    return machine(net, name, **settings, **({"store__compress": "yes"} if compress else {}))


def travels_compressed(sender, receiver):
    """Sends messages that must arrive whole, and tells whether they were shortened."""
    for host in sender, receiver:
        host.wait_status(neighbors=1)
    before = receiver.status()
    lines = bulk(4, BULK_BYTES // 4, f"after {before['store_messages']} ")
    sender.send(lines)
    wait_until(lambda: set(lines) <= set(receiver.texts()))
    return receiver.status()["bytes_in"] - before["bytes_in"] < BULK_BYTES
