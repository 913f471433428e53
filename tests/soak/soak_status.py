"""Measures the traffic that a reading of `status` causes in a network of 300 machines."""

import contextlib
import re
import signal
import subprocess
import time

import bad_days_fleet
import pytest
from hosts import Hosts, run, why_not
from local_host import LocalHost
from net import SLOW, wait_until

pytestmark = [pytest.mark.slow, pytest.mark.hosts]
MACHINES, OFF = 300, 100
OBSERVER = 10  # its host; the other machines share the hosts before it
READINGS, PAUSE_SECONDS = 3, 20  # one period of renewal and rotation; each reading causes a count
# The whole line also carries gossip, which varies by several kB for each link that is rotated.
LIMITS = {"with the seeds": 10_000, "on the whole line": 20_000}
SEED_COUNTERS = """table ip seeds {
    chain received { type filter hook input priority 0; tcp sport 5345 counter; };
    chain sent { type filter hook output priority 0; tcp dport 5345 counter; };
}
"""


def start_machine(net, hosts, host, number):
    """Starts a daemon without reading its status, which would make it count."""
    name = f"shop-{number:03}"
    machine = LocalHost(net, f"0.0.0.0:{4000 + number}", name, hosts.prefix(host))
    machine.configure({"peer.name": name, "peer.state_dir": "state"})
    machine.process = machine.daemon(wait=False)
    wait_until(machine.socket.exists, 20, f"{name} runs")
    return machine


def set_period(servers, period):
    for server in servers:
        server.configure({"seed.period": period})
        server.seed.send_signal(signal.SIGHUP)


def start_network(net, hosts):
    """Returns the machines once the lists no longer change. Each renewal reaches only
    two of the three seeds, so that takes several periods."""
    servers = bad_days_fleet.create(net, hosts, bad_days_fleet.NAMES[:bad_days_fleet.SEEDS])
    set_period(servers, "15s")
    machines = [start_machine(net, hosts, i % OBSERVER if i else OBSERVER, i)
                for i in range(MACHINES)]
    wait_until(lambda: all(len(listed) == MACHINES for listed in net.lists()), 180,
               "each seed lists all machines")
    set_period(servers, "60s")
    time.sleep(2 * PAUSE_SECONDS)
    return machines


def traffic(hosts):
    table = subprocess.check_output([*hosts.prefix(OBSERVER), "nft", "list", "ruleset"], text=True)
    return {"with the seeds": sum(map(int, re.findall(r"bytes (\d+)", table))),
            "on the whole line": hosts.line_bytes(OBSERVER)}


def bytes_per_pause(hosts, action):
    before = traffic(hosts)
    for _ in range(READINGS):
        action()
        time.sleep(PAUSE_SECONDS)
    return {name: (now - before[name]) / READINGS for name, now in traffic(hosts).items()}


def bytes_per_reading(hosts, observer, absent):
    def is_right():
        status = observer.status()
        return (status["machines"], status.get("machines_absent")) == (MACHINES, absent)

    def read():
        assert is_right()
    wait_until(is_right, 60, f"{absent} machines are absent")
    for _ in range(2):  # the first counts read the whole list
        time.sleep(PAUSE_SECONDS)
        read()
    time.sleep(PAUSE_SECONDS / 2)
    return bytes_per_pause(hosts, read)


def test_a_reading_of_status(net, figures):
    signal.alarm(int(1200 * SLOW))  # replaces the usual limit of a slow test
    if reason := why_not():
        pytest.skip(reason)
    with Hosts(OBSERVER + 1) as hosts, contextlib.closing(net):
        run([*hosts.prefix(OBSERVER), "nft", "-f", "-"], SEED_COUNTERS)
        observer, *others = start_network(net, hosts)
        idle = bytes_per_pause(hosts, lambda: None)
        found = {"all on": bytes_per_reading(hosts, observer, 0)}
        hosts.delay_line(OBSERVER, 75, 0)
        for machine in others[-OFF:]:
            assert machine.process.ends(seconds=20) == 0
        found[f"{OFF} off, 150 ms away"] = bytes_per_reading(hosts, observer, OFF)
    for case, costs in found.items():
        for name, limit in LIMITS.items():
            cost = costs[name] - idle[name]
            figures(f"a reading of status, {case}: {cost / 1000:.1f} kB {name}")
            assert cost <= limit, (found, idle)
