"""A timeout stops a rollout, private output stays private, and no mark of the hook is lost."""

import pytest
from rollout_helpers import Command, began, fleet, hold
from value_host import single

pytestmark = pytest.mark.slow
both_paths = pytest.mark.parametrize("has_key", [True, False], ids=["direct", "relayed"])


@both_paths
@pytest.mark.parametrize("more", [[], ["--no-cancel"]], ids=["cancel", "no-cancel"])
def test_no_group_starts_after_a_timeout(net, has_key, more):
    a, b = fleet(net, a={}, b={})
    hold(a)
    for wait in "1", "4", "20":  # a busy machine needs longer to start the program
        result = Command(b, has_key, "--query", "q", "--json", "--batch", "1", "--wait", wait,
                         *more).end()
        if began(a):
            break
    assert result == (1, ["a timeout", "b not-started"])
    assert began(b) == []


@both_paths
@pytest.mark.parametrize("ending", ["exit 3", "kill -9 $$"], ids=["status", "signal"])
def test_log_data_no_keeps_the_output_of_a_hook_on_its_machine(net, has_key, ending):
    shown, hidden = fleet(net, shown={}, hidden={"log__data": "no"})
    for host in shown, hidden:
        (host.directory / "hook.sh").write_text(f"echo SECRET; echo SECRET >&2; {ending}")
    for options in ["--put", "app.a", "1", "--applied"], ["--applied", "app.a"], ["--applied"]:
        asked = Command(shown, has_key, "--json", "--wait", "1m", *options)
        assert asked.end() == (1, ["hidden failed", "shown failed"])
        assert [name for name, row in asked.rows().items() if "SECRET" in str(row)] == ["shown"]
    hidden.down()
    assert "SECRET" not in hidden.process.log_text()


def test_marks_that_need_several_commits_are_all_saved(net):
    """`rerun` changes all marks at once. Their records fill four commits, and the hook is held,
    so nothing else saves them."""
    keys = {f"k{i}": "x" * 60000 for i in range(60)}
    host = single(net, faulty_disk=True, hooks__value="sh held.sh")
    (host.directory / "held.sh").write_text(
        "while [ -e hold ]; do sleep 0.02; done; echo $SEEDPEER_VALUE_KEY >>runs")
    host.put(keys)
    host.wait_status(hooks_run=len(keys), values_waiting=0)
    host.restart()
    host.wait_status(hooks_run=0, values_waiting=0)
    release = hold(host)
    with host.power_loss_after():
        assert host.ask("--to", str(host.port), "rerun") == [{"keys": len(keys)}]
    release()
    host.up().wait_status(values_waiting=0)
    assert sorted(host.runs()) == sorted([*keys, *keys])
