"""`deploy run` and `deploy check` with default settings, on three servers and 97 shops behind NAT.

Run by `scripts/soak.sh commands`. MACHINES=20 makes it smaller.
"""

import os
import signal
import statistics
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from agent_fleet import AgentFleet, namespaces
from bad_days_fleet import SEEDS
from deploy_fleet import Outcome
from net import SLOW

pytestmark = [pytest.mark.slow, pytest.mark.hosts]
MACHINES = int(os.environ.get("MACHINES", "100"))
LIMIT_SECONDS = 15
PERIOD = 60  # of the idle traffic: one renewal of each registration, and one poll for a notice


def boot(net, network, count=MACHINES):
    """Each shop has its own router, whose line therefore carries only that shop's bytes."""
    network.put_in_cloud(range(SEEDS))
    fleet = AgentFleet(net, network, range(SEEDS, count))
    for shop in fleet.shops:
        shop.put_behind_router()
    (net.directory / "files").mkdir(0o755)
    for machine in fleet.machines:
        (machine.directory / "files").mkdir(0o755)
        machine.prefix += ["unshare", "-m", "sh", "-ec", 'mount --bind files ../files; exec "$@"',
                           "sh"]
    fleet.boot()
    return fleet


def push_a_target(fleet):
    """Each call of its `health` adds a byte to the machine's files/calls."""
    files = fleet.net.directory / "files"
    (fleet.alpha.directory / "app").write_text("1\n")
    (fleet.alpha.directory / "app.target").write_text(
        f"path = {files}/app\nhealth = echo >>{files}/calls\n")
    done = fleet.alpha.run_deploy("push", "app.target", "app", "--all", "--sign", fleet.signer)
    assert done.returncode == 0, done.stderr


def one_period(fleet, action):
    """Returns the action's seconds, and each machine's bytes and the CPU seconds of all machines
    in the period that it begins."""
    def carried():
        return {machine: fleet.network.line_bytes(machine.number) for machine in fleet.machines}
    cpu, before, began = fleet.cpu_seconds(), carried(), time.monotonic()
    action(fleet)
    seconds = time.monotonic() - began
    time.sleep(max(0, PERIOD - seconds))
    sizes = {machine: count - before[machine] for machine, count in carried().items()}
    return seconds, sizes, fleet.cpu_seconds() - cpu


def describe(fleet, sizes, cpu):
    shops, servers = ([sizes[m] / 1000 for m in group] for group in (fleet.shops, fleet.servers))
    return (f"kB of a shop: median {statistics.median(shops):.0f}, at most {max(shops):.0f}; "
            f"of a server: at most {max(servers):.0f}; CPU {cpu:.1f} s")


def run_true(fleet):
    outcome = Outcome(fleet.alpha.run_deploy("run", "true", "--all", "--sign", fleet.signer,
                                             "--json"))
    outcome.expect("0" + " ok" * MACHINES)


def check(fleet):
    def calls():
        return [len(machine.file("files/calls")) for machine in fleet.machines]
    before = calls()
    outcome = Outcome(fleet.alpha.run_deploy("check", "--json")).expect("0")
    assert calls() == [count + 1 for count in before], outcome.stderr


def test_run_and_check_reach_100_machines(net, report):
    signal.alarm(int(900 * SLOW))  # replaces the time limit of slow tests
    with namespaces(net, MACHINES) as network:
        fleet = boot(net, network)
        push_a_target(fleet)
        time.sleep(PERIOD)  # the links settle
        _, idle, idle_cpu = one_period(fleet, lambda _: None)
        report(f"{MACHINES} machines, idle for {PERIOD} s: {describe(fleet, idle, idle_cpu)}")
        times = []
        for name, action in {"run true --all": run_true, "check": check}.items():
            seconds, sizes, cpu = one_period(fleet, action)
            times.append(seconds)
            added = {machine: sizes[machine] - idle[machine] for machine in sizes}
            report(f"{name}: {seconds:.1f} s; above idle, {describe(fleet, added, cpu - idle_cpu)}")
        assert all(shop.is_relayed() for shop in fleet.shops)
        assert max(times) < LIMIT_SECONDS * SLOW


def keep_pushing(fleet, stop):
    """Pushes two targets in turn, in each kind of waves, and returns the number of pushes. The
    `health` of both fails while either reloads, as if they shared a web server."""
    files, folder = fleet.net.directory / "files", fleet.alpha.directory
    count = 0
    while not stop.is_set():
        name, waves = ("app", "db")[count % 2], ([], ["--at-once"], ["--batch=7"])[count % 3]
        (folder / name).write_text(f"{count}\n")
        (folder / f"{name}.target").write_text(
            f"path = {files}/{name}\nhealth = test ! -e {files}/down\n"
            f"reload = touch {files}/down; sleep 0.5; rm {files}/down\n")
        done = fleet.alpha.run_deploy("push", f"{name}.target", name, *waves, "--all",
                                      "--sign", fleet.signer)
        assert done.returncode == 0, done.stderr
        count += 1
    return count


def test_check_raises_no_false_alarm_during_pushes(net, report):
    signal.alarm(int(1800 * SLOW))
    with namespaces(net, 20) as network, ThreadPoolExecutor() as pool:
        fleet, stop = boot(net, network, 20), threading.Event()
        pushes = pool.submit(keep_pushing, fleet, stop)
        try:
            checks = [fleet.servers[i % SEEDS].run_deploy("check") for i in range(50)]
        finally:
            stop.set()
        report(f"50 checks during {pushes.result()} pushes; "
               f"{sum(b'is installing' in done.stderr for done in checks)} met an installation")
        assert [done.stdout + done.stderr for done in checks if done.returncode != 0] == []
