"""--query --await-restart, with the key and through the daemon's relay."""

import client
import pytest
from net import PEER, SLOW, free_port, wait_until
from rollout_helpers import Command, began, fleet, hold, wait_began

both_paths = pytest.mark.parametrize("has_key", [True, False], ids=["direct", "delegated"])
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
    assert "restarted before the program had ended" in asked.process.err()


@both_paths
@pytest.mark.slow
def test_a_member_that_stays_away_or_never_leaves_stops_the_rollout(net, has_key):
    a, b, _, d = fleet(net, a={}, b={}, c={}, d={})
    (d.directory / "broken").touch()
    asked = Command(a, has_key, *QUERY, f"--wait={8 * SLOW}")
    wait_until(lambda: began(b), 30)
    b.process.kill()
    assert asked.end() == (1, ["a not-started", "b not-returned", "c not-restarted", "d failed"])


@pytest.mark.slow
def test_an_upgrade_may_change_the_selecting_tag(net):
    a, b = fleet(net, a={}, b={"peer__tags": "v=1"})
    asked = Command(a, True, *QUERY, "--tag=v=1", "--wait=1m")
    wait_began(b, "query")
    b.restart(peer__tags="v=2")
    assert asked.end() == (0, ["b ok"])


def test_it_needs_a_query(net):
    net.set_up(1)
    assert net.run(PEER, "--await-restart").returncode == 2


class Listener(client.FakePeer):
    """A member that offers queries, and notes the deadline of the one that it gets."""

    def answer(self, link, got):
        if got["type"] == "Liveliness":
            link.send_bytes(client.frame({"type": "Liveliness Reply", "nonce": got["nonce"],
                                          **self.who, "neighbors": 0, "queries": True,
                                          "long_queries": True}))
        elif got["type"] == "Query":
            self.minutes = round(got["within_ms"] / 60000)
            link.send_bytes(client.frame({"type": "Answer", "verdict": "timeout"}))


def test_a_query_has_its_whole_wait(net):
    net.set_up(1)
    net.seed(0)
    with Listener(net.host) as member:
        member.register(net.seeds[0])
        net.run(PEER, "--query", "q", "--wait", "3h")
        assert member.minutes == 180
