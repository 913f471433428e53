"""The library says when the local daemon is too old for a command."""

import errno

import pytest
from releases import only
from value_host import ValueHost


@pytest.mark.slow
@only("0.5.0")
def test_self_and_members_all_are_not_supported(net, released, seedpeer, monkeypatch):
    net.start_seeds(1)
    monkeypatch.chdir(ValueHost(net).up(program=str(released / "bin" / "peer")).directory)
    with seedpeer.Peer({"wait": 60}) as peer:
        for command in "self", "members all":
            with pytest.raises(OSError, match="too old") as failure:
                peer.ask(command)
            assert failure.value.errno == errno.ENOTSUP


@pytest.mark.slow
@only("0.3.0", "0.8.0")
def test_calls_are_not_supported(net, released, seedpeer, monkeypatch):
    net.start_seeds(1)
    host = ValueHost(net)
    host.daemon(program=str(released / "bin" / "peer"))
    monkeypatch.chdir(host.directory)
    with seedpeer.Peer({"wait": 60, "queries.price": "unix:/nonexistent/price.sock"}) as peer:
        for call in peer.publish, peer.last_number, peer.confirm, peer.query, peer.serve:
            with pytest.raises(OSError, match="too old") as failure:
                call("price")
            assert failure.value.errno == errno.ENOTSUP
