"""Helpers for the tests of messages with a TTL."""

import json

from net import ms

HOUR_MS = 3600000


def send(host, *options, **how):
    done = host.run("--send", "--wait", ms(30000), *options, **how)
    assert done.returncode == 0, done.stderr


def read(host, count, *options):
    """Returns (data, ttl_ms) of the first messages that a new reader gets; it sees no gap."""
    done = host.run("--receive", "--json", "--ordered", "--count", str(count), *options)
    assert done.returncode == 0 and b"lost" not in done.stderr, done.stderr
    return [(m.get("data"), m.get("ttl_ms")) for m in map(json.loads, done.stdout.splitlines())]
