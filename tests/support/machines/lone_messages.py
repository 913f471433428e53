"""Two machines on which a deferred message can be caught before its commit."""

import json
import signal
import sys
from pathlib import Path
from subprocess import PIPE

from journal_host import pair
from local_host import KEY, LONG_WAIT
from net import BIN, SLOW, wait_until

EARLIER = ["flushed", "not flushed"]


def start_program(host, name, *arguments, library=BIN / "lib", **how):
    """Starts a program of this directory. It has no key, so it stays a client."""
    program = Path(__file__).parents[1] / f"programs/{name}.py"
    return host.start([sys.executable, str(program), *arguments],
                      name, has_key=False, env={"PYTHONPATH": str(library)}, **how)


class LonePublisher:
    """See lone_publisher.py."""

    def __init__(self, host, **how):
        self.process = start_program(host, "lone_publisher", stdin=PIPE, **how)
        self.commands = 0

    def begin(self, *command):
        self.commands += 1
        self.process.say(json.dumps(command) + "\n")

    def call(self, *command):
        self.begin(*command)
        wait_until(lambda: len(self.process.lines()) == self.commands, 60, command[0])
        return json.loads(self.process.lines()[-1])

    def send(self, data, **options):
        self.call("send", (data.encode() if isinstance(data, str) else data).hex(), options)

    def flush(self, seconds=30 * SLOW):
        """Returns "ok", or the name of the errno."""
        return self.call("flush", seconds)


class LoneReader:
    def __init__(self, host, *options):
        self.process = host.pipeline("--receive", "--json", "--wait", str(LONG_WAIT), *options,
                                     has_key=False)

    def events(self):
        return [json.loads(line) for line in self.process.lines()]

    def texts(self):
        return [event.get("data", event) for event in self.events()]

    def wait_count(self, count):
        wait_until(lambda: len(self.process.lines()) >= count, what=f"{count} events")
        return self.events()[count - 1]


class Scene:
    """`host` has a publisher whose next message will be deferred, and the reader `near`.
    Its neighbor `other` has the reader `far`."""

    def __init__(self, net, slow_clock=None, **options):
        net.set_key(KEY)
        # Without syncs, the deferred message causes the first write that stalls.
        self.host, self.other, _ = pair(net, faulty_disk=True, store__sync="1h", **options)
        if slow_clock:
            self.host.env = slow_clock.env
            self.host.restart()
            self.host.wait_status(neighbors=1)
        # A restored message can reach the neighbor after newer ones.
        self.near, self.far = LoneReader(self.host), LoneReader(self.other, "--ordered")
        self.publisher = LonePublisher(self.host)
        self.publisher.send(EARLIER[0])
        assert self.publisher.flush() == "ok"
        self.publisher.send(EARLIER[1])
        for reader in self.near, self.far:
            reader.wait_count(len(EARLIER))
        self.host.wait_status(unacknowledged=0)

    def defer(self, data="lone", **options):
        """Returns the message as `near` got it."""
        self.publisher.process.wait_idle()
        self.publisher.send(data, **options)
        return self.near.wait_count(len(EARLIER) + 1)

    def crash(self, reaches_neighbor, data="lone", **options):
        """Kills the daemon between the sending of a message and its commit, and returns the
        message. Afterwards a neighbor that has it is frozen, and one that lacks it is dead."""
        if not reaches_neighbor:
            self.other.process.send_signal(signal.SIGSTOP)
        with self.host.disk("stall"):
            message = self.defer(data, **options)
            if reaches_neighbor:
                self.far.wait_count(len(EARLIER) + 1)
            self.host.process.kill()
        if reaches_neighbor:
            self.other.process.send_signal(signal.SIGSTOP)
        else:
            self.other.process.kill()
        return message

    def revive_neighbor(self):
        if self.other.process.running():
            self.other.process.send_signal(signal.SIGCONT)
        else:
            self.other.up()

    def finish(self):
        """Returns what `near` and `far` got between EARLIER and a last message. A repeated
        message would come before that one."""
        self.publisher.send("last")
        assert self.publisher.flush() == "ok"
        wait_until(lambda: "last" in self.near.texts() and "last" in self.far.texts(),
                   what="the last message")
        texts = self.near.texts(), self.far.texts()
        assert all(got[:len(EARLIER)] + got[-1:] == [*EARLIER, "last"] for got in texts), texts
        return [got[len(EARLIER):-1] for got in texts]
