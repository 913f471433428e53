"""Megabytes of messages between the machines of bad_days_fleet.py."""

import base64
import os

from net import SLOW, wait_until

LINE_BYTES = 1000
SMALL_STORE, THREE_STORES = "8M", 24_000  # in bytes, and in messages
SECONDS = 90


def configure(machines, store_bytes=None):
    """Keeps these messages from the hook, which would start a process for each."""
    for machine in machines:
        machine.configure({"hooks.message_topic": "other"})
        if store_bytes:
            machine.configure({"gossip.store_bytes": store_bytes})


def limit_line(machine, rate):
    machine.hosts.limit_line(machine.number, rate, rate, queue=60_000)


class BulkMessages:
    """So many random messages, and a reader of them on each machine."""

    def __init__(self, machines, count, topic="bulk"):
        self.count, self.size, self.sender = count, count * LINE_BYTES, None
        self.lines = [base64.b64encode(os.urandom(LINE_BYTES))[:LINE_BYTES - 1]
                      for _ in range(count)]
        self.topic = f"--topic={topic}"
        self.readers = {machine: machine.command("receive", self.topic) for machine in machines}
        for machine in machines:
            machine.wait_clients(1)

    def send(self, machine):
        """Starts to publish them as fast as the daemon allows."""
        path = machine.directory / "bulk"
        path.write_bytes(b"\n".join(self.lines) + b"\n")
        with path.open("rb") as lines:
            self.sender = machine.start(
                [machine.program, "send", self.topic, f"--wait={SECONDS * SLOW:g}"], "send",
                stdin=lines, expect=None)

    def wait_sent(self):
        assert self.sender.wait(SECONDS) == 0, self.sender.err()

    def stop(self):
        for process in self.sender, *self.readers.values():
            if process.running():
                process.ends()

    def received(self, machine):
        return self.readers[machine].out_path.stat().st_size // LINE_BYTES

    def wait_whole(self, machines):
        """Waits until these machines have printed each message once. Fails at the first gap."""
        def have_all():
            for machine in machines:
                said = self.readers[machine].err()
                assert " lost" not in said, f"{machine.name}: {said}"
            return all(self.received(machine) >= self.count for machine in machines)
        wait_until(have_all, SECONDS, f"{[m.name for m in machines]} have all messages")
        for machine in machines:
            is_whole = sorted(self.readers[machine].lines()) == sorted(self.lines)
            assert is_whole, f"{machine.name} has printed other messages than were sent"
