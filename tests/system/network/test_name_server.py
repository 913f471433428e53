"""Seeds with names, while the name server is silent, fails or is slow."""

import contextlib
import re
import shutil
import socket
import subprocess
import sys
from pathlib import Path
from subprocess import PIPE

import bad_days_fleet
import pytest
from deploy_fleet import DEPLOY, Outcome
from hosts import ROUTER, run
from local_host import LIBRARY_CHAT
from machine_helpers import needs_root
from name_server import NXDOMAIN, SERVFAIL, SILENT, NameServer
from net import BIN, freeze, wait_until, within
from timers import DIALED

pytestmark = [pytest.mark.slow, pytest.mark.hosts]


@pytest.fixture
def network(net):
    with bad_days_fleet.network(net) as hosts:
        yield hosts


@pytest.fixture
def dns(net, network):
    with contextlib.closing(NameServer(network, net.directory)) as server:
        yield server


def refresh_as_at_boot(machine):
    """Runs `refresh` while the state is where only the shipped unit names it."""
    moved = machine.directory / "lib" / "seedpeer" / "peer-main"
    moved.parent.mkdir(parents=True)
    machine.state.rename(moved)
    user = ["--user", "nobody"] if can_switch_users() else []
    done = machine.net.run(*machine.prefix, "sh", "-ec", 'mount --bind lib /var/lib; exec "$@"',
                           "sh", DEPLOY, "-c", "config.ini", "refresh", *user)
    moved.rename(machine.state)
    return done.returncode


def reach(machine):
    return machine.ask("--to", str(machine.port), "reach")[0]


def can_switch_users():
    return Path("/proc/self/uid_map").read_text().split()[2] != "1"


def test_a_machine_reboots_without_a_name_server(net, network, dns):
    alpha, *_, edge = bad_days_fleet.create(net, network)
    (edge.directory / "config.ini").chmod(0o644)
    for machine in alpha, edge:
        machine.up()
    wait_until(lambda: len(list(edge.state.glob("addresses-*.test"))) == 3)
    wait_until(lambda: list(alpha.directory.glob("seed/addresses-host-0.test")))
    edge.down()
    shutil.rmtree(edge.directory / "run")
    dns.delay = 1
    assert reach(alpha)["names"] is True
    dns.delay = 0
    dns.addresses, addresses = {"host-0.test": network.address(0)}, dns.addresses
    wait_until(lambda: reach(alpha)["names"] is False, 20, "its own name does not count")
    dns.addresses = addresses

    dns.mode = NXDOMAIN
    alpha.down()
    assert alpha.seed.ends() == 0
    for folder in "run", "state":
        shutil.rmtree(alpha.directory / folder)
    alpha.start_seed()
    alpha.up()
    done = alpha.run("doctor")
    assert re.search(rb"wrong .*host-0.test: not found; using its remembered address", done.stdout)
    assert reach(alpha)["names"] is False
    alpha.process.wait_log("does not resolve: not found")

    dns.mode = SERVFAIL
    assert refresh_as_at_boot(edge) == 0

    dns.mode = SILENT
    wait_until(lambda: net.known() == {alpha.address()})
    sender = edge.start([sys.executable, LIBRARY_CHAT, "20"], "library", stdin=PIPE,
                        env={"PYTHONPATH": str(BIN / "lib")})
    wait_until(lambda: len(net.known()) == 2, 20, "a seed lists the library")
    sender.kill()
    (edge.directory / "run").mkdir(0o755, exist_ok=True)
    edge.up()
    wait_until(lambda: len(list(edge.directory.glob("run/addresses-*.test"))) == 3, 20)
    done = edge.run("doctor", "--set", "peer.state_dir=")
    assert re.search(rb"note .*slow or silent; using its remembered address", done.stdout)


def test_check_has_one_line_for_a_deleted_name_and_none_for_a_slow_name_server(net, network, dns):
    def check():
        return Outcome(net.run(*machines[0].prefix, DEPLOY, "-c", "config.ini", "check", "--json"))

    machines = bad_days_fleet.create(net, network)[3:]
    key = net.directory / "ann"
    run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(key)])
    for machine in machines:
        machine.up()
        machine.start_agent(key, machine.directory)
    wait_until(lambda: len(machines[0].values("seedpeer.deploy.agent.>") or ()) == 2, 30)
    dns.delay = 3
    assert "2 of 2 machines are fine" in check().expect("0").stderr
    dns.delay = 0
    del dns.addresses["host-1.test"]
    # A slow look-up may still be running, with the former answer.
    row, = wait_until(lambda: check().rows, 30)
    assert row["result"] == "wrong" and "host-1.test: not found" in row["error"]


def test_wait_holds_without_a_remembered_address(net, network, dns):
    edge = bad_days_fleet.create(net, network)[-1]
    dns.mode = SILENT
    with within(5):  # a look-up may take 6 s
        commands = [edge.command(*words, "--wait=1")
                    for words in (["members"], ["query", "ping"], ["send", "hello"])]
        assert all(command.wait(40) != 0 for command in commands)


@pytest.mark.parametrize("delay, command", [(0.4, "map"), (1.2, "map"), (1.2, "members")])
def test_a_slow_name_server_tells_a_command_where_the_seeds_have_moved(net, network, dns, delay,
                                                                       command):
    edge = bad_days_fleet.create(net, network)[-1]
    edge.state.mkdir()
    files = [edge.state / f"addresses-{name}" for name in network.names[:3]]
    for file in files:
        file.write_text(f"seedpeer-addresses 1\n{network.address(3)}\n")
        file.chmod(0o644)
    dns.delay = delay
    assert edge.run(command).returncode == 0
    assert any(network.address(i) in file.read_text() for i, file in enumerate(files))


def test_a_daemon_starts_before_the_first_answer_and_finds_its_address(net, network, dns):
    edge = bad_days_fleet.create(net, network)[-1]
    dns.delay = 1.5
    edge.up()
    wait_until(lambda: edge.status()["address"] == edge.address(), 20)


def test_a_missing_route_is_named(net, network):
    edge = bad_days_fleet.create(net, network)[-1]
    run([*network.prefix(edge.number), "ip", "route", "delete", "default"])
    edge.up()
    edge.process.wait_log("no route from this host")


def test_a_silent_proxy_is_bypassed_and_a_frozen_member_costs_one_timeout(net, network):
    *_, delta, edge = bad_days_fleet.create(net, network)
    delta.up()
    wait_until(lambda: len(edge.ask("members")) == 1)
    with socket.create_server((ROUTER, 3128)):
        run(["nft", "-f", "-"], f"""table ip proxy {{ chain in {{
            type nat hook prerouting priority -100;
            ip saddr {network.address(edge.number)} tcp dport 4000\
            dnat to {ROUTER}:3128; }}; }}\n""")
        edge.configure({"overlay.dial_timeout": "1h"})
        assert edge.command("query", "ping", "--wait=1h").wait() == 0
    run(["nft", "delete", "table", "ip", "proxy"])
    freeze(delta.process.pid)
    with within(11):
        assert b"unreachable" in edge.run("query", "ping", "--wait=6").stdout


def test_a_link_stays_direct_if_its_handshake_only_loses_packets(net, network):
    def has_answered_through_a_seed():
        return any(status["relay_bytes"] > 0 and status["relay_splices"] == 0
                   for status in (server.seed.status() for server in servers))

    *servers, delta, edge = bad_days_fleet.create(net, network)
    # Delta does not look for neighbors again, so the link is the one that edge dials.
    delta.configure({**DIALED, "overlay.repair": "1h", "liveness.handshake": "1h"})
    edge.configure({"overlay.dial_timeout": "1h"})
    delta.up()
    delta.process.wait_log(" registered ")
    network.drop(f"ip saddr {network.address(edge.number)} ip daddr {network.address(delta.number)}"
                 " tcp dport 4000 ip length > 80")
    edge.up()
    wait_until(lambda: network.dropped() >= 3 and has_answered_through_a_seed())
    network.heal()
    wait_until(lambda: edge.status()["neighbors"] == 1)
    assert f"{network.address(delta.number)}:4000" in subprocess.check_output(
        [*network.prefix(edge.number), "ss", "-Htn", "state", "established"], text=True)


@needs_root
def test_root_writes_no_addresses_through_another_users_link(net, network, dns):
    edge = bad_days_fleet.create(net, network)[-1]
    own, theirs = net.directory / "own", net.directory / "theirs"
    for folder in own, theirs:
        folder.mkdir(0o755)
    (theirs / "link").symlink_to(own)
    shutil.chown(theirs, "nobody")
    for folder, count in (theirs / "link", 0), (own, 3):
        edge.run("list", f"--set=peer.state_dir={folder}")
        assert len(list(own.glob("addresses-*.test"))) == count
