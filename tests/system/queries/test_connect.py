"""`connect` joins stdin and stdout to a service that another machine lists."""

import fcntl
import json
import os
import pty
import random
import re
import select
import signal
import socket
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from subprocess import PIPE

import client
import noise
import procfs
import pytest
import relayed
from holders import identity_of, start_listed, start_seeds, wait_heard
from keyless_user import user_without_the_key
from local_host import connect
from machine_helpers import gather, machine, switch_off, verdicts
from net import wait_until
from services import (ListedService, end_stream, open_stream, read_all, refusal_of, start_stream,
                      words)
from shifted_clock import ShiftedClock

# Several windows of 1 MiB.
BULK = random.Random(1).randbytes(3 << 20)


@pytest.fixture
def service():
    with ListedService() as listening:
        yield listening


def start_pair(net, service, **shop):
    start_seeds(net)
    return gather(net, machine(net, "office"),
                  machine(net, "shop", queries__tty=service.entry, **shop))


def ask_for_stream(caller, chunks=b""):
    """Plays a daemon without an identity, and returns the verdict."""
    caller.send_bytes(client.frame({"type": "Liveliness", "nonce": 1, "queries": True}))
    assert caller.recv().type == "Liveliness Reply"
    query = {"type": "Query", "name": "-", "within_ms": 60000, "connect": "tty"}
    caller.send_bytes(client.frame(query) + chunks)
    return caller.recv()["verdict"]


@pytest.mark.sanitize
def test_each_direction_ends_by_itself_and_both_ends_keep_count(net, service):
    office, shop = start_pair(net, service)
    (net.directory / "bulk").write_bytes(BULK)
    with open(net.directory / "bulk", "rb") as bulk:
        command = start_stream(office, stdin=bulk)
    with service.accept() as sock:
        assert read_all(sock) == BULK
        shop.wait_status(streams=1, streams_ended=0)
        sock.sendall(BULK[1:])
    assert (command.wait(), command.err()) == (0, "") and command.out() == BULK[1:]
    office.process.wait_log(rf"tty at shop for \S+; {len(BULK) - 1} bytes in, {len(BULK)} out, "
                            r"\d+ s; ended")
    shop.process.wait_log(rf"tty: .*machine office unverified; {len(BULK)} bytes in, .*; ended")
    assert f"tty: ok, identity {identity_of(office)}, machine office" in shop.process.log_text()

    command, sock = open_stream(office, service)
    sock.shutdown(socket.SHUT_WR)
    wait_until(lambda: not os.path.exists(f"/proc/{command.pid}/fd/1"))
    command.say(b"late")
    assert sock.recv(9) == b"late"
    end_stream(command, sock)
    for host in office, shop:
        host.wait_status(streams=0, streams_ended=2, streams_cut=0, queries=0)


def test_the_log_vouches_for_a_caller_that_holds_its_name(net, service):
    start_seeds(net)
    office, shop = gather(net, machine(net, "office", **{"queries__post/x": "true"}),
                          machine(net, "shop", queries__tty=service.entry))
    wait_heard(shop, "office", office)
    end_stream(*open_stream(office, service))
    shop.process.wait_log("tty: ok, .*, machine office$")


def change_key(net, *hosts):
    net.set_key(noise.make_key())
    for host in hosts:
        host.process.send_signal(signal.SIGHUP)


CUTS = {
    "shop killed": lambda net, office, shop: shop.process.kill(),
    "shop stopped": lambda net, office, shop: shop.down(),
    "office killed": lambda net, office, shop: office.process.kill(),
    "office stopped": lambda net, office, shop: office.down(),
    "entry removed": lambda net, office, shop: shop.reload(queries__tty=""),
    "entry changed": lambda net, office, shop: shop.reload(queries__tty="connect:/other"),
    "key removed": lambda net, office, shop: change_key(net, shop),
}


@pytest.mark.parametrize("cut", [
    pytest.param(name, marks=[pytest.mark.sanitize] * ("stopped" in name or "removed" in name))
    for name in CUTS])
def test_a_cut_stream_never_looks_whole(net, service, cut):
    office, shop = start_pair(net, service)
    command, sock = open_stream(office, service)
    CUTS[cut](net, office, shop)
    assert command.wait() == 69 and "the stream was cut: " in command.err()
    with pytest.raises(ConnectionResetError):
        read_all(sock)


@pytest.mark.sanitize
def test_a_failure_at_either_local_end_is_a_cut(net, service):
    office, shop = start_pair(net, service)
    command, sock = open_stream(office, service)
    command.kill()
    with pytest.raises(ConnectionResetError):
        read_all(sock)
    office.process.wait_log("; cut: the command has ended")

    unreadable = os.open(net.directory, os.O_RDONLY)
    command = start_stream(office, stdin=unreadable)
    os.close(unreadable)
    with pytest.raises(ConnectionResetError):
        read_all(service.accept())
    assert command.wait() == 1 and "cannot read stdin" in command.err()

    with open("/dev/full", "wb") as full:
        command = start_stream(office, stdout=full)
    service.accept().sendall(b"!")
    assert command.wait() == 74

    command, sock = open_stream(office, service)
    command.say(b"unread")
    command.popen.stdin.close()
    assert sock.recv(1, socket.MSG_PEEK)
    sock.close()
    assert command.wait() == 69
    shop.process.wait_log("; cut: the service has closed early")
    shop.wait_status(streams=0, streams_cut=4, streams_ended=0)


def test_a_command_that_dies_after_the_end_of_its_input_frees_its_place(net, service):
    office, shop = start_pair(net, service)
    command, sock = open_stream(office, service)
    command.popen.stdin.close()
    assert read_all(sock) == b""
    command.kill()
    shop.wait_status(streams=0, streams_cut=1)


def test_a_slow_service_gets_all_its_input_after_the_stream_has_ended(net, service):
    service.listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048)
    office, shop = start_pair(net, service)
    command, sock = open_stream(office, service)
    sock.shutdown(socket.SHUT_WR)
    command.say(BULK[:12000])
    command.popen.stdin.close()
    assert command.wait() == 0
    shop.wait_status(streams=0)
    assert read_all(sock) == BULK[:12000]


def test_a_silent_caller_is_cut(net, service):
    start_seeds(net)
    shop, clock = machine(net, "shop", queries__tty=service.entry), ShiftedClock(net.directory)
    shop.env = clock.env
    gather(net, shop)
    with client.Conn(shop.listen) as caller:
        assert ask_for_stream(caller, b"\0\0\0\1?") == "ok"
        sock = service.accept()
        assert sock.recv(1) == b"?"
        clock.skip(60)
        with pytest.raises(ConnectionResetError):
            read_all(sock)
    shop.process.wait_log("; cut: the other end was silent")


def test_a_stream_is_cut_after_its_service_has_gone_but_not_after_its_output(net):
    with tempfile.TemporaryDirectory(dir="/tmp") as short, \
            ListedService(socket.create_server(f"{short}/tty", family=socket.AF_UNIX)) as service:
        start_seeds(net)
        shop, clock = machine(net, "shop", queries__tty=service.entry), ShiftedClock(net.directory)
        shop.env = clock.env
        office, _ = gather(net, machine(net, "office"), shop)
        (listened, listener), (abandoned, gone) = (open_stream(office, service) for _ in range(2))
        listener.shutdown(socket.SHUT_WR)
        gone.close()
        for command in listened, abandoned:
            wait_until(lambda command=command: not os.path.exists(f"/proc/{command.pid}/fd/1"))
        # The shop may not yet have heard that the output has arrived, and then begins to count.
        for _ in range(4):
            clock.skip(11)
            listened.say(b"more")
            assert listener.recv(9) == b"more"
        assert abandoned.wait() == 69
        shop.process.wait_log("; cut: the service has closed early")
        end_stream(listened, listener)


def test_a_slow_reader_gets_all_that_a_service_wrote_before_it_went(net):
    with tempfile.TemporaryDirectory(dir="/tmp") as short, \
            ListedService(socket.create_server(f"{short}/tty", family=socket.AF_UNIX)) as service:
        start_seeds(net)
        shop, clock = machine(net, "shop", queries__tty=service.entry), ShiftedClock(net.directory)
        shop.env = clock.env
        office, _ = gather(net, machine(net, "office"), shop)
        keyboard, terminal = pty.openpty()

        def start_unread(stdin, size):
            shown, stdout = os.pipe()
            fcntl.fcntl(stdout, fcntl.F_SETPIPE_SZ, 4096)
            command = start_stream(office, stdin=stdin, stdout=stdout)
            os.close(stdout)
            with service.accept() as sock:
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, size)
                sock.sendall(BULK[:size])
            return command, open(shown, "rb"), BULK[:size]

        # The first output fits into the command's buffers, and the second waits in the daemon.
        streams = [start_unread(terminal, 80_000)]
        shop.process.wait_log("80000 out, .*; ended")
        streams.append(start_unread(PIPE, 400_000))
        clock.skip(11)
        for command, shown, written in streams:
            with shown:
                assert shown.read() == written
            if command.popen.stdin:
                command.popen.stdin.close()
            assert command.wait() == 0, command.err()
        os.close(keyboard)
        os.close(terminal)


def test_stdin_and_stdout_may_be_non_blocking(net, service):
    office, _ = start_pair(net, service)
    (stdin, typed), (shown, stdout) = os.pipe(), os.pipe()
    for fd in stdin, stdout:
        os.set_blocking(fd, False)
    command = start_stream(office, stdin=stdin, stdout=stdout)
    with ThreadPoolExecutor(1) as pool, service.accept() as sock, open(shown, "rb") as output:
        pool.submit(sock.sendall, BULK)
        wait_until(lambda: not select.select([], [stdout], [], 0)[1])
        for fd in stdin, stdout:
            os.close(fd)
        assert output.read(len(BULK)) == BULK
        os.write(typed, b"late")
        os.close(typed)
        assert read_all(sock) == b"late"
    assert command.wait() == 0


def test_a_command_under_nohup_goes_on_ignoring_a_hang_up(net, service):
    office, _ = start_pair(net, service)
    office.prefix = [*office.prefix, "nohup"]
    command, sock = open_stream(office, service)
    ignored = re.search(r"SigIgn:\s*(\w+)", procfs.read(command.pid, "status"))[1]
    assert int(ignored, 16) >> (signal.SIGHUP - 1) & 1
    end_stream(command, sock)


def play_command(control, target="shop"):
    """Returns the socket that the daemon passes for a stream."""
    request = f"relay connect\ntty\n{target}\n{1 << 50}\nme"
    control.sendall(json.dumps({"command": request}).encode() + b"\n")
    _, (passed,), _, _ = socket.recv_fds(control, 1, 1)
    return socket.socket(fileno=passed)


def control_of(host):
    return connect(host.socket.with_name(f"peer-{host.port}.sock"))


def test_input_counts_as_ended_only_on_the_word_of_the_command(net, service):
    office, _ = start_pair(net, service)
    with control_of(office) as control:
        play_command(control).close()
        assert json.loads(read_all(control).splitlines()[0])["status"] == 69
    with pytest.raises(ConnectionResetError):
        read_all(service.accept())


@pytest.mark.sanitize
def test_a_chunk_that_is_not_understood_is_a_cut(net, service):
    _, shop = start_pair(net, service)
    with client.Conn(shop.listen) as caller:
        assert ask_for_stream(caller, b"\0\0\0\2hi") == "ok"
        sock = service.accept()
        assert sock.recv(9) == b"hi"
        caller.send_bytes(b"\4\0\0\0")
        with pytest.raises(ConnectionResetError):
            read_all(sock)
    shop.process.wait_log("tty: identity none; 2 bytes in, .*; cut: the other end broke")


def test_a_stream_survives_a_reload_and_the_hang_up_of_a_logout(net, service):
    office, shop = start_pair(net, service)
    office.prefix = [*office.prefix, "env", "--default-signal=HUP"]  # pytest may run under nohup
    command, sock = open_stream(office, service)
    shop.reload(queries__date="date")
    sock.sendall(b"!")
    wait_until(lambda: command.out() == b"!!")
    command.popen.stdin.close()
    assert read_all(sock) == b""
    command.send_signal(signal.SIGHUP)
    sock.close()
    assert command.wait() == 0

    command, sock = open_stream(office, service)
    command.send_signal(signal.SIGHUP)
    assert command.wait() == -signal.SIGALRM


def test_the_end_of_the_output_reaches_a_terminal_and_a_socket(net):
    with tempfile.TemporaryDirectory(dir="/tmp") as short, \
            ListedService(socket.create_server(f"{short}/tty", family=socket.AF_UNIX)) as service:
        office, _ = start_pair(net, service)
        keyboard, terminal = pty.openpty()
        command = start_stream(office, stdin=terminal)
        service.accept().shutdown(socket.SHUT_WR)
        assert command.wait() == 0
        os.close(keyboard)
        os.close(terminal)

        ours, theirs = socket.socketpair()
        with ours, theirs:
            ours.settimeout(service.listener.gettimeout())
            # As with the journal, the caller still needs a socket that is only stdout.
            command = start_stream(office, stdout=theirs)
            end_stream(command, service.accept())
            theirs.sendall(b"mine ")
            command = start_stream(office, stdin=theirs, stdout=theirs)
            with service.accept() as sock:
                sock.sendall(b"yours")
            assert read_all(ours) == b"mine yours"
            ours.shutdown(socket.SHUT_WR)
            assert command.wait() == 0


@pytest.mark.sanitize
def test_only_a_listed_service_is_reached(net, service):
    office, shop = start_pair(net, service, queries__restart="touch ran",
                              queries__dead="connect:/nothing/here")
    for name, reason in [("other", "no-handler"), ("restart", "no-handler"),
                         ("ping", "no-handler"), ("dead", "no program is listening")]:
        assert reason in refusal_of(office.run(*words(name)))
    assert "no-handler" in refusal_of(office.run(*words(machine="office")))
    assert "shop9" in refusal_of(office.run(*words(machine="shop9")))
    done = office.run("query", "tty", "--machine=shop", "--json", "--wait=60")
    assert verdicts(done) == (1, ["shop no-handler"])
    assert not service.was_called() and not (shop.directory / "ran").exists()
    shop.wait_status(failing_queries=0, streams_cut=0)
    assert shop.run("check").stderr == b""


def test_wrong_entries_and_command_lines_are_refused(net):
    net.set_up(1)
    shop = machine(net, "shop")
    for setting in ["x=connect:192.0.2.1:22", "x=connect:localhost:22", "x=connect:22",
                    "x=connect:/a b", "x=connect:", "post/x=connect:/a"]:
        done = shop.run("check", "--set", f"queries.{setting}")
        assert done.returncode != 0 and b"connect:" in done.stderr, setting
    for line in "connect tty", "connect --machine a", "connect tty --machine a,b", \
            "connect a/b --machine a":
        assert shop.run(*line.split()).returncode == 2, line


def test_require_signed_refuses_a_caller_without_an_identity(net, service):
    _, shop = start_pair(net, service)
    shop.restart(security__sign="yes", security__require_signed="yes")
    with client.Conn(shop.listen) as caller:
        assert ask_for_stream(caller) == "refused"
    assert not service.was_called()


def test_a_service_needs_a_network_key_or_insecure(net, service):
    net.start_seeds(1)
    office, shop = gather(net, machine(net, "office"),
                          machine(net, "shop", queries__tty=service.entry))
    assert "needs a network key" in refusal_of(office.run(*words()))
    assert not service.was_called()
    shop.restart(security__insecure="yes")
    wait_until(lambda: office.run("query", "ping", "--machine=shop").returncode == 0)
    end_stream(*open_stream(office, service))


@pytest.mark.root
def test_a_user_of_the_group_needs_the_right_to_query(net, service):
    with user_without_the_key(net) as run_as_user, ThreadPoolExecutor(1) as pool:
        net.seed(0)
        run = net.common["control.directory"]
        shop = machine(net, "shop", queries__tty=service.entry, control__directory=run)
        shop.socket = Path(run, shop.socket.name)
        gather(net, shop)
        done = pool.submit(run_as_user, shop, *words(), input=b"hi")
        with service.accept() as sock:
            assert read_all(sock) == b"hi"
        assert done.result().returncode == 0
        shop.process.wait_log("tty at shop for nobody unverified; ")
        shop.restart(control__queries="user")
        assert "queries = group" in refusal_of(run_as_user(shop, *words()))


@pytest.mark.root
def test_the_group_reaches_only_the_deployed_sshd_and_only_beside_a_seed(net):
    with user_without_the_key(net) as run_as_user:
        net.seed(0)
        run = Path(net.common["control.directory"])
        shop = machine(net, "shop", control__directory=run, control__queries="user")
        shop.socket = run / shop.socket.name
        gather(net, shop)

        def is_admitted(name):
            """Nobody has that machine's name, so no sshd is reached."""
            return "queries = group" not in refusal_of(run_as_user(shop, *words(name, "shop9")))

        assert not is_admitted("ssh")
        (shop.directory / "ssh-keys").touch()
        assert is_admitted("ssh") and not is_admitted("tty")
        assert b"queries = group" in run_as_user(shop, "query", "ssh", "--machine=shop").stderr
        shop.down()
        (run / "alone").mkdir()
        shop.set(control__directory=run / "alone")
        shop.socket = run / "alone" / shop.socket.name
        shop.up()
        assert not is_admitted("ssh")


@pytest.mark.root
def test_the_sshd_is_offered_while_its_keys_lie_beside_the_configuration(net, service):
    start_seeds(net)
    office, shop = machine(net, "office"), machine(net, "shop")
    keys = shop.directory / "ssh-keys"
    with tempfile.TemporaryDirectory(dir="/tmp") as run, \
            ListedService(socket.create_server(f"{run}/seedpeer-ssh",
                                               family=socket.AF_UNIX)) as sshd:
        mounts = ["unshare", "-m", "sh", "-c", f'mount --bind {run} /run && exec "$@"', "-"]
        if net.run(*mounts, "true").returncode != 0:
            pytest.skip("cannot mount here")
        shop.prefix[:0] = mounts
        gather(net, office, shop)
        assert "no-handler" in refusal_of(office.run(*words("ssh")))
        keys.touch()
        assert "no-handler" in refusal_of(office.run(*words("other")))
        command, sock = open_stream(office, sshd, name="ssh")
        keys.unlink()
        assert command.wait() == 69 and read_all(sock) == b""

        keys.touch()
        shop.reload(queries__ssh=service.entry)
        end_stream(*open_stream(office, service, name="ssh"))
        assert not sshd.was_called()


@pytest.mark.sanitize
def test_a_namesake_is_never_reached(net, service):
    office, shop = start_pair(net, service, **{"queries__post/x": "true"})
    wait_heard(office, "shop", shop)
    with ListedService() as other:
        start_listed(net, machine(net, "twin", peer__name="shop", queries__tty=other.entry))
        end_stream(*open_stream(office, service))
        switch_off(net, shop)
        assert "replace shop" in refusal_of(office.run(*words(), input=b"secret"))
        assert not other.was_called()


@pytest.mark.sanitize
def test_two_daemons_with_an_open_name_get_no_input(net, service):
    office, shop = start_pair(net, service)
    start_listed(net, machine(net, "twin", peer__name="shop", queries__tty=service.entry))
    wait_until(lambda: len(verdicts(office.run("query", "ping", "--machine=shop",
                                               "--json"))[1]) == 2)
    assert "several daemons" in refusal_of(office.run(*words(), input=b"secret"))
    for _ in range(2):
        with pytest.raises(ConnectionResetError):
            service.accept().recv(1)
    shop.wait_status(streams=0)


def test_the_17th_stream_is_busy_but_queries_go_on(net, service):
    office, shop = start_pair(net, service, queries__date="date")
    streams = [open_stream(office, service) for _ in range(16)]
    assert "busy" in refusal_of(office.run(*words()))
    assert office.run("query", "date", "--machine=shop", "--wait=60").returncode == 0
    end_stream(*streams.pop())
    shop.wait_status(streams=15)
    for stream in *streams, open_stream(office, service):
        end_stream(*stream)


def test_streams_are_outside_the_limit_of_connections(net, service):
    """Without a key, members have no seats, which would hide that."""
    net.start_seeds(1)
    office, _ = gather(net, machine(net, "office"),
                       machine(net, "shop", queries__tty=service.entry, security__insecure="yes",
                               peer__max_connections=8))
    for stream in [open_stream(office, service) for _ in range(9)]:
        end_stream(*stream)


@pytest.mark.slow
def test_a_daemon_opens_256_streams_and_still_serves_commands(net):
    start_seeds(net)
    with ListedService(socket.create_server(("127.0.0.1", 0), backlog=300)) as service, \
            ExitStack() as held:
        shops = [f"shop{i}" for i in range(16)]
        office, *_ = gather(net, machine(net, "office"),
                            *(machine(net, shop, queries__tty=service.entry) for shop in shops))
        for shop in shops * 16:
            held.enter_context(play_command(held.enter_context(control_of(office)), shop))
        assert "too many streams" in refusal_of(office.run(*words(machine="shop0")))
        assert office.run("query", "ping", "--machine=shop0", "--wait=60").returncode == 0
        held.close()
        office.wait_status(streams=0, streams_cut=256)


@pytest.mark.sanitize
def test_a_small_relay_keeps_room_for_queries_and_its_end_is_a_cut(net, service):
    """The relay allows 16 calls. Streams may bring it up to 4, and a link may be one of those."""
    seed, = relayed.start_seeds(net, seed__max_relayed=2)
    office, = gather(net, machine(net, "office"))
    machine(net, "shop", queries__tty=service.entry, store__use_relay="yes").up()
    wait_until(lambda: office.run("query", "ping", "--machine=shop").returncode == 0)
    wait_until(lambda: seed.status()["relay_splices"] <= 1)
    commands = []
    while not commands or commands[-1].running():
        commands.append(start_stream(office))
        wait_until(lambda: service.was_called() or not commands[-1].running())
    refused = commands.pop()
    assert refused.wait() == 1 and "relay has no room" in refused.err()
    assert 1 <= len(commands) <= 4 and not service.was_called()
    office.wait_status(streams=len(commands))
    assert office.run("query", "ping", "--machine=shop", "--wait=60").returncode == 0
    seed.kill()
    for command, sock in zip(commands, service.accepted):
        assert command.wait() == 69
        with pytest.raises(ConnectionResetError):
            read_all(sock)
