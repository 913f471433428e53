"""Helpers for the tests of queries."""

import json

import client
from net import PEER, wait_until


def command(net, *options):
    return [PEER, "-c", str(net.config), *options]


def words(done):
    return {line.split()[1]: line.split()[2] for line in done.stdout.decode().splitlines()}


def start(net, *settings, keyed=True):
    net.set_up(1)
    if keyed:
        net.set_key(net.run(PEER, "--genkey").stdout.decode().strip())
    with net.config.open("a") as config:  # a pipeline with --set does not use the daemon
        for setting, value in net.common.items():
            config.write("[{}]\n{} = {}\n".format(*setting.split("."), value))
    net.seed(0)
    peers = [net.peer(settings=s) for s in settings]
    wait_until(lambda: len(net.known()) == len(peers))
    return peers


def send(link, kind, **fields):
    link.send_bytes(client.frame(json.dumps({"type": kind, **fields}).encode()))
