"""What happens in the setup `consumers`. Each round makes some readers fall behind. When it is
quiet again, each must have every message or a gap, and no gap may be false (gaps.py)."""

import functools
import random
import signal
import time

import gaps
from judge import Judge

ROUNDS = ("burst", "backlog", "flood", "hesitation", "no_daemon", "overflow")
# A program trims its history only after a while; a small store does so at once.
SHORT_HISTORY = {"SEEDPEER_GOSSIP_STORE_BYTES": "8M"}


class Stuck(Exception):
    """A wait has failed, and is noted as a problem."""


class Rounds:
    def __init__(self, world, seed):
        self.world, self.chance = world, random.Random(f"consumers {seed}")
        self.checked = {}  # world.sent at the end of the last round
        self.kind = None   # of the current round

    # --- steps

    def wait(self, wrong, what):
        if not Judge(self.world).wait(wrong, 60, what):
            raise Stuck

    def pause(self, seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.world.check()
            time.sleep(0.02)

    def start(self, places):
        for place in places:
            self.world.start_peer(place)
        self.wait(lambda: [p.name for p in places if not self.world.is_linked(p)], "links")

    def stop(self, places):
        for place in places:
            self.world.note_stop(place)
            self.world.terminate(place.daemon)
        self.wait(lambda: [p.name for p in places if p.daemon.running()], "daemons stop")

    def start_chain(self):
        """The servers are full after the first shop, so the others link to that one."""
        self.start(self.world.shops[:1])
        self.world.set_max_links(4)
        self.start(self.world.shops[1:])

    def publish(self, megabytes, sizes=(1000, 4000, 16000)):
        """A burst, with small messages beside and after it."""
        world, size = self.world, self.chance.choice(sizes)
        source, other = self.chance.sample(world.servers[:2], 2)
        world.send(source, "bulk", megabytes * 1_000_000 // size, size)
        world.send(other, "alarm", 3, 20)
        self.wait(lambda: len(world.senders), "the burst is acknowledged")
        world.send(source, "alarm", 1, 20)
        self.wait(lambda: len(world.senders), "the alarm is acknowledged")

    def narrow(self, place, megabits):
        rate = f"{int(megabits * 1000 / self.world.slow)}kbit"
        self.world.hosts.limit_line(place.number, rate, rate, queue=60000)

    def outlast_lost_after(self):
        """Keeps the line of the first shop slow for that long, and then ends both limits."""
        world = self.world
        self.pause(2.5 * world.lost_after)
        world.counts["rounds with a chain"] += any(
            world.neighbors(shop) <= {p.name for p in world.shops} for shop in world.shops)
        world.hosts.free_line(world.shops[0].number)
        world.set_max_links(12)

    def await_readers(self, readers):
        def behind():
            return {r.name: count for r in readers
                    if (count := r.account.unaccounted(self.world.sent, self.checked))}
        self.wait(behind, "every message is printed or in a gap")

    def greet(self, readers):
        """Proves that new readers have subscribed."""
        self.world.send(self.world.servers[0], "alarm", 1, 20)
        self.await_readers(readers)

    # --- rounds

    def burst(self):
        """A small message overtakes a burst on the slow line of a chain."""
        self.stop(self.world.shops)
        self.start_chain()
        self.greet(self.world.readers)
        self.narrow(self.world.shops[0], self.chance.uniform(2, 3))
        self.publish(self.chance.randint(7, 10))
        self.outlast_lost_after()

    def backlog(self):
        """The shops return to the messages of a night."""
        self.stop(self.world.shops)
        for _ in range(2):
            self.publish(self.chance.randint(4, 6))
        self.narrow(self.world.shops[0], self.chance.uniform(2, 3))
        self.start_chain()
        self.outlast_lost_after()

    def flood(self):
        """Several times the board's store arrives, while a resuming reader is away."""
        away = self.chance.choice(self.world.resuming)
        away.stop()
        self.publish(self.chance.randint(35, 45), sizes=(1000, 4000))
        away.start()

    def hesitation(self):
        """The board catches up from servers of which one is slow and one pauses."""
        world = self.world
        slow, frozen = self.chance.sample(world.servers, 2)
        self.stop([world.board])
        self.publish(self.chance.randint(22, 28), sizes=(4000, 16000))
        self.narrow(slow, 8)
        self.start([world.board])
        world.signal(frozen.daemon, signal.SIGSTOP)
        self.pause(self.chance.uniform(1, 4))
        world.signal(frozen.daemon, signal.SIGCONT)
        self.await_readers(world.readers)
        world.hosts.free_line(slow.number)

    def no_daemon(self):
        """Programs resume beside two others, which use all links that their host may have."""
        world = self.world
        self.stop(world.shops)
        away = [world.add_reader(world.bare, f"resuming #{i}", "--since-last",
                                 *self.chance.choice(([], ["--ordered"])))
                for i in range(self.chance.randint(1, 3))]
        self.greet(away)
        for reader in away:
            reader.stop()
        others = [world.add_reader(world.bare, f"plain #{i}", env=SHORT_HISTORY) for i in range(2)]
        self.greet(others)
        self.publish(self.chance.randint(12, 15))
        self.await_readers(others)
        for reader in away:
            reader.start()
        self.await_readers(away)
        self.judge(away + others)
        for reader in away + others:
            reader.stop()
            world.readers.remove(reader)
        self.start(world.shops)

    def overflow(self):
        """The shops miss more than any store holds, which they must report."""
        self.stop(self.world.shops)
        self.publish(75, sizes=(16000,))
        self.start(self.world.shops)

    # --- verdicts

    def judge(self, readers):
        world, store_of = self.world, functools.cache(self.world.store_of)
        for reader in readers:
            false = []
            for gap in reader.gaps:
                why = gaps.refutation(gap, store_of)
                if why:
                    false.append(why)
                world.counts[f"in {'false' if why else 'true'} gaps"] += len(gaps.messages_of(gap))
            if false:
                world.problem(f"{self.kind}: {reader.name}: {false[0]} ({len(false)} such gaps)")
            reader.gaps = []

    def play(self, kind):
        self.kind = kind
        self.world.begin_round()
        getattr(self, kind)()
        self.await_readers(self.world.readers)
        self.judge(self.world.readers)
        self.checked = dict(self.world.sent)
        self.world.counts[kind] += 1
        print(f"{kind}: {len(self.world.problems)} problems so far", flush=True)

    def run(self, kinds, seconds):
        """Plays each kind once, in random order, and repeats that until the time is up."""
        world, end = self.world, time.monotonic() + seconds
        for seed in world.seeds:
            world.start_seed(seed)
        self.start([*world.servers, world.board])
        self.start(world.shops)
        world.start_readers()
        self.greet(world.readers)
        while True:
            for kind in self.chance.sample(kinds, len(kinds)):
                self.play(kind)
            if world.problems or time.monotonic() >= end:
                break
        for reader in world.readers:
            reader.stop()
