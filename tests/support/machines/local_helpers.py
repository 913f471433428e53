"""Helpers for the tests of a local daemon and its clients."""

import json
import signal

import client
from local_host import connect
from net import PEER, wait_until


def send(net, *options, **how):
    done = net.run(PEER, "--send", *options, **how)
    assert (done.returncode, done.stderr) == (0, b"")


def port_of(peer):
    return client.split_address(peer.address)[1]


def status(net, daemon):
    return json.loads(net.run(PEER, "--to", daemon.address, "status").stdout)


def wait_clients(net, daemon, n):
    wait_until(lambda: status(net, daemon)["clients"] == n, what=f"{n} clients")


def pause(process):
    process.send_signal(signal.SIGSTOP)


def text(lines):
    return b"".join(line + b"\n" for line in lines)


class Raw:
    """A client that writes the frames itself."""

    def __init__(self, net, daemon, run="bin/run", **follow):
        self.sock = connect(net.directory / run / f"local-{port_of(daemon)}.sock")
        self.file = self.sock.makefile("rb")
        if follow:
            self.say({"type": "Follow", "seeds": net.seeds[0], **follow})
            self.verdict = self.hear()["verdict"]

    def say(self, fields, flags=0):
        self.sock.sendall(client.frame(fields, flags))

    def hear(self):
        """The next frame, or None at the end."""
        try:
            head = self.file.read(client.HEAD_BYTES)
        except ConnectionResetError:
            return None
        return json.loads(self.file.read(int.from_bytes(head[4:], "big"))) if head else None

    def close(self):
        self.file.close()
        self.sock.close()
