"""The manual's settings behind a NAT that forgets a connection after 30 s. The kernel's
connection tracking does the forgetting, so this takes real time."""

import re
import time
from pathlib import Path

import hosts
import pytest
from merge_ini import merge
from net import PEER, wait_until
from routers import all_answer, shops

pytestmark = [pytest.mark.slow, pytest.mark.hosts]

PAGE = Path(__file__).parents[2] / "docs/nat.md"
METERED, FORGETFUL = "Metered links", "A NAT that forgets idle connections"
IDLE_S = 110  # after the first metered ping, and before its timeout renews the connections


def changes(machine):
    return len(re.findall("changed: .*liveness.interval", machine.process.synced_log()))


def follow(heading, machine):
    """Sets the keys of that section, and runs its commands, on a running machine."""
    section = re.search(rf"(?ms)^#+ {heading}\n(.*?)(^#|\Z)", PAGE.read_text())[1]
    commands = re.findall(r"(?m)^    # (.*)", section)
    assert commands
    merge(machine.directory / "config.ini", "\n".join(re.findall(r"(?m)^    ([^#].*)", section)))
    processes = machine.process, getattr(machine, "seed", None)
    pids = " ".join(str(process.pid) for process in processes if process)
    script = "\n".join([f"systemctl() {{ kill -HUP {pids}; }}",
                        f'seedpeer-peer() {{ "{PEER}" -c /etc/seedpeer/config.ini "$@"; }}',
                        *commands])
    before = changes(machine)
    hosts.run(["bash", "-e"], script.replace("/etc/seedpeer", str(machine.directory)))
    wait_until(lambda: changes(machine) > before, 10, "the daemon takes the new interval")


def forget_idle_connections(router):
    """The router also drops what arrives later on such a connection, from either side."""
    hosts.run([*router, "sh", "-e"], """cd /proc/sys/net/netfilter
        echo 30 >nf_conntrack_tcp_timeout_established
        echo 0 >nf_conntrack_tcp_loose
        nft 'add chain ip router forgotten { type filter hook forward priority 0; }'
        nft add rule ip router forgotten ct state invalid drop""")


@pytest.mark.parametrize("everywhere, in_the_shop, survives", [
    pytest.param([], [], True, id="default"),
    pytest.param([METERED], [], False, id="metered"),
    pytest.param([METERED], [FORGETFUL], True, id="recipe"),
])
def test_an_idle_machine_stays_reachable(net, everywhere, in_the_shop, survives):
    with shops(net, 1, 1) as (network, servers, (till,)):
        forget_idle_connections(network.prefix(till.number))
        till.up()
        wait_until(lambda: till.is_relayed() and all_answer(servers[0], 4), 60, "all answer")
        for heading in everywhere:
            for machine in *servers, till:
                follow(heading, machine)
        for heading in in_the_shop:
            follow(heading, till)
        lost, before = till.lost_links(), network.line_bytes(till.number)
        time.sleep(IDLE_S)
        print(f"{network.line_bytes(till.number) - before} bytes in {IDLE_S} s")

        assert all_answer(servers[0], 4) == survives
        if survives:
            assert servers[0].run("put", "app.price", "250").returncode == 0
            wait_until(lambda: till.file("app.price") == "250", 10, "the value arrives")
            assert till.lost_links() == lost
