"""The torture test's judge of readers finds each kind of fault, and excuses true gaps."""

import importlib
import threading
from collections import Counter
from pathlib import Path
from types import SimpleNamespace

import pytest


@pytest.fixture
def load(monkeypatch):
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "torture")
    return importlib.import_module


@pytest.fixture
def problems(load, monkeypatch):
    """Returns a function that judges these lines. The reader is owed the seqs from 3 on."""
    reader_class = load("paced_reader").PacedReader
    monkeypatch.setattr(reader_class, "start", lambda self: setattr(self, "client", None))

    def judge(lines, *options, daemon="own", paused=False, holder=None, held=None):
        found = []
        world = SimpleNamespace(
            sent={"a": 2}, mu=threading.Lock(), counts=Counter(), problem=found.append,
            store_of=lambda name: {("a", held)} if name == holder else set(),
            witnesses=lambda _, paused: load("gaps").witnesses(
                daemon, ["near"], ["own", "near", "far"], paused))
        reader = reader_class(world, SimpleNamespace(name="own"), "test", *options)
        reader.paused = paused
        for line in lines:
            reader.enter({"origin": "a", **line})
        reader.check()
        load("rounds").Rounds(world, 0).judge([reader])
        return found
    return judge


@pytest.mark.parametrize("daemon, paused, holder, held, is_false", [
    ("own", False, "own", 3, True),
    ("own", False, "near", 5, True),
    ("own", False, "near", 6, False),  # after the gap
    ("own", False, "near", 2, False),  # history
    ("own", False, "far", 4, False),
    ("own", True, "near", 4, False),
    ("own", True, "own", 4, True),
    (None, True, "far", 4, True),
    (None, False, None, 4, False)])
def test_a_gap_is_false_if_a_witness_holds_a_message(problems, daemon, paused, holder, held,
                                                     is_false):
    found = problems([{"event": "gap", "first": 1, "last": 5}], daemon=daemon, paused=paused,
                     holder=holder, held=held)
    assert ["false gap" in text for text in found] == [True] * is_false


def test_repeats_disorder_and_missed_periods_are_problems(problems):
    assert problems([{"seq": 4}, {"seq": 3}]) == []
    assert "3 after 4" in problems([{"seq": 4}, {"seq": 3}], "--ordered")[0]
    assert "twice" in problems([{"seq": 3}, {"seq": 3}])[0]
    assert "missed" in problems([{"event": "missed"}])[0]


def test_a_silent_loss_is_counted(load):
    gaps = load("gaps")
    account = gaps.Account({"a": 2}, ordered=False)
    account.add_message("a", 3)
    account.add_gap(gaps.Gap("a", 5, 6, set()))
    assert account.unaccounted({"a": 6}, {}) == 1
    account.add_message("a", 4)
    assert account.unaccounted({"a": 6}, {}) == 0
    assert account.unaccounted({"a": 7, "b": 2}, {"a": 6}) == 3
