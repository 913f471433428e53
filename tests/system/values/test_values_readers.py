"""[control] readable_keys: every local user may read some values, and do nothing else."""

import base64
import contextlib
import os
import resource
import shutil
import signal
import socket
import stat
import tempfile
from pathlib import Path
from subprocess import PIPE

import client
import pytest
from local_host import KEY
from machine_helpers import AS_NOBODY, machine, needs_root
from net import BIN, PEER, SLOW, holds, wait_until
from procfs import descriptors
from value_host import Session, ValueHost, base64_of, record, short_path, single

READABLE = {"control__readable_keys": "flags.> app.*"}
VALUES = {"flags.dark": "on", "app.version": "42", "db.password": "secret", "app.tls.key": "secret"}
SERVICE, GROUP = 4321, 4322
FOLLOWERS, THREADS = 64, 80


def reader_socket(host):
    return host.socket.with_name(f"read-{host.port}.sock")


class ReaderSession(Session):
    """A connection to the socket for readers."""

    def __init__(self, host, greets=True):
        self.timeout, self.held, self.sock = 40 * SLOW, b"", socket.socket(socket.AF_UNIX)
        with short_path(reader_socket(host)) as path:
            self.sock.connect(path)
        if greets:
            self.greet(seeds=host.net.seeds[0], values=True)

    def greet(self, **fields):
        self.send_bytes(client.frame({"type": "Follow", **fields}))
        self.greeting = self.recv()


def ask(host, wait_ms=30000, **fields):
    with ReaderSession(host) as reader:
        return reader.request(wait_ms=wait_ms, **fields).fields


def keys_in(reply):
    records = base64.b64decode(reply.get("records", ""))
    return [key for key in VALUES if key.encode() in records]


@pytest.fixture
def daemon(net):
    net.set_key(KEY)
    host = single(net, **READABLE)
    host.put(VALUES)
    return host


@pytest.mark.slow
def test_a_reader_needs_a_pattern_for_reserved_keys(net):
    net.set_key(KEY)
    host = single(net, control__readable_keys=">")
    host.put({"seedpeer.deploy.a": "1"})
    assert "records" in ask(host, action="list", keys=">")
    assert "records" not in ask(host, action="list")


# --- The daemon's guard


@pytest.mark.sanitize
def test_the_socket_serves_only_reads_of_matching_keys(daemon):
    assert keys_in(ask(daemon, action="get", keys="flags.dark")) == ["flags.dark"]
    assert ask(daemon, action="get", keys="flags.none")["status"] == "missing"
    refusal = ask(daemon, action="get", keys="db.none")
    assert refusal["status"] == "refused" and "records" not in refusal
    for request in ({"action": "get", "keys": "db.password"}, {"action": "get"},
                    {"action": "get", "keys": "app.tls.key"}, {"action": "machines"},
                    {"action": "put", "keys": "flags.dark", "data": "eA==", "stamps": True},
                    {"action": "delete", "keys": "flags.dark"},
                    {"action": "import", "data": base64_of(record(b"flags.dark"))}):
        assert ask(daemon, **request) == refusal
    for action in "list", "follow":
        assert keys_in(ask(daemon, action=action)) == ["flags.dark", "app.version"]
        assert keys_in(ask(daemon, action=action, keys="*.dark *.password")) == ["flags.dark"]
        assert ask(daemon, action=action, keys="db.>") == ask(daemon, action=action, keys="no.>")
    assert daemon.values() == VALUES


@pytest.mark.sanitize
def test_the_socket_serves_no_messages_and_names_no_keys(daemon):
    seeds = daemon.net.seeds[0]
    with ReaderSession(daemon) as reader, Session(daemon) as session:
        assert reader.greeting["keys"] == "hidden" != session.greeting["keys"]
        assert reader.request(action="get", keys="flags.dark")["status"] == "ok"
        with pytest.raises(client.Ended):
            reader.request(action="get", keys="flags.dark")
    for follow in {"seeds": seeds, "receive": True}, {"seeds": "127.0.0.1:1", "values": True}:
        with ReaderSession(daemon, greets=False) as reader:
            reader.greet(**follow)
            assert reader.greeting["verdict"] == "busy"
            with pytest.raises(client.Ended):
                reader.request(action="get", keys="flags.dark")
    with ReaderSession(daemon, greets=False) as reader, pytest.raises(client.Ended):
        reader.request(action="get", keys="flags.dark")
    with ReaderSession(daemon) as reader, pytest.raises(client.Ended):
        reader.request(action="get", keys="flags.dark", data=base64_of(bytes(40000)))


@pytest.mark.slow
def test_an_incomplete_table_names_no_machine_to_a_reader(net):
    net.start_seeds(1)
    gone = machine(net, "gone", ValueHost).up()
    gone.put({"flags.dark": "on"})
    wait_until(lambda: gone.listen in net.known(), 20)
    gone.down()
    host = ValueHost(net, **READABLE).up()
    wait_until(lambda: b"gone is absent" in host.run("--get", "a", "--wait", "0").stderr, 30)
    reply = ask(host, action="get", keys="flags.dark", wait_ms=0)
    assert reply["status"] == "unknown" and "gone" not in reply["reason"]


@pytest.mark.sanitize
def test_readers_have_places_of_their_own(daemon):
    with contextlib.ExitStack() as stack:
        for _ in range(FOLLOWERS):
            follower = stack.enter_context(ReaderSession(daemon))
            assert follower.request(action="follow", wait_ms=30000)["status"] == "ok"
        assert "at most 64" in ask(daemon, action="follow")["reason"]
        assert ask(daemon, action="get", keys="flags.dark")["status"] == "ok"
        with pytest.raises(client.Ended):
            for _ in range(3 * THREADS):
                stack.enter_context(ReaderSession(daemon))
        with Session(daemon) as session:
            assert session.request(action="follow", wait_ms=30000)["status"] == "ok"
        daemon.put({"db.password": "other", "flags.dark": "off"})
        assert keys_in(follower.recv().fields) == ["flags.dark"]


def test_readers_leave_descriptors_for_other_followers(daemon):
    resource.prlimit(daemon.process.pid, resource.RLIMIT_NOFILE, (200, 200))
    with contextlib.ExitStack() as stack:
        with pytest.raises(client.Ended):
            for _ in range(THREADS):
                stack.enter_context(ReaderSession(daemon)).request(action="follow", wait_ms=30000)
        for _ in range(10):
            session = stack.enter_context(Session(daemon))
            assert session.request(action="follow", wait_ms=30000)["status"] == "ok"


@pytest.mark.slow
def test_a_reader_that_stalls_loses_its_place_unless_it_follows(daemon):
    daemon.put({f"flags.large{i}": "x" * 60000 for i in range(30)})
    with ReaderSession(daemon, greets=False) as mute, ReaderSession(daemon) as dripping, \
            ReaderSession(daemon) as lister, ReaderSession(daemon) as follower:
        lister.request(action="list", wait_ms=30000)
        follower.request(action="follow", wait_ms=30000)
        for byte in client.frame({"type": "Value Request", "keys": "x" * 100})[:int(40 * SLOW)]:
            with contextlib.suppress(client.Ended):
                dripping.send_bytes(bytes([byte]))
            if dripping.ends(0.5):
                break
        else:
            pytest.fail("a slow request keeps its place")
        assert mute.ends(20 * SLOW)
        daemon.wait_status(clients=1)
        while follower.recv().fields.get("more"):
            pass
        daemon.down()


@pytest.mark.slow
def test_the_socket_is_restored_and_that_of_a_killed_daemon_removed(daemon):
    reader_socket(daemon).unlink()
    daemon.process.wait_log("read-.* was removed")
    assert stat.S_IMODE(reader_socket(daemon).stat().st_mode) == 0o666
    assert ask(daemon, action="get", keys="flags.dark")["status"] == "ok"
    daemon.process.kill()
    daemon.socket.unlink()
    daemon.set(control__readable_keys="")
    daemon.up()
    assert not reader_socket(daemon).exists()


# --- Other users, with the directories and modes of the service


class Service(ValueHost):
    """The daemon has a user of its own, which owns the key and a setgid control directory."""

    def __init__(self, net, top):
        self.top = top
        super().__init__(net)
        for name in PEER, net.directory / "key":
            os.chown(shutil.copy(name, top), SERVICE, GROUP)
        for name, mode in ("run", 0o2755), ("state", 0o700):
            (top / name).mkdir()
            os.chown(top / name, SERVICE, GROUP)
            (top / name).chmod(mode)
        self.socket = top / "run" / self.socket.name
        self.settings = {"peer.listen": self.listen, "peer.state_dir": top / "state",
                         "control.directory": top / "run", "security.key_file": top / "key"}
        self.directory, self.prefix = top, ["env", "-C", str(top)]
        self.set(**READABLE)

    def write_config(self, name, settings):
        super().write_config(name, settings)
        (self.directory / name).chmod(0o644)

    def as_user(self, user, group=GROUP):
        return ["setpriv", f"--reuid={user}", f"--regid={group}", "--clear-groups"]

    def up(self, wait=True):
        self.process = self.start([*self.as_user(SERVICE), "sh", "-c", 'umask 027; exec "$@"', "-",
                                   "./peer", "--log-dir", "state"], "daemon")
        self.process.log_path = self.top / "state" / "clients" / f"output_{self.port}.log"
        if wait:
            wait_until(lambda: self.run("--values").returncode == 0, 30, "the daemon answers")
        return self

    def nobody(self, *options, user=AS_NOBODY):
        done = self.net.run(*self.prefix, *user, "./peer", "--wait", str(30 * SLOW), *options)
        self.said = done.stderr.decode()
        return done.returncode, done.stdout.decode()

    def follower(self, wait):
        follower = self.start([*AS_NOBODY, "./peer", "--values", "--follow", "--wait", str(wait)],
                              "follower", expect=None)
        wait_until(follower.lines, 30, "the follower lists")
        return follower


@pytest.fixture
def service(net):
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        os.chmod(name, 0o755)
        net.set_key(KEY)
        net.start_seeds(1)
        host = Service(net, Path(name)).up()
        host.put(VALUES)
        yield host
        if host.process.running():
            host.down()


@needs_root
@pytest.mark.sanitize
def test_commands_of_a_reader(service):
    assert service.nobody("--get", "flags.dark") == (0, "on")
    assert service.nobody("--get", "flags.none") == (1, "")
    for key in "db.password", "db.none":
        assert service.nobody("--get", key) == (69, "") and "readable_keys" in service.said
    assert service.nobody("--values") == (0, "app.version = 42\nflags.dark = on\n")
    for write in ["--put", "flags.dark", "x" * 60000], ["--delete", "flags.dark"]:
        assert service.nobody(*write) == (69, "") and "not written" in service.said
    for command in ["--send", "x"], ["--receive"], ["--to", "status"], ["--members"]:
        assert service.nobody(*command)[0] != 0 and "denied" in service.said
    assert service.nobody("--get", "db.password", user=service.as_user(4711)) == (0, "secret")


@needs_root
def test_prefixes_and_their_hints_reveal_only_readable_keys(service):
    service.put({"pub/a": "1", "public": "secret"})
    service.reload(control__readable_keys="pub/>")
    assert service.nobody("--values", "p>") == (0, "pub/a = 1\n")
    assert service.nobody("--get", "pub/a") == (0, "1")
    assert service.nobody("--get", "public") == (69, "")
    assert service.nobody("--values", "pub/") == (0, "") and "'pub/>'" in service.said
    assert service.nobody("--values", "db", "publ") == (0, "") and "begin" not in service.said


@needs_root
def test_a_pattern_that_is_wholly_unreadable_gets_a_warning(service):
    assert service.nobody("--values", "flags.none.>", "*.none") == (0, "") and service.said == ""
    assert service.nobody("--values", "flags.>", "db.>") == (0, "flags.dark = on\n")
    assert service.said.count("readable_keys") == 1
    follower = service.start([*AS_NOBODY, "sh", "-c", "exec ./peer --values 'db.>' --follow 2>&1"],
                             "follower", expect=None)
    wait_until(lambda: "readable_keys" in str(follower.lines()), 30, "the follower warns")


@needs_root
def test_the_name_of_an_unprivileged_writer_is_unverified(service):
    writer = [*service.as_user(4711), "env", "SUDO_USER=alice"]
    assert service.nobody("--put", "a", "1", user=writer)[0] == 0
    service.process.wait_log("put a user=4711 unverified$")
    assert service.nobody("--to", "put", "b", "1", user=writer)[0] == 0, service.said
    service.process.wait_log("put b user=4711 unverified$")


@needs_root
def test_a_reader_checks_whose_daemon_it_is(service):
    os.chown(service.top / "key", SERVICE + 1, GROUP)
    assert service.nobody("--get", "flags.dark") == (69, "")
    assert "belongs to neither" in service.said


@needs_root
def test_a_reader_refuses_a_daemon_without_a_key(service):
    service.down()
    service.set(security__key_file="")
    service.process = service.start([*service.as_user(SERVICE), "./peer", "--log-dir", "state"],
                                    "daemon")
    wait_until(service.socket.exists)
    service.set(security__key_file=service.top / "key")
    assert service.nobody("--get", "flags.dark") == (69, "")
    assert "without a key" in service.said


@needs_root
def test_a_member_of_the_group_waits_for_a_socket_that_lacks_its_mode(service):
    service.down()
    service.set(control__readable_keys="")
    os.chown(service.top, SERVICE, GROUP)  # for the hold point's file
    with service.held("before the mode of the clients' socket") as reached:
        service.up(wait=False)
        reached()
        assert stat.S_IMODE(service.socket.stat().st_mode) & 0o077 == 0
        member = service.start([*service.as_user(4711), "./peer", "--get", "db.password", "--wait",
                                str(30 * SLOW)], "member")
        holds(member.running, 1)
    assert (member.wait(), member.out()) == (0, b"secret")
    assert service.nobody("--get", "db.password")[0] != 0 and "denied" in service.said


@needs_root
def test_a_user_whom_the_main_socket_denies_for_a_moment_gets_no_partial_list(service):
    service.socket.chmod(0o600)
    service.process.send_signal(signal.SIGSTOP)
    lister = service.start([*service.as_user(4711), "./peer", "--values", "--wait", str(30 * SLOW)],
                           "lister")
    wait_until(lambda: Path("/proc/net/unix").read_text().count(f"{reader_socket(service)}\n") > 1,
               30, "it connects as a reader")
    service.socket.chmod(0o660)
    service.process.send_signal(signal.SIGCONT)
    assert lister.wait(30) == 0 and len(lister.lines()) == len(VALUES)


@needs_root
@pytest.mark.sanitize
def test_a_follower_sees_reloads_and_outlasts_restarts(service):
    follower = service.follower(30 * SLOW)
    expected = [b"app.version = 42", b"flags.dark = on"]

    def expect(line):
        expected.append(line)
        wait_until(lambda: line in follower.lines(), 30)
        assert follower.lines() == expected
    service.reload(control__readable_keys="flags.> db.>")
    expect(b"db.password = secret")
    service.put({"app.version": "43"})
    service.put({"flags.dark": "off"})
    expect(b"flags.dark = off")
    for i, end in enumerate([service.down, lambda: service.process.kill()]):
        end()
        service.up().put({"flags.dark": str(i)})
        expect(b"flags.dark = %d" % i)
    follower.kill()


@needs_root
@pytest.mark.sanitize
@pytest.mark.slow
def test_a_reload_removes_and_sets_the_patterns(service):
    follower = service.follower(5 * SLOW)
    service.reload(control__readable_keys="")
    assert follower.wait(30) == 69 and "permission denied" in follower.err()
    assert not reader_socket(service).exists()
    assert service.nobody("--get", "flags.dark") == (69, "") and "denied" in service.said
    service.reload(control__readable_keys="db.password")
    wait_until(lambda: service.nobody("--values") == (0, "db.password = secret\n"), 30)


LIBRARY = """
import seedpeer
def denied(call, *arguments):
    try:
        call(*arguments)
    except PermissionError as error:
        return str(error)
assert "receive = no" in denied(seedpeer.Peer)
print("starting", flush=True)
input()
with seedpeer.Peer({"receive": False, "wait": 100}) as peer:
    assert (peer.get("flags.dark"), peer.get("flags.none")) == (b"on", None)
    assert [value.key for value in peer.values()] == ["app.version", "flags.dark"]
    assert denied(peer.get, "db.password") and denied(peer.put, "flags.dark", "off")
    assert denied(peer.send, "x") and denied(peer.ask, "status")
    peer.follow("flags.>")
    print(peer.receive(100).data.decode(), flush=True)
    print(peer.receive(100).data.decode(), peer.get("flags.dark").decode())
"""


@needs_root
@pytest.mark.slow
@pytest.mark.usefixtures("seedpeer")
def test_the_library_of_a_reader_waits_for_a_killed_daemon(service):
    for name in "libseedpeer.so.0", "seedpeer.py":
        os.chmod(shutil.copy(BIN / "lib" / name, service.top), 0o755)
    program = service.start([*AS_NOBODY, "/usr/bin/python3", "-Bc", LIBRARY], "program",
                            stdin=PIPE, env={"PYTHONPATH": str(service.top)})
    wait_until(program.lines, 30)
    service.process.kill()
    program.say("\n")
    wait_until(lambda: not program.running() or any(
        "eventfd" in target for target in descriptors(program.pid).values()))
    service.up()
    wait_until(lambda: not program.running() or b"on" in program.lines(), 30)
    service.put({"flags.dark": "off"})
    assert (program.wait(30), program.err()) == (0, "")
    assert program.lines() == [b"starting", b"on", b"off off"]


def test_the_greeting_suits_later_and_earlier_libraries(net):
    host = single(net, **READABLE)
    with ReaderSession(host, greets=False) as later, ReaderSession(host) as earlier:
        later.greet(seeds=net.seeds[0], values=True, release=990102)
        assert later.greeting.fields.get("release", 0) >= 1800
        assert earlier.greeting["files"] and earlier.greeting["versions"]
