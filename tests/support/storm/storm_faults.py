"""The faults of soak_storm.py. Each is a context manager, and heals when its block ends."""

import collections
import contextlib
import shutil
import signal
import threading
import time

from storm_fleet import SPARE

MINUTE, DAY = 60, 86400
CLOCK_OFFSETS = [-3650 * DAY, -DAY, -20 * MINUTE, 20 * MINUTE, DAY]


class StormFaults:
    def __init__(self, fleet, posts, messages):
        self.fleet, self.posts, self.messages = fleet, posts, messages
        self.key_changes = 0
        self.cuts, self.router = collections.Counter(), threading.Lock()

    def deck(self, with_flood):
        """The faults of one round. Messages may be lost only in a round with a flood."""
        return [self.kill, self.kill, self.restart, self.reload, self.freeze, self.cut, self.cut,
                self.power_cut, self.full_disk, self.restore, self.restore, self.wrong_clock,
                self.wrong_clock, self.failing_programs, self.backlog, self.namesake, self.rekey,
                *[self.flood] * with_flood]

    def some_parts(self, machine, chance):
        parts = chance.choice([["daemon"], [chance.choice(machine.parts)], machine.parts])
        self.fleet.tell(f"   of {machine}: {parts}")
        return parts

    @contextlib.contextmanager
    def kill(self, machine, chance):
        with machine.power:
            machine.kill(parts := self.some_parts(machine, chance))
            yield
            machine.start(parts)

    @contextlib.contextmanager
    def restart(self, machine, chance):
        with machine.power:
            machine.stop(parts := self.some_parts(machine, chance))
            machine.allow_repeats({"daemon"} & set(parts))  # a stop interrupts the running hook
            machine.start(parts)
        yield

    @contextlib.contextmanager
    def reload(self, machine, chance):
        with machine.power:
            for part in {"seed", "daemon"} & set(machine.parts):
                machine.services[part].send_signal(signal.SIGHUP)
        yield

    @contextlib.contextmanager
    def freeze(self, machine, chance):
        with machine.power, machine.frozen():
            yield

    def change_cuts(self, change, pairs):
        with self.router:
            change(pairs)
            dropped = ", ".join(" . ".join(map(self.fleet.hosts.address, pair))
                                for pair in +self.cuts)
            if dropped:
                self.fleet.hosts.drop(f"ip saddr . ip daddr {{ {dropped} }}")
            else:
                self.fleet.hosts.heal()

    @contextlib.contextmanager
    def cut(self, machine, chance):
        """From all hosts or from two, in both directions or in one."""
        others = [place for place in range(SPARE + 1) if place != machine.place]
        others = chance.choice([others, others, chance.sample(others, 2)])
        out, back = ([(machine.place, place)[::way] for place in others] for way in (1, -1))
        pairs = chance.choice([out + back, out + back, out, back])
        self.fleet.tell(f"   between the hosts {pairs}")
        self.change_cuts(self.cuts.update, pairs)
        yield
        self.change_cuts(self.cuts.subtract, pairs)

    @contextlib.contextmanager
    def power_cut(self, machine, chance):
        with machine.power, machine.switched_off(before=lambda: machine.disk.save("cut")):
            machine.note_crash(machine.parts, unsynced_seconds=5)
            machine.disk.revert("cut")
            yield

    @contextlib.contextmanager
    def full_disk(self, machine, chance):
        filler = machine.disk.path / "filler"
        with machine.storage:
            with machine.power:
                machine.full_since, machine.lacked_room = time.monotonic(), True
                machine.disk.fill(leave=chance.choice([0, 0, 1]))
            yield
            with machine.power:
                filler.unlink()
                time.sleep(3)  # the daemon tries its disk again every 2 s
                machine.full_since = None

    @contextlib.contextmanager
    def restore(self, machine, chance):
        """Takes a snapshot of the running machine, and goes back to it at the end."""
        with machine.storage:
            with machine.power, machine.frozen():
                taken = time.monotonic()
                machine.disk.save_synced("snapshot")
            yield
            with machine.power, machine.switched_off():
                machine.disk.revert("snapshot")
                machine.restored.append((taken - 1, time.monotonic()))

    @contextlib.contextmanager
    def wrong_clock(self, machine, chance):
        offset = chance.choice(CLOCK_OFFSETS)
        self.fleet.tell(f"   of {machine}: {offset} s")
        machine.had_wrong_clock = True
        machine.set_clock(offset)
        yield
        machine.set_clock(0)

    @contextlib.contextmanager
    def failing_programs(self, machine, chance):
        """Hooks, handlers and workers fail, on the collector of orders too."""
        flags = {host.directory / "failing" for host in (machine, self.fleet.beta)}
        for flag in flags:
            flag.touch()
        yield
        for flag in flags:
            flag.unlink()

    @contextlib.contextmanager
    def flood(self, machine, chance):
        self.messages.flood(self.fleet.alpha if machine in self.fleet.edges else machine, chance)
        yield

    @contextlib.contextmanager
    def backlog(self, machine, chance):
        self.posts.post_backlog(machine, chance)
        yield

    @contextlib.contextmanager
    def namesake(self, machine, chance):
        """A second member has the key, and the name and handlers of the collector of orders."""
        namesake, began = self.fleet.namesake, time.monotonic()
        with self.fleet.alpha.power:
            shutil.copyfile(self.fleet.alpha.etc / "key", namesake.etc / "key")
        namesake.boot()
        namesake.peer("post", "readings", "0 forged", "--machine=alpha", "--wait=5")
        yield
        namesake.stop(namesake.parts)
        namesake.restored.append((began, time.monotonic()))  # what it has acknowledged is gone

    @contextlib.contextmanager
    def rekey(self, machine, chance):
        """Tries again while other faults keep alpha from signing a new key."""
        for pause in 0, 10, 10, 10:
            time.sleep(pause)
            if "use only the newest network key" in self.fleet.rekey("--wait=10").err:
                self.key_changes += 1
                break
        yield
