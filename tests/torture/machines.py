"""The recommended setup: a key, and on each machine a daemon with a journal and its clients."""

import itertools

import client
import noise
from clients import HOOK, Hook, Publisher, Reader
from net import PEER
from world import Daemon, World, text


class Machines(World):
    COUNTS = ("acknowledged", "acknowledged as queued", "hooks run", "repeated after kill -9")

    def __init__(self, hosts, directory, options, settings):
        super().__init__(hosts, directory, options,
                         {**settings, "security.insecure": "no", "security.key_file": "key"})
        self.slow = options.slow
        self.client_numbers = itertools.count()
        self.acknowledged = set()
        self.senders = [Publisher(self, p) for p in self.places if p.sends]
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
            self.resuming.append(Reader(self, place, resumes=True))
            self.readers.append(Reader(self, place))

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
        """The stores never fill up, so only a stranger's messages may be in a gap."""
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
