"""The commands that show a network know its edges."""

import json
import re
import shutil

import pytest
from edge_fleet import EdgeFleet
from http_helpers import get
from net import freeze, wait_until


@pytest.fixture
def fleet(net):
    """The server alpha, with a survey, and the edges shop1 and shop2."""
    fleet = EdgeFleet(net)
    fleet.server(http__survey="1s", http__page="talk").wait_status(machines=1, only_full_member=0)
    for name in "shop1", "shop2":
        fleet.edge(name, peer__tags="role=shop", http__page="talk")
    fleet.settle()
    wait_until(lambda: len(fleet.servers[0].ask("members")) == 3)
    return fleet


def output(host, *task):
    done = host.run(*task)
    assert done.returncode == 0, done
    return done.stdout.decode()


def doctor(host):
    done = host.run("doctor")
    return done.returncode, done.stdout.decode()


def refusals(fleet):
    return [status["rejected"]["edge"] for status in (fleet.seeds[0].status(),
                                                      fleet.servers[0].status())]


def page(host, path):
    """A slow round is shown before its end."""
    def ready():
        status, _, body = get(host.process, path)
        return status == 200 and "no answer yet" not in body and json.loads(body)
    return wait_until(ready)


def test_the_lists_mark_edges(fleet):
    alpha, (shop1, shop2) = fleet.servers[0], fleet.edges
    shop2.down()
    alpha.wait_status(edges=1, edge_places=234, edge=0, neighbors=0, only_full_member=1)
    shop1.wait_status(edges=0, edge_places=0, edge=1, neighbors=1, only_full_member=0)
    wait_until(lambda: len(alpha.ask("members")) == 2)
    for host in alpha, shop1:
        rows = [line.split() for line in output(host, "members", "--all").splitlines()]
        assert sorted((row[0], row[1], row[-1]) for row in rows) == [
            ("alpha", alpha.address, "-"), ("shop1", "edge", "role=shop"),
            ("shop2", "edge", "role=shop")]
        assert "1 peers (and 1 edges)" in output(host, "list")
    members = alpha.ask("members", "--all")
    assert {m["name"]: (m.get("edge"), m.get("relayed")) for m in members} == {
        "alpha": (None, None), "shop1": (True, True), "shop2": (True, True)}
    assert alpha.ask("list")[0]["edges"] == fleet.seeds[0].status()["edges"] == 1
    assert re.search(r"another full member\n1 of 234 places for edges are used\n  \S+",
                     output(alpha, "to", "1"))
    assert alpha.ask("to", "peers") == []
    assert refusals(fleet) == [0, 0]


def test_an_edge_knows_the_version_and_last_contact_of_another_without_dialing_it(fleet):
    def shop2_as_shop1_sees_it():
        return next(row for row in shop1.ask("members", "--all") if row["name"] == "shop2")

    alpha, (shop1, shop2) = fleet.servers[0], fleet.edges
    version, = {row["version"] for row in alpha.ask("members", "--all")}
    row = shop2_as_shop1_sees_it()
    assert row["version"] == version and not {"absent", "heard_ms"} & row.keys()
    shop2.down()
    wait_until(lambda: len(alpha.ask("members")) == 2)
    absent = shop2_as_shop1_sees_it()
    assert absent["version"] == version and absent["heard_ms"] >= row["since_ms"]
    assert refusals(fleet) == [0, 0]


@pytest.mark.sanitize
def test_an_edge_asks_only_the_full_members_and_itself(fleet):
    shop1, shop2 = fleet.edges
    freeze(shop2.process.pid)
    status, said = doctor(shop1)
    assert status == 0 and "2 of 2 can be reached" in said and "the key of an edge" in said, said
    assert b"2 of 2" in shop1.succeeds("query", "ping", "--all").stderr
    done = shop1.run("query", "ping", "--machine", "shop2")
    assert done.returncode != 0 and b"an edge reaches only full members" in done.stderr
    shown = page(shop1, "/map?problems=1")
    assert sorted((peer["name"], peer["up"]) for peer in shown["peers"]) == [
        ("alpha", True), ("shop1", True)]
    assert not shown["may_say"]
    assert get(shop1.process, "/trace?origin=127.0.0.1:9&incarnation=1&seq=1")[0] == 403
    shop1.down()
    assert doctor(shop1)[0] == 0
    assert refusals(fleet) == [0, 0]


def test_a_server_reports_both_its_neighbors_and_its_edges(fleet):
    alpha, beta = fleet.servers[0], fleet.server("beta")
    alpha.wait_status(neighbors=1)
    shown = beta.ask("map")[0]["peers"]
    reported, = (peer for peer in shown if peer.get("name") == "alpha")
    assert [shown[i]["name"] for i in reported["links"]] == ["beta"]
    assert sorted(shown[i]["name"] for i in reported["edges"]) == ["shop1", "shop2"]
    assert re.search("ok +edges: 2 of 468 places", doctor(beta)[1])
    alpha.wait_status(only_full_member=0)


def test_the_map_and_the_survey_have_each_edge_on_its_server(fleet):
    alpha, (shop1, shop2) = fleet.servers[0], fleet.edges
    for shown in alpha.ask("map")[0], page(alpha, "/map?problems=1"):
        peers = {peer["name"]: peer for peer in shown["peers"]}
        assert {shown["peers"][i]["name"] for i in peers["alpha"]["edges"]} == {"shop1", "shop2"}
        assert [peers["shop1"][field] for field in ("edge", "links", "seeds")] == [True, [], [0]]
    assert f'"{alpha.address}" -- "{shop1.address}";' in output(alpha, "map")
    assert re.search(r"alpha\n +edge .*shop.\n +edge .*shop.\n", output(alpha, "trace", "hello"))

    expected = {f'seedpeer_{name}{{machine="{machine}"}} {value}' for name, machine, value in (
        ("edge", "alpha", 0), ("edges", "alpha", 2), ("only_full_member", "alpha", 1),
        ("messages_unacknowledged", "alpha", 0), ("edge", "shop1", 1), ("neighbors", "shop1", 1),
        ("seeds", "shop1", 1), ("values_newer", "shop1", 0))}
    wait_until(lambda: expected <= set(get(alpha.process, "/metrics/machines")[2].splitlines()))
    freeze(shop2.process.pid)
    wait_until(lambda: [peer.get("name") for peer in page(alpha, "/map")["peers"]
                        if not peer["up"]] == ["shop2"])


@pytest.mark.slow
def test_doctor_names_newer_values_and_refused_writes(fleet):
    alpha, (shop1, shop2) = fleet.servers[0], fleet.edges
    shop2.down()
    status, said = doctor(alpha)
    assert status == 0 and re.search("note +edges: if one full member fails", said), said
    assert "refused" not in doctor(shop1)[1]
    assert shop1.run("put", "tea", "1").returncode == 1
    status, said = doctor(shop1)
    assert status == 0 and re.search("note +edge: .* refused in the past day, 1 since", said), said

    state, backup = alpha.directory / "state", alpha.directory / "backup"
    alpha.down()
    shutil.copytree(state, backup)
    alpha.up().succeeds("put", "tea", "260")
    shop1.wait_values({"tea": "260"})
    alpha.down()
    shutil.rmtree(state)
    backup.rename(state)
    alpha.up()
    shop1.wait_status(values_newer=1)
    status, said = doctor(shop1)
    assert status != 0 and re.search("wrong +values: .*newer .*: 1, the last of them tea", said)
    assert "newer" in output(shop1, "to", "faults")  # what the agent of `check` asks
    wait_until(lambda: re.search("wrong +edges: with newer .*: shop1;", doctor(alpha)[1]))
    assert [peer["name"] for peer in alpha.ask("map")[0]["peers"] if "newer_values" in peer] == [
        "shop1"]
    wait_until(lambda: 'seedpeer_values_newer{machine="shop1"} 1' in
               get(alpha.process, "/metrics/machines")[2].splitlines())


@pytest.mark.slow
def test_an_edge_that_finds_no_free_place_says_so(net):
    fleet = EdgeFleet(net)
    alpha = fleet.server(http__page="talk")
    links = [fleet.link_as(f"fake{i}", alpha) for i in range(234)]
    shop = fleet.edge("shop1")
    shop.wait_status(edge_no_place=1)
    status, said = doctor(shop)
    assert status != 0 and re.search("wrong +edge: .* no full member has a free place", said), said
    assert "has a free place" in output(shop, "to", "1")
    assert re.search("note +edges: without a link .*: shop1;", doctor(alpha)[1])
    assert [peer["seeds"] for peer in alpha.ask("map")[0]["peers"] if peer.get("name") == "shop1"] \
        == [[0]]
    wait_until(lambda: [peer["name"] for peer in page(alpha, "/map?problems=1")["peers"]
                        if "no_place" in peer] == ["shop1"])
    links[0].close()
    shop.wait_status(edge_no_place=0, neighbors=1)


def test_doctor_fails_on_an_edge_with_messages_from_before_its_conversion(net):
    fleet = EdgeFleet(net)
    shop = fleet.server("shop1")
    alpha = fleet.server()
    fleet.settle()
    fleet.seeds[0].kill()
    alpha.down()
    shop.wait_status(neighbors=0)
    shop.send(["hello"])
    assert "became an edge" not in output(shop, "to", "faults")
    shop.down()
    (shop.directory / "key").write_text(fleet.edge_key("shop1").line)
    assert "became an edge cannot be sent: 1" in output(shop.up(), "to", "faults")
