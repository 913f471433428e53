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

    def judge(lines, *options, place="board", arrived=0, lost=0, holder=None, held=None):
        """The daemon has received `arrived` messages. Half its store holds 100."""
        found = []
        world = object.__new__(load("unequal").UnequalMachines)
        places = {name: SimpleNamespace(name=name) for name in ("board", "near", "far", "bare")}
        vars(world).update(
            sent={"a": 2}, mu=threading.Lock(), counts=Counter(), problem=found.append,
            bare=places["bare"], round_size=(4 << 20) // 100, before={"board": (1000, 7)},
            peers=lambda: [SimpleNamespace(place=places[n]) for n in ("board", "near", "far")],
            neighbors=lambda _: {"near"},
            _status=lambda _: {"delivered": 1000 + arrived, "lost": 7 + lost},
            store_of=lambda name: {("a", held)} if name == holder else set())
        reader = reader_class(world, places[place], "test", *options)
        for line in lines:
            reader.enter({"origin": "a", **line})
        reader.check()
        load("rounds").Rounds(world, 0).judge([reader])
        return found
    return judge


def gap(first, last):
    return {"event": "gap", "first": first, "last": last}


@pytest.mark.parametrize("place, arrived, holder, held, is_false", [
    ("board", 0, "board", 3, True),
    ("board", 0, "near", 5, True),
    ("board", 0, "near", 6, False),  # after the gap
    ("board", 0, "near", 2, False),  # history
    ("board", 0, "far", 4, False),
    ("board", 100, "near", 4, True),
    ("board", 101, "near", 4, False),
    ("board", 101, "board", 4, True),
    ("bare", 101, "far", 4, True),
    ("bare", 0, None, 4, False)])
def test_a_gap_is_false_if_a_witness_holds_a_message(problems, place, arrived, holder, held,
                                                     is_false):
    found = problems([gap(1, 5)], place=place, arrived=arrived, holder=holder, held=held)
    assert ["false gap" in text for text in found] == [True] * is_false


@pytest.mark.parametrize("lines, lost, is_excused", [
    ([{"seq": 3}, gap(9, 9)], 0, False),
    ([gap(9, 9), {"seq": 3}], 0, True),
    ([gap(3, 3), gap(9, 9)], 0, False),
    ([gap(3, 3), gap(9, 9)], 1, True)])  # the first one has never arrived
def test_a_reader_is_excused_only_while_it_is_half_a_store_behind(problems, lines, lost,
                                                                  is_excused):
    assert (problems(lines, arrived=101, lost=lost, holder="near", held=9) == []) == is_excused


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
