"""Applies the steps of a plan to the world, and undoes what they did when its time is up."""

import heapq
import itertools
import random
import signal
import threading
import time

from attacks import ATTACKS


class Faults:
    def __init__(self, world, beat):
        self.world = world
        self.beat = beat  # seconds, see plan.py
        self.todo = []    # heap of (when, number, function)
        self.number = itertools.count()
        self.cut = False
        self.attackers = []

    def later(self, seconds, do, *args):
        heapq.heappush(self.todo, (time.monotonic() + seconds, next(self.number), do, args))

    def do_next(self):
        _, _, do, args = heapq.heappop(self.todo)
        do(*args)

    def do_what_is_due(self):
        while self.todo and self.todo[0][0] <= time.monotonic():
            self.do_next()

    def undo_all(self):
        """Nothing more is done to anybody, and everybody is there."""
        while self.todo:
            self.do_next()
            self.world.check()
            time.sleep(0.01)  # some of it waits for the end of a process, and asks again
        for t in self.attackers:
            t.join(120)
            if t.is_alive():
                self.world.problem("the test itself: an attacker does not end")
        self.attackers = []

    # --- steps

    def apply(self, step):
        if step.kind in ATTACKS:
            done = self.attack(step)
        elif step.kind.startswith("cut"):
            done = self.cut_off(step)
        else:
            done = self.harm(step)
        if done:
            self.world.counts[step.kind] += 1

    def attack(self, step):
        chance = random.Random(step.chance.random())
        t = threading.Thread(target=self.world.guarded, daemon=True, args=(
            lambda: ATTACKS[step.kind](self.world, chance, self.beat),))
        t.start()
        self.attackers.append(t)
        return True

    def cut_off(self, step):
        """Some hosts from all others, for a while; one cut at a time."""
        hosts = self.world.hosts
        if hosts.why_not or self.cut:
            return False
        n = len(self.world.places) if step.kind == "cut, seeds on one side" else hosts.n
        way = step.chance.choice(("to", "from")) if step.kind == "cut, one way" else "both"
        hosts.cut(step.chance.sample(range(n), step.chance.randrange(1, n // 2 + 1)), way)
        self.cut = True
        self.later(step.beats * self.beat, self.heal)
        return True

    def heal(self):
        self.world.hosts.heal()
        self.cut = False

    def harm(self, step):
        """As many of those it may hit as the step says; whom it hit."""
        world = self.world
        those, do = {
            "SIGTERM": (world.mortal, self.terminate), "kill -9": (world.mortal, self.kill),
            "seed SIGTERM": (world.live_seeds, self.terminate),
            "seed kill -9": (world.live_seeds, self.kill),
            "stop, short": (world.everybody, self.stop),
            "stop, long": (world.everybody, self.stop),
            "output unread": (world.outputs, self.leave_unread),
            "burst": (world.publishers, self.burst),
        }[step.kind]
        those = those()
        if do == self.terminate:
            those = [daemon for daemon in those if daemon.process.can_stop()]
        some = step.chance.sample(those, min(step.count, len(those)))
        for daemon in some:
            do(daemon, step)
        return some

    def terminate(self, daemon, step):
        self.world.terminate(daemon)
        self.come_back(daemon, step)

    def kill(self, daemon, step):
        self.world.kill(daemon)
        self.world.counts["seeds killed" if daemon.place in self.world.seeds
                          else "peers killed"] += 1
        self.come_back(daemon, step)

    def come_back(self, daemon, step):
        catches_up = step.chance.random() < 0.4

        def start():
            if daemon.running():  # it still leaves
                self.later(0.05, start)
            elif daemon.place in self.world.seeds:
                self.world.start_seed(daemon.place)
            else:
                self.world.start_peer(daemon.place, step.other_port, catches_up)
        self.later(step.beats * self.beat, start)

    def stop(self, daemon, step):
        self.world.signal(daemon, signal.SIGSTOP)
        self.later(step.beats * self.beat, self.world.signal, daemon, signal.SIGCONT)

    def leave_unread(self, peer, step):
        """Nobody reads what it prints."""
        peer.unread_until = time.monotonic() + step.beats * self.beat

    def burst(self, peer, step):
        with self.world.mu:
            peer.feed(step.chance.choice((100, 200, 400)))
