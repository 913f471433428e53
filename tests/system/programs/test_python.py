"""seedpeer.py, in the process of the tests."""

import asyncio
import contextlib
import errno
import importlib
import logging
import os
import select
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

import procfs
from net import BIN, SLOW, wait_until

pytestmark = pytest.mark.skipif(SLOW > 1, reason="Python cannot load a sanitized library")
T = 60
ENV = {"PYTHONPATH": str(BIN / "lib")}


@pytest.fixture
def seedpeer(net, monkeypatch):
    net.set_up(1)
    monkeypatch.chdir(net.directory)
    monkeypatch.syspath_prepend(BIN / "lib")
    return importlib.import_module("seedpeer")


@pytest.fixture
def start(seedpeer):
    with contextlib.ExitStack() as peers:
        yield lambda *settings, **how: peers.enter_context(seedpeer.Peer(*settings, **how))


def test_the_hooks_of_the_daemon_need_no_state_of_a_program(net, start, monkeypatch):
    monkeypatch.setenv("SEEDPEER_HOOKS_MESSAGE", "/bin/true")
    monkeypatch.setenv("SEEDPEER_HOOKS_RESUME", "yes")
    assert start(seed="node1").ask("status")


def test_calls_share_a_thread_which_ends_with_the_peer(start):
    def task_threads() -> set[int]:
        return {tid for tid, name in procfs.threads(os.getpid(), "comm").items()
                if name == "task\n"}

    def after_a_call() -> set[int]:
        peer.ask("status")
        return task_threads()

    peer = start(seed="node1")
    wait_until(lambda: after_a_call() & after_a_call())
    peer.close()
    wait_until(lambda: not task_threads())


def test_three_peers_and_a_seed_need_no_daemon(start, caplog):
    caplog.set_level(logging.INFO, "peer")
    a, b, c = start(seed="node1", logger=logging.getLogger("peer")), start(), start()
    a.send("grüß")
    a.send_many([b"\0\xff", bytearray(b"a\nb"), b""])
    a.flush()
    status, = a.ask("status")
    for peer in b, c:
        got = [peer.receive(T) for _ in range(4)]
        assert {m.seq: m.data for m in got} == {1: "grüß".encode(), 2: b"\0\xff", 3: b"a\nb",
                                                4: b""}
        assert {(m.origin, m.incarnation) for m in got} == {(status["address"],
                                                             status["incarnation"])}
    wait_until(lambda: len(a.ask("peers")) == 2)
    assert a.ask(f"why {a.ask('peers')[0]['address']}")
    with pytest.raises(TimeoutError):
        a.receive(0.01)
    a.close()
    wait_until(lambda: f"start {status['address']}" in caplog.text)


def test_receive_returns_exact_bytes_and_takes_one_event_at_a_time(start):
    sender, reader = start(seed="node1"), start({"ordered": True})
    sent = [b"", b"\0", b"a\0b", bytes(range(256)) * 256, b"last"]
    sender.send_many(sent)
    got = []
    for _ in sent:
        assert select.select([reader], [], [], T)[0]
        got.append(reader.receive(T))
    assert [(type(m.data), m.data, m.key, m.topic) for m in got] == [
        (bytes, data, None, None) for data in sent]
    with pytest.raises(TimeoutError):
        reader.receive(0)


def test_receive_passes_all_64_bits_of_the_handle(start):
    """The main thread's heap may lie in the first 4 GiB, so another thread makes the handle."""
    sender = start(seed="node1")
    with ThreadPoolExecutor(1) as pool:
        reader = pool.submit(start).result()
    sender.send("whole")
    assert reader.receive(T).data == b"whole"


@pytest.mark.parametrize("clients", ["auto", "no"])
def test_topics_and_order(net, start, clients):
    net.seed(0)
    net.peer(settings={"control.clients": clients}, wait=True)
    speaker, picky = start(), start({"topic": ["a.*", "end"], "ordered": True})
    picky.send("own", topic="a.own")
    speaker.send_many(["1", "2"], topic="a.x")
    for topic in None, "a", "a.y", "a.y.z", "end":
        speaker.send("3", topic=topic)
    assert [(m.topic, m.data) for m in (picky.receive(T) for _ in range(4))] == [
        ("a.x", b"1"), ("a.x", b"2"), ("a.y", b"3"), ("end", b"3")]
    assert speaker.receive(T).topic == "a.own"
    with pytest.raises(OSError, match="for receiving"):
        speaker.send("x", topic="a.*")
    with pytest.raises(OSError, match="no blanks"):
        start({"topic": "a b"})


def test_a_signer_keeps_its_key_and_address_over_a_restart(start):
    reader, heard = start({"security.require_signed": True}, seed="node1"), []
    for _ in range(2):
        with start({"security.sign": True, "peer.state_dir": "state"}) as signer:
            signer.send("signed")
            signer.flush(T)
            heard.append(reader.receive(T))
    assert heard[0].key and (heard[0].key, heard[0].origin) == (heard[1].key, heard[1].origin)


def test_a_seed_follows_its_key_file(net, start):
    net.set_key("c" * 43 + "=")
    start({"security.key_file": "key"}, seed="node1")
    wait_until(lambda: net.listed(0))
    net.set_key("g" * 43 + "=")
    wait_until(lambda: net.listed(0))


def test_mistakes_raise(net, seedpeer, start):
    (net.directory / "bad.ini").write_text("[gossip]\ntree = maybe\n")
    peer = start()
    for kind, words, call in (
            (OSError, "bad.ini:2", lambda: start(config="bad.ini")),
            (FileNotFoundError, "none.ini", lambda: start(config=net.directory / "none.ini")),
            (OSError, "overlay.dials", lambda: start({"overlay.dials": -1})),
            (ValueError, "null", lambda: start({"peer.network": "a\0b"})),
            (TypeError, "NoneType", lambda: start({"peer.network": None})),
            (TypeError, "int", lambda: peer.send(5)),
            (TypeError, "one str", lambda: peer.send_many("abc")),
            (OSError, f"Errno {errno.EMSGSIZE}", lambda: peer.send(bytes(65537))),
            (OSError, "unknown command", lambda: peer.ask("dance")),
            (seedpeer.Stopped, "closed", lambda: (peer.close(), peer.send("x")))):
        with pytest.raises(kind, match=words):
            call()


def test_closing_ends_a_loop_in_another_thread(start):
    a, b, heard = start(seed="node1"), start(), []
    with ThreadPoolExecutor(1) as pool, b:
        loop = pool.submit(lambda: [heard.append(event) for event in b])
        a.send("x")
        wait_until(lambda: heard)
    assert len(loop.result()) == 1
    wait_until(lambda: not a.ask("peers"))


def test_tasks_share_a_peer_and_may_be_cancelled(seedpeer):
    async def rest(peer):
        return [event async for event in peer]

    async def main():
        async with seedpeer.AsyncPeer(seed="node1") as a, seedpeer.AsyncPeer() as b:
            idle = asyncio.create_task(rest(a))
            both = asyncio.gather(b.receive(), b.receive())
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(b.receive(), 0.01)
            await a.send_many(["one", "two"])
            assert {m.data for m in await both} == {b"one", b"two"}
            assert len({peer["address"] for peer in await b.ask("peers")}) == 1
        assert await idle == []
    asyncio.run(asyncio.wait_for(main(), T))


def test_a_forgotten_peer_flushes_and_leaves(net, seedpeer, start):
    reader = start(seed="node1")
    wait_until(net.known)  # the last flush has little time
    with pytest.warns(RuntimeWarning, match="garbage collected"):
        seedpeer.Peer().send("last")
    assert reader.receive(T).data == b"last"
    wait_until(lambda: not reader.ask("peers"))


def test_waiting_sends_keep_their_order_and_a_cancelled_one_is_dropped(seedpeer, start):
    async def main():
        async with await seedpeer.AsyncPeer.open({"gossip.store_messages": 100},
                                                 seed="node1") as peer:
            sends = [asyncio.create_task(peer.send_many([str(i)] * 10)) for i in range(30)]
            sends.append(asyncio.create_task(peer.send("end")))
            await asyncio.sleep(0)
            assert sends.pop(20).cancel()
            reader = start({"ordered": True})
            await peer.flush(T)
            assert all(send.done() for send in sends)
            return [reader.receive(T).data for _ in range(291)]
    assert asyncio.run(main())[::10] == [b"%d" % i for i in range(30) if i != 20] + [b"end"]


def test_a_signal_interrupts_a_flush_and_exit_warns(net):
    net.set_up(1)
    done = net.run(sys.executable, "-c", """if True:
        import signal, sys, seedpeer
        peer = seedpeer.Peer()
        peer.send("alone")
        signal.signal(signal.SIGALRM, lambda *_: sys.exit(7))
        signal.setitimer(signal.ITIMER_REAL, 0.1)
        peer.flush(600)
        """, env=ENV, timeout=T)
    assert (done.returncode, done.stderr.count(b"1 message is unconfirmed")) == (7, 1)


def test_a_multiprocessing_child_flushes_after_its_threads(net, start):
    reader = start(seed="node1")
    wait_until(net.known)  # the last flush has little time
    done = net.run(sys.executable, "-c", """if True:
        import multiprocessing, seedpeer, threading
        def job():
            global peer
            peer = seedpeer.Peer()
            threading.Thread(target=lambda: (threading.main_thread().join(),
                                             peer.send("late"))).start()
        multiprocessing.get_context("fork").Process(target=job).start()
        """, env=ENV, timeout=T)
    assert (done.stderr, reader.receive(T).data) == (b"", b"late")


def test_a_child_starts_its_own_peer_and_a_signal_reaches_a_waiting_parent(net):
    net.set_up(1)
    p = net.start([sys.executable, "-uWignore", "-c", """if True:
        import os, signal, sys, seedpeer
        peer = seedpeer.Peer(seed="node1")
        if os.fork() == 0:
            try:
                peer.send("inherited")
            except ChildProcessError:
                own = seedpeer.Peer()
                own.send("own")
                own.flush()
            sys.exit()
        signal.signal(signal.SIGINT, lambda *_: peer.close())
        assert os.wait()[1] == 0
        for event in peer:
            print(event.data.decode())
        """], "python", env=ENV)
    wait_until(lambda: p.lines() == [b"own"], 30)
    assert (p.ends(signal.SIGINT), p.err()) == (0, "")
