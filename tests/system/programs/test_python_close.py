"""Python's close raises if messages may be lost, unless the program knows or is failing."""

import sys
import textwrap

import pytest
from journal_host import cut_off
from net import BIN, SLOW

pytestmark = pytest.mark.skipif(SLOW > 1, reason="Python cannot load a sanitized library")

PRELUDE = """
import asyncio, atexit, contextlib, sys, threading, time, seedpeer
def alone(wait, kind=seedpeer.Peer):
    '''Returns a peer that has no neighbor to confirm its messages.'''
    return kind({"wait": wait}, seed="node1")
"""
ENV = {"PYTHONPATH": str(BIN / "lib")}

RAISING = {
    "with": """
        with alone("0.1s") as peer:
            peer.send("order")
        """,
    "close": """
        peer = alone("0.1s")
        peer.send_many(["order"])
        peer.close()
        """,
    "async with": """
        async def main():
            async with alone("0.1s", seedpeer.AsyncPeer) as peer:
                await peer.send("order")
        asyncio.run(main())
        """,
    "a send after a failed flush": """
        with alone("0.1s") as peer:
            peer.send("order")
            with contextlib.suppress(TimeoutError):
                peer.flush(0)
            peer.send("another")
        """,
    "an alert about an exception": """
        try:
            {}[7]
        except KeyError:
            with alone("0.1s") as peer:
                peer.send("alert")
        """,
    # These would hang if close waited: a handler of SIGTERM may be the caller of sys.exit.
    "exit with 0": """
        with alone("1h") as peer:
            peer.send("order")
            sys.exit(0)
        """,
    "a subclass of SystemExit": """
        class Done(SystemExit):
            pass
        with alone("1h") as peer:
            peer.send("order")
            raise Done(0)
        """,
    "exit without a status in a task": """
        async def main():
            async with alone("1h", seedpeer.AsyncPeer) as peer:
                await peer.send("order")
                sys.exit()
        asyncio.run(main())
        """,
}

# Each would hang if close waited.
QUIET = {
    "a failed flush": """
        with alone("1h") as peer, contextlib.suppress(TimeoutError):
            peer.send("order")
            peer.flush(0.01)
        """,
    "a cancelled flush": """
        async def main():
            async with alone("1h", seedpeer.AsyncPeer) as peer:
                await peer.send("order")
                with contextlib.suppress(asyncio.TimeoutError):
                    await asyncio.wait_for(peer.flush(), 1.5)
        asyncio.run(main())
        """,
    "stop": """
        with alone("1h") as peer:
            peer.send("order")
            peer.stop()
        """,
    "an exit after a stop": """
        with alone("1h") as peer:
            peer.send("order")
            peer.stop()
            sys.exit()
        """,
    "an exit with a failure": """
        with contextlib.suppress(SystemExit), alone("1h") as peer:
            peer.send("order")
            sys.exit(3)
        """,
    "a stop during the close": """
        with alone("1h") as peer:
            peer.send("order")
            threading.Timer(0.2, peer.stop).start()
        """,
    "an exception": """
        with contextlib.suppress(KeyError), contextlib.ExitStack() as stack:
            stack.enter_context(alone("1h")).send("order")
            stack.callback({}.pop, 7)
        """,
    "an exception in a task": """
        async def main():
            async with alone("1h", seedpeer.AsyncPeer) as peer:
                await peer.send("order")
                {}[7]
        with contextlib.suppress(KeyError):
            asyncio.run(main())
        """,
    "finally": """
        with contextlib.suppress(KeyError), contextlib.closing(alone("1h")) as peer:
            peer.send("order")
            {}[7]
        """,
    "atexit": """
        peer = alone("1h")
        atexit.register(peer.close)
        peer.send("order")
        """,
    "a subclass at exit": """
        class Polite(seedpeer.Peer):
            def close(self):
                self.send("goodbye")
                super().close()
        peer = alone("1h", Polite)
        """,
}


def run(net, program, prefix=()):
    done = net.run(*prefix, sys.executable, "-c", PRELUDE + textwrap.dedent(program), env=ENV,
                   timeout=60)
    return done.returncode, done.stderr.decode()


@pytest.mark.parametrize("name", RAISING)
def test_close_raises(net, name):
    net.set_up(1)
    status, errors = run(net, RAISING[name])
    assert status == 1
    assert errors.splitlines()[-1].startswith("TimeoutError") and "may be lost" in errors


@pytest.mark.parametrize("name", QUIET)
def test_close_only_warns(net, name):
    net.set_up(1)
    status, errors = run(net, QUIET[name])
    assert status == 0 and "Traceback" not in errors
    assert "seedpeer: close: 1 message is unconfirmed" in errors


def test_close_waits_for_a_neighbor_that_comes_after_seconds(net):
    net.set_up(1)
    assert run(net, """
        late = []
        joining = threading.Timer(2.5, lambda: late.append(seedpeer.Peer()))
        with alone("1h") as peer:
            peer.send("order")
            joining.start()
        joining.join()
        assert late[0].receive(30).data == b"order"
        """) == (0, "")


def test_close_succeeds_offline_with_a_journal(net):
    host, _ = cut_off(net)
    assert run(net, """
        with seedpeer.Peer() as peer:
            peer.send("sale")
        """, host.prefix) == (0, "")
    host.expect(["sale"])
