"""What --applied reports after lost state, changes of members, and repeated failures."""

import re
import shutil
import signal
import time

import pytest
from machine_helpers import gather, is_listed
from net import PEER, Terminal, free_port, wait_until
from rollout_helpers import Command, began, fleet, hold, wait_began, with_hook
from value_host import WITH_HOOK, as_import, record, single, value_link, values_frame

pytestmark = pytest.mark.slow
both_paths = pytest.mark.parametrize("has_key", [True, False], ids=["direct", "delegated"])
BOTH = 0, ["a applied", "b applied"]


def roll_out(host, *options, **how):
    done = host.run(*options, "--applied", "--wait=1m", **how)
    assert done.returncode == 0, done
    return done.stderr.decode()


@pytest.mark.parametrize("loss", ["restore", "values.db"])
def test_a_missed_deletion_runs_although_its_mark_is_lost(net, loss):
    a, b = fleet(net, a={}, b={})
    state, backup = b.directory / "state", b.directory / "backup"
    b.down()
    shutil.copytree(state, backup, ignore=shutil.ignore_patterns(f"{loss}*"))
    b.up()
    roll_out(a, "--put", "app.k", "1", "--all")
    b.down()
    assert a.run("--delete", "app.k").returncode == 0
    shutil.rmtree(state)
    backup.rename(state)
    a.down()
    b.up().restart()  # before it can catch up
    a.up()
    roll_out(a, "app.k", "--all")
    assert began(b) == ["app.k=1", "app.k="]


def test_a_repeated_deletion_does_not_run_after_a_restart(net):
    a, b = fleet(net, a={}, b={})
    roll_out(a, "--put", "app.k", "1", "--all")
    roll_out(a, "--delete", "app.k", "--all")
    for writer in a, b:
        b.restart()
        roll_out(a, "--all")
        roll_out(writer, "--delete", "app.k", "--all")
    assert began(b) == ["app.k=1", "app.k="]


def test_a_repeated_deletion_runs_once_after_a_restore_of_all_machines(net):
    a, = fleet(net, a={})
    state, backup = a.directory / "state", a.directory / "backup"
    roll_out(a, "--put", "app.k", "1")
    roll_out(a, "--delete", "app.k")
    a.down()
    shutil.copytree(state, backup)
    roll_out(a.up(), "--put", "app.k", "2")
    a.down()
    shutil.rmtree(state)
    shutil.copytree(backup, state)
    a.up()
    for _ in range(2):
        a.restart()
        roll_out(a, "--delete", "app.k")
        assert began(a) == ["app.k=1", "app.k=", "app.k=2", "app.k="]


def test_a_missed_deletion_runs_although_the_first_neighbor_lacked_it(net):
    host = single(net, **WITH_HOOK)
    host.succeeds("--put", "k", "1", "--applied")
    host.succeeds("--delete", "k", "--applied")
    missed = record(b"k", version=int(time.time() * 1000) + 1, deleted=1)
    host.restart()
    link = value_link(host)
    link.send_bytes(values_frame(round=1) + values_frame(missed, number=2))
    host.wait_runs("k 1", "k deleted", "k deleted")


@both_paths
def test_a_wiped_machine_runs_only_deletions_that_are_awaited_or_repeated(net, has_key):
    a, b = fleet(net, a={}, b={})
    roll_out(a, "--put", "--json", input=as_import({"app.old": "1", "app.k": "1"}))
    b.down()
    shutil.rmtree(b.directory / "state")
    assert a.run("--delete", "app.old").returncode == 0
    asked = Command(a, has_key, "--delete", "app.k", "--applied", "--all", "--json")
    wait_began(a, "app.k=")
    b.up()
    assert asked.end() == BOTH
    roll_out(a, "app.>")
    assert began(b)[2:] == ["app.k="]
    assert a.run("--delete", "app.old").returncode == 0
    wait_began(b, "app.old=")


def test_old_deletions_do_not_count_toward_the_limit(net):
    a, = fleet(net, a={"hooks__value_batch": "yes"})
    a.run("--put", "--json", input=as_import({f"app.{i}": "1" for i in range(1200)}))
    assert a.run("--delete", "--matching", "app.1>").stdout == b"311\n"
    assert "applied 1200 keys" in roll_out(a, "app.>")


@both_paths
def test_a_selected_member_is_compared_with_the_asker(net, has_key):
    a, b = fleet(net, a={}, b={"security__sign": "yes"})
    assert Command(a, has_key, "--applied", "--machine=b", "--wait=1m").texts()[0] == 0
    b.restart(security__require_signed="yes")
    wait_until(lambda: is_listed(net, b.listen), 30)
    c = with_hook(net, "c", security__require_signed="yes", security__sign="yes").up()
    roll_out(c, "--machine=b")
    assert a.run("--put", "app.k", "which b does not accept").returncode == 0
    status, _, summary = Command(a, has_key, "--applied", "--machine=b").texts()
    assert status == 1 and "not all hold the same values" in summary


@both_paths
def test_a_member_that_started_in_the_same_millisecond_is_not_the_asker(net, clock, has_key):
    clock.freeze(0)
    fleet(net)
    a = with_hook(net, "a")
    b = with_hook(net, "b", security__require_signed="yes", security__sign="yes")
    a.env = b.env = clock.env
    gather(net, b)
    a.up()
    c = with_hook(net, "c", security__require_signed="yes", security__sign="yes").up()
    roll_out(c, "--machine=b")
    assert a.status()["incarnation"] == b.status()["incarnation"]
    assert a.run("--put", "app.k", "which b does not accept").returncode == 0
    status, _, summary = Command(a, has_key, "--applied", "--machine=b").texts()
    assert status == 1 and "not all hold the same values" in summary


@both_paths
def test_an_asker_that_no_seed_lists_is_compared_too(net, has_key):
    net.common["seed.max_peers"] = 1
    fleet(net, b={"security__require_signed": "yes", "security__sign": "yes"})
    a = with_hook(net, "a").up()
    assert a.run("--put", "app.k", "which b does not accept").returncode == 0
    asked = Command(a, has_key, "--applied", "--json")
    assert asked.end() == (1, ["b applied"])
    assert "not all hold the same values" in asked.process.err()


@both_paths
def test_a_machine_that_returns_with_another_address_is_one_row(net, has_key):
    a, b = fleet(net, a={}, b={})
    release = hold(b)
    asked = Command(a, has_key, "--put", "app.k", "1", "--applied", "--all", "--json")
    wait_began(b, "app.k=1")
    b.process.kill()
    release()
    b.set(peer__listen=f"{net.host}:{free_port(net.host)}")
    b.up(wait=False)
    assert asked.end() == BOTH and asked.process.out().count(b"\n") == 2


@pytest.mark.sanitize
def test_a_receipt_follows_a_daemon_to_another_address_but_not_a_pipeline(net):
    a, b = fleet(net, a={}, b={})
    b.down()
    asked = Command(a, True, "--put", "app.k", "1", "--confirm", "--all", "--json", "--wait=1m")
    wait_began(a, "app.k=1")
    b.pipeline("--receive", "-l", f"{net.host}:{free_port(net.host)}", "--set", "peer.name=b")
    wait_until(lambda: b"skipped" in asked.process.out(), 30)
    b.set(peer__listen=f"{net.host}:{free_port(net.host)}")
    b.up(wait=False)
    assert asked.end() == (0, ["a ok", "b ok"])


@both_paths
def test_a_pipeline_that_ends_fails_nothing(net, has_key):
    def reader(name):
        address = f"{net.host}:{free_port(net.host)}"
        process = a.start([PEER, "--receive", "-l", address, "--set", f"peer.name={name}"], name)
        wait_until(lambda: address in net.known(), 30)
        return process

    a, _ = fleet(net, a={}, b={})
    process, release = reader("ab"), hold(a)
    asked = Command(a, has_key, "--query", "q", "--batch=1", "--json", "--wait=1m")
    wait_began(a, "query")
    process.kill()
    release()
    assert asked.end() == (0, ["a ok", "ab skipped", "b ok"])
    reader("log").kill()
    assert Command(a, has_key, "--put", "app.k", "1", "--applied", "--json").end() == BOTH
    reader("a").kill()
    assert Command(a, has_key, "--query", "ping", "--json").end() == (0, ["a ok", "b ok"])


def test_a_silent_clone_is_not_taken_for_an_earlier_run(net):
    a, b = fleet(net, a={}, b={})
    clone = with_hook(net, "clone", peer__name="b")
    b.process.send_signal(signal.SIGSTOP)
    shutil.copytree(b.directory / "state", clone.directory / "state",
                    ignore=shutil.ignore_patterns("*.db*"))
    b.process.send_signal(signal.SIGCONT)
    clone.up().wait_status(neighbors=2)
    wait_until(lambda: is_listed(net, clone.listen), 30)
    roll_out(a, "--all")
    b.process.send_signal(signal.SIGSTOP)
    done = a.run("--query", "ping", "--all")
    b.process.send_signal(signal.SIGCONT)
    assert done.returncode == 1 and b"2 of 3" in done.stderr


def test_a_clone_does_not_confirm_for_a_daemon_that_has_left(net):
    a, b = fleet(net, a={}, b={})
    clone = with_hook(net, "clone", peer__name="b").up()
    wait_until(lambda: is_listed(net, clone.listen), 30)
    roll_out(a, "--all")
    clone.process.send_signal(signal.SIGSTOP)
    asked = Command(a, True, "--put", "k", "1", "--confirm", "--all", "--json", "--wait=10")
    wait_until(asked.process.out, 30)
    clone.process.kill()
    b.restart()
    assert asked.end()[0] == 1


def test_three_interrupted_runs_fail_the_key_until_it_is_written(net):
    a, b = fleet(net, a={}, b={"hooks__value_retry": "1s"})
    release = hold(b)
    asked = Command(a, True, "--put", "app.k", "1", "--applied", "--all", "--json", "--wait=5m")
    for runs, end in enumerate(["kill", "ends", "kill"], 1):
        wait_until(lambda: len(began(b)) == runs, 30)
        b.process.kill() if end == "kill" else b.down()
        b.up()
    assert asked.end() == (1, ["a applied", "b failed"]) and "3 runs" in asked.rows()["b"]["data"]
    release()
    roll_out(a, "--put", "app.k", "1")
    assert len(began(b)) == 4


@both_paths
def test_failures_have_keys_an_age_and_a_reason(net, has_key):
    a, = fleet(net, a={})
    a.run("--put", "--json", input=as_import({f"app.{i}": "bad" for i in range(10, 80)}))
    for count in range(10, 80, 10):  # the hooks run in turn, so each ten get their own deadline
        wait_until(lambda: a.status()["values_failed"] >= count)
    a.wait_status(values_failed=70)
    for patterns in [], ["app.>"]:
        asked = Command(a, has_key, "--applied", "--json", *patterns)
        assert asked.end() == (1, ["a failed"])
        row = asked.rows()["a"]
        assert (row["failed"], len(row["keys"]), row["data"][-4:]) == (70, 5, "good")
        assert 0 < row["failing_ms"] < 600000
        assert ", app.14 and 65 more" in Command(a, has_key, "--applied", *patterns).texts()[1]
    wait_until(lambda: re.search(rb"\) for \d+ s ", a.run("--applied").stdout))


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


def test_a_terminal_names_pending_machines_and_indents_output(net):
    a, b = fleet(net, a={"hooks__value": ""}, b={})
    assert "unchanged" not in roll_out(a, "--put", "app.k", "1")
    assert "no hook on a; the data was unchanged" in roll_out(a, "--put", "app.k", "1")
    release = hold(b)
    terminal = Terminal(net, [*a.prefix, PEER, "--put", "app.k", "bad", "--applied"], "operator")
    terminal.process.expect = 1
    terminal.wait("pending: b ", 60)
    release()
    terminal.wait(r"\n    no \\x1b\[2J\r?\n    good\r?\n", 60)
    assert terminal.process.wait() == 1
    terminal.close()
