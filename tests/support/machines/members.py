"""Ways to look at the members of a test's network."""

import json

from net import PEER, wait_until


def command(net, *options):
    return [PEER, "-c", str(net.config), *net.options({}), "--members", *options]


def listed(net):
    """{address: member}"""
    done = net.run(*command(net, "--json"))
    assert done.returncode == 0, done.stderr
    members = [json.loads(line) for line in done.stdout.splitlines()]
    assert len({m["address"] for m in members}) == len(members)
    return {m["address"]: m for m in members}


def follow(net, *options, **how):
    follower = net.start(command(net, "--follow", *options), "follow", **how)
    wait_until(lambda: "following" in follower.err(), what="the first list is read")
    return follower


def changes(follower, count):
    """Waits for `count` lines of --json, and returns (how, address, name) of each."""
    wait_until(lambda: len(follower.lines()) >= count, what=f"{count} changes")
    return [(m["how"], m["address"], m["name"]) for m in map(json.loads, follower.lines())]
