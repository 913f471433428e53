"""docs/examples/till.py and office.py in a chain of shops: faults, a mass return, and bytes.

Run by `scripts/soak.sh sales`. MINUTES=2 makes the faults shorter, and SEED=N repeats their plan.
"""

import contextlib
import os
import random
import shutil
import signal
import statistics
import time

import chain
import pytest
from net import wait_until
from routers import shops

pytestmark = [pytest.mark.slow, pytest.mark.hosts]


class Chain:
    """The office runs on the first server, and a till behind each router."""

    def __init__(self, network, servers, hosts):
        self.network, self.head, self.hosts = network, servers[0], hosts
        self.office_db, self.programs = self.head.directory / "office.db", {}
        self.head.down()
        self.head.configure({**chain.OFFICE, "peer.name": "office"})
        for host in self.head, *hosts:
            host.up()
        self.start(self.head)
        for host in hosts:
            wait_until(lambda: host.get("price.cake") == "400", 90, "the shop has the prices")

    def start(self, host):
        words = ["office"] if host is self.head else ["till", host.name]
        self.programs[host] = chain.start(host, *words, ".", expect=None)

    def sell(self, host, item="tea"):
        with contextlib.suppress(BrokenPipeError):
            self.programs[host].say(f"{item}\n")


@contextlib.contextmanager
def open_chain(net, count):
    with shops(net, count, 1) as parts, chain.programs_end(net):
        yield Chain(*parts)


def database(host):
    return host.directory / "till.db"


class Faults:
    """Each method is a fault. `owed` has the sales that must end up at the office."""

    def __init__(self, shops_, chance):
        self.chain, self.chance, self.owed, self.destroyed = shops_, chance, set(), set()

    def any_host(self):
        return self.chance.choice([self.chain.head, *self.chain.hosts])

    def kill_program(self):
        self.chain.programs[self.any_host()].kill()

    def kill_daemon(self):
        host = self.any_host()
        host.process.kill()
        host.up()

    def delete_journal(self):
        host = self.any_host()
        host.process.kill()
        shutil.rmtree(host.state)
        host.up()

    def cut(self):
        self.chain.network.cut([self.any_host().number])

    def heal(self):
        self.chain.network.heal()

    def back_up_till(self):
        host = self.chance.choice(self.chain.hosts)
        chain.back_up(database(host), host.directory / "backup.db")

    def back_up_office(self):
        chain.back_up(self.chain.office_db, self.chain.head.directory / "backup.db")

    def restore(self, host, path, backup):
        self.chain.programs[host].kill()
        chain.back_up(host.directory / backup, path)

    def restore_office(self):
        self.restore(self.chain.head, self.chain.office_db, "backup.db")

    def destroy_till(self):
        """An office's backup must be newer than this, or nothing could have these sales. For
        the same reason, the till first sends again what a restored office has lost."""
        self.heal()
        host = self.chance.choice(self.chain.hosts)
        self.deliver(host)
        for _ in range(3):
            self.chain.sell(host)
        time.sleep(self.chance.uniform(0, 0.03))
        till = self.chain.programs[host]
        till.kill()
        rows = chain.sql(database(host), "SELECT id, uid, item, cents FROM sales")
        said = set(chain.said(till))
        self.owed |= {row[1:] for row in rows if f"sale {row[0]} is at the office" in said}
        self.destroyed |= {row[1:] for row in rows}
        self.restore(host, database(host), self.chance.choice(["backup.db", "empty.db"]))
        self.back_up_office()

    def restart_programs(self):
        for host, program in self.chain.programs.items():
            if not program.running():
                self.chain.start(host)

    def deliver(self, host):
        def is_delivered():
            self.restart_programs()
            self.chain.sell(host)
            time.sleep(0.3)
            return stored <= set(chain.sales(self.chain.office_db))
        stored = set(chain.sales(database(host)))
        self.owed |= stored
        wait_until(is_delivered, 120, f"the office has the sales of {host.name}")


def test_each_sale_arrives_once_under_faults(net, figures):
    seed = int(os.environ.get("SEED", random.randrange(10**6)))
    end, count = time.monotonic() + 60 * float(os.environ.get("MINUTES", 10)), 0
    signal.alarm(int(end - time.monotonic()) + 600)  # replaces the time limit of slow tests
    with open_chain(net, 4) as shops_:
        faults = Faults(shops_, random.Random(seed))
        for host in shops_.hosts:
            shops_.start(host)
        while time.monotonic() < end:
            for _ in range(10):
                shops_.sell(faults.chance.choice(shops_.hosts))
                time.sleep(0.2)
            faults.chance.choice([
                faults.kill_program, faults.kill_daemon, faults.delete_journal, faults.cut,
                faults.heal, faults.back_up_till, faults.back_up_office, faults.restore_office,
                faults.destroy_till])()
            faults.restart_programs()
            count += 1
        faults.heal()
        for host in shops_.hosts:
            faults.deliver(host)
        recorded = chain.sales(shops_.office_db)
        existed = faults.destroyed.union(*(chain.sales(database(host)) for host in shops_.hosts))
    figures(f"SEED={seed}: {count} faults; {len(faults.owed)} sales owed, {len(recorded)} recorded;"
            f" {len(faults.destroyed - set(recorded))} undelivered ones on destroyed disks")
    assert faults.owed <= set(recorded) <= existed and len(set(recorded)) == len(recorded)


def test_30_shops_return_with_5000_sales_each(net, figures):
    def recorded():
        time.sleep(0.5)
        return chain.sql(shops_.office_db, "SELECT count(*) FROM sales")[0][0]
    with open_chain(net, 30) as shops_:
        shops_.network.cut([host.number for host in shops_.hosts])
        for host in shops_.hosts:
            shops_.start(host)
            shops_.sell(host)
        for host in shops_.hosts:
            wait_until(lambda: chain.sales(database(host)), 60, "it sells offline")
            chain.add_sales(database(host), [("x" * 450, 1)] * 4998)
        shops_.network.heal()
        began = time.monotonic()
        for host in shops_.hosts:
            shops_.sell(host)
        wait_until(lambda: recorded() == 150_000, 600, "the office has all sales")
        figures(f"150,000 sales in {time.monotonic() - began:.0f} s")
        assert chain.sales(shops_.office_db) == sorted(
            sale for host in shops_.hosts for sale in chain.sales(database(host)))


def test_bytes_of_a_sale(net, figures):
    """An idle line carries pings, so each figure is the median of several sales."""
    def cost(number):
        time.sleep(6)  # longer than a connection is kept
        before = [shops_.network.line_bytes(host.number) for host in shops_.hosts]
        shops_.programs[shops_.hosts[0]].prompt("tea", f"^sale {number} is at the office")
        return [shops_.network.line_bytes(host.number) - was
                for host, was in zip(shops_.hosts, before)]
    with open_chain(net, 2) as shops_:
        wait_until(shops_.hosts[0].is_relayed)
        for host in shops_.hosts:
            shops_.start(host)
        own, other = map(statistics.median, zip(*map(cost, range(1, 8))))
    figures(f"an own sale with its price check: {own} bytes; another shop's: {other}")
    assert own <= 5000 and other == 0
