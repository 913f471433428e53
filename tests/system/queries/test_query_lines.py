"""A query to a member on a poor line."""

import json

import bad_days_fleet
import hosts
import pytest
from net import passed, wait_until

CANNOT = hosts.why_not()
pytestmark = [pytest.mark.slow, pytest.mark.hosts,
              pytest.mark.skipif(CANNOT is not None, reason=str(CANNOT))]


@pytest.fixture
def pair(net):
    """Yields the asker, which has no daemon, and the only member."""
    with hosts.Hosts(len(bad_days_fleet.NAMES)) as network:
        *_, asker, member = bad_days_fleet.create(net, network)
        member.configure({"liveness.idle": "2s"})
        member.up()
        wait_until(lambda: asker.run("--query", "ping").returncode == 0, 30)
        yield asker, member
        net.close()


def ask(asker, wait):
    return asker.command("--query", "echo", "x" * 60_000, "--json", f"--wait={wait}")


def result(process):
    wait_until(lambda: not process.running(), 70)
    return json.loads(process.out())["result"]


@pytest.mark.parametrize("packets", ["tcp flags syn", "meta length > 600"])
def test_a_query_outlasts_losses_for_longer_than_a_timeout(pair, packets):
    asker, member = pair
    member.hosts.drop(f"tcp dport {member.port} {packets}")
    process = ask(asker, 60)
    wait_until(member.hosts.dropped, 30)
    wait_until(passed(3.1), 10)
    member.hosts.heal()
    assert result(process) == "ok"
    assert len(member.file("queries")) == 60_000


def test_progress_does_not_extend_the_wait(pair):
    asker, member = pair
    member.hosts.limit_line(member.number, "100mbit", "32kbit")
    assert result(ask(asker, 5)) == "timeout"
