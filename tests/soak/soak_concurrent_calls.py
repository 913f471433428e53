"""Every call of AsyncPeer, 200 at a time and cancelled at random, while the daemon restarts.
Run by `scripts/soak.sh queries`."""

import asyncio
import collections
import contextlib
import itertools
import os
import random
import tempfile
import time

import pytest
from journal_host import JournalHost
from local_host import KEY
from net import wait_until

pytestmark = pytest.mark.slow
CALLS, SENDERS, RESTARTS = 200, 4, 20
LATE_SECONDS = 1  # the manual's limit for a call's end after its timeout


class CallCrowd:
    def __init__(self, peer, chance):
        self.peer, self.chance, self.running = peer, chance, True
        self.serial = itertools.count()
        self.ends = collections.Counter()
        self.owed, self.refused, self.answered, self.values = set(), set(), set(), {}
        self.sent, self.overrun, self.early = None, 0.0, []

    async def attempt(self, name, call, timeout=None, cancels=0.1):
        """Returns the call's result or exception."""
        began, task = time.monotonic(), asyncio.ensure_future(call)
        if self.chance.random() < cancels:
            asyncio.get_running_loop().call_later(self.chance.expovariate(10), task.cancel)
        end, = await asyncio.gather(task, return_exceptions=True)
        took, failed = time.monotonic() - began, isinstance(end, BaseException)
        self.ends[name, type(end).__name__ if failed else "done"] += 1
        if timeout is not None:
            self.overrun = max(self.overrun, took - timeout)
            if isinstance(end, BlockingIOError) and took < timeout - 0.3 and name != "numbered":
                self.early.append((name, str(end)))
        assert not failed or isinstance(end, (OSError, asyncio.CancelledError)), end
        return end

    async def timed(self, name, *arguments, **options):
        timeout = self.chance.choice([0.5, 3, 20])
        call = getattr(self.peer, name)(*arguments, **options, timeout=timeout)
        return await self.attempt(name, call, timeout)

    async def publish(self, text):
        end = await self.timed("publish", text)
        if isinstance(end, BlockingIOError):
            self.refused.add(text)
        elif not isinstance(end, BaseException):
            self.owed.add(text)
            self.sent = end

    async def send(self, text):
        call = self.peer.send(text) if self.chance.random() < 0.5 else self.peer.send_many([text])
        if await self.attempt("send", call) is None and await self.timed("flush") is None:
            self.owed.add(text)

    async def query(self, text):
        end = await self.timed("query", "echo", text, machine=self.chance.choice([None, "office"]))
        if isinstance(end, BlockingIOError):
            self.refused.add(text)
        for member in getattr(end, "members", []):
            if member.result == "ok":
                assert member.data == text.encode()
                self.answered.add(text)

    async def write(self, text):
        if await self.attempt("put", self.peer.put(text, text)) is not None:
            return
        self.values[text] = text.encode()
        got = await self.attempt("get", self.peer.get(text))
        assert got == text.encode() or isinstance(got, BaseException)
        await self.timed("confirm", text)
        if self.chance.random() < 0.3:
            del self.values[text]
            if await self.attempt("delete", self.peer.delete(text)) is None:
                self.values[text] = None

    async def read(self, text):
        await self.timed("confirm", self.sent)
        await self.timed("last_number", text)
        await self.timed("forget_sender", text)
        name, *arguments = self.chance.choice([("values", text), ("members",), ("ask", "status")])
        await self.attempt(name, getattr(self.peer, name)(*arguments))

    async def work(self):
        while self.running:
            job = self.chance.choice([self.publish, self.send, self.query, self.write, self.read])
            await job(f"x{next(self.serial)}")
            await asyncio.sleep(self.chance.uniform(0, 0.5))

    async def sell(self, sender):
        """Publishes batches, and resumes after the last number, as a till does."""
        last = 0
        while self.running:
            await asyncio.gather(*(
                self.attempt("numbered", self.peer.publish(
                    f"{sender} {n}", sender=sender, number=n, timeout=3), 3, cancels=0.02)
                for n in range(last + 1, last + 21)))
            last = await self.peer.last_number(sender, timeout=60)
        self.owed |= {f"{sender} {n}" for n in range(1, last + 1)}


async def record(peer, messages, queries):
    while True:
        with contextlib.suppress(asyncio.TimeoutError):
            event = await asyncio.wait_for(peer.receive(), random.expovariate(100))
            if hasattr(event, "reply"):
                queries[event.data.decode()] += 1
                event.reply(event.data)
            else:
                messages[event.data.decode()] += 1


async def until(condition, seconds=60):
    end = time.monotonic() + seconds
    while not condition() and time.monotonic() < end:
        await asyncio.sleep(0.1)


async def endure(seedpeer, shop, office, chance, end_daemon):
    def open_at(host, **settings):
        return seedpeer.AsyncPeer.open(
            {"control.directory": host.directory / "run", **settings},
            config=host.directory / "config.ini")
    messages, queries = collections.Counter(), collections.Counter()
    async with await open_at(office) as reader, await open_at(shop, receive=False) as peer:
        await reader.serve("echo")
        recorder = asyncio.ensure_future(record(reader, messages, queries))
        crowd = CallCrowd(peer, chance)
        crowd.sent = await peer.publish("first")
        workers = asyncio.gather(*(crowd.work() for _ in range(CALLS)),
                                 *(crowd.sell(f"till{i}") for i in range(SENDERS)))
        for _ in range(RESTARTS):
            await asyncio.sleep(chance.uniform(0.5, 2.5))
            await asyncio.to_thread(end_daemon)
            await asyncio.sleep(chance.uniform(0, 0.7))
            await asyncio.to_thread(shop.up)
        crowd.running = False
        await workers
        await until(lambda: crowd.owed <= set(messages))
        stored = {value.key: value.data for value in await reader.values()}
        assert not recorder.done()
        recorder.cancel()
    assert {key: stored.get(key) for key in crowd.values} == crowd.values
    return crowd, messages, queries


@pytest.mark.parametrize("how", ["stop", "kill"])
def test_no_loss_repeat_or_overrun(net, seedpeer, figures, how):
    net.set_key(KEY)
    net.start_seeds(1)
    with tempfile.TemporaryDirectory(dir="/tmp") as sockets:
        office = JournalHost(net, "office", peer__name="office",
                             queries__echo=f"unix:{sockets}/echo.sock").up()
        wait_until(lambda: office.listen in net.known())
        shop = JournalHost(net, "shop", peer__name="shop").up()
        shop.wait_status(neighbors=1)
        crowd, messages, queries = asyncio.run(endure(
            seedpeer, shop, office, random.Random(os.environ.get("SEED")),
            shop.down if how == "stop" else lambda: shop.process.kill()))
    figures(f"{how}: {sum(crowd.ends.values())} calls, {len(crowd.owed)} messages owed, "
            f"{len(crowd.answered)} answers, at most {crowd.overrun:.2f} s after a timeout; "
            + ", ".join(f"{name} {end} {n}" for (name, end), n in sorted(crowd.ends.items())))
    assert not crowd.owed - set(messages)
    assert not [text for text, n in (messages + queries).items() if n > 1]
    assert not crowd.refused & set(messages + queries)
    assert crowd.overrun <= LATE_SECONDS and not crowd.early
    assert len(crowd.owed) > 500 and len(crowd.answered) > 100
