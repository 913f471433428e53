"""Helpers for the tests of `connect`. A test plays the service itself."""

import socket
from subprocess import PIPE

from net import DEADLINE, SLOW, wait_until


class ListedService:
    def __init__(self, listener=None):
        self.listener = listener or socket.create_server(("127.0.0.1", 0))
        self.listener.settimeout(DEADLINE * SLOW)
        place = self.listener.getsockname()
        self.entry = f"connect:{place if isinstance(place, str) else f'127.0.0.1:{place[1]}'}"
        self.accepted = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for sock in self.listener, *self.accepted:
            sock.close()

    def accept(self):
        self.accepted.append(self.listener.accept()[0])
        self.accepted[-1].settimeout(DEADLINE * SLOW)
        return self.accepted[-1]

    def was_called(self):
        self.listener.settimeout(0)
        try:
            return bool(self.accept())
        except BlockingIOError:
            return False
        finally:
            self.listener.settimeout(DEADLINE * SLOW)


def words(name="tty", machine="shop"):
    return ["connect", name, "--machine", machine, f"--wait={30 * SLOW}"]


def start_stream(host, machine="shop", stdin=PIPE, name="tty", **how):
    return host.start([host.peer_program, *words(name, machine)], "connect", stdin=stdin,
                      expect=None, **how)


def open_stream(host, service, **how):
    """Returns the command and the service's socket, once a byte has gone each way."""
    command = start_stream(host, **how)
    sock = service.accept()
    command.say(b"?")
    assert sock.recv(1) == b"?"
    sock.sendall(b"!")
    wait_until(lambda: command.out() == b"!")
    return command, sock


def read_all(sock):
    return b"".join(iter(lambda: sock.recv(1 << 16), b""))


def end_stream(command, sock):
    command.popen.stdin.close()
    assert read_all(sock) == b""
    sock.close()
    assert command.wait() == 0, command.err()


def refusal_of(done):
    assert (done.returncode, done.stdout) == (1, b""), done.stderr
    return done.stderr.decode()
