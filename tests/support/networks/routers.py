"""Three servers, and machines behind masquerading routers."""

import contextlib

import bad_days_fleet
import hosts
import pytest


@contextlib.contextmanager
def shops(net, routers, per_router, cloud=False):
    """Yields the network, the running servers, and the other machines, which do not run yet."""
    if reason := hosts.why_not():
        pytest.skip(reason)
    with hosts.Hosts(bad_days_fleet.SEEDS + routers) as network:
        if cloud:
            network.put_in_cloud(range(bad_days_fleet.SEEDS))
        try:
            yield network, *bad_days_fleet.create_with_routers(net, network, per_router)
        finally:
            net.close()


def all_answer(asker, count):
    return asker.run("query", "ping", "--all", f"--expect={count}", "--wait=3").returncode == 0
