"""--query --await-restart, with the key and through the daemon's relay."""

import pytest
from net import PEER, SLOW, free_port, wait_until
from rollout_helpers import Command, began, fleet, hold, wait_began

both_paths = pytest.mark.parametrize("has_key", [True, False], ids=["direct", "relayed"])
QUERY = "--query", "q", "--await-restart", "--json", "--all"


@both_paths
@pytest.mark.slow
@pytest.mark.sanitize
def test_each_member_is_back_before_the_next_and_the_own_machine_is_last(net, has_key):
    a, b, c = fleet(net, a={}, b={}, c={})
    hold(a), hold(c)  # their answers are cut off
    asked = Command(a, has_key, *QUERY, "--batch=1")
    wait_began(b, "query")
    b.down()
    assert began(c) == []
    b.set(peer__listen=f"{net.host}:{free_port(net.host)}")
    b.up(wait=False)
    wait_began(c, "query")
    c.down()
    assert began(a) == []
    c.up()
    wait_began(a, "query")
    a.down()
    assert asked.process.running()
    a.up()
    assert asked.end() == (0, ["a ok", "b ok", "c ok"])


@both_paths
@pytest.mark.slow
def test_a_member_that_stays_away_or_never_leaves_stops_the_rollout(net, has_key):
    a, b, _, d = fleet(net, a={}, b={}, c={}, d={})
    (d.directory / "broken").touch()
    asked = Command(a, has_key, *QUERY, f"--wait={8 * SLOW}")
    wait_until(lambda: began(b), 30)
    b.process.kill()
    assert asked.end() == (1, ["a not-started", "b not-returned", "c not-restarted", "d failed"])


def test_it_needs_a_query(net):
    net.set_up(1)
    assert net.run(PEER, "--await-restart").returncode == 2
