"""Helpers for the tests of known machines and their verdicts."""

import json

import client
import pytest
from journal_host import JournalHost
from net import wait_until

needs_root = pytest.mark.root
NOBODY = 65534
AS_NOBODY = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]


def machine(net, name, kind=JournalHost, **settings):
    return kind(net, name=name, **{"peer__name": name, **settings})


def is_listed(net, address):
    return 2 * sum(address in listed for listed in net.lists()) > len(net.seeds)


def claims_unique(address):
    """Whether that daemon tells its callers that no other has its name."""
    with client.Conn(address) as conn:
        conn.send_bytes(client.frame({"type": "Liveliness", "nonce": 1, "queries": True,
                                      "keeps": True}))
        return "unique" in conn.recv().fields


def gather(net, *hosts, machines=None):
    """Starts the hosts, and waits until the seeds list them and each knows all machines."""
    for host in hosts:
        host.up()
        wait_until(lambda host=host: is_listed(net, host.listen), 20, "a majority lists it")
    for host in hosts:
        host.wait_status(machines=len(hosts) if machines is None else machines, values_complete=1)
    return hosts


def switch_off(net, *hosts):
    for host in hosts:
        host.down()
    wait_until(lambda: not net.known() & {host.listen for host in hosts}, 20, "they are unlisted")


def rows(done):
    return [json.loads(line) for line in done.stdout.splitlines()]


def verdicts(done):
    """Returns the exit status, and a sorted "NAME RESULT" for each result of --json."""
    return done.returncode, sorted(f"{r['name'] or r['address']} {r['result']}"
                                   for r in rows(done))


def ping(host, *options):
    return verdicts(host.run("--query", "ping", "--json", *options))


def as_input(lines):
    return "".join(f"{line}\n" for line in lines).encode()
