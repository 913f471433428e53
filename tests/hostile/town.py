"""A seed and a peer under attack, and the honest whom they must serve meanwhile.

    town = Town(net, seed__handshake="1s")     settings of both daemons
    town.endure(attack)     runs attack() while the honest speak and ask; they miss nothing
    Neighbor(address)       an accepted link that may say anything
    nowhere()               another address at which nobody listens

Everything that a test names to a daemon is on loopback and belongs to the test: should a
daemon dial what it must not, it reaches nobody else."""

import contextlib
import itertools
import re
import socket
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

from net import SLOW, wait_until

import client
from client import frame, message

PATIENCE = 60 * SLOW  # for what comes at once unless a daemon is held up
MIB = 1 << 20

# Never listens: whoever dials this port, on any address of this host, is refused.
closed_port = socket.socket()
closed_port.bind(("", 0))
numbers = itertools.count(1)


def nowhere():
    n = next(numbers)
    return f"127.{1 + (n >> 16)}.{n >> 8 & 255}.{n & 255}:{closed_port.getsockname()[1]}"


def said_by(who, seq, data, flags=0, **more):
    """A Message as a frame; `who` has an address and an incarnation."""
    return frame(message("Message", origin=who["address"], incarnation=who["incarnation"],
                         seq=seq, time=1, data=data, **more), flags)


class Neighbor(client.Conn):
    """Asks a peer for a link and gets it. Unless it is deaf, a thread reads what comes
    and counts frames by type. What is said by whom it follows it keeps, and asks for that where
    it is only announced, as it is to a link that fell behind."""

    def __init__(self, address, deaf=False, follows=None):
        super().__init__(address, timeout=PATIENCE)
        self.who = {"address": nowhere(), "incarnation": 1}
        self.changed = threading.Condition()
        self.follows = follows and [*follows.values()]
        self.heard, self.said, self.nonce, self.over = Counter(), set(), None, False
        reply = self.ask("Peer Request", neighbors=4, **self.who, **client.LINK_OFFERS)
        assert reply["verdict"] == "accepted", reply
        if deaf:
            self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        else:
            threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self):
        with contextlib.suppress(OSError, client.Ended):
            while True:
                self._note(self.recv(3600))
        with self.changed:
            self.over = True
            self.changed.notify_all()

    def _note(self, got):
        if got.type == "Have" and self.follows:
            self.send("getData", ranges=[r for r in got["ranges"] if r[:2] == self.follows])
        with self.changed:
            self.heard[got.type] += 1
            if got.type == "Liveliness Reply":
                self.nonce = got["nonce"]
            elif got.type == "Message" and [got["origin"], got["incarnation"]] == self.follows:
                self.said.add(got["data"])
            self.changed.notify_all()

    def wait(self, condition, what):
        with self.changed:
            self.changed.wait_for(lambda: condition() or self.over, PATIENCE)
            assert condition(), f"{what}: {'the link was ended' if self.over else 'it is not so'}"

    def ping(self, what="an answer"):
        """Returns when all that was sent has been handled."""
        nonce = next(numbers)
        self.send("Liveliness", nonce=nonce)
        self.wait(lambda: self.nonce == nonce, what)


def newcomer(daemon):
    """Whoever says at once what he came for is answered. Where all places are taken he has
    20 ms to say it, and may have to come again."""
    def answered():
        with contextlib.suppress(OSError, client.Ended):
            return client.request(daemon.address, "Liveliness", PATIENCE, nonce=5)["nonce"] == 5
    wait_until(answered, what=f"{daemon.name} answers a newcomer")


def peak(daemon):
    """The most memory that a process has occupied, in bytes."""
    status = Path(f"/proc/{daemon.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s*(\d+)", status).group(1)) * 1024


# Nobody loses a link since a machine is busy: a neighbor may be silent, or slow, for an hour.
# Nor is a registration refused because the test answers the dial-back late.
PATIENT = {"liveness__interval": "1h", "liveness__busy_interval": "1h", "liveness__timeout": "2h",
           "gossip__slow": "1h", "seed__dial_back": "1m"}


class Town:
    def __init__(self, net, **settings):
        self.net = net
        self.seed, = net.start_seeds(1, **{**PATIENT, **settings})
        self.victim = net.peer(wait=True)
        self.daemons = self.seed, self.victim
        self.mouth = Neighbor(self.victim.address)
        self.ear = Neighbor(self.victim.address, follows=self.mouth.who)
        self.ear.send("Graft", runs=[], all=True)
        self.ear.ping()
        wait_until(lambda: self.victim.address in net.listed(0), what="the victim is listed")
        self.said = []
        self.serve()
        self.before = {daemon: peak(daemon) for daemon in self.daemons}

    def serve(self):
        """What one honest neighbor says reaches the other, and both daemons answer newcomers."""
        self.said.append(f"honest {len(self.said)}")
        self.mouth.send_bytes(said_by(self.mouth.who, len(self.said), self.said[-1]))
        self.ear.wait(lambda: self.said[-1] in self.ear.said, f"{self.said[-1]!r} arrives")
        for daemon in self.daemons:
            newcomer(daemon)

    def endure(self, attack, memory=16 * MIB):
        """Serves the honest until the attack is over, and once more. Then the honest
        links are those of before, and no daemon has grown by more than so much memory."""
        with ThreadPoolExecutor(1) as pool:
            running = pool.submit(attack)
            try:
                while not running.done():
                    self.serve()
                    wait([running], 0.02)
            finally:
                running.result()  # its failure names the input, and shows ours as well
        self.serve()
        assert not self.mouth.over and not self.ear.over, "an honest link was ended"
        for daemon in self.daemons if SLOW == 1 else ():  # a sanitizer needs memory of its own
            grown = peak(daemon) - self.before[daemon]
            assert grown <= memory, f"{daemon.name} has grown by {grown / MIB:.1f} MiB"

    def rejected(self, daemon, at_least, *reasons):
        """Waits until so many were turned away for these reasons; returns all counts by reason.
        A daemon may close a connection before it counts it."""
        def enough():
            counted = Counter(daemon.status()["rejected"])
            return sum(counted[reason] for reason in reasons or counted) >= at_least and counted
        return wait_until(enough, what=f"{daemon.name} rejects {at_least}: {reasons or 'in all'}")
