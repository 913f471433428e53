"""--applied under faults, judged by what the hooks have written, and with 100 machines."""

import collections
import contextlib
import os
import random
import shutil
import statistics
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import hosts
import pytest
from journal_host import numbered
from local_host import KEY, OBEY_FILE_MODES
from machine_helpers import gather, machine, rows, verdicts
from net import PEER, SLOW, wait_until

pytestmark = pytest.mark.slow
ROLLOUTS, MACHINES = 200, 5
DATA = ["1", "2", "gone", "gone"]  # few, so that rollouts often go back to earlier data
RESTARTS = ["kill", "restore", "wipe", "lose values"]
# A run that fails or is killed leaves the service broken.
HOOK = """[ $SEEDPEER_VALUE_KEY = site ] || { sleep 0.1; exit; }
data=$(cat)${SEEDPEER_VALUE_DELETED:+gone}
echo "$(date +%s%N) broken" >>history
sleep "$(cat pause)"
[ ! -e fails ] || exit 3
echo "$(date +%s%N) $data" >>history
"""


def has_served(host, data, first_ns, last_ns):
    """Returns whether the hook's last word was that data at some moment of the period."""
    lines = [line.split() for line in (host.directory / "history").read_text().splitlines()]
    before = ["gone", *(state for at, state in lines if int(at) <= first_ns)]
    return data in [before[-1], *(state for at, state in lines if first_ns < int(at) <= last_ns)]


def roll_out(host, data, relayed):
    """Returns the results, and the period of the command if its status was 0."""
    command = [PEER, *(["--delete", "site"] if data == "gone" else ["--put", "site", data])]
    if relayed:
        key = host.key_file("unreadable", KEY, mode=0)["security.key_file"]
        command = ["env", f"SEEDPEER_SECURITY_KEY_FILE={key}", *OBEY_FILE_MODES, *command]
    began = time.time_ns()
    done = subprocess.run([*host.prefix, *command, "--applied", "--all", "--json", "--wait=3"],
                          cwd=host.net.directory, capture_output=True, timeout=60, check=False)
    return [row["result"] for row in rows(done)], done.returncode == 0 and (began, time.time_ns())


def replace_state(host, fault):
    """Changes the state_dir of a stopped daemon; the hook's files stay. A kill makes a backup."""
    state, backup = host.directory / "state", host.directory / "backup"
    if fault == "kill":
        shutil.rmtree(backup, ignore_errors=True)
        shutil.copytree(state, backup)
    elif fault == "lose values":
        for path in state.glob("values.db*"):
            path.unlink()
    else:
        shutil.rmtree(state)
    if fault == "restore" and backup.exists():
        shutil.copytree(backup, state)


@contextlib.contextmanager
def steady_writer(pool, fleet):
    """Writes another key of the hook five times a second."""
    def write():
        while not done.wait(0.2):
            random.choice(fleet).run("--put", "busy", str(time.time()), "--wait=0.2")
    done = threading.Event()
    writer = pool.submit(write)
    try:
        yield
    finally:
        done.set()
        writer.result()


def seconds_to_show(asker, victim):
    """Lets a hook fail for good, and returns how long --applied takes to report it."""
    (victim.directory / "fails").touch()
    began = time.monotonic()
    assert asker.run("--put", "site", str(began)).returncode == 0
    for keys in ["site"], []:
        wait_until(lambda: f"{victim.directory.name} failed" in verdicts(
            asker.run("--applied", "--all", "--json", *keys))[1], 10, "the failure shows")
    (victim.directory / "fails").unlink()
    return time.monotonic() - began


def disturb(town, fleet, rng, fault):
    number = rng.randrange(len(fleet))
    host = fleet[number]
    time.sleep(rng.uniform(0, 0.2))
    if fault in RESTARTS:
        host.process.kill()
        replace_state(host, fault)
    elif fault == "cut":
        town.cut([number], verdict=rng.choice(["drop", "reject with tcp reset"]))
    elif fault == "fail":
        (host.directory / "fails").touch()
    time.sleep(rng.choice([0.1, 0.5, 1.5]) if fault != "none" else 0)
    if fault in RESTARTS:
        host.up()
    if fault == "restore":
        assert host.run("--to", "rerun", ">").returncode == 0
    town.heal()
    (host.directory / "fails").unlink(missing_ok=True)


def start_fleet(net, town):
    net.host = hosts.ROUTER
    net.set_up(3)
    net.set_key(KEY)
    for number in range(3):
        net.seed(number)
    fleet = [machine(net, name, hooks__value="sh hook", hooks__value_retry=retry)
             for name, retry in zip(numbered("m", MACHINES), ["no", "1s"] * MACHINES)]
    for number, host in enumerate(fleet):
        host.listen = f"{town.address(number)}:{host.port}"
        host.prefix[:0] = town.prefix(number)
        host.set(peer__listen=host.listen)
        for name, text in ("hook", HOOK), ("history", ""), ("pause", "0"):
            (host.directory / name).write_text(text)
    return gather(net, *fleet)


def test_status_0_is_never_false(net, figures):
    if reason := hosts.why_not():
        pytest.skip(reason)
    seed = int(os.environ.get("SEED", time.time()))
    rng, results, successes = random.Random(seed), collections.Counter(), 0
    delays = []
    with (hosts.Hosts(MACHINES) as town, ThreadPoolExecutor() as pool,
          contextlib.ExitStack() as writing):
        fleet = start_fleet(net, town)
        writing.enter_context(steady_writer(pool, fleet))
        for number in range(ROLLOUTS):
            (rng.choice(fleet).directory / "pause").write_text(rng.choice(["0", "0.05", "0.3"]))
            operators = rng.sample(fleet, rng.choice([1, 1, 2]))
            runs = [(data, pool.submit(roll_out, host, data, rng.random() < 0.5))
                    for host, data in zip(operators, rng.choices(DATA, k=2))]
            disturb(town, fleet, rng, rng.choice(["none", "cut", "fail", *RESTARTS]))
            for data, run in runs:
                words, period = run.result()
                results.update(words)
                successes += bool(period)
                wrong = [host.directory.name for host in fleet
                         if period and not has_served(host, data, *period)]
                assert wrong == [], f"SEED={seed}, rollout {number} of {data} in {period}"
            if number % 10 == 0:
                delays.append(seconds_to_show(*rng.sample(fleet, 2)))
        writing.close()
        assert net.close() == []
    figures(f"{ROLLOUTS} rollouts with SEED={seed}: {successes} commands had status 0, all true; "
            f"results: {dict(results)}; lasting failures showed within {max(delays):.1f} s")
    assert max(delays) < 10 * SLOW
    assert successes > ROLLOUTS / 4 and results["failed"] > 0 and results["replaced"] > 0


def test_100_machines(net, figures):
    net.set_up(3)
    net.set_key(KEY)
    for number in range(3):
        net.seed(number)
    fleet = gather(net, *(machine(net, name, hooks__value="true") for name in numbered("m", 100)))
    seconds = []
    for number in range(7):
        began = time.monotonic()
        done = fleet[0].run("--put", "k", str(number), "--applied", "--all", "--expect=100")
        seconds.append(time.monotonic() - began)
        assert done.returncode == 0, done.stderr
        time.sleep(1.5)  # for the daemons' own syncs
    figures(f"100 machines: --put --applied --all takes {statistics.median(seconds):.2f} s, "
            f"at most {max(seconds):.2f} s")
    assert statistics.median(seconds) < 1 * SLOW
