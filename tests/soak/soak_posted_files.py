"""Shops post files at once, while daemons are killed and both ends lose power. Run by
`scripts/soak.sh posts`.

Each machine has a real file system. In each wave, every shop begins to post one more file, and the
office and some shops crash. A file is never posted again after status 0, and its source is deleted.

SEED=N repeats a plan of faults, but not its timing. MACHINES=5 makes it smaller.
"""

import collections
import contextlib
import os
import random
import shutil
import signal
import time

import pytest
import real_disk
from deadlines import wait_for_count
from file_posts import CONFIRM, ReportHost, sha256, shop_and_office
from net import SLOW, wait_until
from relayed import start_seeds

pytestmark = [pytest.mark.slow, pytest.mark.root]
SHOPS, WAVES = int(os.environ.get("MACHINES", "30")), 20
SIZES = [0, 1, 5000, 80_000, 80_000, 300_000, 1_500_000]  # all fit on the office's disk


class PoweredHost(ReportHost):
    """Its state and its folder are on a disk that can lose power."""

    def __init__(self, net, name, cleanup):
        super().__init__(net, name)
        self.name, self.device = name, real_disk.Disk("ext4", self.directory, cleanup)
        self.state, self.folder = self.device.path / "state", self.device.path / "in"
        self.folder.mkdir()
        self.device.sync()
        self.set(peer__state_dir=self.state, **{"queries__post/reports": f"folder:{self.folder}"})


class Report:
    """One file, and the command that is posting it."""

    def __init__(self, shop, name, chance):
        data = chance.randbytes(chance.choice(SIZES))
        (shop.directory / name).write_bytes(data)
        self.shop, self.name, self.key, self.hash = shop, name, f"{shop.name}/{name}", sha256(data)
        self.confirms = chance.random() < 0.5
        self.is_done = False
        self.start()

    def start(self):
        self.poster = self.shop.start_post(self.name, None, f"--wait={300 * SLOW:.0f}",
                                           *["--confirm"] * self.confirms, expect=None)
        self.poster.popen.stdin.close()

    def has_succeeded(self):
        if not self.is_done and self.poster.popen.poll() == 0:
            self.is_done = True
            (self.shop.directory / self.name).unlink()
        return self.is_done


class ReportingFleet:
    def __init__(self, net, cleanup, chance):
        start_seeds(net)
        self.chance, self.reports, self.counts = chance, [], collections.Counter()
        self.office = PoweredHost(net, "office", cleanup).up()
        self.shops = [PoweredHost(net, f"shop{n}", cleanup).up() for n in range(SHOPS)]
        for host in self.office, *self.shops:
            host.wait_status(machines=SHOPS + 1)

    def unfinished(self):
        """A poster may end only with status 0, or in a power cut."""
        for report in self.reports:
            status = report.poster.popen.poll()
            assert status in (None, 0) or report.poster.killed, (status, report.poster.err())
        return [report for report in self.reports if not report.has_succeeded()]

    def crash(self, host):
        """Leaves the daemon down. A power cut also ends the machine's posters."""
        assert host.process.running(), host.process.err()
        kind = self.chance.choice(["kills", "power cuts"])
        self.counts[f"{kind} of {'the office' if host is self.office else 'shops'}"] += 1
        host.process.kill()
        if kind == "power cuts":
            for report in self.unfinished():
                if report.shop is host:
                    report.poster.kill()
            host.device.lose_power()
            host.device.power_on()

    def check_office(self):
        """It is down, so no sender can have filled a hole."""
        confirmed = {report.key for report in self.reports
                     if report.has_succeeded() and report.confirms}
        stored = self.office.arrived()
        assert stored.items() <= {report.key: report.hash for report in self.reports}.items()
        assert confirmed - stored.keys() == set()
        self.counts["crashes of the office within a file"] += bool(self.office.partials())
        self.counts["crashes of the office with files under way"] += len(stored) < len(self.reports)

    def wave(self, number):
        """The office crashes soon after a file has arrived. The shops crash while it is down, so
        that their disks have the only copies."""
        before = self.count_arrived()
        self.reports += [Report(shop, f"{number}.pdf", self.chance) for shop in self.shops]
        wait_for_count(self.count_arrived, before + self.chance.randint(1, SHOPS))
        self.crash(self.office)
        self.check_office()
        time.sleep(self.chance.uniform(0, 0.3))
        victims = self.chance.sample(self.shops, 1 + SHOPS // 10)
        for shop in victims:
            self.crash(shop)
        for host in self.office, *victims:
            host.up()
        for report in self.unfinished():
            if report.poster.killed:
                self.counts["posters in a power cut"] += 1
                report.start()

    def count_arrived(self):
        return len(list(self.office.folder.glob("*/*")))

    def check(self):
        wait_for_count(self.count_arrived, len(self.reports))
        wait_for_count(lambda: len(self.reports) - len(self.unfinished()), len(self.reports))
        for shop in self.shops:
            shop.wait_status(posts_waiting=0)
        assert self.office.arrived() == {report.key: report.hash for report in self.reports}
        assert (self.office.losses(), self.office.partials()) == ([], [])
        assert self.counts["crashes of the office with files under way"] >= WAVES / 2


def test_each_file_arrives_once_and_no_status_is_false(net, report):
    if reason := real_disk.enter_namespace() or real_disk.why_not("ext4"):
        pytest.skip(reason)
    signal.alarm(int(1800 * SLOW))  # replaces the time limit of slow tests
    seed = int(os.environ.get("SEED", random.randrange(10**6)))
    print(f"SEED={seed}")
    with contextlib.ExitStack() as cleanup, contextlib.closing(net):
        fleet = ReportingFleet(net, cleanup, random.Random(seed))
        for number in range(WAVES):
            fleet.wave(number)
        fleet.check()
    report(f"SEED={seed}; {len(fleet.reports)} files; "
           + ", ".join(f"{name}: {n}" for name, n in sorted(fleet.counts.items())))


def test_a_replaced_collector_gets_about_a_thousand_files_again(net):
    shop, office = shop_and_office(net)
    for number in range(1300):
        shop.post(str(number), b"x")
    shop.post("last", b"x", *CONFIRM)
    wait_until(lambda: len(shop.copies()) <= 1100, 40)
    office.down()
    for folder in office.state, office.folder / "shop":
        shutil.rmtree(folder)
    office.up()
    shop.post("next", b"x", *CONFIRM)
    oldest = 1302 - len(office.arrived())
    assert 200 <= oldest <= 350
    assert set(office.arrived()) == {f"shop/{n}" for n in [*range(oldest, 1300), "last", "next"]}
    assert office.losses() == [f"gap before shop/{oldest}"]
