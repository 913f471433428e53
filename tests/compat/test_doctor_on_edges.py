"""doctor notes a full member of the previous release, which serves no edge."""

import re

from edge_fleet import EdgeFleet


def test_a_released_daemon_is_too_old_for_edges(net, released):
    fleet = EdgeFleet(net)
    alpha, shop = fleet.server(), fleet.edge("shop1")
    old = fleet.server("old", up=False).install(released).up()
    fleet.settle(alpha, shop, old)
    for host in alpha, shop:
        done = host.run("doctor")
        assert re.search(rb"note +edges: full members .*\(1\): old;", done.stdout), done.stdout
        assert done.returncode == 0, done.stdout
