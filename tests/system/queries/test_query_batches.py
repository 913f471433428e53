"""--machine and --query --batch, with the key and through the daemon's relay."""

import signal
from functools import partial

import pytest
from machine_helpers import switch_off
from net import wait_until
from rollout_helpers import Command, began, fleet, hold, wait_began

both_paths = pytest.mark.parametrize("has_key", [True, False], ids=["direct", "delegated"])
QUERY = "--query", "q", "--json", "--wait", "1m"


def take_trace(net):
    path = net.directory / "trace"
    path.touch()
    words = path.read_text().split()
    path.unlink()
    return words


@both_paths
@pytest.mark.slow
def test_members_are_selected_by_name_and_tag(net, has_key):
    def members(*options):
        command = run("--members", "--json", *options)
        return command.texts()[0], sorted(command.rows())

    a, _, c = fleet(net, a={"peer__tags": "z=1"}, ab={"peer__tags": "z=1"}, c={})
    run = partial(Command, a, has_key)
    assert run(*QUERY, "--machine", "a", "--machine", "c").end() == (0, ["a ok", "c ok"])
    assert sorted(take_trace(net)) == ["+a", "+c", "-a", "-c"]
    for more in [], ["--batch", "1"]:
        assert run(*QUERY, "--machine", "a", "--machine", "b", *more).texts() == (
            1, "", "peer: no member is named b\n")
    assert run(*QUERY, "--machine", "aB").texts()[2].endswith("aB; did you mean ab?\n")
    assert take_trace(net) == []
    assert members("--machine", "ab") == (0, ["ab"])
    assert members("--tag", "z=1") == (0, ["a", "ab"])
    assert members("--tag", "z=1", "--machine", "a", "--machine", "c") == (1, [])
    assert members("--machine", "b") == (1, [])
    switch_off(net, c)
    assert members("--machine", "c", "--all") == (0, ["c"])
    assert run(*QUERY, "--machine", "a", "--machine", "c").end() == (1, ["a ok", "c absent"])


@both_paths
@pytest.mark.slow
@pytest.mark.sanitize
def test_groups_run_in_order_of_name_until_one_fails(net, has_key):
    c, a, b = fleet(net, c={}, a={}, b={})
    run = partial(Command, c, has_key, *QUERY, "--batch")
    release = hold(a)
    asked = run("2")
    wait_until(lambda: (net.directory / "trace").exists()
               and "-b" in (net.directory / "trace").read_text(), 30)
    release()
    assert asked.end() == (0, ["a ok", "b ok", "c ok"])
    assert take_trace(net)[-3:] == ["-a", "+c", "-c"]
    (b.directory / "broken").touch()
    assert run("1").end() == (1, ["a ok", "b failed", "c not-started"])
    assert take_trace(net) == ["+a", "-a", "+b", "-b"]
    switch_off(net, b)
    assert run("1", "--all").end() == (1, ["a ok", "b absent", "c ok"])
    assert run("1").end() == (0, ["a ok", "c ok"])


@both_paths
@pytest.mark.slow
@pytest.mark.parametrize("more, word", [([], "unreachable"), (["--all"], "absent")])
def test_a_member_may_restart_before_its_turn_but_not_leave(net, has_key, more, word):
    a, b, c, _ = fleet(net, a={}, b={}, c={}, d={})
    release = hold(a)
    asked = Command(a, has_key, *QUERY, "--batch", "1", *more)
    wait_began(a, "query")
    switch_off(net, b, c)
    b.up()
    wait_until(lambda: b.listen in net.known(), 30)
    release()
    assert asked.end() == (1, ["a ok", "b ok", f"c {word}", "d not-started"])


@both_paths
@pytest.mark.slow
def test_no_group_starts_after_ctrl_c(net, has_key):
    a, b = fleet(net, a={}, b={})
    release = hold(a)
    asked = Command(a, has_key, *QUERY, "--batch", "1", "--no-cancel")
    wait_began(a, "query")
    assert asked.process.ends(seconds=10) == -signal.SIGTERM
    release()
    wait_until(lambda: "-a" in (net.directory / "trace").read_text(), 30)
    assert a.run(*QUERY).returncode == 0
    assert began(b) == ["query"]


@pytest.mark.slow
def test_a_group_whose_answer_is_lost_may_have_run(net):
    a, b, _ = fleet(net, a={}, b={}, c={})
    release = hold(b)
    asked = Command(a, False, *QUERY, "--batch", "1")
    wait_began(b, "query")
    a.process.kill()
    assert asked.end() == (69, ["a ok", "b disconnected", "c not-started"])
    release()


@pytest.mark.slow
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
