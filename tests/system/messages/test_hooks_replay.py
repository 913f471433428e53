"""Which handled messages run again after a restart, when [hooks] resume is not set."""

import time

import pytest
from fixtures import preloaded
from hook_helpers import expect, expect_replay, handle, keeper, publisher, saved, start, stop
from net import PEER, SLOW, wait_until
from timers import SlowClock


def announce(fake, ranges, delay=0):
    """Makes it tell its store to a daemon that dials it. A restarted daemon dials its former
    neighbors, and would refuse a second link from them."""
    answer = fake.answer

    def answer_and_announce(link, got):
        pause = delay if got.type == "Peer Request" else 0
        time.sleep(pause)
        answer(link, got)
        if got.type == "Peer Request":
            time.sleep(pause / 10)
            link.send("Have", ranges=ranges, all=True)
    fake.answer = answer_and_announce


@pytest.mark.parametrize("persist", ["yes", "no"])
@pytest.mark.parametrize("killed", [pytest.param(False, marks=pytest.mark.sanitize), True])
def test_a_restart_of_all_runs_only_unhandled_messages(net, killed, persist):
    net.start_seeds(1)
    others = [keeper(net, name) for name in ("one", "two")]
    peer = start(net, store__persist=persist)
    handle(net, others[0], "reboot")
    peer.kill() if killed else stop(peer)
    publisher(net, others[0])("unhandled")
    stop(*others)
    others = [keeper(net, name) for name in ("one", "two")]
    expect_replay(net, start(net, store__persist=persist), others[0], "unhandled")


def test_a_neighbor_that_starts_after_the_backlog_replays_nothing(net):
    net.start_seeds(1)
    late, peer = keeper(net), start(net, store__persist="no")
    handle(net, late, "reboot")
    stop(peer, late)
    empty, peer = net.peer(wait=True), start(net, store__persist="no")
    saved(net, empty)
    late = keeper(net)
    wait_until(lambda: peer.status()["delivered"] == 1)
    expect_replay(net, peer, late)


@pytest.mark.slow
def test_a_restart_of_all_ends_the_replay_of_earlier_messages_for_good(net):
    net.start_seeds(1)
    other, peer = keeper(net), start(net)
    handle(net, other, "reboot")
    stop(peer, other)
    other, peer = keeper(net), start(net)
    handle(net, other, "later")
    stop(peer)
    start(net)
    expect(net, "later")


@pytest.mark.sanitize
def test_a_neighbor_that_stayed_up_causes_a_replay(net):
    net.start_seeds(1)
    first, peer = keeper(net), start(net)
    handle(net, first, "a", "b")
    stop(first)
    second = keeper(net)
    saved(net, second)
    for _ in range(2):
        peer.kill()
        peer = start(net)
        expect(net, "a b")


def test_a_neighbor_that_stayed_up_replays_only_what_it_holds(net):
    net.start_seeds(1)
    other, peer = keeper(net), start(net)
    handle(net, other, "reboot")
    stays = net.fake()
    stays.link(peer.address, 20 * SLOW)
    saved(net, stays)
    stop(peer, other)
    announce(stays, [])
    other, peer = keeper(net), start(net)
    wait_until(lambda: stays.address in peer.neighbors())
    expect_replay(net, peer, other)


@pytest.mark.parametrize("step", [-10**9, 1, 10**9])
def test_another_incarnation_is_a_restart_whatever_the_clocks_say(net, step):
    net.start_seeds(1)
    peer, fake = start(net), net.fake()
    link = fake.link(peer.address, 20 * SLOW)
    link.send("Message", origin=fake.address, incarnation=fake.incarnation, seq=1, time=1,
              data="reboot")
    expect(net, "reboot")
    stop(peer)
    announce(fake, [[fake.address, fake.incarnation, 1, 1]])
    fake.incarnation += step
    fake.register(net.seeds[0])
    peer = start(net)
    wait_until(lambda: fake.address in peer.neighbors())
    publisher(net, peer)("new")
    expect(net, "new")


@pytest.mark.parametrize("delay", [0, pytest.param(1.5, marks=pytest.mark.slow)])
def test_former_neighbors_are_dialed_if_only_new_ones_hold_the_messages(net, delay):
    net.start_seeds(1)
    peer, former, origin = start(net), net.fake(), net.fake()
    link = former.link(peer.address, 20 * SLOW)
    link.send("Message", origin=origin.address, incarnation=7, seq=1, time=1, data="a")
    expect(net, "a")
    stop(peer)
    inventory = [[origin.address, 7, 1, 1]]
    # A listed neighbor is dialed at once. A daemon that is alone for a moment does not wait.
    newcomer = net.fake()
    newcomer.register(net.seeds[0])
    announce(former, inventory, delay)
    announce(newcomer, inventory)
    (net.directory / "state/memory").unlink()  # it would be dialed as a known peer
    start(net, overlay__dial_timeout="1m")
    expect(net, "a")


@pytest.mark.parametrize("killed", [False, True])
def test_a_hook_that_takes_its_daemon_down_does_not_run_again(net, killed):
    net.start_seeds(1)
    hold = net.directory / "hold.reboot"
    hold.touch()
    other, peer = keeper(net), start(net)
    saved(net, other)
    publisher(net, other)("reboot", "queued")
    expect(net, "reboot")
    peer.kill() if killed else stop(peer)
    hold.unlink()
    stop(other)
    other = keeper(net)
    expect_replay(net, start(net), other, "queued")


@pytest.mark.slow
@pytest.mark.parametrize("rebooted", [False, True])
def test_a_hook_that_was_recorded_but_not_started_runs_in_the_same_boot(net, rebooted):
    net.start_seeds(1)
    state, other = net.directory / "state", keeper(net)
    peer = start(net, env={**preloaded("disk_shim", net.directory),
                           "DISK_SHIM_FILE": "hooks.handled"})
    saved(net, other)
    (net.directory / "disk.slow").write_bytes(bytes(600_000))
    publisher(net, other)("order")
    wait_until(lambda: ":" in (state / "hooks.handled").read_text())
    peer.kill()
    expect(net, "")
    if rebooted:
        [path] = state.glob("hooks.pending-*")
        with open("/proc/sys/kernel/random/boot_id") as boot:
            path.rename(state / path.name.replace(boot.read(8), "0" * 8))
    stop(other)
    other = keeper(net)
    expect_replay(net, start(net), other, "" if rebooted else "order")
    assert len(list(state.glob("hooks.pending-*"))) == rebooted


def test_a_message_that_was_reported_lost_runs_if_it_turns_up(net):
    net.start_seeds(1, gossip__lost_after="200ms", gossip__ask_after="30ms",
                    gossip__ask_max="100ms")
    peer, fake = start(net, hooks__lost="sh hook", store__persist="no"), net.fake()
    run = {"origin": fake.address, "incarnation": fake.incarnation, "time": 1}
    link = fake.link(peer.address, 20 * SLOW)
    link.send("Message", **run, seq=1, data="a")
    expect(net, "a")
    link.send("Message", **run, seq=3, data="c")
    link.send("Have", ranges=[[fake.address, fake.incarnation, 1, 3]])
    asked = link.wait("getData", 20 * SLOW, lambda got: got.fields.get("ranges"))
    link.send("Not Found", ranges=asked["ranges"])
    expect(net, "a c lost:")
    stop(peer)
    peer = start(net, store__persist="no")
    net.fake().link(peer.address, 20 * SLOW).send("Message", **run, seq=2, data="b")
    expect(net, "b")


@pytest.mark.parametrize("options,replayed", [((), ""), (("--set", "hooks.resume=no"), "reboot")])
@pytest.mark.parametrize("printed", [False, True])
def test_only_an_explicit_resume_no_replays_from_journals(net, options, replayed, printed):
    net.start_seeds(1)
    if printed:
        net.config.write_bytes(net.run(PEER, *options, "--print-config").stdout)
        options = ()
    other, peer = keeper(net), start(net, *options)
    publisher(net, other)("reboot")
    expect(net, "reboot")
    stop(peer, other)
    other, clock = keeper(net), SlowClock(net)
    with clock.slowed():  # a daemon that has no neighbor after 2 s replays nothing
        net.wait_connected([start(net, *options, env=clock.env), other])
    expect(net, replayed)
    publisher(net, other)("new")
    expect(net, f"{replayed} new")
