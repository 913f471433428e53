"""A caller reaches a member directly, in its LAN, or through a seed that dials it (R28)."""

import contextlib
import json
import os
import re
import select
import signal
import socket
import time

import bad_days_fleet
import client
import hosts
import noise
import pytest
from net import PEER, SLOW, ms, wait_until
from relayed import machine, start_seeds, tell
from routers import all_answer, shops
from timers import SlowClock

pytestmark = pytest.mark.slow


def verdicts(seed, address):
    with tell(seed, "Connect", address=address) as call:
        first = call.recv()["verdict"]
        return [first, call.recv()["verdict"]] if first == "ringing" else [first]


def answers(call):
    call.send("Liveliness", nonce=1)
    return call.recv()["type"] == "Liveliness Reply"


def listed_member(net, seed, settings=None):
    member = machine(net, "server", "no", settings)
    wait_until(lambda: verdicts(seed, member.address) != ["unknown"], 10, "it is listed")
    return member


def test_a_seed_dials_only_what_it_lists(net):
    seed, = start_seeds(net)
    member = listed_member(net, seed)
    assert verdicts(seed, member.address) == ["ringing", "ok"]
    with socket.create_server(("127.0.0.1", 0)) as other:
        assert verdicts(seed, "%s:%d" % other.getsockname()) == ["unknown"]
        assert not select.select([other], [], [], 0.1)[0]
    with tell(seed, "Listen", address=member.address, incarnation=1, timeout_ms=1000) as line:
        assert line.recv()["verdict"] == "unknown"
    member.kill()
    assert verdicts(seed, member.address) == ["ringing", "unknown"]


@pytest.mark.hosts
def test_a_seed_dials_its_loopback_only_for_its_own_machine(net):
    with bad_days_fleet.network(net):
        net.host = hosts.ROUTER
        seed, = start_seeds(net)
        net.host = "127.0.0.1"
        member = machine(net, "private", "no")
        wait_until(lambda: member.address in net.lists()[0], 10, "it is listed")
        assert verdicts(seed, member.address) == ["unknown"]


def test_a_seed_dials_again_if_the_member_has_not_waited_for_the_caller(net):
    seed, = start_seeds(net)
    member = listed_member(net, seed, {"liveness.handshake": ms(1500)})
    with tell(seed, "Connect", address=member.address) as call:
        assert [call.recv()["verdict"] for _ in range(2)] == ["ringing", "ok"]
        time.sleep(2.5 * SLOW)
        call.sock = noise.Keyed(call.sock.raw, client.membership.key, noise.TO_PEER)
        assert answers(call)


def test_a_seed_dials_nobody_without_a_key(net):
    net.set_up(1)
    seed, member = net.seed(0), net.peer()
    with tell(seed, "Connect", address=member.address) as call:
        assert call.sock.recv(1) == b""


@pytest.mark.sanitize
def test_dialed_calls_are_limited_and_do_not_delay_a_stop(net):
    seed, = start_seeds(net, seed__max_relayed=1)
    member = listed_member(net, seed)
    member.send_signal(signal.SIGSTOP)
    with contextlib.ExitStack() as stack:
        for count in range(9):
            call = stack.enter_context(tell(seed, "Connect", address=member.address))
            if (verdict := call.recv()["verdict"]) != "ringing":
                break
            assert call.recv()["verdict"] == "ok"
            call.sock.raw.sendall(b"x")
        assert verdict == "full" and count > 4
        assert seed.ends(seconds=10) == 0  # an idle splice ends after 15 s
    member.kill()


def test_a_renewal_from_behind_nat_is_no_join(net):
    seed, = start_seeds(net)
    net.host = "127.0.0.2"
    member = listed_member(net, seed)
    who = {key: client.request(member.address, "Liveliness", nonce=1)[key]
           for key in ("address", "incarnation")}
    assert client.request(seed.address, "Register", want=0, **who)["reachable"]  # from 127.0.0.1
    assert len(re.findall(rf" join +{member.address}", seed.synced_log())) == 1


def test_a_member_that_has_left_loopback_is_not_asked_there(net):
    """It may be listed under its new address too, and would run the query twice."""
    seed, = net.start_seeds(1)
    member = net.fake()
    member.register(seed.address)
    member.address = f"127.0.0.2:{member.port}"
    done = net.run(PEER, "-c", str(net.config), *net.options({}), "query", "ping", "--json")
    assert json.loads(done.stdout)["result"] == "unreachable"


def seed_total(servers, field):
    total = 0
    for server in servers:
        done = server.net.run(*server.prefix, bad_days_fleet.SEED, server.name, "--to", "status")
        total += json.loads(done.stdout)[field]
    return total


def relayed_bytes(servers):
    return seed_total(servers, "relay_bytes")


def check_direct_answers(net, servers):
    """A caller also tries the seeds if a member takes 250 ms to answer, so its clock is slow."""
    before, clock = relayed_bytes(servers), SlowClock(net)
    with clock.slowed():
        done = servers[0].run("query", "ping", "--all", "--expect=3", env=clock.env)
        assert done.returncode == 0, done.stderr
        assert b"through a seed" not in servers[0].run("doctor", env=clock.env).stdout
    assert relayed_bytes(servers) == before


def start(servers, tills):
    for till in tills:
        till.up()
    for till in tills:
        wait_until(till.is_relayed, 30, f"{till.name} is relayed")
    count = len(servers) + len(tills)
    wait_until(lambda: all_answer(tills[0], count), 30, "all answer")


@pytest.mark.hosts
@pytest.mark.sanitize
def test_a_shop_reaches_servers_whose_port_is_closed_to_it(net):
    with shops(net, 1, 1) as (network, servers, (till,)):
        check_direct_answers(net, servers)
        network.drop(f"ip saddr {network.address(3)} tcp dport 4000")
        start(servers, [till])
        data = os.urandom(100_000)
        servers[0].prepare("upload", "-", "report", input=data)
        assert till.holds(data)
        till.prepare("put", "app.key", "x")
        assert (f"beta at {servers[1].address()} is reached only through a seed"
                in till.run("doctor").stdout.decode())


@pytest.mark.hosts
def test_callers_with_the_key_may_share_an_address(net):
    with shops(net, 0, 0) as (_, servers, _), contextlib.ExitStack() as stack:
        for call in [stack.enter_context(client.Conn(servers[0].address())) for _ in range(24)]:
            assert answers(call)


@pytest.mark.hosts
def test_another_machine_or_program_does_not_answer_for_a_member(net):
    """The addresses of a server and of a machine in the LAN lead to a neighbor, and that of
    another server to a program that refuses the handshake."""
    with shops(net, 1, 3) as (network, servers, tills):
        start(servers, tills)
        hosts.run([*network.prefix(-3), "nft", "-f", "-"], f"""table ip overlap {{
            chain out {{ type nat hook output priority -100;
                ip daddr {{ {network.address(1)}, 192.168.1.3 }} tcp dport 4000 dnat to 192.168.1.2;
                ip daddr {network.address(2)} tcp dport 4000 dnat to {net.seeds[2]}; }}
        }}\n""")
        assert tills[0].run("query", "echo", "x", "--all").returncode == 0
        assert [m.file("queries") for m in (*servers, *tills)] == ["x"] * 6


@pytest.mark.hosts
def test_machines_of_one_shop_use_their_lan_if_it_lets_them(net):
    with shops(net, 1, 2) as (network, servers, (first, second)):
        for server in servers:
            server.down()
        for till in first, second:
            till.up()
        wait_until(lambda: first.is_relayed() and second.is_relayed()
                   and first.run("query", "ping", "--expect=2").returncode == 0, 30)
        before, data = network.line_bytes(3), os.urandom(2_000_000)
        first.prepare("upload", "-", "report", input=data)
        assert second.holds(data) and network.line_bytes(3) - before < len(data) / 4
        hosts.run([*network.prefix(-1), "ip", "route", "add", "blackhole", "192.168.1.1"])
        assert first.run("query", "ping", "--expect=2").returncode == 0


@pytest.mark.hosts
def test_a_file_crosses_the_line_of_a_shop_once(net):
    with shops(net, 1, 3) as (network, servers, tills):
        start(servers, tills)
        network.limit_line(3, "8mbit", "8mbit")

        def copies(writer):
            before, data = network.line_bytes(3), os.urandom(3_000_000)
            writer.prepare("upload", "-", "report", input=data)
            wait_until(lambda: all(m.holds(data) for m in (*servers, *tills)), 60)
            return (network.line_bytes(3) - before) / len(data)

        assert copies(servers[0]) < 1.8 and copies(tills[1]) < 2.5
        hosts.run([*network.prefix(-1), "ip", "route", "add", "blackhole", "192.168.1.0/30"])
        assert copies(servers[0]) < 2.8  # one machine is cut off from its LAN


@pytest.mark.hosts
def test_a_low_files_rate_holds_up_no_other_machine(net):
    with shops(net, 1, 2) as (_, servers, tills):
        start(servers, tills)
        leader, other = sorted(tills, key=lambda till: socket.inet_pton(
            socket.AF_INET6, till.status()["address"][1:].split("]")[0]))
        for host in leader, *servers:
            host.configure({"store.files_rate": "4K"} if host in (leader, servers[0])
                           else {"store.keep_files": "none"})
            host.process.send_signal(signal.SIGHUP)
            wait_until(lambda: ": changed" in host.process.log_text())
        for writer, slow, reader in (other, servers[0], servers[1]), (servers[1], leader, other):
            data = os.urandom(1_000_000)
            (writer.directory / writer.name).write_bytes(data)
            writer.command("upload", writer.name)
            wait_until(lambda: slow.status()["files_received_bytes"] > 8000, 30)
            reader.command("download", writer.name, "copy")
            wait_until(lambda: reader.holds(data), 60)  # 250 s at the low rate
            writer.prepare("--delete", f"file~{writer.name}")


@pytest.mark.hosts
def test_a_slow_direct_connection_wins_against_the_seeds(net):
    with shops(net, 0, 0) as (network, servers, _):
        network.delay(200, 0)
        before = relayed_bytes(servers)
        assert servers[0].run("query", "ping", "--expect=3", "--wait=30").returncode == 0
        assert relayed_bytes(servers) == before


@pytest.mark.hosts
def test_a_lost_packet_does_not_leave_a_link_at_a_seed(net):
    with bad_days_fleet.network(net) as network:
        *servers, late, _ = bad_days_fleet.create(net, network)
        for server in servers:
            server.up()
        bad_days_fleet.wait_linked(servers)
        network.drop(f"ip saddr {network.address(3)} ip daddr {network.address(0)} "
                     "tcp dport 4000 tcp flags == syn quota until 100 bytes")
        late.up()
        bad_days_fleet.wait_linked([*servers, late])
        wait_until(lambda: seed_total(servers, "relay_splices") == 0, 20, "no link is relayed")


@pytest.mark.hosts
def test_a_server_behind_nat_leaves_without_a_verification(net):
    with bad_days_fleet.network(net) as network:
        network.put_in_cloud(range(4))
        *seeds, server, _ = bad_days_fleet.create(net, network)
        server.up()
        wait_until(lambda: all_answer(server, 1), 30)
        server.down()
        assert any(re.search(r"Death Reply \S+ removed", s.seed.synced_log()) for s in seeds)
