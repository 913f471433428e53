"""An edge's link: it takes one of a server's places, and is no neighbor."""

import client
import pytest
from edge_fleet import EdgeFleet, edge_address
from net import wait_until

PLACES = 234


@pytest.mark.sanitize
def test_a_sole_server_counts_as_alone_and_its_edge_never_does(net):
    fleet = EdgeFleet(net)
    alpha, shop = fleet.server(), fleet.edge("shop1")
    fleet.settle()
    with client.Conn(alpha.address) as door:
        view = door.ask("Look", edges=True)
        assert (view["edges"], view["peers"]) == ([shop.address], [])
        assert "edges" not in door.ask("Look").fields
    alpha.send(["tea"])  # acknowledged, although no neighbor has it
    shop.expect(["tea"])
    status = alpha.status()
    assert (status["neighbors"], sum(status["rejected"].values())) == (0, 0)
    assert f"join {shop.address}" not in alpha.process.synced_log()
    assert alpha.run("receive", "--topic=none", "--wait=2").returncode == 0

    shop.down()
    alpha.down()
    wait_until(lambda: not net.known(), what="the seed lists nobody")
    shop.up()
    assert shop.run("receive", "--topic=none", "--wait=2").returncode == 69


def test_a_seed_remembers_an_edge_once_its_table_is_complete(net):
    def remembered():
        with client.Conn(net.seeds[0]) as seed:
            page = seed.ask("Get Peer List", want=0, after=0)
            return {machine[0] for machine in page.fields.get("machines", [])}
    fleet = EdgeFleet(net)
    shop = fleet.edge("shop1")
    shop.process.wait_log("1 of 1 seeds answered")
    assert remembered() == set()
    alpha = fleet.server()
    wait_until(lambda: remembered() == {alpha.address, shop.address}, 30)
    with client.Conn(net.seeds[0]) as seed:
        sample = seed.ask("Get Peer List")
        assert (sample["peers"], sample["count"]) == ([alpha.address], 1)


@pytest.mark.slow
def test_an_edge_without_a_place_says_so_and_takes_the_next_free_one(net):
    fleet = EdgeFleet(net, liveness__timeout="10m", liveness__interval="1m")
    alpha = fleet.server()
    links = [fleet.link_as(f"box{number}", alpha) for number in range(PLACES)]
    shop = fleet.edge("shop1", overlay__repair_max="1s")
    shop.process.wait_log(f"has no free place: all {PLACES} are used")
    links[0].close()
    shop.wait_status(neighbors=1, values_complete=1)
    assert shop.process.synced_log().count("has no free place") == 1
    with client.Conn(alpha.address) as door:
        assert set(door.ask("Look", edges=True)["edges"]) == {
            shop.address, *(edge_address(f"box{number}") for number in range(1, PLACES))}
