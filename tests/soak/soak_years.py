"""Compares a network that is five years old with a new one."""

import contextlib
import re
import statistics
import subprocess
import time
from pathlib import Path

import bad_days_fleet
import pytest
import years
from deploy_operator import finish
from hosts import Hosts, why_not
from net import SLOW, wait_until

pytestmark = [pytest.mark.slow, pytest.mark.hosts]
MB = 10**6
FILES, PUSHES, RETIRED = 182_500, 1825, 200
PERIOD_SECONDS = 60  # of renewal and rotation
IDLE_SECONDS = 3 * PERIOD_SECONDS  # single periods differ by a quarter
LIMITS = {"memory, MB": 70, "values.db, MB": 70, "new machine, MB": 30, "return, MB": 0.5,
          "CPU of a start, s": 3 * SLOW}


@contextlib.contextmanager
def fleet(net, count):
    if reason := why_not():
        pytest.skip(reason)
    with Hosts(count) as hosts, contextlib.closing(net):
        names = bad_days_fleet.NAMES[:3] + [f"shop{i}" for i in range(3, count)]
        yield bad_days_fleet.create(net, hosts, names)


def cpu_seconds(machine):
    return time.clock_gettime(~machine.process.pid << 3 | 2)  # as clock_getcpuclockid does


def memory(machine):
    status = Path(f"/proc/{machine.process.pid}/status").read_text()
    return int(re.search(r"VmRSS:\s*(\d+)", status)[1]) * 1024


def traffic(*machines):
    return sum(machine.hosts.line_bytes(machine.number) for machine in machines)


def wait_quiet(*machines):
    def is_quiet():
        before = traffic(*machines)
        time.sleep(2)
        return traffic(*machines) - before < 5000 * len(machines)
    wait_until(is_quiet, 60, "the lines are quiet")


def boot(machine, alpha):
    """Starts the daemon, and returns its traffic until it has the values of alpha."""
    def table(m):
        status = m.status()
        return [status[key] for key in ("values_complete", "values_deleted_bytes", "machines")]
    before = traffic(machine)
    machine.up()
    wait_until(lambda: table(machine) == table(alpha), 60, "it has caught up")
    wait_quiet(machine)
    return traffic(machine) - before


def median_ms(action):
    times = []
    for _ in range(5):
        began = time.monotonic()
        assert action() == 0
        times.append(1000 * (time.monotonic() - began))
    return statistics.median(times)


def prepare_push(machine):
    """Starts an agent, and returns a function that pushes to it."""
    key, root, target = (machine.net.directory / name for name in ("ann", "root", "site.target"))
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    root.mkdir(0o755)
    target.write_text(f"path = {root}/site\ntags = role=web\n")
    machine.start_agent(key, root)
    wait_until(lambda: machine.values("seedpeer.deploy.agent.*"), 20, "the agent is ready")
    return lambda: finish(machine.deploy("push", target, "report", "--sign", key, "--json")).status


def measure(alpha, newcomer, push, missed):
    found = {"new machine, MB": boot(newcomer, alpha) / MB}
    newcomer.down()
    years.come_and_go(alpha, years.reports(missed))
    found["return, MB"] = boot(newcomer, alpha) / MB
    found["CPU of a start, s"] = cpu_seconds(newcomer)
    for command in ("to status", "files", "values", "members --all", "doctor",
                    "upload report --confirm --all"):
        found[f"{command}, ms"] = median_ms(lambda: alpha.run(*command.split()).returncode)
    found["push, ms"] = median_ms(push)
    found["memory, MB"] = max(memory(alpha), memory(newcomer)) / MB
    found["values.db, MB"] = sum(p.stat().st_size for p in alpha.state.glob("values.db*")) / MB
    return found


def test_deleted_files_pushes_and_retired_machines(net, figures):
    with fleet(net, 4) as (alpha, beta, early, late):
        alpha.configure({"peer.tags": "role=web"})
        alpha.up()
        beta.up()
        bad_days_fleet.wait_linked([alpha, beta])
        push = prepare_push(alpha)
        new = measure(alpha, early, push, range(100))
        years.retire_machines(alpha, RETIRED)
        years.come_and_go(alpha, years.reports(range(100, FILES)) + years.pushes(PUSHES))
        old = measure(alpha, late, push, range(FILES, FILES + 100))
        assert late.values("file~reports/>") == {}
    for name in new:
        figures(f"{name}: {old[name]:.3g} after five years, {new[name]:.3g} when new")
    assert not {name: old[name] for name, limit in LIMITS.items() if old[name] > limit}


def test_old_versions_do_not_pile_up(net, figures):
    with fleet(net, 3) as (alpha, beta, _):
        alpha.configure({"peer.tags": "role=web"})
        alpha.up()
        beta.up()
        bad_days_fleet.wait_linked([alpha, beta])
        push = prepare_push(alpha)
        for number in range(100):
            (alpha.directory / "report").write_text(f"file {number}\n" * 10_000)
            assert alpha.run("upload", "report", "--confirm", "--all").returncode == 0
            (alpha.directory / "report").write_text(f"release {number}\n" * 10_000)
            assert push() == 0
            if number % 25 == 0:
                beta.down()
                beta.up()
        for machine in alpha, beta:
            wait_until(lambda: len(list(machine.state.glob("files/*"))) == 2 * 5 * 3, 10,
                       "both have five versions, each with its list and label")
        figures(f"after 100 uploads and 100 releases: {beta.status()['files_bytes']} bytes")


@pytest.mark.parametrize("count, limit", [(1000, 1.2), (30_000, 1.5)])
def test_idle_daemons_after_many_runs(net, figures, count, limit):
    def idle_traffic(runs):
        wait_quiet(*machines)
        before, cpu = traffic(*machines), sum(map(cpu_seconds, machines))
        time.sleep(IDLE_SECONDS)
        scale = 86400 / IDLE_SECONDS / len(machines)
        daily = (traffic(*machines) - before) * scale
        figures(f"an idle daemon after {runs} runs: {daily / MB:.0f} MB and "
                f"{(sum(map(cpu_seconds, machines)) - cpu) * scale:.0f} s of CPU a day, "
                f"{max(map(memory, machines)) / MB:.0f} MB of memory")
        return daily

    with fleet(net, 12) as machines:
        uptime = years.Uptime(net, machines)
        for machine in machines:
            machine.up()
        wait_until(lambda: all(m.status()["machines"] == 12 for m in machines), 40)
        time.sleep(PERIOD_SECONDS)  # the first period has fewer rotations
        fresh = idle_traffic(0)
        years.add_runs(machines, count)
        old = idle_traffic(count)
        for days in 0, 31, 32:
            uptime.advance_to(days)
            wait_quiet(*machines)
            machines[-1].down()
            cost = boot(machines[-1], machines[0])
            figures(f"a restart {days} days later: {cost / MB:.2f} MB, "
                    f"{cpu_seconds(machines[-1]):.2f} s of CPU")
    assert old <= limit * fresh
