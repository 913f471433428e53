"""Exclusions with default settings: among 100 machines, on a slow line, and what polling costs.

MACHINES=20 makes the first test smaller, and ROUNDS=10 longer.
"""

import contextlib
import json
import os
import re
import signal
import socket
import struct
import sys
import threading
import time
from collections import Counter
from pathlib import Path

import hosts
import procfs
import pytest
from agent_fleet import AgentFleet, cpu_seconds, namespaces, seconds_until
from bad_days_fleet import NAMES, SEEDS
from local_host import KEY
from net import BIN, SLOW, wait_until
from releases import released  # noqa: F401

pytestmark = [pytest.mark.slow, pytest.mark.hosts]
MACHINES, ROUNDS = int(os.environ.get("MACHINES", "100")), int(os.environ.get("ROUNDS", "4"))
PER_ROUTER = 3
POLLS_A_DAY = 86400 // 60


@contextlib.contextmanager
def background(*jobs):
    """Calls each job repeatedly, in a thread of its own."""
    done = threading.Event()

    def repeat(job):
        while not done.is_set():
            job()
    threads = [threading.Thread(target=repeat, args=[job]) for job in jobs]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        done.set()
        for thread in threads:
            thread.join()


# --- 100 machines under traffic


class Traffic:
    """Some machines send and write, and every machine has a consumer of each kind."""

    def __init__(self, machines, writers):
        self.consumers = {m: (m.command("receive"), m.command("values", "app.>", "--follow",
                                                              "--json")) for m in machines}
        self.pipelines = {m: m.pipeline("send", "--wait=120") for m in writers}
        self.wanted, self.failures = set(), []
        self.begun = {}  # the time of each message and key
        self.jobs = [lambda m=m: self.write(m) for m in writers]
        self.wait_for_next_message(machines)

    def new_name(self, machine, kind):
        name = f"{kind}.{machine.name}.{time.time_ns()}"
        self.begun[name] = time.time()
        return name

    def pipe(self, machine, kind):
        line = self.new_name(machine, kind)
        self.pipelines[machine].say(line + "\n")
        self.wanted.add(line)
        return line

    def write(self, machine):
        self.pipe(machine, "piped")
        for task, kind, *value in ["send", "sent"], ["put", "app", "x"]:
            name = self.new_name(machine, kind)
            done = machine.run(task, name, *value, "--wait=60")
            if done.returncode == 0:
                self.wanted.add(name)
            else:
                self.failures.append(done.stderr.decode())
        time.sleep(3)

    def received(self, machine):
        messages, values = self.consumers[machine]
        return Counter([*(line.decode() for line in messages.lines()),
                        *(json.loads(line).get("key") for line in values.lines())])

    def wait_for_next_message(self, machines):
        """Waits until these have a new line from each of the writers."""
        lines = {self.pipe(writer, "probe").encode() for writer in self.pipelines}
        for machine in machines:
            seconds_until(lambda: lines <= set(self.consumers[machine][0].lines()),
                          f"{machine.name} is in the network")

    def check(self, staying, lost):
        """lost: for each excluded machine, the time of status 0."""
        for pipeline in self.pipelines.values():
            pipeline.popen.stdin.close()
            assert pipeline.wait(60) == 0
        wanted = self.wanted
        for machine in staying:
            with contextlib.suppress(AssertionError):
                wait_until(lambda: wanted <= self.received(machine).keys(), 60)
            received = self.received(machine)
            assert not wanted - received.keys(), (machine.name, self.consumers[machine][0].err())
            assert [name for name, count in received.items() if count > 1] == [], machine.name
        for machine, moment in lost.items():
            times = [self.begun[name] for name in self.received(machine)]
            assert times and max(times) < moment, machine.name
        for _, follower in self.consumers.values():
            follower.kill()  # it never blocks SIGTERM, which net.close would await for each
        return len(wanted)


@pytest.mark.parametrize("mixed", [False, True], ids=["this", "half_released"])
@pytest.mark.parametrize("nat", [True, False], ids=["behind_routers", "direct"])
def test_100_machines_under_traffic(net, report, released, mixed, nat):  # noqa: F811
    """Each round excludes a shop, and the last one a server with a seed."""
    signal.alarm(int(300 * ROUNDS * SLOW))  # replaces the time limit of slow tests
    places = [SEEDS + i // (PER_ROUTER if nat else 1) for i in range(MACHINES - SEEDS)]
    with namespaces(net, places[-1] + 1) as network:
        if nat:
            network.put_in_cloud(range(SEEDS))
        fleet = AgentFleet(net, network, places)
        for shop in fleet.shops * nat:
            shop.put_behind_router()
        for machine in fleet.machines[1::2] * mixed:
            machine.programs = released / "bin"
            machine.program = str(machine.programs / "peer")
        fleet.boot()
        alpha, staying, lost, slowest = fleet.alpha, list(fleet.machines), {}, 0
        traffic = Traffic(staying, fleet.servers[:2] + fleet.shops[-1:-10:-PER_ROUTER])
        with background(*traffic.jobs):
            for victim in fleet.shops[:ROUNDS - 1] + fleet.servers[2:]:
                time.sleep(10)
                staying.remove(victim)
                began, cpu = time.time(), fleet.cpu_seconds()
                outcome = fleet.order("exclude", victim.name)
                lost[victim] = time.time()
                assert outcome.status == 0, outcome.stderr
                assert {m.key() for m in staying} == {alpha.key()} != {victim.key()}
                assert f'"{victim.name}"' not in alpha.run("members", "--all",
                                                           "--json").stdout.decode()
                traffic.wait_for_next_message(staying)
                delays = sorted(m.changed_at("key") - alpha.changed_at("notice") for m in staying)
                took = lost[victim] - began
                slowest = max(slowest, took)
                report(f"exclude {victim.name}, {len(staying)} stay: status 0 after "
                       f"{took:.1f} s, one network after {time.time() - began:.1f} s"
                       f"; notice after {alpha.changed_at('notice') - began:.1f} s"
                       f"; from notice to key: median {delays[len(delays) // 2]:.1f} s, "
                       f"at most {delays[-1]:.1f} s; CPU {fleet.cpu_seconds() - cpu:.1f} s")
            time.sleep(5)
        report(f"{traffic.check(staying, lost)} messages and writes reached all that stay once; "
               f"failed commands: {dict(Counter(traffic.failures))}")
        assert slowest < 60 * SLOW


# --- a slow line

DOWNLOAD = """import socket, sys
with socket.create_connection((sys.argv[1], int(sys.argv[2]))) as s:
    while s.recv(65536): pass
"""


@contextlib.contextmanager
def full_slow_line(machine):
    """Gives the machine 32 kbit/s and 600 ms round trips, and fills that with a download."""
    if not os.access("/dev/net/tun", os.R_OK | os.W_OK):
        pytest.skip("needs /dev/net/tun")
    machine.hosts.limit_line(machine.number, "32kbit", "32kbit")
    machine.hosts.delay_line(machine.number, 300, loss_percent=0)
    with socket.create_server((hosts.ROUTER, 0)) as server:
        machine.start([sys.executable, "-c", DOWNLOAD, *map(str, server.getsockname())],
                      "download", expect=None)
        server.settimeout(30)
        with server.accept()[0] as connection:
            def send():
                with contextlib.suppress(TimeoutError):
                    connection.send(bytes(65536))
            connection.settimeout(1)
            with background(send):
                time.sleep(20)  # the queue fills
                yield


def notices_sent(fleet, machine):
    """Returns how each transfer of a notice to this machine has ended."""
    address = re.escape(fleet.network.address(machine.number))
    return [end for server in fleet.servers for end in re.findall(
        rf"Notice +{address}:.* bytes: (.*)", server.seed.log_text())]


@pytest.mark.parametrize("known", [100, 10_000])
def test_a_notice_crosses_a_full_slow_line(net, report, known):
    limit = 300 + known // 3  # each of the three seeds sends it
    signal.alarm(int((limit + 300) * SLOW))
    with namespaces(net, SEEDS + 2) as network:
        fleet = AgentFleet(net, network, [SEEDS, SEEDS + 1])
        edge, lost = fleet.shops
        fleet.boot()
        fleet.invent(known - len(fleet.machines))
        with full_slow_line(edge):
            began = time.time()
            outcome = fleet.order("exclude", lost.name, wait=1)
            assert outcome.status == 1 and len(outcome.rows) == known, outcome.stderr
            report(f"{known} known machines: `exclude --wait 1` takes {time.time() - began:.1f} s")
            seconds_until(lambda: edge.key() == fleet.alpha.key() != lost.key(),
                          "the machine has the new key", limit)
            report(f"a notice of {len(edge.file('notice'))} bytes crosses a full slow line in "
                   f"{time.time() - began:.0f} s; transfers: {notices_sent(fleet, edge)}")
            assert set(notices_sent(fleet, edge)) == {"sent"}
            fleet.machines.remove(lost)
            fleet.wait_applied()
            report(f"the machine is `applied` after {time.time() - began:.0f} s")


@pytest.mark.parametrize("known", [5, 100])
def test_refresh_on_a_full_slow_line(net, report, known):
    """It may give up after 10 s. The agent then fetches the notice."""
    with namespaces(net, SEEDS + 2) as network:
        fleet = AgentFleet(net, network, [SEEDS, SEEDS + 1])
        edge, lost = fleet.shops
        fleet.boot()
        fleet.invent(known - len(fleet.machines))
        assert edge.agent.ends(seconds=30) == 0
        edge.down()
        assert fleet.order("exclude", lost.name, "--force", wait=5).status == 1
        with full_slow_line(edge):
            began = time.time()
            done = edge.run_deploy("refresh")
            took = time.time() - began
            assert took < 12 * SLOW and (done.returncode == 0) == (edge.key() != lost.key())
            edge.up()
            edge.start_agent()
            seconds_until(lambda: edge.key() == fleet.alpha.key(), "it has the new key", 300)
            report(f"{known} known machines: refresh ends with {done.returncode} after {took:.1f} s"
                   f"; the key is there after {edge.changed_at('key') - began:.0f} s")


# --- what polling costs

PREFIX6 = "2001:db8:77::"
DOMAIN = "seeds.example.com"


def add_ipv6(network):
    Path("/proc/sys/net/ipv6/conf/all/forwarding").write_text("1\n")
    for i in range(network.n):
        hosts.run(["ip", "-batch", "-"], f"address add fe80::1/64 dev wire{i} nodad\n"
                  f"route add {PREFIX6}{i + 1} dev wire{i}")
        hosts.run([*network.prefix(i), "ip", "-batch", "-"],
                  f"address add {PREFIX6}{i + 1} dev wire nodad\n"
                  "route add ::/0 via fe80::1 dev wire")


@contextlib.contextmanager
def name_server(network):
    """Answers on the router. NAME.DOMAIN is one server, and all.DOMAIN all three."""
    def answer():
        with contextlib.suppress(TimeoutError):
            query, asker = server.recvfrom(512)
            end = query.index(0, 12) + 5
            name, kind = query[13:13 + query[12]].decode(), query[end - 3]
            addresses = [socket.inet_aton(network.address(i)) if kind == 1 else
                         socket.inet_pton(socket.AF_INET6, f"{PREFIX6}{i + 1}")
                         for i in range(SEEDS) if name in (NAMES[i], "all")]
            server.sendto(query[:2] + struct.pack("!5H", 0x8180, 1, len(addresses), 0, 0) +
                          query[12:end] + b"".join(
                              struct.pack("!3HIH", 0xc00c, kind, 1, 60, len(address)) + address
                              for address in addresses), asker)
    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind((hosts.ROUTER, 53))
        server.settimeout(0.2)
        with background(answer):
            yield


def use_names(machine, seeds):
    """Gives a machine these seeds, and the router's name server."""
    (machine.directory / "resolv.conf").write_text(f"nameserver {hosts.ROUTER}\n")
    (machine.directory / "nsswitch.conf").write_text("hosts: dns\n")
    machine.prefix += ["unshare", "-m", "sh", "-ec", "for f in resolv.conf nsswitch.conf; do "
                       'mount --bind $f /etc/$f; done; exec "$@"', "sh"]
    config = machine.directory / "config.ini"
    section = "[seeds]\n" + "".join(f"{name} = {name}.{DOMAIN}:5345\n" for name in seeds)
    config.write_text(config.read_text().replace(machine.net.config.read_text(), section))


@contextlib.contextmanager
def only_polling(machine):
    """Stops the daemon, and freezes the agent's clients, which would join in its place."""
    _, courier, responder = procfs.children(machine.agent.pid)
    clients = [courier, *procfs.children(responder)]
    for client in clients:
        os.kill(client, signal.SIGSTOP)
    try:
        machine.down()
        yield
    finally:
        for client in clients:
            os.kill(client, signal.SIGCONT)


def bytes_of_a_poll(machines, seconds=30):
    """The machines poll each second. Ethernet headers count."""
    def carried():
        return [machine.hosts.line_bytes(machine.number) for machine in machines]
    before = carried()
    time.sleep(seconds)
    return [(end - start) / seconds for start, end in zip(before, carried())]


def test_polling_costs_at_most_3_megabytes_a_day(net, report):
    kinds = {"a name for each seed": NAMES[:SEEDS], "one name for all seeds": ["all"]}
    with namespaces(net, SEEDS + 4) as network, contextlib.ExitStack() as cleanup:
        cleanup.enter_context(name_server(network))
        add_ipv6(network)
        fleet = AgentFleet(net, network, range(SEEDS, network.n))
        for shop in fleet.shops:
            shop.configure({"seed.period": "1s"})
        for machine, seeds in zip(fleet.machines, SEEDS * [NAMES[:SEEDS]] + 2 * [*kinds.values()]):
            use_names(machine, seeds)
        fleet.boot()
        fleet.invent(100 - len(fleet.machines))
        for shop in fleet.shops:
            cleanup.enter_context(only_polling(shop))
        taking, refusing = fleet.shops[:2], fleet.shops[2:]
        for shop in refusing:
            (shop.directory / "signers").write_text("")
        time.sleep(5)
        costs = {"no notice": bytes_of_a_poll(taking)}
        assert fleet.order("rekey", "--force", wait=1).status == 1
        seconds_until(lambda: {m.key() for m in taking} == {fleet.alpha.key()} - {f"{KEY}\n"},
                      "they take the notice")
        costs["a notice"] = bytes_of_a_poll(taking)
        # A refused notice is fetched again after pauses that double.
        time.sleep(max(0, fleet.alpha.changed_at("notice") + 85 - time.time()))
        costs["a refused notice"] = bytes_of_a_poll(refusing)
        assert all("not taking notice" in shop.agent.err() for shop in refusing)
        for state, sizes in costs.items():
            for kind, size in zip(kinds, sizes):
                report(f"{state}, {kind}: {size:.0f} bytes a poll, "
                       f"{size * POLLS_A_DAY / 1e6:.2f} MB a day")
        assert all(500 < size <= 3e6 / POLLS_A_DAY for sizes in costs.values() for size in sizes)


def private_kib(process):
    return sum(int(size) for pid in procfs.family(process.pid) for size in re.findall(
        r"Pss_Anon: +(\d+)", procfs.read(pid, "smaps_rollup")))


@pytest.mark.parametrize("old", [True, False], ids=["released", "this"])
def test_an_idle_agent(net, report, released, old):  # noqa: F811
    with namespaces(net, SEEDS + 2) as network:
        fleet = AgentFleet(net, network, [SEEDS, SEEDS + 1])
        for machine in fleet.machines:
            machine.programs = released / "bin" if old else BIN
            machine.program = str(machine.programs / "peer")
        fleet.start()
        time.sleep(20)

        def counters():
            return [sum(cpu_seconds(m.agent) for m in fleet.machines) * 1000 / 5,
                    sum(cpu_seconds(m.process) for m in fleet.machines) * 1000 / 5,
                    sum(m.process.log_text().count("\n") for m in fleet.machines) / 5,
                    sum(m.seed.log_text().count("\n") for m in fleet.servers) / SEEDS]
        before = counters()
        time.sleep(180)
        agent, daemon, daemon_lines, seed_lines = ((b - a) / 3 for a, b in zip(before, counters()))
        report(f"{released.name if old else 'this version'}, a minute: {agent:.0f} ms of CPU for "
               f"an agent and {daemon:.0f} for a daemon; {daemon_lines:.0f} log lines of a daemon "
               f"and {seed_lines:.1f} of a seed; an agent has {private_kib(fleet.alpha.agent)} KiB")
        assert agent < 600 * SLOW
