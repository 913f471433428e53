"""Three servers, and many machines with default settings behind masquerading routers.

ROUTERS=10 makes the first test smaller.
"""

import os
import re
import signal
import statistics
import time
from pathlib import Path

import pytest
from net import SLOW, wait_until
from releases import only, released  # noqa: F401
from routers import all_answer, shops

pytestmark = [pytest.mark.slow, pytest.mark.hosts]
ROUTERS, PER_ROUTER = int(os.environ.get("ROUTERS", "100")), 3
IDLE_SECONDS = 60  # one renewal of each registration


def seconds_until(condition, what):
    began = time.monotonic()
    while not condition():
        assert time.monotonic() - began < 120 * SLOW, what
        time.sleep(0.5)
    return time.monotonic() - began


def command_seconds(machine, *options):
    began = time.monotonic()
    done = machine.run(*options, "--all", "--wait=60")
    assert done.returncode == 0, done.stderr
    return time.monotonic() - began


def idle_megabytes_a_day(network, tills):
    def carried():
        return sum(map(network.line_bytes, network.behind))
    before = carried()
    time.sleep(IDLE_SECONDS)
    return (carried() - before) / len(tills) * 86400 / IDLE_SECONDS / 1e6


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


def measure(network, servers, tills):
    """Yields the name, the value and the limit of each figure."""
    alpha, count = servers[0], len(servers) + len(tills)

    def recovery():
        return seconds_until(lambda: all_answer(alpha, count), "all answer")
    recovery()
    yield "query ping --all, s", statistics.median(
        command_seconds(alpha, "query", "ping", f"--expect={count}") for _ in range(3)), 3 * SLOW
    yield "put --applied --all, s", statistics.median(
        command_seconds(alpha, "put", "app.site", str(i), "--applied") for i in range(3)), 8 * SLOW
    assert {till.file("app.site") for till in tills} == {"2"}
    yield "idle machine, MB a day", idle_megabytes_a_day(network, tills), 120

    for router in list(network.behind)[::3]:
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


def test_300_machines(net, figures):
    with shops(net, ROUTERS, PER_ROUTER) as (network, servers, tills):
        for till in tills:
            till.up()
        exceeded = []
        for name, value, limit in measure(network, servers, tills):
            line = f"{len(tills)} machines: {name}: {value:.1f} (limit {limit:g})"
            print(line, flush=True)
            figures(line)
            if value > limit:
                exceeded.append(line)
        assert not exceeded


@only("0.5.0")
def test_40_machines_that_cannot_relay_leave_the_servers_linked(net, released):  # noqa: F811
    signal.alarm(int(900 * SLOW))  # replaces the time limit of slow tests
    with shops(net, 40, 1) as (_, servers, tills):
        for till in tills:
            till.program = str(released / "bin" / "peer")
            till.up()
        for server in servers:
            server.process.address = server.address()

        def stay_linked(seconds, until=lambda: False):
            began = time.monotonic()
            while time.monotonic() < began + seconds and not until():
                for server in servers:
                    others = {other.address() for other in servers if other is not server}
                    assert others <= server.process.neighbors(), server.name
                time.sleep(1)
            return time.monotonic() - began

        stay_linked(120)
        assert servers[0].run("put", "app.site", "new").returncode == 0
        # The servers have 30 free links. The other ten machines take turns, three in 10 s.
        took = stay_linked(480, lambda: all(m.file("app.site") == "new" for m in servers + tills))
        print(f"all 43 machines applied a value after {took:.0f} s")
        assert took < 480
        stay_linked(480 - took)
