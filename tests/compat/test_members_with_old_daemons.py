"""--members in a network with seeds and peers of a release."""

import pytest
from members import changes, follow, listed
from net import wait_until
from releases import NEW, OLD


@pytest.mark.parametrize("second", [NEW, OLD], ids=["mixed", "old-seeds"])
def test_old_and_new_peers_are_members(net, releases, released, second):
    only_addresses = second == OLD and released.name == "0.1.0"
    name = "" if only_addresses else "web"
    net.set_up(2, seed__verify_retry="10ms")
    releases.seed(OLD, 0)
    releases.seed(second, 1)
    old, new = releases.peer(OLD), releases.peer(NEW, settings={"peer.name": "web"})
    net.wait_connected([old, new])
    wait_until(lambda: net.lists() == [{old.address, new.address}] * 2)
    members = listed(net)
    assert {a: m["name"] for a, m in members.items()} == {old.address: "", new.address: name}
    assert (members[old.address]["since_ms"] is None) == only_addresses

    follower = follow(net, "--json")
    late = releases.peer(OLD)
    new.kill()
    assert sorted(changes(follower, 2)) == [("dead", new.address, name),
                                            ("listed", late.address, "")]


def test_a_new_seed_recovers_the_list_of_an_old_one(net, releases):
    net.set_up(2)
    member = net.fake()
    member.register(releases.seed(OLD, 0).address)
    releases.seed(NEW, 1)
    wait_until(lambda: net.listed(1) == {member.address})
