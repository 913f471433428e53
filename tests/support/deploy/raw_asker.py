"""Writes the questions of `deploy run` by hand, as any member can, from docs/formats.md."""

import base64
import hashlib
import os
import subprocess

from net import wait_until
from noise import BASE, Half, x25519


def encode(data):
    return base64.b64encode(data).decode()


class Ticket:
    """What the asker derives from an agent's grant."""

    def __init__(self, secret, grant):
        keys = x25519(secret, BASE) + base64.b64decode(grant.split()[0])[:32]
        both = hashlib.blake2b(x25519(secret, keys[32:]) + keys).digest()
        exchange = b"seedpeer-ticket 1".ljust(32, b"\0") + keys + b"a".ljust(64, b"\0")
        self.number = hashlib.blake2b(exchange, digest_size=16).hexdigest()
        self.to_asker, self.to_agent = (
            hashlib.blake2b(exchange, key=key, digest_size=32).digest()
            for key in (both[:32], both[32:]))


class RawAsker:
    """Asks the machine `a`, which is the fleet's first."""

    def __init__(self, fleet):
        self.fleet, self.count, self.tickets = fleet, 0, {}

    def ask(self, text):
        """Returns the result and the body of the answer. Each question has a new lane."""
        self.count += 1
        lane, host = f"member.other{self.count}", self.fleet.first
        done = host.run("--put", f"seedpeer.deploy.question.{lane}", "--file", "-",
                        input=text.encode())
        assert done.returncode == 0
        answer = wait_until(lambda: host.stored("answer").get(f"{lane}.a"), 30, "it answers")
        head, _, body = answer.partition(" ")[2].partition("\n")
        if body.startswith("sealed "):
            assert head == "unknown 0 0"
            key = self.tickets[text.splitlines()[1].split()[1]].to_asker
            plain = Half(key).open(text.encode(), base64.b64decode(body.split()[1]))
            head, _, body = plain.decode().partition("\n")
        return head.split()[0], body

    def ticket(self):
        secret = os.urandom(32)
        _, grant = self.ask(f"seedpeer-question 1 ticket 1 0\na\n\n{encode(x25519(secret, BASE))}")
        ticket = Ticket(secret, grant)
        self.tickets[ticket.number] = ticket
        return ticket

    def sign(self, text, space="seedpeer-run", key=None):
        return text + subprocess.check_output(
            ["ssh-keygen", "-q", "-Ysign", "-n", space, "-f", key or self.fleet.key], input=text,
            text=True)

    def signed(self, script=None, life_ms=600000, **how):
        """Returns a command for a new ticket. By default it notes "ran"."""
        ticket, key = self.ticket(), os.urandom(32)
        script = script or f"{self.fleet.note('ran')}\n"
        box = encode(Half(ticket.to_agent).seal(b"", key))
        return self.sign(f"seedpeer-question 1 run 2 999\na {ticket.number} {life_ms} {box}\n\n"
                         f"{encode(Half(key).seal(b'', script.encode()))}\n", **how)
