"""An edge receives, posts and answers like any machine."""

import json

import pytest
from edge_fleet import EdgeFleet


@pytest.mark.sanitize
def test_an_edge_gets_messages_values_and_files_and_delivers_posts(net):
    fleet = EdgeFleet(net)
    sales = net.directory / "sales"
    alpha = fleet.server(**{"queries__post/sales": f"file:{sales}"})
    shop = fleet.edge("shop1")
    fleet.settle()
    film = net.directory / "film"
    film.write_bytes(bytes(range(256)) * 1000)

    for task in ("send", "hello"), ("put", "tea", "260"), ("upload", str(film), "film"):
        assert b"2 of 2" in alpha.succeeds(*task, "--confirm", "--all").stderr
    assert shop.texts() == ["hello"]
    assert shop.lookup(["tea"]) == {"tea": "260"}
    assert shop.succeeds("download", "film", "-").stdout == film.read_bytes()
    assert b"shop1" in alpha.succeeds("query", "ping", "--machine", "shop1").stdout

    shop.succeeds("post", "sales", "tea", "--machine", "alpha", "--confirm")
    post = json.loads(sales.read_text())
    assert (post["machine"], post["data"]) == ("shop1", "tea")


def test_a_server_sends_its_messages_to_a_scripted_edge(net):
    fleet = EdgeFleet(net)
    alpha = fleet.server()
    shop = fleet.edge("shop1")
    fleet.settle()
    shop.process.wait_log(f"join {alpha.address}")
    assert shop.status()["address"] == shop.address
    link = fleet.link_as("shop2", alpha)
    alpha.send(["hello"])
    assert link.wait("Message")["data"] == "hello"
    with fleet.dial_as("shop2", net.seeds[0]) as seed:
        assert seed.ask("Get Peer List")["peers"] == [alpha.address]
