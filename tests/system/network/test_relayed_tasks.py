"""Everyday tasks to and from relayed machines (R28)."""

import os
import signal
import sys

import client
import noise
import pytest
from file_fleet import contents
from machine_helpers import gather, machine, ping, verdicts
from net import BIN, PEER, SLOW, free_port, wait_until
from relayed import start_seeds
from value_host import WITH_HOOK, ValueHost

pytestmark = pytest.mark.slow
WAIT = f"--wait={30 * SLOW}"
LIBRARY = """import seedpeer
with seedpeer.Peer(config="config.ini") as peer:
    peer.put("library", "1")
    print(*sorted(member.name for member in peer.members()))
"""


def all_ok(hosts):
    return 0, sorted(f"{host.directory.name} ok" for host in hosts)


def wait_all_answer(hosts):
    for host in hosts:
        wait_until(lambda: ping(host, "--all") == all_ok(hosts), 20, "all answer")


def fleet(net, *names, **settings):
    """Starts machines, of which the shops are relayed."""
    hosts = [machine(net, name, ValueHost, store__use_relay="yes" if "shop" in name else "no",
                     **settings).up() for name in names]
    for host in hosts:
        host.wait_status(machines=len(hosts), values_complete=1)
    wait_all_answer(hosts)
    return hosts


def test_receipts_queries_and_the_library_with_and_without_the_key(net):
    start_seeds(net)
    hosts = fleet(net, "server", "shop1", "shop2", **WITH_HOOK)
    for host in hosts[:2]:
        for has_key in True, False:
            data = f"{host.port}{has_key}"
            for task in (["send", data, "--confirm"], ["put", "a", data, "--confirm"],
                         ["put", "b", data, "--applied"], ["query", "ping"]):
                command = host.start([PEER, *task, "--all", "--expect=3", WAIT], "command",
                                     has_key=has_key)
                assert command.wait(40) == 0, command.err()
            assert all(f"b {data}" in other.runs() for other in hosts)
    program = hosts[1].start([sys.executable, "-c", LIBRARY], "library",
                             env={"PYTHONPATH": str(BIN / "lib")})
    assert (program.wait(30), program.lines()) == (0, [b"server shop1 shop2"]), program.err()
    wait_until(lambda: "library 1" in hosts[2].runs())


@pytest.mark.parametrize("other", ["server", "shop2"])
def test_uploads_in_both_directions(net, other):
    seed, = start_seeds(net)
    hosts = fleet(net, other, "shop1")
    for writer, reader in hosts, hosts[::-1]:
        data = os.urandom(3_000_000)
        assert verdicts(writer.run("upload", "-", str(writer.port), "--confirm", "--all", "--json",
                                   WAIT, input=data)) == all_ok(hosts)
        assert data in [path.read_bytes() for path in contents(reader)]
    assert seed.status()["relay_bytes"] > len(data)


def test_key_rotation_keeps_machines_and_excludes_the_old_key(net):
    seed, = start_seeds(net, liveness__interval="500ms")
    old, new = client.membership.key, noise.make_key()
    hosts = fleet(net, "shop1", "shop2")
    for keys in (old, new), (new, old), (new,):
        net.set_key(*keys)
        seed.send_signal(signal.SIGHUP)
        for host in hosts:
            host.reload()
        wait_all_answer(hosts)
    wait_until(lambda: seed.log_text().count("line ended") >= 2, 10, "the old lines end")
    wait_all_answer(hosts)
    excluded = machine(net, "shop3", store__use_relay="yes")
    excluded.configure(excluded.key_file("old", old))
    excluded.up(wait=False, expect=None).process.wait_log("does not relay.*key")
    assert seed.status()["relay_lines"] == 2
    assert not seed.log_has(" lost ")


def test_a_reload_opens_and_closes_lines(net):
    seeds = start_seeds(net, 3, liveness__interval="500ms", overlay__dials=2)
    head, *entries = net.config.read_text().splitlines(keepends=True)
    net.config.write_text(head + "".join(entries[:2]))
    hosts = fleet(net, "server", "shop")
    for chosen, lines in (entries, [1, 1, 1]), (entries[2:], [0, 0, 1]):
        net.config.write_text(head + "".join(chosen))
        for host in hosts:
            host.reload()
        wait_until(lambda: [seed.status()["relay_lines"] for seed in seeds] == lines, 20)
        wait_all_answer(hosts)


def test_a_seed_on_a_wildcard_address_relays(net):
    address, = net.set_up(1)
    net.set_key(noise.make_key())
    text = net.config.read_text()
    # Like a public address that its own host cannot reach.
    net.config.write_text(text.replace(address, f"{net.host}:{free_port(net.host)}"))
    seed = net.seed(0, "--listen", address.replace(net.host, "0.0.0.0"))
    net.config.write_text(text)
    fleet(net, "server", "shop")
    seed.wait_log(r"join \[febf")


def test_a_query_may_be_silent_for_longer_than_a_half_closed_splice(net):
    start_seeds(net)
    hosts = fleet(net, "server", "shop", queries__nap="/bin/sleep 17")
    assert verdicts(hosts[0].run("query", "nap", "--json", "--wait=60")) == all_ok(hosts)


def test_full_servers_link_after_a_restart_without_seeds(net):
    seed, = net.start_seeds(1, overlay__repair_max="1s")
    servers = gather(net, machine(net, "alpha"), machine(net, "beta"))
    seed.kill()
    for server in servers:  # an urgent request would evict anyone, once
        server.set(overlay__urgent_interval="1h")
    for server in servers:
        server.down()
    for server in servers:  # each fills up while the other is away
        server.up()
        for urgent in [False] * 12 + [True]:
            member = net.fake()
            member.verdict = "busy"  # a server that could dial two of them would seek no other
            member.link(server.listen, urgent=urgent)
        server.process.send_signal(signal.SIGSTOP)
    for server in servers:
        server.process.send_signal(signal.SIGCONT)
    wait_until(lambda: servers[1].listen in servers[0].process.neighbors(), 15)
