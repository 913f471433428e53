"""Queries, receipts and rollouts between the programs of the latest release and of this version."""

import json
import sys
import tempfile

import pytest
from machine_helpers import gather, machine, ping, rows, switch_off, verdicts
from net import PEER, wait_until
from releases import LATEST, NEW, OLD, peer_of
from rollout_helpers import Command, fleet, with_hook
from services import ListedService, end_stream, open_stream
from ttl_helpers import HOUR_MS, read, send
from value_host import ValueHost

BOTH_WAYS = pytest.mark.parametrize("one, other", [(OLD, NEW), (NEW, OLD)])


def evaluate(host, releases, version, expression):
    """Returns the value of the expression in a program that uses this version's library."""
    script = ("import json, seedpeer\nwith seedpeer.Peer({'wait': 60}) as peer:\n"
              f"    print(json.dumps({expression}))")
    done = host.net.run(*host.prefix, sys.executable, "-B", "-c", script, timeout=90,
                        env={"PYTHONPATH": releases.program(version, "lib")})
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def start(net, releases, version, name, **settings):
    net.start = releases.start_as_told
    host = ValueHost(net, name=name, peer__name=name, **settings)
    host.up(program=releases.program(version, "peer"))
    wait_until(lambda: host.listen in net.known(), what="the seed lists it")
    return host


@BOTH_WAYS
def test_a_till_asks_an_office_of_the_other_version(net, seed, releases, one, other):
    office = start(net, releases, one, "office", queries__price="tee -a asked")
    till = start(net, releases, other, "till")
    for library in OLD, NEW:
        assert evaluate(till, releases, library, """[
            peer.query("price", item, machine="office").members[0].data.decode()
            for item in "abc"]""") == list("abc")
        assert evaluate(till, releases, library,
                        "peer.confirm(peer.publish('sold'), machine='office').ok")
    assert (office.directory / "asked").read_text() == "abcabc"


@BOTH_WAYS
def test_a_stopped_office_is_absent_for_a_seed_of_the_other_version(net, releases, one, other):
    net.set_up(1)
    net.start = releases.start_as_told
    seed = net.start([releases.program(one, "seed"), "-c", str(net.config), net.names[0]], "seed")
    seed.address = net.seeds[0]
    net.wait_answer(seed)
    office, till = start(net, releases, NEW, "office"), start(net, releases, other, "till")
    till.wait_status(machines=2)
    office.down()
    wait_until(lambda: office.listen not in net.known())
    assert evaluate(till, releases, NEW, "peer.query('ping', machine='office').summary") == \
        "0 of 1 member succeeded; absent: office"


@BOTH_WAYS
def test_both_versions_list_each_other_and_an_old_seed_gives_no_time(net, releases, one, other):
    def table(version):
        done = net.run(*office.prefix, releases.program(version, "peer"), "members", "--all",
                       "--json")
        return {row["name"]: row for row in rows(done)}

    net.set_up(1, seed__state_dir="seeds")
    seed = releases.seed(one, 0)
    office = start(net, releases, other, "office")
    shops = [start(net, releases, version, name, peer__tags=tags) for version, name, tags in (
        (NEW, "plain", ""), (NEW, "tagged", "role=shop"), (OLD, "old", "role=shop"))]
    office.wait_status(machines=4)
    live = table(NEW)
    assert live["old"]["version"] == LATEST != live["plain"]["version"]
    switch_off(net, *shops)
    for version in OLD, NEW:
        assert {name: (row["tags"], row.get("absent")) for name, row in table(version).items()} == {
            name: (row["tags"], name != "office" or None) for name, row in live.items()}
    absent = table(NEW)
    assert absent["plain"]["version"] == live["plain"]["version"] and "version" not in absent["old"]
    assert ["heard_ms" in absent[name] for name in ("plain", "old")] == [one == NEW] * 2
    assert seed.ends() == 0
    net.start = releases.start
    releases.seed(other, 0)
    assert not list(net.directory.glob("seeds/*/*.bad"))
    wait_until(lambda: net.known() == {office.listen})


def test_an_old_seed_does_not_count_toward_the_majority_for_a_time(net, releases):
    net.set_up(2)
    releases.seed(OLD, 0)
    releases.seed(NEW, 1)
    office, shop = (start(net, releases, NEW, name) for name in ("office", "shop"))
    office.wait_status(machines=2)
    switch_off(net, shop)
    row = office.ask("members", "--all")[-1]
    assert row["absent"] and "heard_ms" not in row


@BOTH_WAYS
def test_serve_answers_a_daemon_of_the_other_version(net, seed, releases, one, other):
    script = ("import seedpeer\nwith seedpeer.Peer({'wait': 60}) as peer:\n"
              "    peer.serve('price')\n    print(flush=True)\n"
              "    for query in peer:\n        query.reply(query.data * 2)")
    with tempfile.TemporaryDirectory(dir="/tmp") as short:
        office = start(net, releases, one, "office", queries__price=f"unix:{short}/price.sock")
        program = net.start([*office.prefix, sys.executable, "-B", "-c", script], "office",
                            env={"PYTHONPATH": releases.program(other, "lib")})
        wait_until(program.out)
        assert evaluate(office, releases, NEW,
                        "peer.query('price', 'tea').members[0].data.decode()") == "teatea"
        program.kill()


def start_old(net, released, **settings):
    old = machine(net, "old", **settings).up(program=peer_of(released))
    wait_until(lambda: old.listen in net.known(), what="the seed lists it")
    return old


def test_either_version_confirms_values_answers_no_cancel_and_keeps_a_ttl(net, released):
    net.start_seeds(1)
    query = {"queries__q": "true"}
    old, new = start_old(net, released, **query), machine(net, "new", **query).up()
    new.wait_status(neighbors=1)
    wait_until(lambda: len(net.known()) == 2)
    for host, asker in (old, PEER), (new, peer_of(released)):
        for options in ["--put", "k", "v", "--confirm"], ["--query", "q", "--no-cancel"]:
            done = net.run(*host.prefix, asker, *options, "--expect", "1", "--json")
            assert verdicts(done) == (0, ["new ok", "old ok"])
    send(old, "--ttl", "1ms", "stale")
    send(old, "--ttl", "1h", "fresh")
    assert read(new, 1) == [("fresh", HOUR_MS)]


@pytest.mark.parametrize("old", ["caller", "callee"])
def test_a_stream_connects_both_versions(net, released, old):
    net.start_seeds(1)
    with ListedService() as service:
        caller, _ = gather(net, *(
            machine(net, name, queries__tty=service.entry, security__insecure="yes").install(
                name == old and released) for name in ("caller", "callee")))
        end_stream(*open_stream(caller.install(), service, machine="callee"))


def test_all_finds_old_members_without_seeds(net, released):
    seed, = net.start_seeds(1)
    a, b, c = gather(net, *(machine(net, name) for name in "abc"))
    start_old(net, released).wait_status(neighbors=3)
    switch_off(net, c)
    expected = (1, ["a ok", "b ok", "c absent", "old ok"])
    assert ping(a, "--all") == expected
    seed.kill()
    assert ping(a, "--all") == expected


def test_a_released_daemon_takes_part_in_a_rollout(net, released):
    new, = fleet(net, new={})
    old = with_hook(net, "old").up(program=peer_of(released))
    wait_until(lambda: old.listen in net.known(), what="the seed lists it")
    for i, (host, has_key) in enumerate([(new, True), (new, False), (old, True), (old, False)]):
        for options in ["--put", "app.k", str(i)], ["app.k"], [], ["--delete", "app.k"]:
            assert Command(host, has_key, "--applied", "--json", *options).end() == (
                0, ["new applied", "old applied"])
