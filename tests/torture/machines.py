"""The recommended setup: a key, and on each machine a daemon with a journal and its clients."""

import itertools

import client
import noise
from clients import HOOK, Hook, ReceiveLoop, SendLoop
from net import PEER
from old_messages import fill_stores
from world import Daemon, World, text


class Machines(World):
    COUNTS = ("acknowledged", "acknowledged as queued", "hooks run", "repeated after kill -9")

    def __init__(self, hosts, directory, options, settings):
        super().__init__(hosts, directory, options,
                         {**settings, "security.insecure": "no", "security.key_file": "key"})
        self.slow = options.slow
        self.client_numbers = itertools.count()
        self.acknowledged = set()
        self.senders = [SendLoop(self, p) for p in self.places if p.sends]
        self.readers, self.resuming = [], []
        # A process for each message is expensive, so only three machines have a hook.
        self.hooks = {p: Hook(self, p) for p in self.places[:1] + self.places[-2:]}
        client.membership.key = noise.make_key()
        client.membership.seeds = [s.address for s in self.seeds]
        (directory / "key").touch(0o600)
        (directory / "key").write_text(client.membership.key + "\n")
        (directory / "hook.sh").write_text(HOOK)
        (directory / "client.ini").write_text(
            (directory / "config.ini").read_text() + "[security]\nkey_file = unavailable\n")

    def seed_options(self, place):
        return ["--set", f"seed.state_dir=state{place.number}"]

    def start_peer(self, place, other_port=False, catches_up=True):
        """Daemons always catch up: their consumers are owed every message."""
        place.generation += 1
        if other_port or not place.port:
            place.port = self.hosts.free_port(place.number)
        argv = [PEER, "-l", place.address, "--set", f"control.directory=run{place.number}",
                "--set", f"peer.state_dir=state{place.number}", "--set", "hooks.resume=yes"]
        if place in self.hooks:
            argv += ["--set", f"hooks.message=/bin/sh {self.directory}/hook.sh "
                              f"{self.hooks[place].path}"]
        place.daemon = Daemon(place, self._start(place, "peer", argv,
                                                 f"clients/output_{place.port}.log"))
        place.daemon.name = place.daemon.process.name

    def start_readers(self):
        for place in self.places:
            self.resuming.append(ReceiveLoop(self, place, resumes=True))
            self.readers.append(ReceiveLoop(self, place))

    def publishers(self):
        return self.senders

    def outputs(self):
        return [r.client for r in self.readers + self.resuming if r.client]

    def consumers(self):
        return [*self.readers, *self.resuming, *self.hooks.values()]

    def repeated(self, consumer, message, allowed):
        """Needs mu."""
        self.counts["repeated after kill -9" if allowed else "delivered twice"] += 1
        if not allowed:
            self.problems.append(f"{consumer.name} got {message} twice")

    def _on_line(self, source, line):
        """Only a stranger's messages may be evicted, or be in a gap."""
        if "event" in line:
            if (line.get("origin"), line.get("incarnation")) not in self.strangers:
                self.problems.append(f"{source.reader.name} reported {line}")
            return
        self.counts["delivered"] += 1
        if (line["origin"], line["incarnation"]) in self.strangers:
            source.reader.record(source, line["id"])
            return
        name, number, _ = line["data"].split()
        message = name, int(number)
        if line["data"] != text(*message):
            self.problems.append(f"{source.reader.name} got a damaged {message}")
        if self.ids.setdefault(message, line["id"]) != line["id"]:
            self.problems.append(f"{message} was published again, as {line['origin']} "
                                 f"{line['incarnation']} {line['seq']}")
        source.reader.record(source, message)

    def kill(self, daemon):
        if daemon.place in self.hooks:
            self.hooks[daemon.place].crashes += 1
        super().kill(daemon)

    def check(self):
        super().check()
        for program in self.senders + self.consumers():
            program.check()

    def stop_clients(self):
        for output in self.outputs():
            output.reader.stop()

    def close(self):
        for sender in self.senders:
            sender.kill()
        for output in self.outputs():
            output.process.kill()
        super().close()


class FullMachines(Machines):
    """All that the clients and strangers will publish fits into half a store."""

    def __init__(self, hosts, directory, options, settings):
        per_minute = 60 * options.rate + 4 * options.peers + 1000
        self.capacity = 2 * int((options.minutes + 1) * per_minute)
        super().__init__(hosts, directory, options,
                         {**settings, "gossip.store_messages": str(self.capacity)})

    def not_full(self):
        return [p.name for p in self.peers()
                if p.process.status()["store_messages"] < self.capacity]

    def prepare(self, judge):
        judge.wait(judge.not_connected, 60, "one component")
        self.strangers.update(
            fill_stores(self.places[0].address, self.hosts.observer, 300, self.capacity))
        judge.wait(self.not_full, 120, "the stores are full")
