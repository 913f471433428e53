"""What it costs docs/examples/till.py to move a waiting sale into a large database."""

import re
import runpy
from pathlib import Path

import chain
import pytest

SALES = 100_000  # their uids exceed SQLite's cache


def bytes_written():
    return int(re.search(r"wchar: (\d+)", Path("/proc/thread-self/io").read_text())[1])


@pytest.mark.skipif(not Path("/proc/thread-self/io").exists(), reason="no I/O accounting")
def test_it_searches_only_after_the_reader_and_writes_no_index(seedpeer, tmp_path):
    open_ledger = runpy.run_path(chain.EXAMPLES / "till.py")["Ledger"]
    open_ledger(tmp_path).db.close()
    chain.add_sales(tmp_path / "till.db", [("tea", 250)] * SALES)
    chain.sql(tmp_path / "till.db-waiting", "INSERT INTO waiting VALUES ('new', 'cake', 400)")
    ledger, searches, before = open_ledger(tmp_path), [], bytes_written()
    ledger.db.set_progress_handler(lambda: searches.append(1), SALES)
    with chain.reading(tmp_path / "till.db"):
        assert not ledger.store()
    assert not searches
    assert ledger.store()
    assert bytes_written() - before < 200_000
    assert ledger.read("SELECT uid FROM sales WHERE id > ?", SALES) == [("new",)]
