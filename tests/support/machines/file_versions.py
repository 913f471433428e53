"""Helpers for the tests of new versions of a file."""

import contextlib

from file_fleet import digest
from routers import shops
from value_host import record, values_frame

MB = 1_000_000


def write(source, key, ref, version, **fields):
    source.link.send_bytes(values_frame(record(
        b"$file:" + digest(key.encode(), 16).hex().encode(), f" {key}{ref}".encode(), version),
        **fields))


@contextlib.contextmanager
def limited_line(net):
    """Yields the network, a writer, and a machine on a line of 40 Mbit/s."""
    with shops(net, 0, 0) as (network, (writer, far, third), _):
        third.down()
        network.limit_line(far.number, "40mbit", "40mbit")
        yield network, writer, far
