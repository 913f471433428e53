"""The hook `value`."""

import contextlib
import os
import signal

import pytest
from net import passed, wait_until
from procfs import has_ended
from value_host import WITH_HOOK, ValueHost, single


@pytest.mark.sanitize
def test_it_runs_once_for_each_change_of_its_keys(net):
    host, runs = single(net, hooks__value_keys="app.> db", **WITH_HOOK), []

    def write(*options, run=None):
        host.succeeds(*options)
        runs.extend([run] if run else [])
        host.wait_runs(*runs)
    write("--put", "app.a", "1", run="app.a 1")
    write("--put", "app.a", "1")
    write("--put", "other", "1")
    write("--delete", "app.never")
    write("--put", "db", "", run="db ")
    write("--delete", "db", run="db deleted")
    write("--delete", "db")
    with host.slow_run("app.b"):
        for text in "skipped", "last":
            write("--put", "app.b", text)
    host.wait_runs(*runs, "app.b slow", "app.b last")


@pytest.mark.parametrize("ending, logged", [("exit 1", "ended with status 1"),
                                            ("kill -USR1 $$", "was killed by signal")],
                         ids=["status", "signal"])
def test_a_failed_run_is_repeated_by_itself_and_after_a_start(net, ending, logged):
    host = single(net, **WITH_HOOK)
    (host.directory / "ending").write_text(ending + "\n")
    assert host.run("put", "a", "1", "--applied", "--wait=1h").returncode == 1
    wait_until(lambda: host.process.log_text().count(logged) > 1)
    host.down()
    failed = host.runs()
    (host.directory / "ending").unlink()
    host.up().wait_runs(*failed, "a 1")
    host.put({"a": "1", "b": "2"})
    host.wait_runs(*failed, "a 1", "b 2")


def test_a_command_that_cannot_start_has_handled_nothing(net):
    host = single(net, hooks__value="./absent")
    host.put({"a": "1"})
    host.process.wait_log("cannot run")
    host.reload(**WITH_HOOK)
    host.wait_runs("a 1")


def test_a_script_that_arrives_after_its_setting_is_run_without_a_reload(net):
    host = single(net, hooks__value="./apply")
    done = host.run("put", "a", "1", "--applied", "--wait=1h")
    assert done.returncode == 1 and b"cannot run ./apply" in done.stdout
    script = host.directory / "apply.new"
    script.write_text("#!/bin/sh\ncat >applied\n")
    script.chmod(0o755)
    script.rename(host.directory / "apply")
    host.wait_status(values_failed=0)
    assert (host.directory / "applied").read_text() == "1"


def test_it_starts_only_once_its_record_survives_a_power_loss(net):
    host = single(net, faulty_disk=True, **WITH_HOOK)
    with host.power_loss_after(), host.slow_run("a"):
        pass
    assert host.up().status()["values"] == 1


@pytest.mark.slow
@pytest.mark.parametrize("end", ["stop", "kill"])
def test_a_restart_repeats_only_an_interrupted_run(net, end):
    host = single(net, **WITH_HOOK)
    host.put({"done": "1", "gone": "1"})
    host.wait_runs("done 1", "gone 1")
    host.succeeds("--delete", "gone")
    with host.slow_run("interrupted") as run:
        if end == "stop":
            host.down()
        else:  # as systemd ends a unit
            host.process.kill()
            with contextlib.suppress(ProcessLookupError):
                os.killpg(run, signal.SIGKILL)
    host.up().wait_runs("done 1", "gone 1", "gone deleted", "interrupted slow")
    host.put({"new": "1"})
    host.wait_runs("done 1", "gone 1", "gone deleted", "interrupted slow", "new 1")


@pytest.mark.slow
def test_a_run_that_a_kill_left_behind_does_not_overtake_a_newer_one(net):
    host = single(net, **WITH_HOOK)
    with host.slow_run("a") as orphan:
        host.put({"a": "newer"})
        host.process.kill()
        host.up()
        gave_up = passed(1)  # the daemon may wait for the old run
        wait_until(lambda: host.runs() or gave_up())
    wait_until(lambda: has_ended(orphan) and "a newer" in host.runs(), 30)
    assert host.runs()[-1] == "a newer"


@pytest.mark.slow
def test_a_new_machine_runs_it_for_current_values_only(net):
    old = single(net, name="old")
    old.put({"a": "1", "gone": "1"})
    old.put({"a": "2"})
    old.succeeds("--delete", "gone")
    new = ValueHost(net, **WITH_HOOK).up()
    new.wait_runs("a 2")
    old.succeeds("--delete", "a")
    new.wait_runs("a 2", "a deleted")


def test_the_log_reports_killed_background_processes(net):
    host = single(net, hooks__value="sh")
    for script in "true & wait", "nohup sleep 100 >/dev/null 2>&1 &":
        host.succeeds("--put", "app", script, "--applied")
    host.down()
    assert host.process.log_text().count("hook value left processes behind in the background") == 1
