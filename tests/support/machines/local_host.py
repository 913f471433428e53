"""One machine: a daemon and other programs that share a configuration file."""

import contextlib
import json
import os
import socket
import sys
from pathlib import Path
from subprocess import PIPE

from late import held
from net import BIN, DEADLINE, PEER, SLOW, wait_until

LIBRARY_CHAT = str(Path(__file__).parents[1] / "programs/library_chat.py")
KEY, OTHER_KEY = "c" * 43 + "=", "g" * 43 + "="
LONG_WAIT = 100 * SLOW
# A second setpriv in the same command needs setpcap, which overrides no file mode.
OBEY_FILE_MODES = ["setpriv", "--bounding-set=-all,+setpcap"] if os.geteuid() == 0 else []


def as_environment(settings):
    """Unlike --set, a variable does not by itself make a pipeline a member."""
    return {f"SEEDPEER_{key.replace('.', '_').upper()}": str(value)
            for key, value in (settings or {}).items()}


def connect(path):
    """Returns a connection to a Unix socket, however long its path is."""
    with contextlib.ExitStack() as stack:
        directory = os.open(path.parent, os.O_PATH)
        stack.callback(os.close, directory)
        sock = stack.enter_context(socket.socket(socket.AF_UNIX))
        sock.settimeout(DEADLINE * SLOW)
        sock.connect(f"/proc/self/fd/{directory}/{path.name}")
        return sock.dup()


def listens(path):
    """A killed daemon leaves its sockets behind."""
    with contextlib.suppress(OSError), connect(path):
        return True
    return False


def ask_status(path):
    """The status at a control socket; empty without an answer. This is polled often, and costs a
    fraction of `peer --to`."""
    with contextlib.suppress(OSError, ValueError), connect(path) as sock:
        sock.sendall(b'{"command":"status","json":true}\n')
        _head, body = b"".join(iter(lambda: sock.recv(1 << 16), b"")).splitlines()
        return json.loads(body)
    return {}


class LocalHost:
    peer_program = PEER

    def __init__(self, net, listen, name="host", prefix=()):
        """prefix: the command that enters the host's network namespace."""
        self.net, self.listen = net, listen
        self.port = int(listen.rpartition(":")[2])
        self.directory = net.directory / name
        self.directory.mkdir()
        self.prefix = [*prefix, "env", "-C", name]
        self.socket = self.directory / "run" / f"local-{self.port}.sock"
        self.settings = {}
        self.configure({**net.common, "peer.listen": listen, "control.directory": "run"})

    def configure(self, settings):
        self.settings.update(settings)
        self.write_config("config.ini", self.settings)

    def install(self, released=None):
        """Commands and the next daemon are now those of that release, or of this version."""
        self.peer_program = str(released / "bin/peer") if released else PEER
        return self

    def write_config(self, name, settings):
        entries = ["[{}]\n{} = {}\n".format(*key.split("."), value)
                   for key, value in sorted(settings.items())]
        (self.directory / name).write_text(self.net.config.read_text() + "".join(entries))

    def key_file(self, name, *keys, mode=0o600):
        """Returns the setting that names the new file."""
        path = self.directory / name
        if not path.exists():
            path.write_text("".join(f"{key}\n" for key in keys))
            path.chmod(mode)
        return {"security.key_file": str(path)}

    def start(self, argv, name, settings=None, has_key=True, env=None, **how):
        env = {**as_environment(settings), **(env or {})}
        if not has_key:
            env.update(as_environment(self.key_file("unreadable", KEY, mode=0)))
            argv = OBEY_FILE_MODES + argv
        return self.net.start(self.prefix + argv, name, env=env, **how)

    def daemon(self, *options, wait=True, program=None, **how):
        argv = [program or self.peer_program, "--log-dir", "logs", *options]
        daemon = self.start(argv, "daemon", **how)
        daemon.address = self.listen
        daemon.log_path = self.directory / "logs" / "clients" / f"output_{self.port}.log"
        if wait:
            wait_until(lambda: self.status() and listens(self.socket), what="the daemon answers")
        return daemon

    def pipeline(self, *options, **how):
        return self.start([self.peer_program, *options], "pipeline", stdin=PIPE, **how)

    def chat(self, kind, wait=LONG_WAIT, **how):
        """A "pipeline" or "library" program that publishes its stdin and prints all else."""
        if kind == "pipeline":
            return self.pipeline("--send", "--receive", "--wait", str(wait), **how)
        return self.start([sys.executable, LIBRARY_CHAT, str(wait)], kind, stdin=PIPE,
                          env={"PYTHONPATH": str(BIN / "lib")}, **how)

    def ask(self, *options):
        """The JSON objects that `peer` prints with these options; none if it fails."""
        done = self.net.run(*self.prefix, self.peer_program, "--json", *options)
        return [] if done.returncode else list(map(json.loads, done.stdout.splitlines()))

    def status(self):
        """The daemon's status; empty while it does not answer."""
        run = self.directory / self.settings["control.directory"]
        return ask_status(run / f"peer-{self.port}.sock")

    def held(self, point):
        """`with host.held(point) as reached:` holds the daemon there; see late.held()."""
        return held(self.directory, point)

    def wait_clients(self, count):
        wait_until(lambda: self.status().get("clients") == count, what=f"{count} clients")
