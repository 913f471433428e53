"""A sample of soak_start_order.py, without its time limit."""

import pytest
from net import wait_until

pytestmark = pytest.mark.hosts


@pytest.mark.parametrize("order, end", [
    ("seeds-pipelines-libraries-daemon", "kill"),
    pytest.param("libraries-daemon-pipelines-seeds", "ends", marks=pytest.mark.slow)])
def test_the_host_becomes_one_member_with_each_message_once(site, order, end):
    site.start_in_order(order.split("-"), pause=0.25)
    site.interrupt_daemon(1, end)
    site.check_each_message_once()


def test_programs_that_joined_leave_the_daemon_its_links(site):
    """Two readers use up max_per_host, and cannot move: the daemon serves no clients."""
    site.start_seeds()
    site.publish()
    readers = [site.host.pipeline("--receive", settings={"peer.listen": "0.0.0.0:0"})
               for _ in range(2)]
    wait_until(lambda: all(reader.lines() for reader in readers), 20)
    wait_until(lambda: all(host.status().get("neighbors") == 3 for host in site.others), 20)
    site.host.daemon("--set", "control.clients=no", wait=False)
    wait_until(lambda: any(neighbor.get("address") == site.host.listen for host in site.others
                           for neighbor in host.ask("--to", "peers")), 20, "a link of the daemon")
