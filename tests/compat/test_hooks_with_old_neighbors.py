"""A daemon can tell whether an old neighbor stayed up, without that neighbor's support."""

import pytest
from hook_helpers import expect, expect_replay, handle, keeper, start, stop
from releases import NEW, OLD, since


@since("0.2.0")
@pytest.mark.parametrize("persist", ["yes", "no"])
def test_an_old_neighbor_causes_a_replay_only_if_it_stayed_up(net, releases, persist):
    def old_keeper():
        releases.version = OLD
        daemon = keeper(net)
        releases.version = NEW
        return daemon

    net.start_seeds(1)
    other, peer = old_keeper(), start(net, store__persist=persist)
    handle(net, other, "a")
    stop(peer)
    peer = start(net, store__persist=persist)
    expect(net, "a")
    stop(peer, other)
    other = old_keeper()
    expect_replay(net, start(net, store__persist=persist), other)
