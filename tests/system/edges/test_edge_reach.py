"""The test of an edge's connections, which each installation runs twice."""

import json
import signal
import time

import pytest
from edge_fleet import EdgeFleet


@pytest.mark.slow
def test_an_edge_asks_a_second_seed_to_call_back_only_after_a_long_head_start(net):
    fleet = EdgeFleet(net, seeds=3)
    fleet.server()
    shop = fleet.edge()
    fleet.settle()
    fleet.seeds[0].send_signal(signal.SIGSTOP)
    began = time.monotonic()
    answer = json.loads(shop.succeeds("to", "reach").stdout)
    took = time.monotonic() - began
    fleet.seeds[0].send_signal(signal.SIGCONT)
    assert answer["seed"] and took > 1.5
