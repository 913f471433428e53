"""[hooks] message_retry_for. tests/unit/engine/test_attempt.c has the lengths of the pauses."""

import signal

import pytest
from journal_host import single
from net import wait_until

HOOKS = {
    "hooks__message": "sh -c 'read -r word; [ $word != bad -o -e up ] && echo $word >>ran'",
    "hooks__lost": "sh -c 'echo lost-$SEEDPEER_FIRST-$SEEDPEER_LAST >>ran; exit 1'",
    "hooks__value": "sh -c 'echo value >>ran'",
    "hooks__message_retry_for": "1h",
    "hooks__resume": "yes",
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


def test_without_resume_a_stop_drops_the_message_and_nothing_overtakes_it(net):
    host = failing(net, hooks__resume="no")
    host.down()
    assert host.process.log_has("2 events were dropped")
    expect(host, "")
