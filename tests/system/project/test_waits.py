"""A wait that ends shows what it waited for, and the values that it last saw."""

import functools
import itertools
import json
from types import FunctionType

import net as daemons
import pytest
import watched
from net import holds, wait_until


@pytest.fixture(autouse=True)
def no_patience(monkeypatch):
    """Each wait has one plain poll, and then its last one."""
    monkeypatch.setattr(daemons.Patience, "over", lambda _: True)


def failure(condition, **how):
    """Returns the lines of the failed wait's message, without the number of seconds."""
    with pytest.raises(AssertionError, match="^not within ") as raised:
        wait_until(condition, **how)
    return [line.strip() for line in str(raised.value).partition(" s: ")[2].splitlines()]


class Counter:
    def __init__(self):
        self.calls = 0

    def status(self):
        self.calls += 1
        return {"calls": self.calls}

    def is_idle(self):
        return self.status()["calls"] == 0


def test_a_lambda_shows_its_text_and_its_operands():
    counter, wanted = Counter(), 0
    assert failure(lambda: counter.status()["calls"] == wanted) == [
        "counter.status()['calls'] == wanted",
        "counter.status()['calls'] = 2", "wanted = 0", "last seen False"]
    assert counter.calls == 2, "one call for each poll"


def test_the_values_also_follow_a_description():
    lines = ["a"]
    assert failure(lambda: len(lines) == 2, what="both arrive") == [
        "both arrive: len(lines) == 2", "lines = ['a']", "len(lines) = 1", "last seen False"]


def test_the_last_poll_counts():
    answers = iter([None, "late"])
    assert wait_until(lambda: next(answers)) == "late"


def test_an_operand_that_the_condition_skips_is_not_evaluated():
    counter, ready = Counter(), 0
    assert failure(lambda: ready and counter.status())[1:] == ["ready = 0", "last seen 0"]
    assert failure(lambda: 1 < ready < counter.status())[1:] == ["ready = 0", "last seen False"]
    assert counter.calls == 0


def test_lambdas_on_one_line_are_told_apart():
    n = 1
    first, second, outer = (lambda: n == 2), (lambda: n == 3), (lambda: lambda: n == 4)
    assert [failure(one)[0] for one in (first, second, outer())] == ["n == 2", "n == 3", "n == 4"]


def test_a_lambda_may_have_several_lines_and_defaults():
    assert failure(lambda low=1, *, high=2:
                   low > 0 and
                   not high) == ["low > 0 and (not high)", "low = 1", "high = 2", "last seen False"]


def test_all_shows_the_item_at_which_it_stopped():
    queues = [[], ["stuck"], []]
    assert "queue = ['stuck']" in failure(lambda: all(len(queue) == 0 for queue in queues))


def test_a_named_function_shows_its_variables_and_keeps_its_effects():
    def is_drained():
        nonlocal polls
        polls += 1
        waiting = 10 - polls
        if polls > 5:
            return True
        return waiting == 0

    polls = 0
    name, *values = failure(is_drained)
    assert name.startswith("is_drained() at test_waits.py:")
    assert (values, polls) == (["waiting = 8", "polls = 2", "last seen False"], 2)


def test_methods_and_partial_functions_are_named(tmp_path):
    assert failure(Counter().is_idle) == [
        "Counter.is_idle()", "self.status()['calls'] = 2", "last seen False"]
    assert failure((tmp_path / "gate").exists)[0] == f"{tmp_path / 'gate'!r}.exists()"
    assert failure([].copy) == ["[].copy()", "last seen []"]
    assert failure(functools.partial(json.loads, "0"))[0].endswith(" with ('0',)")


def test_holds_shows_the_poll_that_failed():
    numbers = itertools.count()
    with pytest.raises(AssertionError) as raised:
        holds(lambda: next(numbers) != 1, 60, "no one")
    assert str(raised.value).startswith("did not stay so: no one: next(numbers) != 1\n")
    assert "next(numbers) = 1\n" in str(raised.value) and next(numbers) == 2


def test_holds_polls_even_if_its_time_is_over_at_once():
    counter = Counter()
    holds(counter.status, 0)
    assert counter.calls == 1


def test_a_wait_that_succeeds_in_time_compiles_nothing(monkeypatch):
    monkeypatch.setattr(daemons.Patience, "over", lambda _: False)
    monkeypatch.setattr(daemons, "Watched", None)
    numbers = itertools.count()
    assert wait_until(lambda: next(numbers)) == 1


def test_an_error_of_the_last_poll_is_raised_as_it_is():
    divisors = iter([1, 0])
    with pytest.raises(ZeroDivisionError):
        wait_until(lambda: 0 / next(divisors))


def test_a_broken_or_long_repr_does_not_hide_the_failure():
    class Unprintable:
        def __repr__(self):
            raise ValueError

    broken, log = Unprintable(), "first" + "." * 10000 + "last"
    _, broken_line, log_line, _ = failure(lambda: broken == log)
    assert broken_line == "broken = (Unprintable, whose repr raises ValueError)"
    assert log_line.startswith("log = 'first") and log_line.endswith("last'")
    assert len(log_line) < 2 * watched.SHOWN_CHARACTERS


@pytest.mark.parametrize("source", [__file__ + ".gone", __file__],
                         ids=["source is missing", "source has changed"])
def test_without_its_source_the_original_runs(source):
    code = (lambda: object()).__code__.replace(co_names=("list",), co_filename=source)
    name, result = failure(FunctionType(code, globals() | {"__file__": source}))
    assert name.startswith("<lambda>() at test_waits.py") and result == "last seen []"
