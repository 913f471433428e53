"""Runs docs/examples/till.py and office.py, and reads their databases."""

import contextlib
import re
import sqlite3
import sys
from subprocess import PIPE

from build_helpers import ROOT
from machine_helpers import gather, machine
from net import BIN, wait_until

# The daemon and the program share their directory, whose path may be too long for a socket.
OFFICE = {f"queries.{name}": f"unix:/proc/self/cwd/{name}.sock" for name in ("price", "sales")}
EXAMPLES = ROOT / "docs/examples"


def start(host, name, *arguments, folder=EXAMPLES, owner=None, **how):
    env = {} if owner is None else {"OFFICE": owner}
    return host.start([sys.executable, str(folder / f"{name}.py"), *arguments], name,
                      stdin=PIPE, env={"PYTHONPATH": str(BIN / "lib"), **env}, **how)


def start_changed(host, name, change, arguments=""):
    """Starts the program in the host's directory, after a statement that changes its module."""
    code = f"import pathlib, {name}; {change}; {name}.main({arguments}pathlib.Path())"
    return host.start([sys.executable, "-Bc", code], name, stdin=PIPE, expect=None,
                      env={"PYTHONPATH": f"{BIN}/lib:{EXAMPLES}"})


@contextlib.contextmanager
def programs_end(net):
    """Kills the programs at the end, because the fixture expects them to handle SIGTERM."""
    try:
        yield
    finally:
        for process in net.processes:
            if process.name.endswith(("-till", "-office")) and process.running():
                process.kill()


def said(program):
    return program.out().decode().splitlines()


def sql(path, statement, rows=None):
    with contextlib.closing(sqlite3.connect(path, timeout=30)) as db, db:
        return (db.execute(statement) if rows is None else
                db.executemany(statement, rows)).fetchall()


def sales(path):
    """Returns the sorted uid, item and cents of all sales; none before the program's start."""
    with contextlib.suppress(sqlite3.OperationalError):
        return sql(path, "SELECT uid, item, cents FROM sales ORDER BY uid")
    return []


def add_sales(path, rows):
    sql(path, "INSERT INTO sales (item, cents) VALUES (?, ?)", rows)


@contextlib.contextmanager
def reading(path, table="sales"):
    """Reads the database meanwhile, as a long report does."""
    with contextlib.closing(sqlite3.connect(path, timeout=30)) as db:
        db.execute("BEGIN")
        db.execute(f"SELECT count(*) FROM {table}").fetchall()
        yield


def back_up(path, copy):
    """Copies a database consistently, also while its program runs."""
    with contextlib.closing(sqlite3.connect(path, timeout=30)) as source, \
            contextlib.closing(sqlite3.connect(copy, timeout=30)) as target:
        source.backup(target)


class TillAndOffice:
    """A till and its office on loopback, each on a machine with a daemon."""

    def __init__(self, net, till_folder=EXAMPLES, office_folder=EXAMPLES):
        self.seed, = net.start_seeds(1)
        self.head, self.host = machine(net, "office"), machine(net, "shop")
        self.head.configure(OFFICE)
        gather(net, self.head, self.host)
        self.office_db = self.head.directory / "office.db"
        self.till_db = self.host.directory / "till.db"
        self.office = None
        self.start_office(folder=office_folder)
        wait_until(lambda: self.host.run("--get", "price.cake").stdout == b"400")
        self.start_till(folder=till_folder)

    def start_office(self, change=None, **how):
        """Replaces one that is running."""
        if self.office and self.office.running():
            self.office.kill()
        self.office = (start_changed(self.head, "office", change) if change else
                       start(self.head, "office", ".", expect=None, **how))
        self.wait_for_the_office()

    def wait_for_the_office(self):
        ask = "query", "price", "tea", "--machine=office"
        wait_until(lambda: b"ok  250" in self.host.run(*ask).stdout, 30, "the office answers")

    def start_till(self, directory=".", **how):
        self.till = start(self.host, "till", "shop-1", directory, expect=None, **how)
        return self.till

    def sell(self, item="tea"):
        return self.till.prompt(item, rf"^sold {re.escape(item)} for (\d+) cents\n", 30)[1]

    def wait_delivered(self, *more):
        """Waits until the office has the sales of the till, and these, but no others."""
        expected = sorted({*sales(self.till_db), *more})
        wait_until(lambda: sales(self.office_db) == expected, 60, "the office has them")
        return expected
