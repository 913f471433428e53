"""Three servers behind 1:1 NAT, and many machines with default settings behind routers.

ROUTERS=10 makes the tests of hundreds of machines smaller.
"""

import json
import os
import re
import signal
import statistics
import time
from collections import Counter
from pathlib import Path

import hosts
import noise
import pytest
from local_host import KEY
from net import SLOW, wait_until
from routers import all_answer, shops

pytestmark = [pytest.mark.slow, pytest.mark.hosts]
ROUTERS, PER_ROUTER = int(os.environ.get("ROUTERS", "100")), 3
IDLE_SECONDS = 60  # one renewal of each registration
LEASE_SECONDS = 3 * IDLE_SECONDS  # how long a seed lists a dead machine that nobody reports
SETTLING_MINUTES, STEADY_MINUTES = 7, 5


def seconds_until(condition, what):
    began = time.monotonic()
    while not condition():
        assert time.monotonic() - began < 120 * SLOW, what
        time.sleep(0.5)
    return time.monotonic() - began


def results(machine, *options):
    """Runs a command, and counts the machines by result."""
    done = machine.run(*options, "--json")
    counts = Counter(json.loads(line)["result"] for line in done.stdout.splitlines())
    assert (done.returncode == 0) == (set(counts) in ({"ok"}, {"applied"})), done.stderr
    return counts


def command_seconds(wanted, machine, *options):
    began = time.monotonic()
    assert results(machine, *options, "--wait=60") == wanted
    return time.monotonic() - began


def idle_megabytes_a_day(network, tills):
    def carried():
        return sum(map(network.line_bytes, {till.number for till in tills}))
    began, before = time.monotonic(), carried()
    time.sleep(IDLE_SECONDS)
    seconds = time.monotonic() - began  # reading all counters takes time too
    return (carried() - before) / len(tills) * 86400 / seconds / 1e6


def resident_megabytes(process):
    status = Path(f"/proc/{process.pid}/status").read_text()
    return int(re.search(r"VmRSS:\s*(\d+)", status)[1]) * 1024 / 1e6


def lose_a_server(network, servers, tills):
    alpha, beta, gamma = servers
    follower = alpha.command("members", "--follow")
    wait_until(lambda: "following" in follower.err(), 20, "the follower is ready")
    network.cut([gamma.number])
    began = time.monotonic()
    assert alpha.run("put", "app.site", "lost", "--wait=60").returncode == 0
    seconds_until(lambda: all(m.file("app.site") == "lost" for m in (alpha, beta, *tills)),
                  "all others apply")
    yield "server lost: all others apply, s", time.monotonic() - began, 40 * SLOW
    seconds_until(lambda: re.search(rb"dead +gamma", follower.out()), "gamma is reported dead")
    time.sleep(15)  # the seeds may still be checking other reports
    yield "false deaths", len(re.findall(rb"(dead|left) +(?! |gamma)", follower.out())), 0
    yield (f"seed with {max(m.seed.threads() for m in (alpha, beta))} threads, MB",
           max(resident_megabytes(m.seed) for m in (alpha, beta)), 80)


def cut_power(network, tills):
    """Silences the routers of these machines first, so that no connection is closed."""
    for router in {till.number for till in tills}:
        hosts.run([*network.prefix(router), "ip", "address", "flush", "dev", "wire"])
    for till in tills:
        till.process.kill()


def measure(network, servers, tills, absent):
    """Yields the name, the value and the limit of each figure."""
    alpha, count = servers[0], len(servers) + len(tills)
    answered, applied = Counter(ok=count, absent=absent), Counter(applied=count)
    ping = "query", "ping", "--all"
    scope = f"--expect={count}" if absent else "--all"  # --applied --all awaits absent machines

    def recovery(limit=120):
        began = time.monotonic()
        while (counts := results(alpha, *ping, "--wait=3")) != answered:
            assert time.monotonic() - began < limit * SLOW, f"not all answer: {dict(counts)}"
            time.sleep(0.5)
        return time.monotonic() - began
    # A machine that lost power with all its neighbors is `unreachable` until its lease ends.
    recovery(LEASE_SECONDS + 60 if absent else 120)
    for asker, place in (alpha, "server"), (tills[0], "shop"):
        yield f"query ping --all from a {place}, s", statistics.median(
            command_seconds(answered, asker, *ping) for _ in range(3)), 3 * SLOW
    yield f"put --applied {scope}, s", statistics.median(
        command_seconds(applied, alpha, "put", "app.site", str(i), "--applied", scope)
        for i in range(3)), 8 * SLOW
    assert {till.file("app.site") for till in tills} == {"2"}
    yield "idle machine after these commands, MB a day", idle_megabytes_a_day(network, tills), 120

    for router in sorted({till.number for till in tills})[::3]:
        network.move(router)
    yield "a third of the routers get new addresses, s", recovery(), 30 * SLOW

    for server in servers:
        server.seed.kill()
    time.sleep(20)
    for server in servers:
        server.start_seed()
    yield "all seeds return, s", recovery(), 60 * SLOW
    seconds_until(lambda: all(m.seed.status()["relay_lines"] == len(tills) for m in servers),
                  "every machine has a line to every seed")
    yield "deaths that the restarted seeds confirmed", sum(
        m.seed.status()["deaths_confirmed"] for m in servers), 0
    yield from lose_a_server(network, servers, tills)


@pytest.mark.parametrize("off", [0, ROUTERS // 3 * PER_ROUTER], ids=["all_on", "a_third_off"])
def test_300_machines(net, figures, off):
    signal.alarm(int(900 * SLOW))  # replaces the time limit of slow tests
    with shops(net, ROUTERS, PER_ROUTER, cloud=True) as (network, servers, tills):
        for till in tills:
            till.up()
        seconds_until(lambda: all_answer(servers[0], len(servers + tills)), "all have joined")
        cut_power(network, tills[:off])
        exceeded = []
        for name, value, limit in measure(network, servers, tills[off:], off):
            line = f"{len(tills)} machines, {off} off: {name}: {value:.1f} (limit {limit:g})"
            print(line, flush=True)
            figures(line)
            if value > limit:
                exceeded.append(line)
        assert not exceeded


def test_steady_traffic_of_300_idle_machines(net, figures):
    signal.alarm(int(1500 * SLOW))  # replaces the time limit of slow tests
    with shops(net, ROUTERS, PER_ROUTER, cloud=True) as (network, servers, tills):
        for till in tills:
            till.up()
        seconds_until(lambda: all_answer(servers[0], len(servers + tills)), "all have joined")
        minutes = [idle_megabytes_a_day(network, tills)
                   for _ in range(SETTLING_MINUTES + STEADY_MINUTES)]
        steady = statistics.mean(minutes[SETTLING_MINUTES:])
        figures(f"{len(tills)} idle machines: {steady:.0f} MB a day each; "
                f"by minute since joining: {[round(minute) for minute in minutes]}")
        assert all_answer(servers[0], len(servers + tills))
        for till in tills:
            till.process.kill()  # stopped in turn, they would keep replacing their links
        assert steady < 80


def start_edges(tills):
    for till in tills:
        till.configure(till.key_file("key", noise.EdgeKey(KEY, till.name).line))
        till.up()


def linked_edges(servers):
    return [server.status().get("edges", 0) for server in servers]


def check_service(report, when, asker, count, absent=0):
    """Checks that `count` machines answer a query, and apply a new value."""
    wanted = Counter(ok=count, absent=absent)
    seconds = seconds_until(
        lambda: results(asker, "query", "ping", "--all", "--wait=10") == wanted, "all answer")
    report(f"{when}: all answer a query after {seconds:.1f} s")
    seconds = command_seconds(Counter(applied=count), asker, "put", "app.site", when, "--applied",
                              f"--expect={count}")
    report(f"{when}: all apply a value in {seconds:.1f} s")


def test_400_edges(net, report):
    signal.alarm(int(900 * SLOW))  # replaces the time limit of slow tests
    with shops(net, ROUTERS, 4, cloud=True) as (network, servers, tills):
        alpha, beta, gamma = servers
        start_edges(tills)
        seconds_until(lambda: sum(linked_edges(servers)) == len(tills), "all are linked")
        report(f"{len(tills)} edges on three servers: {linked_edges(servers)}")
        assert max(linked_edges(servers)) < len(tills) / 3 + 5 * len(tills) ** 0.5 / 2
        check_service(report, "all on", alpha, len(tills) + 3)
        assert {till.file("app.site") for till in tills} == {"all on"}

        network.cut([gamma.number])
        seconds = seconds_until(lambda: sum(linked_edges([alpha, beta])) == len(tills),
                                "two servers carry all")
        report(f"after {seconds:.0f} s on two servers: {linked_edges([alpha, beta])}")
        check_service(report, "one server down", alpha, len(tills) + 2, absent=1)
        assert {till.file("app.site") for till in tills} == {"one server down"}
        report(f"a server has {alpha.process.threads()} threads and "
               f"{resident_megabytes(alpha.process):.0f} MB")
        assert [server.status()["rejected"]["edge"] for server in (alpha, beta)] == [0, 0]
        for till in tills:
            till.process.kill()


def test_200_edges_on_thin_lines_return_to_a_restarted_server(net, report):
    signal.alarm(int(900 * SLOW))  # replaces the time limit of slow tests
    with shops(net, ROUTERS, 2) as (network, servers, tills):
        alpha = servers[0]
        for server in servers[1:]:
            server.down()
        start_edges(tills)
        seconds_until(lambda: linked_edges([alpha]) == [len(tills)], "all are linked")
        alpha.load({f"price.{number}": str(number) for number in range(2000)})
        for router in {till.number for till in tills}:
            network.limit_line(router, "128kbit", "64kbit")
        for program in alpha.process, alpha.seed:
            program.kill()
        alpha.start_seed()
        alpha.up()
        assert alpha.run("send", "back").returncode in (0, 69)  # no neighbor acknowledges it
        seconds = seconds_until(lambda: linked_edges([alpha]) == [len(tills)], "all return")
        report(f"{len(tills)} edges are back after {seconds:.0f} s")
        check_service(report, "restarted", alpha, len(tills) + 1, absent=2)
        seconds_until(lambda: all(till.file("messages") == "back\n" for till in tills),
                      "all have the message")
        for till in tills:
            till.process.kill()


def test_only_a_slow_edge_has_a_gap_in_a_burst_beyond_the_store(net, report):
    count, line = 3200, b"x" * 60000 + b"\n"  # three stores
    with shops(net, 4, 1) as (network, servers, tills):
        alpha, (slow, *healthy) = servers[0], tills
        for machine in *servers, *tills:
            machine.configure({"hooks.message_topic": "none"})
        for server in servers:
            server.down()
            server.up()
        start_edges(tills)
        seconds_until(lambda: sum(linked_edges(servers)) == len(tills), "all are linked")
        reader = slow.command("receive", "--json")
        slow.wait_clients(1)
        network.limit_line(slow.number, "1mbit", "1mbit")
        began = time.monotonic()
        assert alpha.run("send", input=line * count, timeout=300).returncode == 0
        seconds_until(lambda: all(m.status()["delivered"] == count for m in healthy),
                      "the healthy edges have all")
        report(f"healthy edges have the burst after {time.monotonic() - began:.0f} s; the largest "
               f"server has {max(resident_megabytes(m.process) for m in servers):.0f} MB")
        network.free_line(slow.number)

        def accounted():
            status = slow.status()
            return status["delivered"] + status["lost"]
        seconds_until(lambda: accounted() == count, "the slow edge knows what it has lost")
        wait_until(lambda: b'"event":"gap"' in reader.out(), 30)
        assert [m.status()["lost"] > 0 for m in tills] == [True, False, False, False]
        assert [m.status()["lost"] for m in servers] == [0, 0, 0]
