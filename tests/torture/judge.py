"""What must be true once it is quiet.

A message is owed to a peer if somebody who lives throughout has it: it was published by a
peer that is there now, or delivered to one of those that are never ended. Nothing that
was done to the network excuses its loss, for its holder was never gone. Owed to:

    who lives throughout, and who came later and catches up:   all of these
    who came later and does not catch up:                      what is said when all is quiet

"Twice" is looked for in every peer, also in those that were killed (world._on_line).
"""

import time
from collections import Counter

import client
import net
import procfs

LINK_THREADS = 1  # its reader


class Judge:
    def __init__(self, world):
        self.world = world
        self.base = {}  # what a process holds besides its links, see look()

    def wait(self, condition, seconds, what):
        """True, or a problem that says what is still wrong."""
        patience = net.Patience(seconds)
        while wrong := condition():
            if patience.over():
                self.world.problem(f"{what}, not within {patience.seconds:g} s: {wrong}")
                return False
            self.world.check()
            time.sleep(0.2)
        return True

    # --- one network

    def _ask(self, ask, address):
        try:
            return ask(address, timeout=5 * net.SLOW)
        except (OSError, client.Ended, client.Malformed) as e:
            return f"{address}: {e!r}"

    def not_there(self):
        peers = self.world.peers()
        for p in peers:
            p.identity = self._ask(client.identity, p.address)
            if isinstance(p.identity, str):
                return p.identity
            p.identity = tuple(p.identity)
        lacking = {p.number for p in self.world.places} - {p.place.number for p in peers}
        return f"nobody at places {lacking}" if lacking else None

    def not_connected(self):
        edges = {}
        for p in self.world.peers():
            edges[p.address] = self._ask(client.peer_list, p.address)
            if isinstance(edges[p.address], str):
                return edges[p.address]
        reached, todo = set(), [next(iter(edges))]
        while todo:
            at = todo.pop()
            if at not in reached:
                reached.add(at)
                todo += [to for to in edges.get(at, ()) if to in edges]
        return None if len(reached) == len(edges) else f"{len(reached)} of {len(edges)}: {edges}"

    def not_listed(self):
        """A peer is at two of the three seeds within a period; the dead are at none."""
        want, times = {p.address for p in self.world.peers()}, Counter()
        for s in self.world.seeds:
            got = self._ask(client.peer_list, s.address)
            if isinstance(got, str):
                return got
            if set(got) - want:
                return f"the seed at {s.address} still lists {set(got) - want}"
            times.update(got)
        few = {address for address in want if times[address] < 2}
        return f"not listed by two seeds: {few}" if few else None

    # --- messages

    def unsaid(self):
        for p in self.world.publishers():
            if p.pending or p.process.status()["published"] != p.fed:
                return f"{p.name} was given {p.fed} lines, published {p.process.status()}"
        return None

    def roll_call(self):
        """Twenty more lines of everybody who publishes; {run: seqs}."""
        roll = {}
        with self.world.mu:
            for p in self.world.publishers():
                roll[p.identity] = set(range(p.fed + 1, p.fed + 21))
                p.feed(20)
        return roll

    def owed(self):
        """{run: seqs}"""
        out = {run: set(seqs) for run, seqs in self.world.steady_heard.items()}
        for p in self.world.publishers():
            out.setdefault(p.identity, set()).update(range(1, p.fed + 1))
        return out

    def lost(self, roll):
        """What is owed and did not come, told of as lost or not."""
        lines, count = [], 0
        with self.world.mu:
            everything = self.owed()
            for p in self.world.peers():
                owed = everything if p.place.steady or p.catches_up else roll
                for run, seqs in owed.items():
                    missing = seqs - p.heard.get(run, set())
                    if run != p.identity and missing:
                        count += len(missing)
                        lines.append(f"{p.name} at {p.address} misses {len(missing)} of {run}, "
                                     f"{sorted(missing)[:8]}...; gaps it told of: {p.gaps[:5]}")
        self.world.counts["lost"] = count
        return "\n  ".join(lines)

    def told_lost(self):
        """What was said to be lost, to one who lives throughout, and somebody has."""
        with self.world.mu:
            owed = self.owed()
            return [(p.name, run, first, last) for p in self.world.peers() if p.place.steady
                    for run, first, last in p.gaps
                    if any(first <= seq <= last for seq in owed.get(run, ()))]

    # --- threads and descriptors

    def look(self, least):
        """What every process holds without its links, if that is the least seen of it: a
        conversation may be under way, and a worker lives on for a while after its job."""
        for p in self.world.peers():
            s = p.process.status()
            # A journal opens its block file at the first large batch, and keeps it.
            blocks = sum(target.endswith("-blocks")
                         for target in procfs.descriptors(p.process.pid).values())
            mine = (s["threads"] - LINK_THREADS * s["neighbors"],
                    s["fds"] - s["neighbors"] - blocks)
            key = "publishing peer" if p.place.sends else "peer", p.name
            least[key] = tuple(map(min, least.get(key, mine), mine))
        for s in self.world.live_seeds():
            mine = s.process.threads(), s.process.fds()
            key = "seed", s.address
            least[key] = tuple(map(min, least.get(key, mine), mine))

    def measure_base(self):
        """The most that one of a kind holds at the beginning."""
        least, end = {}, time.monotonic() + 3 * net.SLOW
        while time.monotonic() < end:
            self.look(least)
            time.sleep(0.2)
        for (kind, _), mine in least.items():
            self.base[kind] = tuple(map(max, self.base.get(kind, mine), mine))
        # It asks whoever renews at the other two seeds, once the first leases have lapsed; the
        # thread for it waits for more to do.
        self.base["seed"] = self.base["seed"][0] + 1, self.base["seed"][1]

    def over_base(self, least):
        self.look(least)
        over = {who: mine for who, mine in least.items()
                if any(a > b for a, b in zip(mine, self.base[who[0]]))}
        return f"(threads, descriptors) at the beginning {self.base}, now {over}" if over else None

    # --- all of it

    def finish(self):
        """Further checks after the last round."""

    def settle(self):
        """Quiet: waits until all is whole, at most so long, and notes what is not."""
        whole = (self.wait(self.not_there, 30, "everybody answers") and
                 self.wait(self.not_connected, 60, "one component") and
                 self.wait(self.not_listed, 60, "seeds list everybody and nobody else") and
                 self.wait(self.unsaid, 60, "publishers have said everything"))
        if not whole:
            return
        roll = self.roll_call()
        self.wait(self.unsaid, 60, "publishers have said everything")
        self.wait(lambda: self.lost(roll), 60, "everybody has what is owed to them")
        time.sleep(1)  # for what might come twice
        if wrong := self.told_lost():
            self.world.problem(f"said to be lost, but somebody has it: {wrong[:20]}")
        if self.base:
            least = {}
            self.wait(lambda: self.over_base(least), 30,
                      "threads and descriptors as at the beginning")
