"""Local daemons before 0.7.0 and local clients before 0.3.0 are refused, with the remedy."""

import contextlib
import errno
import json
import socketserver
import threading

import client
import pytest
from journal_host import JournalHost, single
from local_helpers import Raw
from net import wait_until
from value_host import short_path

TOO_OLD = "the local daemon is older than this program; upgrade and restart it"


@contextlib.contextmanager
def old_daemon(machine, verdict="accepted"):
    """Serves a local socket that greets like 0.6.0. Yields the types of the frames it gets."""
    class Greet(socketserver.StreamRequestHandler):
        def handle(self):
            with contextlib.suppress(ConnectionError):
                while head := self.rfile.read(client.HEAD_BYTES):
                    got = json.loads(self.rfile.read(int.from_bytes(head[4:], "big")))
                    heard.add(got["type"])
                    self.request.sendall(client.frame({
                        "type": "Peer Reply", "verdict": verdict, "address": "127.0.0.1:1",
                        "incarnation": 1, "neighbors": 1, "keys": "", "ttl": True, "repeats": True,
                        "files": True, "values": got.get("values", False)}))

    heard, path = set(), machine.socket.with_name("local-1.sock")
    path.parent.mkdir(mode=0o700, exist_ok=True)
    with short_path(path) as short, socketserver.ThreadingUnixStreamServer(short, Greet) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield heard
        finally:
            server.shutdown()


@pytest.fixture
def machine(net):
    """A machine without a daemon, whose programs could join the network."""
    net.start_seeds(1)
    return JournalHost(net)


@pytest.mark.parametrize("status, command", [
    (1, "send text"), (1, "receive"), (69, "put key text"), (69, "get key"),
    (69, "upload - name"), (69, "download name -"), (1, "post name text --machine office")])
def test_a_command_is_refused_without_waiting(machine, status, command):
    with old_daemon(machine) as heard:
        done = machine.run(*command.split(), "--wait", "3600")
    assert done.returncode == status and TOO_OLD in done.stderr.decode()
    assert heard == {"Follow"}


def test_doctor_says_why_the_commands_fail(machine):
    with old_daemon(machine):
        done = machine.run("doctor")
    assert done.returncode == 10 and f"wrong  daemon: {TOO_OLD}\n" in done.stdout.decode()


def test_the_library_does_not_start(machine, seedpeer, monkeypatch):
    monkeypatch.chdir(machine.directory)
    with old_daemon(machine) as heard, pytest.raises(OSError, match=TOO_OLD) as raised:
        seedpeer.Peer({"wait": 3600})
    assert raised.value.errno == errno.ENOTSUP
    assert heard == {"Follow"}


def test_an_old_daemon_of_another_network_is_no_obstacle(net, machine):
    far = net.peer("--receive", wait=True)
    with old_daemon(machine, "busy") as heard:
        machine.send(["text"])
    assert heard == {"Follow"}
    wait_until(lambda: far.lines() == [b"text"])


@pytest.mark.usefixtures("seedpeer")
def test_a_running_program_keeps_its_message_until_the_upgrade(machine):
    machine.up()
    with old_daemon(machine) as heard:
        program = machine.chat("library", wait=1)
        machine.wait_clients(1)
        machine.down()
        wait_until(lambda: TOO_OLD in program.err())  # a member would report no cut
        program.say(b"kept\n")
        machine.up().wait_status(store_messages=1)
    assert heard == {"Follow"}
    assert machine.texts() == ["kept"]


def test_only_a_reader_without_an_age_is_refused(net):
    machine = single(net)
    for follow, verdict in (({"receive": True}, "busy"), ({"receive": True, "age": 0}, "accepted"),
                            ({"max_data": 9}, "accepted")):
        with contextlib.closing(Raw(net, machine.process, "host/run", **follow)) as raw:
            assert raw.verdict == verdict
            assert verdict == "accepted" or raw.hear() is None
    machine.process.wait_log("client: it is older than 0.3.0; upgrade its program or library")
    assert machine.status()["rejected"]["version"] == 1
