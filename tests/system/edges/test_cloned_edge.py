"""Two machines that run with one invitation."""

import json

import pytest
from edge_fleet import EdgeFleet
from net import ms, wait_until
from relayed import SHORT_START, wait_started
from value_host import ValueHost


def start_clone(fleet, shop):
    clone = ValueHost(fleet.net, name="clone", peer__name=shop.name, peer__tags="role=shop")
    clone.configure(clone.key_file("key", fleet.edge_key(shop.name).line))
    return clone.up()


def shops(host):
    listing = host.succeeds("members", "--json", "--tag", "role=shop").stdout
    return list(map(json.loads, listing.splitlines()))


@pytest.mark.slow
def test_a_clone_shows_as_a_duplicate_until_it_takes_over(net):
    fleet = EdgeFleet(net, **SHORT_START)
    alpha, shop = fleet.server(), fleet.edge(peer__tags="role=shop")
    fleet.settle()
    clone = start_clone(fleet, shop)
    fleet.seeds[0].wait_log("two machines use the invitation of shop1")
    clone.process.wait_log("another machine has the same name")
    assert [row["name"] for row in shops(alpha)] == ["shop1", "shop1"]
    shown = [peer for peer in alpha.ask("map")[0]["peers"] if "edge" in peer]
    assert sorted((peer.get("name"), peer.get("why", "")) for peer in shown) == [
        ("shop1", ""), ("shop1", "two machines use its invitation")]
    wait_started(*fleet.seeds)
    for host in alpha, shop, clone:
        done = host.run("doctor")
        assert done.returncode != 0 and b"two machines use (1): shop1;" in done.stdout, done
    for task in [("query", "ping", "--all"), ("query", "ping", "--machine", "shop1"),
                 ("put", "tea", "1", "--confirm", "--all", "--wait", "1")]:
        assert alpha.run(*task).returncode != 0, task

    shop.down()
    run = clone.status()["incarnation"]
    wait_until(lambda: [row["since_ms"] for row in shops(alpha)] == [run], 30)


@pytest.mark.slow
def test_the_duplicate_goes_when_the_clone_is_switched_off(net):
    fleet = EdgeFleet(net, seed__period=ms(300), **SHORT_START)
    alpha, shop = fleet.server(), fleet.edge(peer__tags="role=shop")
    fleet.settle()
    clone = start_clone(fleet, shop)
    wait_until(lambda: len(shops(alpha)) == 2)
    clone.down()
    wait_until(lambda: [row["address"] for row in shops(alpha)] == [shop.address], 30)
