"""Kills and power losses around numbered messages. Run by `scripts/soak.sh senders`."""

import collections
import random
import time

import pytest
from journal_host import cut_off, pair
from local_host import KEY
from lone_messages import start_program
from net import wait_until

pytestmark = pytest.mark.slow
SYNC_MS = 3  # as on a real disk, so that a till spends most of its time in a call


class NumberingShop:
    def __init__(self, host, chance):
        self.host, self.chance = host, chance
        self.log = host.journal.with_name("sender-till.log")
        self.stored = 0
        self.counts = collections.Counter()
        self.interrupted = set()  # the sales that a power loss found unacknowledged
        self.start_till()

    def start_till(self, *last):
        self.till = start_program(self.host, "numbered_till",
                                  self.chance.choice(["resume", "repeat"]), str(self.stored), *last)

    def look(self):
        """Returns whether the till is in a call."""
        lines = self.till.lines()
        self.stored = max([self.stored, *(int(line.split()[1]) for line in lines[-1:])])
        return not lines or lines[-1].startswith(b"stored")

    def wait_for_sales(self):
        def has_sold():
            assert self.till.running(), self.till.err()
            self.look()
            return self.stored >= before + 2
        self.look()
        before = self.stored
        wait_until(has_sold, 60, "the till sells")

    def suffer(self, fault):
        self.wait_for_sales()
        time.sleep(self.chance.uniform(0, 0.02))
        if fault != "till":
            self.host.process.kill()
        if fault != "daemon":
            self.till.kill()
        pending = b" pending " in self.log.read_bytes().rpartition(b"\n")[2]
        in_call = self.look()
        self.counts.update({fault: 1, "in a call": in_call, "left a pending line": pending})
        if fault == "power":
            share = self.chance.choice([0, 0, 0.5])
            self.counts["writes undone"] += self.host.lose_power(
                lambda: self.chance.random() < share)
            self.interrupted |= {self.stored} if in_call else set()
        if fault != "till":
            self.host.up()
        if fault != "daemon":
            self.start_till()

    def close(self):
        self.wait_for_sales()
        self.till.kill()
        self.look()
        self.start_till(str(self.stored))
        assert self.till.wait() == 0, self.till.err()


@pytest.mark.parametrize("sync,online,kills,losses,seed", [
    ("1s", False, 125, 13, 1), ("1s", False, 125, 12, 2),
    ("1s", True, 125, 13, 3), ("1s", True, 125, 12, 4),
    ("always", False, 30, 15, 5), ("always", True, 30, 15, 6)])
def test_no_sale_is_lost(net, figures, sync, online, kills, losses, seed):
    chance = random.Random(seed)
    net.set_key(KEY)
    host, office, *_ = (pair if online else cut_off)(net, faulty_disk=True, store__sync=sync)
    faults = chance.choices(["till", "daemon", "both"], k=kills) + ["power"] * losses
    chance.shuffle(faults)
    with host.disk("volatile"), host.disk("slow", SYNC_MS):
        shop = NumberingShop(host, chance)
        for fault in faults:
            shop.suffer(fault)
        shop.close()
    if not online:
        net.seed(0)
        office.up()
    host.wait_status(neighbors=1, unacknowledged=0)
    wait_until(lambda: office.status()["store_messages"] >= host.status()["store_messages"],
               what="the office has all")
    got = collections.Counter(int(text.split()[0]) for text in office.texts())
    twice = {number for number in got if got[number] > 1}
    assert sorted(got) == list(range(1, shop.stored + 1))
    assert twice <= shop.interrupted
    assert not twice or sync != "always"
    assert shop.counts["in a call"] > len(faults) / 2
    figures(f"sync = {sync}, {'online' if online else 'offline'}: {shop.stored} sales, 0 lost, "
            f"0 twice after a kill, {len(twice)} after a power loss; "
            + ", ".join(f"{name}: {count}" for name, count in sorted(shop.counts.items())))
