"""Runs docs/examples/till.py and office.py, and reads their databases."""

import contextlib
import sqlite3
import sys
from subprocess import PIPE

from build_helpers import ROOT
from net import BIN

# The daemon and the program share their directory, whose path may be too long for a socket.
OFFICE = {f"queries.{name}": f"unix:/proc/self/cwd/{name}.sock" for name in ("price", "sales")}


def start(host, name, *arguments, folder="docs/examples", **how):
    return host.start([sys.executable, str(ROOT / folder / f"{name}.py"), *arguments], name,
                      stdin=PIPE, env={"PYTHONPATH": str(BIN / "lib")}, **how)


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


def back_up(path, copy):
    """Copies a database consistently, also while its program runs."""
    with contextlib.closing(sqlite3.connect(path, timeout=30)) as source, \
            contextlib.closing(sqlite3.connect(copy, timeout=30)) as target:
        source.backup(target)
