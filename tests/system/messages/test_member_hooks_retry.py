"""Retries of the member hooks. tests/unit/core/hooks has the lengths of the pauses."""

import time

import pytest
from net import wait_until

# Fails while down.NAME exists, and waits while hold.NAME does.
HOOK = """name=$SEEDPEER_MEMBER_NAME
[ ! -e down.$name ] || { echo $SEEDPEER_HOW:$name >>failed; exit 1; }
echo $SEEDPEER_HOW:$name >>ran
while [ -e hold.$name ]; do sleep 0.02; done
"""
STATES = pytest.mark.parametrize("state_dir", ["state", ""])


def start(net, state_dir="state", events=("member_join", "member_death"), **settings):
    (net.directory / "hook").write_text(HOOK)
    (net.directory / "ran").touch()
    (net.directory / "failed").touch()
    peer = net.peer(wait=True, settings={
        "peer.state_dir": state_dir, "hooks.timeout": "1h",
        **{f"hooks.{event}": "sh hook" for event in events}, **settings})
    peer.wait_log("members .*following")
    return peer


def member(net, name):
    return net.peer(wait=True, settings={"peer.name": name})


def words(net, file):
    return (net.directory / file).read_text().split()


def failing(net, name):
    """Starts a member, and waits until its hook has failed. Returns it and the cause."""
    down = net.directory / f"down.{name}"
    down.touch()
    peer = member(net, name)
    wait_until(lambda: f"listed:{name}" in words(net, "failed"))
    return peer, down


def outlast_a_retry(net):
    """Waits until a retry that was pending would have run, because a later one has."""
    runs = len(words(net, "failed"))
    failing(net, "clock")
    wait_until(lambda: words(net, "failed").count("listed:clock") > runs + 1, 60)


@STATES
def test_a_failed_join_or_death_is_repeated_and_blocks_nothing(net, state_dir):
    net.start_seeds(1)
    peer = start(net, state_dir)
    web, down = failing(net, "web")
    member(net, "other")
    wait_until(lambda: words(net, "ran") == ["listed:other"])
    down.unlink()
    wait_until(lambda: words(net, "ran") == ["listed:other", "listed:web"])
    down.touch()
    assert web.ends() == 0
    wait_until(lambda: "left:web" in words(net, "failed"))
    down.unlink()
    wait_until(lambda: words(net, "ran")[2:] == ["left:web"])
    wait_until(lambda: peer.status()["member_hook_failed"] == 0)


@pytest.mark.slow
@STATES
def test_a_failed_join_is_not_repeated_for_a_member_that_has_left(net, state_dir):
    net.start_seeds(1)
    start(net, state_dir, events=["member_join"])
    web, down = failing(net, "web")
    assert web.ends() == 0
    wait_until(lambda: net.gone(web.address))
    member(net, "later")
    wait_until(lambda: words(net, "ran"))
    down.unlink()
    outlast_a_retry(net)
    assert words(net, "ran") == ["listed:later"]


@pytest.mark.slow
def test_a_retry_does_not_follow_a_newer_event_that_was_queued(net):
    net.start_seeds(1)
    start(net)
    web, down = failing(net, "web")
    hold = net.directory / "hold.slow"
    hold.touch()
    member(net, "slow")
    wait_until(lambda: words(net, "ran"))
    assert web.ends() == 0
    wait_until(lambda: net.gone(web.address))
    member(net, "later")
    time.sleep(2 ** len(words(net, "failed")))  # the retry is due
    down.unlink()
    hold.unlink()
    outlast_a_retry(net)
    assert words(net, "ran") == ["listed:slow", "left:web", "listed:later"]


@pytest.mark.slow
def test_the_pauses_double_although_other_members_fail(net):
    net.start_seeds(1)
    start(net)
    begun = time.monotonic()
    failing(net, "web")
    failing(net, "other")
    wait_until(lambda: words(net, "failed").count("listed:web") > 3, 60)
    assert time.monotonic() - begun >= 1 + 2 + 4


def test_a_failure_is_repeated_after_a_restart(net):
    net.start_seeds(1)
    peer = start(net)
    _, down = failing(net, "web")
    assert peer.ends() == 0
    down.unlink()
    start(net)
    wait_until(lambda: words(net, "ran") == ["listed:web"])
