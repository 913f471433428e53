"""Trouble with seeds and lines kills no relayed machine, and hides no death (R28)."""

import os
import signal

import client
import noise
import pytest
from net import PEER, holds, passed, wait_until
from relayed import SHORT_START, listen, machine, start_seeds, tell, wait_answers, wait_started
from routers import all_answer, shops
from shifted_clock import ShiftedClock

pytestmark = pytest.mark.slow


def joined(seed):
    """Returns the identity of the first relayed machine that the seed lists."""
    address, incarnation = seed.wait_log(r"join (\[febf\S+) incarnation (\d+)", 20).groups()
    return {"address": address, "incarnation": int(incarnation)}


def report(seed, who):
    assert client.request(seed.address, "Death", reason="reset", **who)["verdict"] == "verifying"


def outcome(seed):
    return seed.wait_log(r" (kept|lost) \[febf", 30)[1]


def test_a_slow_seed_with_the_only_line_is_awaited(net):
    net.set_up(2, **SHORT_START)
    net.set_key(noise.make_key())
    judge, slow = net.seed(0, settings={"seed.max_relayed": 0}), net.seed(1)
    wait_started(judge)
    machine(net, "shop", settings={"overlay.repair": "1m", "overlay.repair_max": "1m"})
    who = joined(slow)
    assert client.request(judge.address, "Register", **who)["reachable"]
    slow.send_signal(signal.SIGSTOP)
    report(judge, who)
    wait_until(passed(3))
    slow.send_signal(signal.SIGCONT)
    assert outcome(judge) == "kept"


def test_a_broken_line_to_the_verifying_seed_is_bypassed(net):
    judge, other = start_seeds(net, 2, **SHORT_START)
    wait_started(judge)
    text = net.config.read_text()
    net.config.write_text(text.replace(f"node1 = {judge.address}\n", ""))
    machine(net, "shop")
    who = joined(other)
    assert client.request(judge.address, "Register", **who)["reachable"]
    with listen(judge, **who) as broken:
        assert broken.recv()["verdict"] == "ok"
        report(judge, who)
        assert outcome(judge) == "kept"


def test_a_machine_without_a_line_is_listed_for_as_long_as_it_renews(net):
    seed, = start_seeds(net, seed__verify_retry="2s", **SHORT_START)
    shop = machine(net, "shop")
    who = joined(seed)
    wait_started(seed)
    shop.kill()
    report(seed, who)
    holds(lambda: client.request(seed.address, "Register", **who)["reachable"], 3)
    assert outcome(seed) == "lost"


@pytest.mark.parametrize("tunnel, checks", [("pings", 3), ("pings once", 2), ("is silent", 1),
                                            ("is another's", 1)])
def test_a_check_is_repeated_while_the_tunnel_is_heard(net, tunnel, checks):
    """The tunnel accepts no call, which is how an overloaded seed sees a live machine."""
    seed, = start_seeds(net, **SHORT_START)
    shop = machine(net, "shop")
    who = joined(seed)
    wait_started(seed)
    shop.kill()
    with listen(seed, who["address"], who["incarnation"] + (tunnel == "is another's")) as line:
        assert line.recv()["verdict"] == "ok"
        wait_until(passed(0.01))  # the seed's clock counts milliseconds
        report(seed, who)
        ping = client.frame({"type": "Liveliness", "nonce": 1})
        if tunnel == "pings once":
            assert line.recv()["type"] == "Ring"
            wait_until(passed(0.01))
            line.send_bytes(ping)

        def is_lost():
            if tunnel in ("pings", "is another's"):
                line.send_bytes(ping)
            return seed.log_has(r" lost \[febf")
        wait_until(is_lost, 60)
    assert seed.log_text().count("not reached: timed out") == checks


def test_a_seed_that_has_just_started_waits_for_lines(net):
    seed, = start_seeds(net, seed__verify_reply="1m")
    shop = machine(net, "shop")
    who = joined(seed)
    shop.send_signal(signal.SIGSTOP)  # as if it were backing off
    with listen(seed, **who) as replacement:
        assert replacement.recv()["verdict"] == "ok"
    report(seed, who)
    wait_until(passed(3))
    shop.send_signal(signal.SIGCONT)
    assert outcome(seed) == "kept"


def test_after_a_power_cut_a_seed_waits_for_a_ping_that_was_put_off(net):
    """The frozen shop, too, does not know that its tunnel is gone."""
    def peer_list():
        with tell(seed, "Get Peer List", want=1, relays=True) as conn:
            return conn.recv().fields

    seed, = start_seeds(net, seed__state_dir="state", seed__verify_connect="300ms",
                        seed__verify_retry="50ms", seed__verify_reply="50s", seed__period="10m")
    shop = machine(net, "shop")
    address = joined(seed)["address"]
    shop.send_signal(signal.SIGSTOP)
    assert seed.ends() == 0
    clock = ShiftedClock(net.directory)
    seed = net.seed(0, env=clock.env)
    clock.skip(55)  # past the verification's time limits
    holds(lambda: "incomplete" in peer_list(), 1)
    with tell(seed, "Connect", address=address) as call:
        assert call.recv()["verdict"] == "starting"
    shop.send_signal(signal.SIGCONT)
    wait_until(lambda: "incomplete" not in peer_list())
    assert peer_list()["peers"] == [address]


@pytest.mark.parametrize("trouble", ["starting", "down", "frozen"])
def test_a_death_is_noticed_with_a_troubled_seed(net, trouble):
    judge, other = start_seeds(net, 2, **SHORT_START)
    shop = machine(net, "shop")
    who = joined(judge)
    if trouble != "starting":
        wait_started(judge)
        other.kill() if trouble == "down" else other.send_signal(signal.SIGSTOP)
    shop.kill()
    report(judge, who)
    assert outcome(judge) == "lost"


def test_every_query_bypasses_a_frozen_seed(net):
    """A caller that waited for the frozen seed would use up its time in half of the queries."""
    seeds = start_seeds(net, 3)
    names = ["shop1", "shop2"]
    for name in names:
        machine(net, name)
    wait_answers(net, *names)
    wait_until(lambda: all(seed.status()["relay_lines"] == 2 for seed in seeds))
    seeds[0].send_signal(signal.SIGSTOP)
    for _ in range(6):
        done = net.run(PEER, "-c", str(net.config), *net.options({"overlay.dial_timeout": "1m"}),
                       "query", "ping", "--expect=2", "--wait=20")
        assert done.returncode == 0, done.stderr


@pytest.mark.hosts
@pytest.mark.skipif(not os.access("/dev/net/tun", os.R_OK | os.W_OK), reason="needs /dev/net/tun")
def test_a_machine_answers_just_after_its_line_has_become_slow(net):
    with shops(net, 1, 1) as (network, (alpha, _, _), (till,)):
        till.configure({"store.use_relay": "yes", "liveness.interval": "1m",
                        "liveness.timeout": "3m"})
        till.up()
        wait_until(lambda: all_answer(alpha, 4), 30)
        network.delay_line(till.number, 1000, 0)
        done = alpha.run("query", "ping", "--machine", till.name, "--wait=60")
        assert done.returncode == 0, done.stdout
