"""Retries of the message hook. tests/unit/engine/test_attempt.c has the lengths of the pauses."""

import signal
import time

import pytest
from hook_helpers import keeper, publisher
from journal_host import JournalHost, single
from net import PEER, wait_until

HOOKS = {
    "hooks__message": "sh -c 'read -r word; [ $word != bad -o -e up ] && echo $word >>ran'",
    "hooks__lost": "sh -c 'echo lost-$SEEDPEER_FIRST-$SEEDPEER_LAST >>ran; exit 1'",
    "hooks__value": "sh -c 'echo value >>ran'",
    "hooks__message_retry_for": "1h",
}


def start(net, **settings):
    host = single(net, **HOOKS | settings)
    (host.directory / "ran").touch()
    return host


def failing(net, **settings):
    """Returns a machine whose hook has failed for `bad`, while `next` waits."""
    host = start(net, **settings)
    host.send(["bad", "next"])
    wait_until(lambda: host.status()["hooks_failed"])
    return host


def expect(host, words):
    ran = (host.directory / "ran").read_text
    wait_until(lambda: len(ran().split()) >= len(words.split()), 60, what=words)
    assert ran().split() == words.split()


@pytest.mark.sanitize
def test_later_messages_wait_for_a_retry_and_values_do_not(net):
    host = failing(net)
    assert host.run("put", "price", "1").returncode == 0
    expect(host, "value")
    (host.directory / "up").touch()
    expect(host, "value bad next")


def test_doctor_notes_a_hook_while_it_is_retried(net):
    host = failing(net)
    note, = wait_until(lambda: host.diagnosis("hook"))
    assert note["finding"] == "note" and "holds up all messages" in note["text"]
    (host.directory / "up").touch()
    expect(host, "bad next")
    assert not host.diagnosis("hook")


def test_a_retry_holds_only_one_place(net):
    expect(failing(net, hooks__at_once=2), "next")


@pytest.mark.sanitize
def test_a_message_that_is_given_up_is_reported_once(net):
    host = failing(net, hooks__message_retry_for="100ms")
    expect(host, "lost-1-1 next")
    host.process.wait_log("message given up .* seq 1")
    host.restart()
    host.send(["last"])
    expect(host, "lost-1-1 next last")


@pytest.mark.parametrize("settings", [
    {"hooks__message": "./missing"}, {"hooks__message": "sleep 600", "hooks__timeout": "100ms"}])
def test_a_hook_that_cannot_start_or_times_out_is_repeated(net, settings):
    host = failing(net, **settings)
    host.reload(**HOOKS, hooks__timeout="1h")
    (host.directory / "up").touch()
    expect(host, "bad next")


@pytest.mark.parametrize("command", ["./missing", "sh -c 'exit 75'"])
def test_by_default_a_hook_that_cannot_start_or_exits_with_75_is_repeated(net, command):
    host = failing(net, hooks__message=command, hooks__message_retry_for="no")
    wait_until(lambda: host.status()["hooks_failed"] > 1)
    (host.directory / "up").touch()
    host.reload(hooks__message=HOOKS["hooks__message"])
    expect(host, "bad next")


@pytest.mark.parametrize("failure, runs", [
    ("exit 1", 1), ("exit 126", 1), ("exit 127", 1), ("kill -KILL $$", 1),
    ("mkdir tried && exit 75; exit 1", 2)])
def test_by_default_a_hook_that_may_have_acted_is_not_repeated(net, failure, runs):
    host = start(net, hooks__message_retry_for="no", hooks__message=(
        f"sh -c 'read -r word; echo $word >>ran; [ $word = bad ] || exit 0; {failure}'"))
    host.send(["bad", "next"])
    expect(host, "bad " * runs + "next")


def test_a_hook_that_exits_with_75_at_its_timeout_is_not_repeated(net):
    host = start(net, hooks__message_retry_for="no", hooks__timeout="500ms", hooks__message=(
        """sh -c 'trap "exit 75" TERM; sleep 600 & wait'"""))
    host.send(["slow"])
    host.wait_status(hooks_failed=1)
    host.reload(hooks__message=HOOKS["hooks__message"], hooks__timeout="1h")
    host.send(["next"])
    expect(host, "next")


def test_message_retry_for_also_limits_a_hook_that_exits_with_75(net):
    host = failing(net, hooks__message="sh -c 'exit 75'", hooks__message_retry_for="100ms")
    expect(host, "lost-1-1 lost-2-2")


def test_turning_retries_off_reports_the_waiting_message(net):
    host = failing(net)
    host.reload(hooks__message_retry_for="no")
    host.send(["bad", "last"])
    expect(host, "lost-1-1 next last")


@pytest.mark.slow
def test_expiry_ends_the_retries_and_is_no_loss(net):
    host = start(net)
    assert host.run("send", "--ttl", "3s", "bad").returncode == 0
    host.send(["next"])
    expect(host, "next")


@pytest.mark.parametrize("crash", [pytest.param(False, marks=pytest.mark.sanitize), True])
def test_a_resuming_daemon_retries_after_its_restart(net, crash):
    host = failing(net)
    (host.process.kill if crash else host.down)()
    host.up()
    wait_until(lambda: host.status()["hooks_failed"])
    (host.directory / "up").touch()
    expect(host, "bad next")


def test_a_last_attempt_that_fails_during_the_stop_is_not_given_up(net):
    host = failing(net, hooks__message_retry_for="100ms", hooks__message=(
        "sh -c 'mkdir tried || until [ -e up ]; do touch again; sleep 0.02; done; exit 1'"))
    wait_until((host.directory / "again").exists)
    host.process.send_signal(signal.SIGTERM)
    host.process.wait_log("waiting for running hooks")
    (host.directory / "up").touch()
    assert host.process.wait() == 0
    host.set(**HOOKS)
    expect(host.up(), "bad next")


def test_without_a_state_dir_a_stop_drops_the_message_and_nothing_overtakes_it(net):
    net.start_seeds(1)
    host = JournalHost(net, **HOOKS)
    del host.settings["peer.state_dir"]
    host.set()
    (host.directory / "ran").touch()
    other = net.peer(wait=True)
    host.up().wait_status(neighbors=1)
    host.send(["bad", "next"])
    wait_until(lambda: host.status()["hooks_failed"] and other.status()["delivered"] == 2)
    host.down()
    assert host.process.log_has("2 events were dropped")
    expect(host, "")


@pytest.mark.parametrize("kind", ["value", "member_join"])
def test_retries_of_other_hooks_do_not_take_turns_with_waiting_messages(net, kind):
    """Otherwise a hook that times out would let only one message pass for each timeout."""
    (net.directory / "hook").write_text("""read -r word
        case $SEEDPEER_EVENT in message) ;; *) word=failure ;; esac
        echo $word >>ran
        while [ -e hold.$word ]; do sleep 0.02; done
        [ $word != failure ]""")
    ran, hold = net.directory / "ran", net.directory / "hold.a"
    ran.touch()
    hold.touch()
    net.start_seeds(1)
    net.peer(wait=True, settings={
        "peer.state_dir": "state", "hooks.message": "sh hook", f"hooks.{kind}": "sh hook",
        "hooks.timeout": "1h"})
    other = keeper(net)
    if kind == "value":
        assert net.run(PEER, "put", "price", "1").returncode == 0
    wait_until(ran.read_text)
    publisher(net, other)("a", "b", "c")
    wait_until(lambda: "a" in ran.read_text().split())
    time.sleep(1 + 2 ** ran.read_text().count("failure"))  # a retry is due
    hold.unlink()
    wait_until(lambda: ran.read_text().split()[-1] == "failure" and "c" in ran.read_text())
    assert "a\nb\nc\n" in ran.read_text()


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["value", "member_join"])
def test_messages_that_never_end_do_not_starve_the_retries_of_other_hooks(net, kind):
    (net.directory / "hook").write_text("""case $SEEDPEER_EVENT in
        message) echo message >>ran; sleep 0.5 ;;
        *) echo failure >>ran; exit 1 ;;
        esac""")
    ran = net.directory / "ran"
    ran.touch()
    net.start_seeds(1)
    net.peer(wait=True, settings={
        "peer.state_dir": "state", "hooks.message": "sh hook", f"hooks.{kind}": "sh hook"})
    other = keeper(net)
    if kind == "value":
        assert net.run(PEER, "put", "price", "1").returncode == 0
    wait_until(ran.read_text)
    publisher(net, other)(*map(str, range(400)))
    wait_until(lambda: ran.read_text().count("message") >= 10, 60)
    before = len(ran.read_text())
    wait_until(lambda: "failure\nmessage" in ran.read_text()[before:], 90)
