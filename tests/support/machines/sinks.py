"""The recipes for posts, and private servers for them to write to."""

import contextlib
import http.server
import os
import signal
import subprocess
import tempfile
import threading
from pathlib import Path

import pytest
from machine_helpers import AS_NOBODY, NOBODY
from net import wait_until

RECIPES = Path(__file__).parents[3] / "packaging/posts"


def rejected(host):
    """Returns how many posts the host has set aside."""
    return sum(queue["waiting"] for queue in host.ask("to", "posts") if queue.get("rejected"))


def retry_rejected(host, collector="office"):
    done = host.run("to", "posts", "move", "readings", "@rejected", "readings", collector)
    assert done.returncode == 0, done.stderr


class Postgres:
    """It listens only on a socket in its folder. The role `guarded` needs its password."""

    def __init__(self, folder):
        found = sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"))
        if not found:
            pytest.skip("needs Debian's postgresql")
        self.folder, self.bin, self.user = folder, found[-1].parent, []
        self.uri = f"postgresql:///postgres?host={folder}&port=5432&user=postgres"
        if os.geteuid() == 0:  # which PostgreSQL refuses
            os.chown(folder, NOBODY, -1)
            self.user = AS_NOBODY
        subprocess.run([*self.user, self.bin / "initdb", "-NUpostgres", "-Atrust", "-EUTF8",
                        "--locale=C", folder], cwd=folder, check=True, stdout=subprocess.DEVNULL)
        os.chmod(folder, 0o750)  # daemons of the tests obey file modes, even as root
        Path(folder, "pg_hba.conf").write_text("local all guarded password\nlocal all all trust\n")

    def start(self):
        self.server = subprocess.Popen(
            [*self.user, self.bin / "postgres", "-D.", "-h", "", "-k", self.folder, "-p5432",
             "--log_min_messages=panic"], cwd=self.folder)
        ready = [self.bin / "pg_isready", "-qd", self.uri]
        wait_until(lambda: subprocess.call(ready) == 0, 60, "PostgreSQL answers")

    def crash(self):
        """All its processes exit at once, and the next start recovers from the log."""
        self.server.send_signal(signal.SIGQUIT)
        self.server.wait()

    def sql(self, text):
        return subprocess.check_output([self.bin / "psql", "-XqAt", self.uri, "-c", text],
                                       text=True).removesuffix("\n")


@contextlib.contextmanager
def postgres():
    """In /tmp, since a socket's path must be short, and open to the server's user."""
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        database = Postgres(folder)
        try:
            database.start()
            yield database
        finally:
            database.crash()


class Recorder(http.server.BaseHTTPRequestHandler):
    """Answers a body that ends with !N with the status N, and for 000 not at all."""
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        end = body.rstrip(b'"}\n')[-4:]
        status = int(end[1:]) if end.startswith(b"!") else 201
        self.server.requests.append((self.client_address, self.path, dict(self.headers), body))
        self.close_connection |= status == 0
        if status != 0:
            self.wfile.write(b"HTTP/1.1 %d X\r\nLocation: /\r\nContent-Length: 6\r\n\r\nreason"
                             % status)


@contextlib.contextmanager
def serving(server):
    server.requests = []
    threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
    with server:
        try:
            yield server
        finally:
            server.shutdown()


def web_server(tls=None):
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Recorder)
    server.url = f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}"
    if tls:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
    return serving(server)
