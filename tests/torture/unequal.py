"""The setup `consumers`: unequal machines, and readers of every kind on them.

Four servers and a board can be dialed. Three shops are relayed. One machine has no daemon.
"""

import itertools
import json
import os
import subprocess
from collections import Counter

import gaps
import noise
from clients import Client
from net import PEER
from paced_reader import PacedReader
from world import Daemon, World

STORES = {"server0": "64M", "server1": "64M", "server2": "48M", "server3": "32M", "board": "8M",
          "shop0": "48M", "shop1": "32M", "shop2": "64M", "bare": "64M"}
LOST_AFTER = 5      # seconds; the only timer that is shortened
STEADY_RATE = 5e6   # bytes a second


class UnequalMachines(World):
    COUNTS = ("rounds with a chain", "gaps far behind", "in true gaps", "in false gaps")

    def __init__(self, hosts, directory, options, settings):
        self.slow, self.lost_after = options.slow, LOST_AFTER * options.slow
        super().__init__(hosts, directory, options, {
            "security.key_file": "key", "log.color": "never",
            "seed.period": "1h",  # a rotation would bypass the chain
            "gossip.lost_after": f"{int(self.lost_after * 1000)}ms"})
        self.client_numbers = itertools.count()
        self.sent = Counter()  # origin: messages
        self.round_size = 0    # what this round's largest message takes in a store
        self.before = {}       # name: a daemon's `delivered` and `lost` before this round
        self.names = {}        # address: name
        self.readers, self.senders = [], []
        self.servers, self.board = self.places[:4], self.places[4]
        self.shops, self.bare = self.places[5:8], self.places[8]
        self.seed_list = (directory / "config.ini").read_text()
        (directory / "key").touch(0o600)
        (directory / "key").write_text(noise.make_key() + "\n")
        for place, name in zip(self.places, STORES):
            place.name, place.config, place.port = name, f"{name}.ini", 4000
            self._configure_programs(place)

    def _configure_programs(self, place):
        """Only the programs without a daemon have the key, so the others wait for theirs."""
        (self.directory / place.config).write_text("\n".join([
            self.seed_list,
            "[overlay]", "dials = 8",  # a program links to every daemon that admits it
            "[peer]", f"listen = {self.hosts.address(place.number)}:0",
            "[control]", f"directory = run{place.number}",
            "[security]", f"key_file = {'key' if place is self.bare else 'unavailable'}",
            "[gossip]", f"store_bytes = {STORES[place.name]}", "max_output = 4M",
            f"lost_after = {int(self.lost_after * 1000)}ms", ""]))

    def start_peer(self, place):
        place.generation += 1
        own = [f"control.directory=run{place.number}", f"peer.state_dir=state{place.number}",
               f"peer.name={place.name}", f"gossip.store_bytes={STORES[place.name]}",
               f"store.use_relay={'yes' if place in self.shops else 'no'}"]
        argv = [PEER, "-l", place.address, *(f"--set={setting}" for setting in own)]
        place.daemon = Daemon(place, self._start(place, "peer", argv, "clients/output_4000.log"))

    def set_max_links(self, count):
        """Links beyond that count stay."""
        (self.directory / "config.ini").write_text(
            f"{self.seed_list}[overlay]\nmax_links = {count}\n")
        for daemon in self.peers():
            self._ask(daemon.place, "--to", "reload", check=True)

    def add_reader(self, place, name, *options, **how):
        if "--since-last" in options:
            options += ("--set", f"peer.state_dir=reader{next(self.client_numbers)}")
        self.readers.append(PacedReader(self, place, name, *options, **how))
        return self.readers[-1]

    def start_readers(self):
        self.add_reader(self.board, "steady", rate=STEADY_RATE)
        self.add_reader(self.shops[0], "plain")
        for place in self.board, self.shops[1]:
            self.add_reader(place, "ordered", "--ordered")
        self.resuming = [self.add_reader(place, "resuming", "--since-last")
                         for place in (self.board, self.shops[2])]

    def send(self, place, topic, count, size):
        self.sent[place.address] += count
        self.round_size = max(self.round_size, size + 300)
        with open(os.memfd_create("lines"), "w+") as lines:
            lines.writelines(itertools.repeat("x" * size + "\n", count))
            lines.seek(0)
            self.senders.append(Client(self, place, "send", ["--send", "--topic", topic],
                                       config=place.config, stdin=lines,
                                       stdout=subprocess.DEVNULL))

    def published(self):
        return sum(self.sent.values())

    # --- evidence

    def _ask(self, place, *words, check=False):
        return subprocess.run(
            [*self.wrap, *self.hosts.prefix(place.number), PEER, "-c", place.config, *words],
            cwd=self.directory, capture_output=True, text=True, timeout=120, check=check).stdout

    def _status(self, place):
        return json.loads(self._ask(place, "--to", "status") or "{}")

    def begin_round(self):
        """Every reader has caught up with its daemon, so they all count from here."""
        self.round_size = 0
        for reader in self.readers:
            status = self._status(reader.place)
            self.before[reader.place.name] = status["delivered"], status["lost"]
            reader.printed = reader.reported = 0

    def note_stop(self, place):
        """The next run counts what it restores as delivered. Only at the start of a round."""
        self.before[place.name] = self._status(place)["store_messages"], 0

    def is_linked(self, place):
        """Also notes the daemon's address, which a shop chooses itself."""
        status = self._status(place)
        if status:
            self.names[status["address"]] = place.name
        return status.get("neighbors", 0) > 0

    def neighbors(self, place):
        """Returns the names of the daemons that this one is linked to."""
        listing = self._ask(place, "--json", "--to", "peers")
        return {name for address, name in self.names.items() if address in listing}

    def witnesses(self, place, progress):
        """Returns those of each new gap of a reader, from its (printed, reported) at that gap."""
        running = [daemon.place.name for daemon in self.peers()]
        if place is self.bare:
            return [gaps.witnesses(None, [], running, False) for _ in progress]
        status, (delivered, lost) = self._status(place), self.before.get(place.name, (0, 0))
        daemon = status.get("delivered", 0) - delivered, status.get("lost", 0) - lost
        half = (int(STORES[place.name][:-1]) << 20) // 2
        behind = [gaps.unread(*daemon, *read) * self.round_size > half for read in progress]
        self.counts["gaps far behind"] += sum(behind)
        neighbors = self.neighbors(place)
        return [gaps.witnesses(place.name, neighbors, running, is_behind) for is_behind in behind]

    def store_of(self, name):
        place = next(place for place in self.places if place.name == name)
        out = self._ask(place, "receive", "--json", f"--wait={int(2000 * self.slow)}ms", check=True)
        return {(line["origin"], line["seq"]) for line in map(json.loads, out.splitlines())
                if "event" not in line}

    def check(self):
        super().check()
        for reader in self.readers:
            reader.check()
        for sender in [s for s in self.senders if not s.process.running()]:
            sender.succeeded()
            self.senders.remove(sender)

    def close(self):
        for client in self.senders + [r.client for r in self.readers if r.client]:
            client.process.kill()
        super().close()
