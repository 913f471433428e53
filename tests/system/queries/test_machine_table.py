"""`members --all` shows each machine's version, and since when an absent one is silent."""

import contextlib
import re
import time

import client
import pytest
from machine_helpers import gather, machine, switch_off
from net import PEER, SEED, Terminal, wait_until
from shifted_clock import ShiftedClock

DAY_MS = 24 * 3600 * 1000


def version(net):
    return re.search(r"\d+\.\d+\.\d+", net.run(PEER, "--version").stdout.decode())[0]


def now_ms():
    return int(time.time() * 1000)


def heard(seed):
    page = client.request(seed.address, "Get Peer List", after=0, heard=True)
    assert page["heard"]
    return {name: time_ms for _, time_ms, _, name in page["members"]}


def shown_time(host):
    """Returns heard_ms of the last absent machine."""
    row = host.ask("members", "--all")[-1]
    assert row["absent"]
    return row.get("heard_ms")


def test_a_terminal_and_json_show_versions_and_the_last_contact(net):
    seed, = net.start_seeds(1)
    began_ms, release = now_ms(), version(net)
    a, b = gather(net, machine(net, "a"), machine(net, "b", peer__tags="role=shop"))
    switch_off(net, b)
    time_ms = heard(seed)["b"]
    assert began_ms <= time_ms <= now_ms()
    rows = a.ask("members", "--all")
    assert [(row["version"], row.get("heard_ms")) for row in rows] == [(release, None),
                                                                       (release, time_ms)]
    assert a.ask("to", "members", "all") == rows
    assert "version" not in a.ask("members")[0]
    minute = time.strftime("%Y-%m-%dT%H:%MZ", time.gmtime(time_ms // 1000))
    for command in ["members", "--all"], ["to", "members", "all"]:
        piped = a.run(*command).stdout.decode().splitlines()
        assert [line.split()[3:] for line in piped] == [["-"], ["role=shop"]]
        with contextlib.closing(Terminal(net, [*a.prefix, PEER, *command], "table")) as screen:
            screen.wait(rf"^a .*Z  -          {re.escape(release)}\n"
                        rf"b .* absent +role=shop  {re.escape(release)}  last heard {minute}$")
            assert screen.process.wait() == 0


def test_the_time_is_the_latest_of_the_seeds_and_needs_a_majority(net):
    seeds = net.start_seeds(3)
    a, b = gather(net, machine(net, "a"), machine(net, "b"))
    switch_off(net, b)
    for seed in seeds[0], seeds[2], seeds[1]:
        later = net.fake()
        later.register(seed.address, about="b", machine=True)
        client.request(seed.address, "Death", reason="left", lease=later.leases[seed.address],
                       **later.who)
        later.stop()
    wait_until(lambda: net.known() == {a.listen})
    latest = heard(seeds[1])["b"]
    seeds[0].kill()
    wait_until(lambda: shown_time(a) == latest)
    seeds[2].kill()
    assert shown_time(a) is None


def restart_with_times(net, seed, times, end="end\n", **how):
    """Restarts the first seed with a file of these names and times."""
    assert seed.ends() == 0
    path = net.directory / "state/seed-node1/heard"
    lines = [f"127.0.0.1:9 {time_ms} {name}\n" for name, time_ms in times.items()]
    path.write_text("".join(["seedpeer-members 1\nnetwork \n", *lines, end]))
    return net.seed(0, **how)


def test_one_of_two_seeds_does_not_decide_the_time(net):
    first, second = net.start_seeds(2, seed__state_dir="state")
    a, *absent = gather(net, *(machine(net, name) for name in "abc"))
    switch_off(net, *absent)
    times = heard(second)
    restart_with_times(net, first, {"b": times["b"] - DAY_MS, "c": times["c"] + 1})
    wait_until(lambda: [row.get("heard_ms") for row in a.ask("members", "--all")] == [
        None, times["b"], times["c"] + 1])
    second.kill()
    assert shown_time(a) is None


def test_the_time_may_be_on_a_later_page_but_not_in_the_future_or_on_a_torn_line(net):
    seed, = net.start_seeds(1, seed__state_dir="state")
    a, z = gather(net, machine(net, "a"), machine(net, "z"))
    switch_off(net, z)
    seed = restart_with_times(net, seed, {f"m{i}": 1 for i in range(600)} | {"z": DAY_MS})
    wait_until(lambda: shown_time(a) == DAY_MS)
    seed = restart_with_times(net, seed, {"z": now_ms() + DAY_MS})
    wait_until(lambda: net.known() == {a.listen})
    assert shown_time(a) is None
    seed = restart_with_times(net, seed, {}, end="127.0.0.1:9 17 z")
    assert "z" not in heard(seed) and (net.directory / "state/seed-node1/heard.bad").exists()


def test_the_time_follows_a_daemon_without_a_journal_but_no_pipeline_of_its_name(net):
    seed, = net.start_seeds(1)
    a, b = gather(net, machine(net, "a"), machine(net, "b"))
    switch_off(net, b)
    first_ms = shown_time(a)
    b.set(store__persist="no")
    b.up()
    wait_until(lambda: b.listen in net.known())
    switch_off(net, b)
    last_ms = shown_time(a)
    assert last_ms > first_ms
    net.fake().register(seed.address, about="b")
    assert heard(seed)["b"] == last_ms


@pytest.mark.sanitize
def test_a_seed_saves_the_times_but_not_at_each_renewal(net):
    def renew():
        before = heard(seed)["shop"]
        wait_until(lambda: shop.register(seed.address, **as_machine)
                   and heard(seed)["shop"] > before)
        return heard(seed)["shop"]

    def wait_saved(text):
        wait_until(lambda: path.exists() and text in path.read_text())

    seed, = net.start_seeds(1, seed__state_dir="state")
    path = net.directory / "state/seed-node1/heard"
    shop, as_machine = net.fake(), {"about": "shop role=shop", "machine": True}
    shop.register(seed.address, **as_machine)
    wait_saved(f" {heard(seed)['shop']} shop\n")
    time_ms = renew()
    net.fake().register(seed.address, about="pipeline")  # It changes the list.
    wait_saved(f" {time_ms} shop\n")
    last_ms = renew()
    assert f" {time_ms} shop\n" in path.read_text()
    assert seed.ends() == 0
    shop.stop()
    seed = net.seed(0)
    assert heard(seed) == {"shop": last_ms}
    client.request(seed.address, "Get Peer List", after=0, forget="shop")
    assert heard(seed) == {}
    assert seed.ends() == 0 and "shop" not in path.read_text()


def test_a_seed_saves_a_change_within_an_hour(net):
    seed, = net.start_seeds(1, seed__state_dir="state")
    path, clock = net.directory / "state/seed-node1/heard", ShiftedClock(net.directory)
    restart_with_times(net, seed, {"kept": 2, "gone": 1}, env=clock.env)
    wait_until(lambda: path.read_text().endswith(" kept\nend\n"), 10, "it has saved them sorted")
    net.run(SEED, "-c", str(net.config), *net.options({}), "--to", "forget", "gone")
    wait_until(lambda: clock.skip(3600) or "gone" not in path.read_text())
