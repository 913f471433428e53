"""A publisher waits for its slow neighbor as far as the store requires."""

import bad_days_fleet
import bulk
import pytest
from net import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.hosts]
# A pause of the test's machine makes the till look frozen, and nobody waits for a frozen one.
# A publisher that does not wait spoils every attempt.
ATTEMPTS = 4


def test_a_stream_of_three_stores_reaches_a_slow_neighbor_whole(net):
    """The healthy till lets the publisher run ahead of the slow one."""
    with bad_days_fleet.network(net) as hosts:
        server, _, _, healthy, slow = bad_days_fleet.create(net, hosts)
        machines = [server, healthy, slow]
        bulk.configure(machines, bulk.SMALL_STORE)
        for till in healthy, slow:
            till.put_behind_router()
        for machine in machines:
            machine.up()
        wait_until(lambda: server.status().get("neighbors") == 2, what="both tills are linked")
        bulk.limit_line(slow, "24mbit")
        for attempt in range(1, ATTEMPTS + 1):
            messages = bulk.Messages(machines, bulk.THREE_STORES, f"stream{attempt}")
            messages.send(server)
            try:
                messages.wait_whole([slow])
                break
            except AssertionError:
                if attempt == ATTEMPTS:
                    raise
                messages.wait_sent()
                server.prepare("send", "the tills have caught up")
                messages.stop()
        messages.wait_whole([server, healthy])
        messages.wait_sent()
