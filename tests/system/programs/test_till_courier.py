"""The courier of docs/examples/till.py, on a simulated line and clock."""

import runpy
import sqlite3
import threading
from types import SimpleNamespace

import chain
import pytest


class Line:
    """Takes the place of the till's peer, its clock, and its event for new sales."""

    def __init__(self, seedpeer, directory, bytes_a_second):
        self.seedpeer, self.rate, self.now = seedpeer, bytes_a_second, 0
        self.sizes, self.pauses, self.closing = [], [], threading.Event()
        self.office = runpy.run_path(chain.EXAMPLES / "office.py")
        self.office_db, self.till_db = directory / "office.db", directory / "till.db"
        self.db = sqlite3.connect(self.office_db)
        self.db.executescript(self.office["TABLES"])
        till = runpy.run_path(chain.EXAMPLES / "till.py")
        self.courier, self.ledger = till["courier"], till["Ledger"](directory)
        self.courier.__globals__["time"] = SimpleNamespace(monotonic=lambda: self.now)

    def query(self, name, data, machine, timeout):
        seconds = len(data) / self.rate(len(self.sizes))
        self.sizes.append(len(data))
        self.now += min(seconds, timeout)
        if seconds > timeout:
            raise TimeoutError
        answer = self.office["store"](self.db, SimpleNamespace(data=data, edge=None)).encode()
        return self.seedpeer.Results(True, "", [
            SimpleNamespace(result="ok", data=answer, truncated=False)])

    def clear(self):
        pass

    def wait(self, seconds):
        self.pauses.append(seconds)
        if len(self.pauses) == 20:
            self.closing.set()

    def deliver(self, rows):
        """Returns whether the office has all sales after 20 rounds."""
        chain.add_sales(self.till_db, rows)
        self.courier(self, self.ledger, "shop", self, self.closing)
        return chain.sales(self.office_db) == chain.sales(self.till_db)


@pytest.fixture
def line(seedpeer, tmp_path):
    return lambda rate: Line(seedpeer, tmp_path, rate)


def test_batches_grow_on_a_fast_line_and_shrink_when_it_is_throttled(line):
    throttled = line(lambda queries: 10**6 if queries < 20 else 1500)
    assert throttled.deliver([("bun" * 10, 1)] * 8000)
    assert 59_000 < max(throttled.sizes) <= 65_536
    assert 0 < max(throttled.sizes[26:]) < 4500


def test_the_largest_sale_passes_a_throttled_line(line):
    assert line(lambda _: 1500).deliver([("bun", 1), ("x" * 59_900, 1), ("bun", 1)])


def test_a_batch_that_has_timed_out_is_repeated_in_small_ones(line):
    assert line(lambda queries: 10**6 if queries < 20 else 200).deliver([("bun" * 10, 1)] * 8000)


def test_a_price_check_outlasts_six_round_trips_of_300_ms(seedpeer):
    def query(name, data, machine, timeout):
        if timeout <= 6 * 0.3:
            raise TimeoutError
        return seedpeer.Results(True, "", [
            SimpleNamespace(result="ok", data=b"250", truncated=False)])
    price_of = runpy.run_path(chain.EXAMPLES / "till.py")["price_of"]
    assert price_of(SimpleNamespace(query=query, get=lambda _: b"199"), "tea") == b"250"


def test_retries_back_off_with_jitter(line):
    dead = line(lambda _: 0.001)
    assert not dead.deliver([("bun", 1)])
    for attempt, pause in enumerate(dead.pauses):
        assert 0.5 <= pause / min(2 ** attempt, 60) <= 1
    assert len(set(dead.pauses)) == 20


@pytest.mark.parametrize("results, outcome", [
    ("ok no-handler", "answer 0"),
    ("no-handler skipped ok", "answer 2"),
    ("no-handler failed", "failed"),
    ("no-handler no-handler", "the summary"),
    ("no-handler", "no-handler"),
    ("ok ok", "cannot tell"),
    ("ok timeout", "cannot tell"),
    ("unreachable ok", "cannot tell")])
def test_an_answer_counts_if_no_namesake_can_have_a_program(seedpeer, results, outcome):
    members = [SimpleNamespace(result=result, address="", data=f"answer {i}", truncated=False,
                               stderr="")
               for i, result in enumerate(results.split())]
    peer = SimpleNamespace(query=lambda *_, **__: seedpeer.Results(False, "the summary", members))
    try:
        said = runpy.run_path(chain.EXAMPLES / "till.py")["ask"](peer, "sales", "", 1)
    except ConnectionError as error:
        said = str(error)
    assert said.startswith(outcome)
