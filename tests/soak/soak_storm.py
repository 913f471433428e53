"""All features together, under overlapping faults. Run by `scripts/soak.sh storm`.

In each round, the users of storm_work.py work while every fault of storm_faults.py strikes. Then
all that was promised must have arrived, and gauges, `doctor` and `deploy check` must show a healthy
fleet, without a restart. At the end, each kind of call must succeed at once, no alert may fire,
and threads, descriptors, CPU time and traffic must be within the margins of storm_idle.py.

SEEDS="3 17" selects the plans; a plan fixes the faults, but not the timing. ROUNDS=N sets their
length. After a failure, read the file `story` in the test's directory, and then the logs beside it.
"""

import contextlib
import os
import random
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor, wait

import hosts
import pytest
import real_disk
import storm_idle
import storm_work
from net import Patience
from storm_faults import StormFaults
from storm_fleet import StormFleet

pytestmark = [pytest.mark.slow, pytest.mark.hosts, pytest.mark.root]
SEEDS = list(map(int, os.environ.get("SEEDS", "").split())) or list(range(1, 11))
ROUNDS = int(os.environ.get("ROUNDS") or 2)
ROUND_SECONDS, FAULT_SECONDS = 70, [3, 8, 20, 45]
SETTLE_SECONDS = 180  # pauses between retries last up to a minute, and some follow one another


def fork(chance):
    """Gives a thread its own random numbers, so that timing does not change the plan."""
    return random.Random(chance.random())


class Storm:
    def __init__(self, fleet, chance):
        self.fleet, self.chance, self.calm = fleet, chance, threading.Event()
        posts, self.messages = storm_work.Posts(fleet), storm_work.Messages(fleet)
        self.work = [posts, storm_work.Reports(fleet), self.messages, storm_work.Queries(fleet),
                     storm_work.Values(fleet), storm_work.Files(fleet),
                     storm_work.Folders(fleet, chance.choice(fleet.full_members)),
                     storm_work.Deployments(fleet), storm_work.Refusals(fleet)]
        self.faults = StormFaults(fleet, posts, self.messages)

    def use(self, work, machine, pause, chance):
        while not self.calm.wait(chance.uniform(0, 2 * pause)):
            if machine.is_on:
                work.act(machine, chance)

    def strike(self, fault, machine, start, seconds, chance):
        if self.calm.wait(start):
            return
        self.fleet.tell(f"** {fault.__name__} of {machine} is due")
        with fault(machine, chance):
            self.fleet.tell(f"** {fault.__name__} of {machine} has begun")
            self.calm.wait(seconds)
        self.fleet.tell(f"** {fault.__name__} of {machine} is over")

    def plan(self, number):
        """A third of the faults hit one machine. Every second round has a flood."""
        chance, machines = self.chance, self.fleet.machines
        victims = machines + [chance.choice(machines)] * 2
        return [(self.strike, fault, chance.choice(victims), chance.uniform(0, ROUND_SECONDS - 10),
                 chance.choice(FAULT_SECONDS), fork(chance))
                for fault in self.faults.deck(with_flood=number % 2 == 1)]

    def rage(self, number):
        jobs = self.plan(number) + [(self.use, work, *user, fork(self.chance))
                                    for work in self.work for user in work.users]
        self.calm.clear()
        with ThreadPoolExecutor(len(jobs)) as pool:
            tasks, end = [pool.submit(*job) for job in jobs], time.monotonic() + ROUND_SECONDS
            try:
                while wait(tasks, timeout=2).not_done:
                    for task in tasks:
                        assert not task.done() or task.result() is None
                    self.fleet.supervise(is_calm=False)
                    if time.monotonic() > end:
                        self.calm.set()
            finally:
                self.calm.set()
        for task in tasks:
            task.result()
        for machine in self.fleet.machines:
            machine.wait_ready()
        time.sleep(2)  # a client may be giving up just as its daemon returns
        self.fleet.supervise(is_calm=False)
        self.fleet.tell("** calm")

    def until_none(self, what, *checks):
        """Waits until all checks pass in turn."""
        patience = Patience(SETTLE_SECONDS)
        while True:
            self.fleet.supervise(is_calm=True)
            problems = next(filter(None, (list(check()) for check in checks)), [])
            self.fleet.tell(f"{what}: {len(problems)} problems {problems[:3]}")
            if not problems:
                return
            if patience.over():
                pytest.fail("\n".join([f"not {what} (see `story`):", *problems[:40]]), False)
            time.sleep(3)

    def settle(self):
        """Returns the seconds that it took. Commands that ask the network come last, because they
        could wake what is stuck."""
        began, fleet = time.monotonic(), self.fleet
        self.until_none("converged", lambda: storm_idle.tables(fleet))
        for work in self.work:
            work.repeat(fork(self.chance))
        self.until_none("settled", *(work.problems for work in self.work),
                        lambda: storm_idle.gauges(fleet), lambda: storm_idle.keys(fleet),
                        lambda: storm_idle.diagnoses(fleet))
        seconds = round(time.monotonic() - began)
        for work in self.work:
            work.end_round()
        return seconds

    def work_in_calm(self):
        with ThreadPoolExecutor(len(self.work)) as pool:
            tasks = [pool.submit(work.act_everywhere, fork(self.chance)) for work in self.work]
        assert [call for task in tasks for call in task.result() if call.status != 0] == []
        self.settle()

    def warm_up(self):
        """Does each kind of work, so that what it keeps open is part of the baseline."""
        fleet = self.fleet
        fleet.boot()
        self.until_none("ready", lambda: storm_idle.gauges(fleet),
                        lambda: storm_idle.diagnoses(fleet))
        assert fleet.rekey("--edge", f"--machine={fleet.edges[1]}", "--wait=120").status == 0
        self.settle()
        self.work_in_calm()
        self.messages.fill_stores(fork(self.chance))
        self.settle()
        for consumer in "worker", "hook":
            assert '"gap"' in (fleet.shops[1].seen / consumer).read_text(), "no loss"

    def summary(self):
        calls = ", ".join(f"{type(work).__name__.lower()} {work.counts[True]} of "
                          f"{work.counts.total()}" for work in self.work)
        return (f"successful calls: {calls}; {sum(work.receipts for work in self.work)} receipts "
                f"checked; {self.faults.key_changes} changes of the key")


@pytest.mark.parametrize("seed", SEEDS)
def test_the_fleet_returns_to_rest(seed, tmp_path, report):
    if reason := hosts.why_not() or real_disk.enter_namespace() or real_disk.why_not("ext4"):
        pytest.skip(reason)
    if not storm_idle.PROMTOOL or not os.access("/dev/net/tun", os.R_OK | os.W_OK):
        pytest.skip("needs promtool and /dev/net/tun")
    signal.alarm(1800 * (ROUNDS + 1))  # replaces the time limit of slow tests
    print(f"see {tmp_path}/story")
    with contextlib.ExitStack() as cleanup:
        fleet = StormFleet(tmp_path, cleanup)
        storm = Storm(fleet, random.Random(seed))
        storm.warm_up()
        rest, seconds = storm_idle.Rest(fleet), []
        for number in range(ROUNDS):
            storm.rage(number)
            seconds.append(storm.settle())
        storm.work_in_calm()
        storm.until_none("at rest", rest.problems)
        for machine in fleet.machines:
            machine.stop(machine.parts)
        assert fleet.net.close() == []
    report(f"seed {seed}: settled after {seconds} s; {storm.summary()}")
