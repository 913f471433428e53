"""The faults and checks that the recommended setup adds.

A message that a daemon has acknowledged survives the restart of any or all processes, and
reaches every consumer once. So does any other message of a client that one reader has printed.
"""

from clients import ReceiveLoop
from faults import Faults
from judge import Judge


class Restarts(Faults):
    def harm(self, step):
        world, kill = self.world, step.kind.endswith("kill -9")
        if step.kind.startswith("all "):
            places = world.places
            for daemon in world.everybody():
                end = self.kill if kill or not daemon.process.can_stop() else self.terminate
                end(daemon, step)
        elif step.kind.startswith("clients "):
            places = step.chance.sample(world.places, step.count)
        else:
            return super().harm(step)
        for sender in world.senders:
            if kill and sender.place in places:
                sender.kill()
        for reader in world.resuming:
            if reader.client and reader.place in places:
                reader.restart(kill)
        return True


class DurabilityJudge(Judge):
    def unsaid(self):
        return [f"--send on machine {s.name}" for s in self.world.senders if s.busy()]

    def roll_call(self):
        if not self.world.readers:
            self.world.start_readers()
        with self.world.mu:
            for sender in self.world.senders:
                sender.feed(20)

    def lost(self, roll=None):
        with self.world.mu:
            owed = self.world.acknowledged.union(self.world.ids)
            missing = [(c.name, owed.difference(c.seen)) for c in self.world.consumers()]
        self.world.counts["lost"] = sum(len(messages) for _, messages in missing)
        return "\n  ".join(f"{name} misses {len(messages)}: {sorted(messages)[:8]}"
                           for name, messages in missing if messages)

    def told_lost(self):
        """A gap is already a problem when it is printed."""
        return []

    def finish(self):
        """Kills all daemons and seeds. A new reader can then get the history only from disk."""
        world = self.world
        for daemon in world.everybody():
            world.kill(daemon)
        for place in world.seeds:
            world.start_seed(place)
        for place in world.places:
            world.start_peer(place)
        world.readers.append(ReceiveLoop(world, world.places[-1]))
        world.readers[-1].name = "a new reader after the restart of all"
        self.base = {}  # the new reader costs threads and descriptors
        self.settle()
        world.stop_clients()
