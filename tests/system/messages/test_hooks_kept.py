"""Messages that their hook has failed for or missed are kept, until `rerun @failed`."""

import errno
import json

import pytest
from fixtures import preloaded
from journal_host import JournalHost, numbered, pair, single
from net import wait_until
from shifted_clock import ShiftedClock

# A word that begins with `bad` fails until the file `up` exists. hold.WORD delays a success.
HOOK = """read -r word
case $word in bad*) [ -e up ] || { eval "$(cat failure)"; } ;; esac
echo $word >>ran
while [ -e hold.$word ]; do sleep 0.02; done
"""
SETTINGS = {"hooks__message": "sh hook", "hooks__timeout": "1h"}
SMALL = {"gossip__store_messages": 64, "gossip__lost_after": "1s"}


def prepare(host, failure="echo locked >&2; exit 1"):
    (host.directory / "hook").write_text(HOOK)
    (host.directory / "failure").write_text(failure)
    (host.directory / "ran").touch()
    return host


def expect(host, words):
    ran = (host.directory / "ran").read_text
    wait_until(lambda: len(ran().split()) >= len(words.split()), 60, what=words)
    assert ran().split() == words.split()


def faults(host):
    return [found for found in host.diagnosis("hook") if found["finding"] == "wrong"]


def rerun(host):
    done = host.run("--json", "--to", "rerun", "@failed")
    return done.returncode, json.loads(done.stdout or done.stderr.removeprefix(b"peer: "))


def failed(net):
    """Returns a machine with a repaired hook, which has failed for bad1 and bad2."""
    host = prepare(single(net, **SETTINGS))
    host.send(["a", "bad1", "b", "bad2", "c"])
    expect(host, "a b c")
    (host.directory / "up").touch()
    return host


@pytest.mark.sanitize
def test_failed_messages_run_again_only_when_asked_and_only_once(net):
    host = failed(net)
    host.restart()
    host.run("--to", "rerun")
    host.send(["d"])
    expect(host, "a b c d")
    fault, = faults(host)
    assert "to rerun @failed" in str(fault)
    assert rerun(host) == (0, {"messages": 2, "gone": 0})
    expect(host, "a b c d bad1 bad2")
    assert rerun(host) == (0, {"messages": 0, "gone": 0}) and not faults(host)
    host.restart()
    host.send(["e"])
    expect(host, "a b c d bad1 bad2 e")


def test_a_crash_during_a_rerun_loses_nothing(net):
    host = failed(net)
    (host.directory / "hold.bad1").touch()
    rerun(host)
    expect(host, "a b c bad1")
    host.process.kill()
    (host.directory / "hold.bad1").unlink()
    expect(host.up(), "a b c bad1 bad1 bad2")


def test_an_expired_message_does_not_count_as_run_again(net):
    net.start_seeds(1)
    clock = ShiftedClock(net.directory)
    host = prepare(JournalHost(net, **SETTINGS))
    host.env = clock.env
    assert host.up().run("send", "--ttl", "1m", "bad1").returncode == 0
    host.send(["bad2", "a"])
    expect(host, "a")
    (host.directory / "up").touch()
    clock.set(date=61, uptime=61)
    assert rerun(host) == (
        1, {"error": "messages that run again: 1; expired or no longer stored: 1"})
    expect(host, "a bad2")


def test_a_message_that_a_crash_has_left_kept_and_unhandled_succeeds_only_once(net):
    host = prepare(single(net, **SETTINGS))
    handled = host.directory / "state/hooks.handled"
    before = handled.read_bytes()
    host.send(["bad"])
    host.wait_status(message_hook_failed=1)
    host.down()
    handled.write_bytes(before)
    (host.directory / "up").touch()
    host.up().send(["a"])
    expect(host, "bad a")
    assert rerun(host) == (0, {"messages": 0, "gone": 0})


def test_a_rerun_leaves_out_other_topics(net):
    host = failed(net)
    host.restart(hooks__message_topic="orders")
    assert rerun(host) == (0, {"messages": 0, "gone": 0})


def test_a_rerun_gives_nothing_up_while_messages_are_being_fetched(net):
    host = failed(net)
    host.restart(store__persist="no", gossip__lost_after="1h")
    fake = net.fake()
    link = fake.link(host.listen)
    link.send("Have", ranges=[[fake.address, fake.incarnation, 1, 1]], all=True, more=True)
    link.wait("getData")
    done = host.run("--to", "rerun", "@failed")
    assert done.returncode == 69 and b"still fetching" in done.stdout
    assert faults(host)


def test_removing_the_file_gives_the_messages_up(net):
    host = failed(net)
    (host.directory / "state/hooks.kept").unlink()
    assert not faults(host) and rerun(host) == (0, {"messages": 0, "gone": 0})


@pytest.mark.parametrize("failure, settings, kept", [
    ("echo no match; exit 1", {}, 0),
    ("exit 2", {}, 1),
    ("kill -KILL $$", {}, 1),
    ("exit 75", {"hooks__message_retry_for": "100ms"}, 1),
    ("exit 75", {"hooks__message_retry_for": "100ms", "hooks__lost": "false"}, 1),
    ("exit 75", {"hooks__message_retry_for": "100ms", "hooks__lost": "true"}, 0)])
def test_which_ends_keep_a_message(net, failure, settings, kept):
    host = prepare(single(net, **SETTINGS, **settings), failure)
    host.send(["bad", "next"])
    expect(host, "next")
    assert host.status()["message_hook_failed"] == kept
    assert rerun(host) == (0, {"messages": kept, "gone": 0})


def test_a_failure_on_a_full_disk_is_reported_and_saved_later(net):
    net.start_seeds(1)
    host = prepare(JournalHost(net, **SETTINGS))
    host.env = {**preloaded("disk_shim", host.directory), "DISK_SHIM_FILE": "hooks.kept"}
    with host.up().disk("errno", errno.ENOSPC):
        host.send(["bad", "a"])
        expect(host, "a")
        assert faults(host) and host.run("--to", "rerun", "@failed").returncode == 69
    host.restart()
    (host.directory / "up").touch()
    assert rerun(host) == (0, {"messages": 1, "gone": 0})
    expect(host, "a bad")


@pytest.mark.slow
@pytest.mark.parametrize("lost, kept", [("", 1), ("false", 1), ("true", 0)])
def test_a_gap_is_kept_unless_the_hook_lost_takes_it(net, lost, kept):
    host, other, _ = pair(net, **SETTINGS, hooks__message_topic="orders", hooks__lost=lost)

    def order(word, before):
        assert other.run("send", "--topic", "orders", word).returncode == 0
        expect(host, f"{before} {word}")

    prepare(host)
    other.reload(**SMALL)
    order("a", "")
    host.down()
    for _ in range(4):
        other.send(numbered("other", 30))
    host.set(gossip__lost_after="1s")
    host.up().wait_status(neighbors=1)
    wait_until(lambda: host.status()["message_hook_failed"] or host.status()["hooks_run"], 60)
    order("b", "a")
    assert len(faults(host)) == kept == ("message has missed a gap" in host.process.synced_log())
    if kept:
        wait_until(lambda: host.run("--to", "rerun", "@failed").returncode == 1)
    host.restart()
    order("c", "a b")
    assert not faults(host)
