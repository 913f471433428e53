"""docs/examples/till.py and office.py in a chain of shops: faults, a mass return, and bytes.

Run by `scripts/soak.sh sales`. MINUTES=2 makes the faults shorter, and SEED=N repeats their plan.
"""

import contextlib
import os
import random
import shutil
import signal
import statistics
import subprocess
import sys
import time

import chain
import pytest
from net import SEED, wait_until
from routers import shops

pytestmark = [pytest.mark.slow, pytest.mark.hosts]
REPORT = """import sqlite3, sys, time
db = sqlite3.connect(sys.argv[1], timeout=30)
db.executescript("BEGIN; SELECT count(*) FROM sales")
time.sleep(float(sys.argv[2]))"""


class TillChain:
    """The office runs on the first server, and a till behind each router."""

    def __init__(self, network, servers, hosts):
        self.network, self.head, self.hosts = network, servers[0], hosts
        self.office_db, self.programs = self.head.directory / "office.db", {}
        self.tills = []  # also those that have ended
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
        if host is not self.head:
            self.tills.append(self.programs[host])

    def sell(self, host, item="tea"):
        with contextlib.suppress(BrokenPipeError):
            self.programs[host].say(f"{item}\n")


@contextlib.contextmanager
def open_chain(net, count):
    with shops(net, count, 1) as parts, chain.programs_end(net):
        yield TillChain(*parts)


def database(host):
    return host.directory / "till.db"


class TillFaults:
    """Each method is a fault. `owed` has the sales that must end up at the office."""

    def __init__(self, shops_, chance):
        self.chain, self.chance, self.owed, self.destroyed = shops_, chance, set(), set()
        self.readers = []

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
        if host is self.chain.head:  # its name belongs to its former identity
            identity = host.ask("to", "identity")[0]["key"]
            done = host.net.run(*host.prefix, SEED, "--to", "replace", "office", identity)
            assert done.returncode == 0, done.stdout + done.stderr

    def cut(self):
        self.chain.network.cut([self.any_host().number])

    def heal(self):
        self.chain.network.heal()

    def read(self, path):
        """For longer than SQLite waits by default."""
        seconds = str(self.chance.uniform(6, 20))
        self.readers.append(subprocess.Popen([sys.executable, "-c", REPORT, path, seconds]))

    def read_till(self):
        self.read(database(self.chance.choice(self.chain.hosts)))

    def read_office(self):
        self.read(self.chain.office_db)

    def await_readers(self):
        for reader in self.readers:
            reader.wait()

    def throttle(self):
        """One shop's line drops to 16 kbit/s for good, with more sales than fit into a query."""
        host = self.chain.hosts[0]
        self.chain.network.limit_line(host.number, "16kbit", "16kbit")
        chain.add_sales(database(host), [("bun", 1)] * 1000 + [("bun" * 19_000, 1)])

    def back_up_till(self):
        host = self.chance.choice(self.chain.hosts)
        chain.back_up(database(host), host.directory / "backup.db")

    def back_up_office(self):
        chain.back_up(self.chain.office_db, self.chain.head.directory / "backup.db")

    def restore(self, host, path, backup):
        self.await_readers()
        self.chain.programs[host].kill()
        chain.back_up(host.directory / backup, path)

    def restore_office(self):
        self.restore(self.chain.head, self.chain.office_db, "backup.db")

    def destroy_till(self):
        """An office's backup must be newer than this, or nothing could have these sales. For
        the same reason, the till first sends again what a restored office has lost."""
        self.heal()
        self.await_readers()
        host = self.chance.choice(self.chain.hosts[1:])  # the first keeps its backlog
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
            if time.monotonic() > nudged[-1] + 5:  # a sale ends the pause before a retry
                self.chain.sell(host)
                nudged.append(time.monotonic())
            time.sleep(0.3)
            return stored <= set(chain.sales(self.chain.office_db))
        stored, nudged = set(chain.sales(database(host))), [-5]
        self.owed |= stored
        wait_until(is_delivered, 400, f"the office has the sales of {host.name}")


def test_each_sale_arrives_once_under_faults(net, figures):
    seed = int(os.environ.get("SEED", random.randrange(10**6)))
    end, count = time.monotonic() + 60 * float(os.environ.get("MINUTES", 10)), 0
    signal.alarm(int(end - time.monotonic()) + 600)  # replaces the time limit of slow tests
    with open_chain(net, 4) as shops_:
        faults = TillFaults(shops_, random.Random(seed))
        for host in shops_.hosts:
            shops_.start(host)
        for host in shops_.hosts:
            shops_.programs[host].prompt("tea", "^sold ", 60)
        plan = [faults.read_office, faults.read_till, faults.throttle]  # even in a short run
        while time.monotonic() < end:
            for _ in range(10):
                shops_.sell(faults.chance.choice(shops_.hosts))
                time.sleep(0.2)
            fault = plan.pop() if plan else faults.chance.choice([
                faults.kill_program, faults.kill_daemon, faults.delete_journal, faults.cut,
                faults.heal, faults.back_up_till, faults.back_up_office, faults.restore_office,
                faults.destroy_till, faults.read_till, faults.read_office])
            fault()
            faults.restart_programs()
            count += 1
        faults.heal()
        faults.await_readers()
        for host in shops_.hosts:
            shops_.programs[host].prompt("cake", "^sold cake", 300)  # after all that was scanned
            faults.deliver(host)
        sold = sum(till.out().count(b"sold ") for till in shops_.tills)
        waited = sum(till.err().count("not yet in till.db") for till in shops_.tills)
        assert all(till.killed or till.running() for till in shops_.tills)
        recorded = chain.sales(shops_.office_db)
        existed = faults.destroyed.union(*(chain.sales(database(host)) for host in shops_.hosts))
    figures(f"SEED={seed}: {count} faults; {len(faults.owed)} sales owed, {len(recorded)} recorded;"
            f" {len(faults.destroyed - set(recorded))} undelivered ones on destroyed disks;"
            f" {len(faults.readers)} readers, for which {waited} sales waited")
    assert sum(item in ("tea", "cake") for _, item, _ in existed) >= sold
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
