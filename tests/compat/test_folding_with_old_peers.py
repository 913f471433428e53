"""Distant links beside releases that do not know folded records."""

import pytest
from compression_helpers import keyed_machine, link_kind, make_distant
from machine_helpers import is_listed
from net import PEER, wait_until
from releases import only


def distant_pair(net, released, old, compress=False):
    hosts = [make_distant(keyed_machine(net, name, compress)) for name in ("acceptor", "dialer")]
    for i, host in enumerate(hosts):
        host.up(program=str(released / "bin/peer") if i == old else PEER)
        wait_until(lambda host=host: is_listed(net, host.listen))
    return hosts


@only("0.5.0", "0.14.0")
@pytest.mark.parametrize("old", [0, 1], ids=["acceptor", "dialer"])
def test_a_distant_link_with_an_old_daemon_stays_plain(net, released, old):
    hosts = distant_pair(net, released, old)
    assert link_kind(*hosts) == "plain"
    # A folded record would end the link, and a dial in the other direction would hide that.
    hosts[old].down()
    assert not hosts[old].process.log_has("forged record")


@only("0.14.0")
@pytest.mark.parametrize("old", [0, 1], ids=["acceptor", "dialer"])
def test_a_distant_link_with_an_old_daemon_is_still_compressed(net, released, old):
    assert link_kind(*distant_pair(net, released, old, compress=True)) == "compressed"
