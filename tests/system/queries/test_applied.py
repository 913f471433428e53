"""--applied, with the key and through the daemon's relay."""

import signal
import time
from functools import partial

import pytest
from local_host import KEY
from machine_helpers import gather, switch_off
from net import PEER, Terminal, wait_until
from rollout_helpers import Command, fleet, hold, wait_began, with_hook
from value_host import as_import

both_paths = pytest.mark.parametrize("has_key", [True, False], ids=["direct", "delegated"])
PUT = "--put", "app.k", "1", "--applied", "--json"


@both_paths
@pytest.mark.sanitize
def test_a_write_is_applied_or_fails_with_the_output_of_the_hook(net, has_key):
    a, b = fleet(net, a={"hooks__value": "", "peer__tags": "all=yes"},
                 b={"peer__tags": "all=yes,ring=canary"})
    run = partial(Command, a, has_key)
    assert run(*PUT, "--all").end() == (0, ["a no-hook", "b applied"])
    assert run(*PUT, "--tag", "all=yes").end() == (1, ["a no-hook", "b applied"])
    assert run(*PUT, "--expect", "2").end()[0] == 1
    assert run("--put", "app.k", "bad", "--applied", "--tag", "ring=canary").texts() == (
        1, f"b  {b.listen}  failed (status 3)  no \\x1b[2J\\ngood\n",
        "peer: 0 of 1 member applied app.k; the value goes to all machines\n")
    asked = run("--applied", "--json")
    assert asked.end() == (1, ["a no-hook", "b failed"]) and b"\x1b" not in asked.process.out()
    assert asked.rows()["b"].items() >= {"key": "app.k", "status": 3, "data": "no \x1b[2J\ngood",
                                         "failed": 1, "waiting": 0}.items()
    assert run("--delete", "app.k", "--applied").texts()[:2] == (0, "")
    assert run("--applied").texts()[:2] == (0, "")
    confirmed = run("--put", "k", "1", "--confirm", "--tag", "ring=canary").texts()
    assert confirmed == (0, "", "peer: 1 of 1 member confirmed; the value goes to all machines\n")


@both_paths
@pytest.mark.slow
def test_patterns_report_the_worst_key_and_each_must_match(net, has_key):
    a, b = fleet(net, a={}, b={})
    run = partial(Command, a, has_key)
    values = {"app.1": "1", "app.2": "2", "app.3": "3", "plain": "4"}
    assert a.run("--put", "--json", "--applied", input=as_import(values)).returncode == 1
    assert run("--applied", "app.>", "--json").end() == (0, ["a applied", "b applied"])
    status, _, summary = run("--applied", ">").texts()
    assert status == 1 and "none has a hook for plain" in summary
    assert run("--applied", ">", "--json", "--machine", "b").end() == (1, ["b no-hook"])
    assert run("--applied", "app.>", "ap.>").texts() == (1, "", "peer: no key matches ap.>\n")
    (b.directory / "broken").touch()
    assert run("--delete", "app.2", "--applied", "--json").end() == (1, ["a applied", "b failed"])
    assert run("--applied", "app.>").texts()[:2] == (
        1, f"b  {b.listen}  failed (status 1)  app.2\n")
    assert run("--applied", "app.1", "app.3").texts()[0] == 0
    (b.directory / "broken").unlink()
    # The failed hook is repeated, and would otherwise be the one that is held.
    wait_until(lambda: run("--applied", "app.>").texts()[0] == 0)
    release = hold(b)
    assert a.run("--put", "app.3", "new").returncode == 0
    wait_began(b, "app.3=new")
    assert run("--applied", "app.3", "--json", "--machine", "b").end() == (1, ["b running"])
    waiting = run("--applied", "app.3", "--json", "--wait", "1m")
    release()
    assert waiting.end() == (0, ["a applied", "b applied"])
    assert run("--delete", "--matching", "app.>", "--applied").texts() == (
        0, "2\n", "peer: 2 of 2 members applied 2 keys; the deletions go to all machines\n")


@pytest.mark.slow
def test_limits_and_an_empty_selection_fail_before_the_write(net):
    a, = fleet(net, a={"hooks__value_batch": "yes"})
    many = {f"app.{i}": "1" for i in range(1001)}
    for options, values in ([], many), ([], {}), (["--tag", "no=body"], {"k.1": "1"}):
        done = a.run("--put", "--json", "--applied", *options, input=as_import(values))
        assert done.returncode == 1 and b"not written" in done.stderr
    assert Command(a, False, *PUT, "--tag", "no=body").end() == (1, [])
    assert a.run("--values").stdout == b""
    assert a.run("--put", "--json", input=as_import({**many, "app.k": "1"})).returncode == 0
    assert b"1002 keys match" in a.run("--applied", ">").stderr
    del many["app.0"], many["app.1"]
    done = a.run("--put", "--json", "--applied", input=as_import({**many, "app.k": "2"}))
    assert done.returncode == 0 and b"applied 1000 keys" in done.stderr


@pytest.mark.slow
def test_a_pattern_needs_a_complete_table(net):
    a, b = fleet(net, a={}, b={"store__max_values": "128K"})
    values = {f"big.{i}": "x" * 60000 for i in range(8)}
    assert a.run("--put", "app.1", "1", "--applied").returncode == 0
    assert a.run("--put", "--json", input=as_import(values)).returncode == 0
    wait_until(lambda: b.run("--values", "--wait", "0.1").returncode == 69, 30)
    assert b.run("--applied", "app.>", "--wait", "1").returncode == 69


def after_a_round(net, host, has_key, *options):
    """Starts the command on a terminal, and waits until a round has found one member pending."""
    unreadable = host.key_file("unreadable", KEY, mode=0)["security.key_file"]
    settings = [] if has_key else [f"SEEDPEER_SECURITY_KEY_FILE={unreadable}"]
    terminal = Terminal(net, [*host.prefix, *settings, PEER, *options], "operator")
    terminal.process.expect = None
    terminal.wait("waiting for 1 of 2 members", 60)
    return terminal


@both_paths
@pytest.mark.slow
def test_a_success_of_an_earlier_round_does_not_count(net, has_key):
    a, b = fleet(net, a={}, b={})
    release = hold(b)
    terminal = after_a_round(net, a, has_key, "--put", "app.k", "1", "--applied")
    (a.directory / "broken").touch()
    assert a.run("--to", "rerun").returncode == 0
    a.wait_status(values_failed=1)
    release()
    assert terminal.process.wait(60) == 1
    terminal.wait(rf"a  {a.listen}  failed")
    terminal.close()


@both_paths
@pytest.mark.slow
def test_a_success_from_the_start_of_a_long_round_is_checked(net, has_key):
    a, b = fleet(net, a={}, b={})
    release = hold(b)
    terminal = after_a_round(net, a, has_key, "--put", "app.k", "1", "--applied")
    time.sleep(0.5)  # into the next round; any other moment has the same result
    (a.directory / "broken").touch()
    assert a.run("--to", "rerun").returncode == 0
    time.sleep(0.3)
    release()
    assert terminal.process.wait(60) == 1
    terminal.close()


@both_paths
@pytest.mark.slow
def test_ctrl_c_ends_the_wait(net, has_key):
    a, b = fleet(net, a={}, b={})
    release = hold(b)
    terminal = after_a_round(net, a, has_key, "--put", "app.k", "1", "--applied", "--wait", "1h")
    terminal.type("\x03")
    assert terminal.process.wait() == -signal.SIGINT
    release()
    terminal.close()


@both_paths
@pytest.mark.slow
def test_a_second_write_replaces_only_with_other_data(net, has_key):
    a, b = fleet(net, a={}, b={})
    for data, expected in ("1", (0, ["a applied", "b applied"])), ("2", (1, ["b replaced"])):
        key = f"app.{data}"
        release = hold(b)
        first = Command(a, has_key, "--put", key, "1", "--applied", "--json")
        wait_began(b, f"{key}=1")
        assert b.run("--put", key, data, "--confirm").returncode == 0
        release()
        status, results = first.end()
        assert (status, results[-len(expected[1]):]) == expected
    assert first.rows()["b"]["writer"] == "b"


@both_paths
@pytest.mark.slow
def test_a_member_that_leaves_fails_and_one_that_joins_counts(net, has_key):
    a, b = fleet(net, a={}, b={})
    c = with_hook(net, "c")
    (c.directory / "broken").touch()
    release = hold(b)
    asked = Command(a, has_key, *PUT, "--wait", "10m")
    wait_began(b, "app.k=1")
    gather(net, c, machines=3)
    c.wait_status(values_failed=1)
    terminal = after_a_round(net, a, has_key, "--applied", "app.k", "--wait", "10m",
                             "--machine", "a", "--machine", "b")
    b.process.kill()
    wait_until(lambda: Command(a, has_key, "--applied", "--json", "--machine", "b").end() == (
        1, ["b absent"]), 60)
    terminal.wait("(waiting for 1 of 2 members[^w]*){2}", 60, len(terminal.read()))
    assert asked.process.running()
    release()
    b.up()
    assert asked.end() == (1, ["a applied", "b applied", "c failed"])
    assert terminal.process.wait(60) == 0
    terminal.close()


@both_paths
@pytest.mark.slow
def test_it_outlasts_a_restart_of_the_local_daemon_and_a_retried_failure(net, has_key):
    a, b = fleet(net, a={}, b={"hooks__value_retry": "1s"})
    (b.directory / "broken").touch()
    terminal = after_a_round(net, a, has_key, "--put", "app.k", "1", "--applied", "--all")
    a.process.kill()
    a.up()
    (b.directory / "broken").unlink()
    assert terminal.process.wait(90) == 0
    terminal.close()
    switch_off(net, b)
    status, results = Command(a, has_key, *PUT, "--all", "--wait", "5").end()
    assert (status, results[1:]) == (1, ["b absent"])


@pytest.mark.slow
def test_more_operators_than_the_relay_has_places(net):
    a, = fleet(net, a={})
    release = hold(a)
    commands = [Command(a, False, "--put", f"app.{i}", "1", "--applied", "--json", "--wait", "5m")
                for i in range(12)]
    wait_until(lambda: len(a.ask("--values")) == 12, 120)
    release()
    assert [command.end() for command in commands] == [(0, ["a applied"])] * 12


def test_usage(net):
    net.set_up(1)
    for options in ("--applied --get k", "--applied --values", "--applied --follow",
                    "--applied --send x", "--applied --query q", "--applied a..b",
                    "--applied --wait 0", "--applied --batch 1", "--query q --batch 0",
                    "--put k v --applied --machine a", "--delete k --confirm --machine a",
                    "--send x --confirm --machine a", "--machine a", "--query q --machine a,b",
                    "--members --follow --tag a=b", "--members --expect 1",
                    "--query q" + f" --machine {'x' * 63}" * 65):
        assert net.run(PEER, *options.split()).returncode == 2, options


def test_without_a_key_it_fails_while_a_member_lacks_a_value(net):
    a, b = fleet(net, a={}, b={"store__max_values": "128K"})
    assert a.run("--applied").returncode == 0
    b.reload(hooks__value="")  # so that only its table can make the difference
    values = {f"plain.{i}": "x" * 60000 for i in range(6)}
    assert a.run("--put", "--json", input=as_import(values)).returncode == 0
    done = a.run("--applied")
    assert done.returncode == 1 and b"not all hold the same values" in done.stderr
