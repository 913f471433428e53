"""Networks at their worst: cut in two, one way, half open, lossy, slow, out of order.

Every peer and seed has a host of its own (traffic.py). Where there can be none, all of this
is skipped and says why. Here it is the kernels that take part; what the peers decide is tested
on the virtual clock (tests/unit/core/network/test_network.c). The slow ones print their figures.
"""

import itertools
import random
import time

import client
import hosts
import pytest
from net import SLOW, holds, passed, wait_until
from traffic import Publishers, Town, shipped_through

CANNOT = hosts.why_not()
pytestmark = [pytest.mark.hosts, pytest.mark.skipif(CANNOT is not None, reason=str(CANNOT))]
once = pytest.mark.skipif(SLOW > 1, reason="a matter of time, seen on the plain build")


def percentile(values, p):
    values = sorted(values)
    return values[min(len(values) - 1, int(len(values) * p / 100))]


# --- cut and healed ----------------------------------------------------------


PEERS = 12
FAST = 20 / SLOW
PERIOD = 60 / FAST  # seconds


def across(edges, side):
    """Links between the two sides, as somebody still believes in."""
    return [(a, b) for a, to in edges.items() for b in to if (a in side) != (b in side)]


def cuts(chance):
    """(kind, peers on one side, seeds with them, way), a kind after the other."""
    for kind in itertools.cycle(("both ways", "one way", "seeds on one side")):
        side = chance.sample(range(PEERS), chance.randrange(1, PEERS // 2 + 1))
        seeds = [] if kind == "seeds on one side" else [PEERS + chance.randrange(3)]
        way = chance.choice((hosts.TO, hosts.FROM)) if kind == "one way" else hosts.BOTH
        yield kind, side, seeds, way


def apart(net, peers, side):
    edges = net.edges(peers)
    return edges is not None and not across(edges, {p.address for p in peers if p.host in side})


def cut_and_heal(net, town, peers, chance, cut):
    """Seconds from the healing to one component."""
    _, side, seeds, way = cut
    town.cut(side + seeds, way)
    wait_until(lambda: apart(net, peers, side), what=f"no link across {cut}")
    wait_until(passed(chance.uniform(0, 15 / FAST)))
    town.heal()
    healed = time.monotonic()
    wait_until(lambda: net.connected(peers), 5 * PERIOD / SLOW, f"one component after {cut}")
    return time.monotonic() - healed


def check_cuts(net, figures, rounds):
    chance = random.Random(40)
    # What is missing when the next cut comes can be had after it, and is not lost by then.
    settings = shipped_through(FAST, gossip__lost_after="1h")
    with Town(net, PEERS, settings) as town:
        town.seeds()
        peers = town.peers(PEERS, publishers=(0, 5, 11))
        publishers = Publishers([peers[i] for i in (0, 5, 11)], 10)
        took = [(cut_and_heal(net, town, peers, chance, cut), cut[0])
                for cut in itertools.islice(cuts(chance), rounds)]
        said = town.told_all(publishers)
    seconds = [s for s, _ in took]
    figures(f"{rounds} cuts healed, one component after p50 "
            f"{percentile(seconds, 50):.2f} s, p99 {percentile(seconds, 99):.2f} s, "
            f"most {max(took)} (period {PERIOD:g} s); {said} messages, 0 lost, 0 twice")


@pytest.mark.sanitize
def test_a_network_that_was_cut_is_one_again_and_nothing_is_lost(net, figures):
    check_cuts(net, figures, 3)


@pytest.mark.slow
@once
def test_many_cuts_are_healed_and_nothing_is_lost(net, figures):
    check_cuts(net, figures, 15)


# --- half open, reset --------------------------------------------------------


def pair(net, settings):
    """Two linked peers on hosts 0 and 1; host 2 has nobody."""
    town = Town(net, 3, settings)
    try:
        town.seeds()
        a, b = town.peers(2, publishers=(0,))
        # Timers may be so short that who is slow to ask is not answered.
        wait_until(lambda: (a.try_neighbors(), b.try_neighbors()) == ({b.address}, {a.address}))
    except BaseException:
        town.close()
        raise
    return town, a, b


def half_open(net, figures, settings, timeout, way, talks):
    """A neighbor whose host vanished is given up, by whoever hears nothing."""
    town, a, b = pair(net, settings)
    with town:
        publishers = Publishers([a] if talks else [], 20)
        town.cut([0], way)
        begin = time.monotonic()
        deaf = {"to": [a], "from": [b], "both": [a, b]}[way]
        # Without that timeout, a link ends when the host has been silent for 25 s.
        wait_until(lambda: all(p.try_neighbors() == set() for p in deaf), timeout + 8,
                   "the silent neighbor is given up")
        took = time.monotonic() - begin
        town.heal()
        net.wait_connected([a, b], 30)
        said = town.told_all(publishers) if talks else publishers.quiet()
    figures(f"cut {way}, {'talking' if talks else 'quiet'}: given up after {took:.2f} s "
            f"(timeout {timeout:g} s), {said or 0} messages, 0 lost")


@pytest.mark.slow
@once
@pytest.mark.parametrize("talks", [False, True], ids=["quiet", "talking"])
@pytest.mark.parametrize("way", [hosts.BOTH, hosts.TO, hosts.FROM])
def test_a_neighbor_whose_host_vanished_is_given_up(net, figures, way, talks):
    half_open(net, figures, shipped_through(FAST), 15 / FAST, way, talks)


@pytest.mark.slow
@once
def test_a_neighbor_whose_host_vanished_is_given_up_with_timers_as_shipped(net, figures):
    half_open(net, figures, {}, 15, hosts.BOTH, True)


def test_links_that_a_firewall_resets_are_opened_again(net, full):
    town, a, b = pair(net, {"overlay.repair_max": "500ms", "liveness.interval": "500ms",
                            "liveness.timeout": "1h"})
    with town:
        publishers = Publishers([a], 50)
        for _ in range(3 if full else 1):
            town.cut([0], verdict="reject with tcp reset")
            wait_until(lambda: a.neighbors() == b.neighbors() == set(), 20, "the link is reset")
            town.heal()
            net.wait_connected([a, b], 20)
        assert town.told_all(publishers) > 0


@pytest.mark.parametrize("answer", ["host-unreachable", "net-unreachable", None])
def test_a_host_is_reported_when_a_router_says_that_it_is_gone(net, answer):
    """No route of one's own, without an answer from anybody, says nothing about others."""
    with Town(net, 2, {"seed.verify_retry": "100ms"}) as town:
        town.seeds()
        gone = town.peer(0)
        net.wait_answer(gone)
        wait_until(lambda: gone.address in net.known(), 10)
        if answer:
            town.cut([0], hosts.TO, f"reject with icmp type {answer}")
        else:
            hosts.run([*town.prefix(1), "ip", "route", "add", "throw", town.address(0)])
        late = town.peer(1)
        wait_until(lambda: late.log_has(f"unreachable +{gone.address}"), 10)
        if answer:
            wait_until(lambda: late.log_has(f"Death .*address={gone.address} refused"))
            wait_until(lambda: net.gone(gone.address), 10)
        else:
            holds(lambda: "out Death" not in late.synced_log(), 1)


def test_seeds_drop_a_host_without_a_route_until_that_returns(net):
    def change_routes(how):
        for i in town.seed_hosts:
            hosts.run([*town.prefix(i), "ip", "route", how, "throw", town.address(0)])

    with Town(net, 2, {"seed.period": "500ms", "seed.verify_connect": "500ms",
                       "seed.verify_retry": "100ms"}) as town:
        town.seeds()
        cut, other = town.peer(0), town.peer(1)
        wait_until(lambda: {cut.address, other.address} <= net.known())
        change_routes("add")
        wait_until(lambda: net.gone(cut.address))
        wait_until(lambda: other.address in net.known())
        change_routes("del")
        wait_until(lambda: cut.address in net.known())


def test_one_seed_without_a_route_causes_no_death_of_a_member(net):
    with Town(net, 3, {"seed.period": "500ms", "seed.verify_connect": "500ms",
                       "seed.verify_retry": "100ms"}) as town:
        town.seeds()
        watcher = town.peer(0, settings={
            "hooks.member_join": "sh -c 'echo $SEEDPEER_ADDRESS >>joins'",
            "hooks.member_death": "sh -c 'echo $SEEDPEER_ADDRESS >>deaths'"})
        joins, deaths = net.directory / "joins", net.directory / "deaths"
        joins.touch()
        watcher.wait_log("members following")  # earlier members do not count as joins
        cut, marker = town.peer(1), town.peer(2)
        wait_until(lambda: {cut.address, marker.address} <= set(joins.read_text().split()))
        wait_until(lambda: cut.address in net.listed(0))
        hosts.run([*town.prefix(town.seed_hosts[0]), "ip", "route", "add", "throw",
                   town.address(1)])
        wait_until(lambda: net.processes[0].log_has(f"lost +{cut.address} .*no route"))
        holds(lambda: not deaths.exists(), 2)
        marker.kill()
        assert wait_until(lambda: deaths.exists() and deaths.read_text().split()) == [
            marker.address]


# --- losses, delays ----------------------------------------------------------


def deaths(seeds):
    return sum(s.status()["deaths_confirmed"] for s in seeds)


def check_bad_road(net, figures, n, rate, seconds, spoil, least_ms=0, is_severe=False):
    """Everything arrives once on a bad road, and nobody is believed dead. The road is really bad:
    packets were lost, or nothing came in less than least_ms. On a severe one both depend on
    chance, so it heals after a minute without success, and removals are only reported.
    tests/unit/core/network/test_stalls.c bounds the latencies."""
    with Town(net, n, {"gossip.lost_after": "1h"}) as town:
        seeds = town.seeds()
        peers = town.peers(n, publishers=(0, 1, 2))
        how = spoil(town)
        publishers = Publishers(peers[:3], rate / 3)
        wait_until(passed(seconds), seconds + 30)
        wait_until(lambda: all(map(town.ears.count, peers)), 60, "everybody has heard something")
        sent, is_overdue = publishers.quiet(), passed(60)
        wait_until(lambda: town.ears.has_all(sent) or is_severe and is_overdue(), 120,
                   "everybody has heard everything on the bad road")
        how += "" if town.ears.has_all(sent) else ", healed before all had arrived"
        dropped = town.dropped()
        town.heal()
        said = town.told_all(publishers, 120)
        # A link may still be backing off, and a sender that stops unconfirmed exits with 1.
        wait_until(lambda: not any(p.status()["unacknowledged"] for p in peers[:3]), 120,
                   "every line is acknowledged")
        late = town.ears.latencies
        p50, p99 = percentile(late, 50), percentile(late, 99)
        figures(f"{how}: {said} messages of {n} peers, {len(late)} deliveries, 0 lost, "
                f"0 twice, p50 {p50:.0f} ms, p99 {p99:.0f} ms, most {max(late):.0f} ms, "
                f"{deaths(seeds)} removals")
        assert min(late) >= least_ms if least_ms else dropped > 10
        assert is_severe or deaths(seeds) == 0, "somebody was believed dead who was not"


def losing(percent):
    def spoil(town):
        town.lose(percent)
        return f"{percent} % lost"
    return spoil


def late(ms, jitter_ms):
    def spoil(town):
        return f"{ms} +- {jitter_ms} ms late by {town.delay(ms, jitter_ms)}"
    return spoil


def late_and_losing(town):
    return late(25, 2.5)(town) + ", " + losing(5)(town)


@pytest.mark.slow
@once
def test_nothing_is_lost_where_packets_are_lost(net, figures):
    check_bad_road(net, figures, 8, 60, 3, losing(5))


@pytest.mark.slow
@once
def test_nothing_is_lost_where_packets_come_late_and_out_of_order(net, figures):
    check_bad_road(net, figures, 8, 60, 3, late(50, 25), 25)


@pytest.mark.slow
@once
@pytest.mark.parametrize("percent", [5, 30])
def test_twenty_seconds_of_losses(net, figures, percent):
    """At 30 %, links time out, and the seeds verify about a dozen reports. One check in 400
    gets no connection in its 7 s, and removes the peer if its renewal is late too (R14)."""
    check_bad_road(net, figures, 12, 60, 20, losing(percent), is_severe=percent > 5)


@pytest.mark.slow
@once
def test_thirty_peers_at_25_ms_with_losses_and_a_hundred_and_twenty_messages_a_second(net, figures):
    check_bad_road(net, figures, 30, 120, 5, late_and_losing, 22)


@pytest.mark.slow
@once
def test_a_peer_joins_by_satellite(net):
    """700 ms there and back, with timers as shipped."""
    with Town(net, 2, {}) as town:
        town.delay(350, 5)
        town.seeds()
        peers = [town.peer(0), town.peer(1)]
        net.wait_connected(peers, 30)
        wait_until(lambda: net.known() == {p.address for p in peers}, 30, "both are listed")


@pytest.mark.slow
@once
def test_a_link_with_a_key_outlasts_a_frame_that_takes_many_timeouts(net):
    """Only the receiver's signs of life keep the sender waiting."""
    settings = {"liveness.timeout": "3s", "gossip.slow": "1s", "gossip.max_data": "1M"}
    with Town(net, 2, settings) as town:
        net.set_key("AQEB" * 10 + "AQE=")
        town.options += ["--set", f"security.key_file={net.common['security.key_file']}"]
        town.seeds()
        speaker, listener = town.peers(2, publishers=(0,))
        town.limit_line(1, "256kbit", "256kbit")
        speaker.say("x" * 500_000 + "\n")
        wait_until(lambda: town.ears.count(listener) == 1, 60, "it arrives")
        assert " lost " not in speaker.synced_log() + listener.synced_log()
        assert town.line_bytes(1) < 1_000_000
        speaker.expect = None  # it may be stopped before the acknowledgement


def test_a_large_message_stops_nothing_where_large_packets_are_lost(net):
    """As in a tunnel whose ends filter ICMP, and a narrow one."""
    with Town(net, 2, {"liveness.interval": "2s"}) as town:
        town.narrow(1000)
        town.seeds()
        speaker, listener = town.peers(2, publishers=(0,))
        speaker.say("x" * 20_000 + "\nshort\n")
        wait_until(lambda: town.ears.count(listener) == 2, 20, "both arrive")
        assert town.dropped() > 0
        wait_until(lambda: speaker.log_has(f"path +{listener.address} large packets do not get"),
                   what="the log names the cause")


# --- addresses ---------------------------------------------------------------


class Redirecting(client.FakePeer):
    """Takes nobody, and knows a better one."""
    better = None

    def answer(self, link, got):
        if got.type != "Peer Request":
            super().answer(link, got)
            return
        link.send("Peer Reply", verdict="busy", neighbors=12, redirect=[self.better], **self.who)


@once
def test_a_peer_that_dials_itself_by_another_name_is_not_its_own_neighbor(net):
    alias = "10.78.0.1"
    with Town(net, 2, {"overlay.repair": "100ms", "overlay.repair_max": "200ms"}) as town:
        town.seeds()
        hosts.run([*town.prefix(0), "ip", "address", "add", f"{alias}/32", "dev", "lo"])
        fake = Redirecting(host=hosts.ROUTER)
        net.fakes.append(fake)
        fake.better = f"{alias}:7001"
        for seed in net.seeds:
            fake.register(seed)
        me = town.peer(0, "-a", f"{town.address(0)}:7001", port=7001, listen="0.0.0.0:7001")
        wait_until(lambda: me.log_has(r"in  Peer Reply.*\bself\b"), 10, "it met itself")
        holds(lambda: me.neighbors() == set(), 1)
        other = town.peer(1)
        net.wait_connected([me, other], 10)


# --- seeds that cannot be reached --------------------------------------------


@pytest.mark.slow
@once
@pytest.mark.parametrize("silent", [1, 2])
def test_a_newcomer_joins_though_some_seeds_are_silent(net, figures, silent):
    """Their hosts are gone: no refusal, no answer. Two silent ones leave no majority."""
    with Town(net, 5, {}) as town:
        for i in 1, 2:  # each peer chooses two seeds, and the last must not stay empty
            town.seed(i)
        peers = town.peers(4, publishers=())
        wait_until(lambda: net.listed(2))
        town.seed(0)
        town.cut(town.seed_hosts[:silent])
        begin = time.monotonic()
        late = town.peer(4)
        net.wait_answer(late)
        net.wait_connected([*peers, late])
        took = time.monotonic() - begin
        figures(f"{silent} of 3 seeds silent: joined after {took:.2f} s")
