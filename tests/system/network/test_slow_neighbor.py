"""A publisher waits for its slow neighbor as far as the store requires."""

import bad_days_fleet
import bulk
import pytest
from net import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.hosts]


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
        messages = bulk.BulkMessages(machines, bulk.THREE_STORES, "stream")
        messages.send(server)
        messages.wait_whole(machines)
        messages.wait_sent()
