"""A machine for --init and --join, without services."""

import hashlib

from net import PEER, free_port

HOST = "127.0.0.1"


def address():
    return f"{HOST}:{free_port(HOST)}"


def version_1(*lines):
    """A join file as 0.3.0 writes it. Every later release must accept this."""
    text = "".join(f"{line}\n" for line in ("seedpeer-join 1", *lines)).encode()
    return text + f"check {hashlib.blake2b(text, digest_size=16).hexdigest()}\n".encode()


class NewMachine:
    def __init__(self, net, name):
        self.net, self.home = net, net.directory / name
        self.config, self.key, self.join = (self.home / f for f in ("config.ini", "key", "join"))

    def run(self, *options, env=None, **how):
        return self.net.run(PEER, "-c", self.config, "-l", address(), *options,
                            env={"XDG_STATE_HOME": str(self.home), **(env or {})}, **how)

    def set_up(self, *options, **how):
        done = self.run(*options, **how)
        assert done.returncode == 0, done.stderr
        return done.stdout.decode()

    def files(self):
        return {path: path.read_bytes() for path in self.home.glob("*")}

    def refuses(self, cause, *options, status=78, **how):
        before = self.files()
        done = self.run(*options, **how)
        assert done.returncode == status and cause in done.stderr.decode(), done.stderr
        assert self.files() == before
