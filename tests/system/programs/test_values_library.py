"""Values from C (tests/library/values.c) and from Python."""

import asyncio
import errno

import pytest
from build_helpers import program
from value_host import ValueHost, mock_daemon, single

T = 60


@pytest.fixture
def machine(net, monkeypatch):
    host = single(net, peer__name="alpha")
    monkeypatch.chdir(host.directory)
    return host


@pytest.mark.sanitize
def test_c(net):
    host = single(net, peer__name="alpha", store__max_values="128K")
    done = net.run(*host.prefix, program("values"), timeout=90)
    assert (done.returncode, done.stderr.decode()) == (0, "")
    assert host.values() == {"app.a": ""}


def test_peer(seedpeer, machine):
    with seedpeer.Peer({"wait": T, "receive": "no"}) as peer:
        for key, data in ("app.b", b"\0\xff"), ("app.a", "grüß"), ("empty", b""):
            peer.put(key, data)
        assert [peer.get(key) for key in ("app.b", "empty", "none")] == [b"\0\xff", b"", None]
        listed = peer.values("app.>")
        assert [(v.key, v.data, v.writer) for v in listed] == [
            ("app.a", "grüß".encode(), "alpha"), ("app.b", b"\0\xff", "alpha")]
        for key, data, reason in ("a b", "", "a key is"), ("app.a", bytes(65537), "at most"):
            with pytest.raises((OSError, ValueError), match=reason):
                peer.put(key, data)
        peer.follow("app.>")
        assert [peer.receive(T), peer.receive(T)] == listed
        machine.restart()
        peer.delete("app.a")
        event = peer.receive(T)
        assert (event.key, event.deleted) == ("app.a", True)
        assert [value.key for value in peer.values()] == ["app.b", "empty"]


def test_async_peer(seedpeer, machine):
    async def use():
        async with await seedpeer.AsyncPeer.open({"wait": T}) as peer:
            keys = sorted(f"n.{i}" for i in range(50))
            await asyncio.gather(*(peer.put(key, key) for key in keys))
            assert await asyncio.gather(*map(peer.get, keys)) == [key.encode() for key in keys]
            await peer.follow("n.1")
            assert (await peer.receive()).data == b"n.1"
            await peer.delete("n.1")
            assert (await peer.receive()).deleted and await peer.get("n.1") is None
            assert [value.key for value in await peer.values("n.*")] == keys[:1] + keys[2:]
    asyncio.run(use())


def test_without_a_daemon_a_get_is_no_miss(net, seedpeer, monkeypatch):
    net.set_up(1)
    monkeypatch.chdir(ValueHost(net).directory)
    with seedpeer.Peer({"wait": 0.05}) as peer:
        with pytest.raises(OSError, match="values need a daemon") as failure:
            peer.get("a")
    assert failure.value.errno == errno.EIO


def test_a_miss_in_an_incomplete_table_is_an_error(seedpeer, machine):
    with seedpeer.Peer({"wait": T, "receive": "no"}) as peer:
        with mock_daemon(machine, {"status": "unknown"}), pytest.raises(OSError) as failure:
            peer.get("a")
    assert failure.value.errno == errno.EAGAIN


def test_a_write_whose_answer_is_lost_times_out(seedpeer, machine):
    with seedpeer.Peer({"wait": T, "receive": "no"}) as peer:
        with mock_daemon(machine, None, {"status": "failed"}), pytest.raises(OSError) as failure:
            peer.put("a", "1")
    assert failure.value.errno == errno.ETIMEDOUT
