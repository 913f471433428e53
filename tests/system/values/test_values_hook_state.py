"""The value hook's state in a running daemon: its figures, retries, batches and `rerun`."""

import json
from functools import partial

import pytest
from deadlines import run_into_deadline, wait_for_count
from net import passed, wait_until
from rollout_helpers import hold
from value_host import WITH_HOOK, pair, single


def ends_with(host, command):
    (host.directory / "ending").write_text(command + "\n")


def test_a_failed_key_is_counted_logged_and_retried(net):
    host = single(net, hooks__value_retry="1s", **WITH_HOOK)
    ends_with(host, "exit 3")
    host.put({"app.a": "1"})
    host.wait_status(values_failed=1, values_waiting=0)
    host.process.wait_log("for app.a")
    ends_with(host, "true")
    host.wait_status(values_failed=0, values_waiting=0)
    with host.slow_run("app.b"):
        host.put({"app.c": "1"})
        host.wait_status(values_failed=0, values_waiting=2)


@pytest.mark.sanitize
def test_a_batch_has_the_lines_of_a_follower_and_no_key_variable(net):
    host = single(net, hooks__value_batch="yes",
                  hooks__value="sh -c 'cat >lines$SEEDPEER_VALUE_KEY'")
    lines = host.directory / "lines"
    host.put({"a": "1", "b": "two\nlines"})
    wait_until(lambda: lines.exists() and lines.read_text().count("\n") == 2)
    assert list(map(json.loads, lines.read_text().splitlines())) == host.rows()
    host.succeeds("--delete", "a")
    wait_until(lambda: '"deleted":true' in lines.read_text())


def test_rerun_takes_deletions_only_with_a_pattern(net):
    host = single(net, hooks__value_keys="app.>", **WITH_HOOK)
    host.put({"app.a": "1", "other": "1"})
    host.succeeds("--delete", "app.gone")
    host.wait_runs("app.a 1")
    assert host.run("--json", "--to", "rerun").stdout == b'{"keys":1}\n'
    host.wait_runs("app.a 1", "app.a 1")
    assert host.run("--to", "rerun", "app.gone").returncode == 0
    host.wait_runs("app.a 1", "app.a 1", "app.gone deleted")
    ends_with(host, "exit 3")
    host.succeeds("--delete", "app.a")
    host.wait_status(values_failed=1)
    assert host.run("--json", "--to", "rerun").stdout == b'{"keys":1}\n'
    assert host.run("--to", "rerun", "other").returncode == 1
    assert host.run("--to", "rerun", "a..b").returncode == 2


@pytest.mark.slow
def test_a_rerun_of_more_keys_than_one_commit_takes_survives_a_kill(net):
    host = single(net, hooks__value_batch="yes",
                  hooks__value="sh -c 'while [ -e gate ]; do sleep 0.02; done; cat >>runs'")
    host.put({f"k{i}": "x" * 300 for i in range(10000)})
    host.wait_status(values_waiting=0)
    (host.directory / "runs").unlink()
    (host.directory / "gate").touch()
    assert host.run("--to", "rerun").returncode == 0
    host.process.kill()
    (host.directory / "gate").unlink()
    host.up().wait_status(values_waiting=0)
    assert len(set(host.runs())) == 10000


@pytest.mark.slow
def test_marks_that_need_several_commits_are_all_saved(net):
    """`rerun` changes all marks at once. Their records fill four commits, and the hook is held,
    so nothing else saves them."""
    keys = {f"k{i}": "x" * 60000 for i in range(60)}
    host = single(net, faulty_disk=True, hooks__value="sh held.sh")
    (host.directory / "held.sh").write_text(
        "while [ -e hold ]; do sleep 0.02; done; echo $SEEDPEER_VALUE_KEY >>runs")
    host.put(keys)
    wait_for_count(lambda: len(host.runs()), len(keys))
    host.wait_status(hooks_run=len(keys), values_waiting=0)
    host.restart()
    host.wait_status(hooks_run=0, values_waiting=0)
    release = hold(host)

    def rerun():
        """It gives up, and may be repeated, if all syncs together take 4 s."""
        is_overdue, done = passed(4), host.run("--json", "--to", "rerun")
        assert done.returncode == 0 or (done.returncode == 69 and is_overdue()), done.stderr
        return done.returncode == 0 and json.loads(done.stdout)
    with host.disk("volatile"), host.disk("slow", 50):
        assert wait_until(rerun) == {"keys": len(keys)}
        host.lose_power()
    release()
    host.up()
    wait_for_count(lambda: len(host.runs()), 2 * len(keys))
    host.wait_status(values_waiting=0)
    assert sorted(host.runs()) == sorted([*keys, *keys])


def test_a_command_that_has_changed_during_a_stop_runs_for_each_key(net):
    host = single(net, **WITH_HOOK)
    host.put({"a": "1"})
    host.wait_status(values_waiting=0)
    host.down()
    host.set(hooks__value="/bin/sh ./hook.sh")
    host.up().wait_runs("a 1", "a 1")


@pytest.mark.slow
@pytest.mark.parametrize("persist", ["yes", "no"], ids=["damaged", "no-journal"])
def test_a_deletion_runs_if_the_marks_were_lost(net, persist):
    host, other = pair(net, store__persist=persist, **WITH_HOOK)
    other.put({"a": "1"})
    host.wait_runs("a 1")
    host.down()
    other.succeeds("--delete", "a")
    if persist == "yes":
        host.journal.write_bytes(b"garbage" * 1000)
    host.up().wait_runs("a 1", "a deleted")


def test_a_record_counts_as_applied_only_once_it_is_on_disk(net):
    host, other = pair(net, faulty_disk=True, **WITH_HOOK)
    other.succeeds("--put", "a", "1", "--applied")
    with host.disk("write", 1):
        done = run_into_deadline(partial(other.run, "--put", "a", "1", "--applied", "--json"),
                                 lambda done: host.listen.encode() in done.stdout)
        assert done.returncode == 1 and b'"result":"applied"' not in done.stdout
    other.succeeds("--applied", "a")
