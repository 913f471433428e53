"""libseedpeer from C: the programs of tests/library, which `make library-tests` builds."""

import re
import socket
import subprocess
from pathlib import Path

import pytest
from build_helpers import program
from net import BIN, SLOW, free_port, wait_until
from procfs import thread_names

SHARED = BIN / "lib/libseedpeer.so.0"
EXPORTED = {f"seedpeer_{name}" for name in "ask error fd flush free load log new receive release "
            "seed send sendv set start stop version".split()}
ADDED = {f"seedpeer_{name}" for name in "begin commit finish task_fd try_send try_sendv".split()}
VALUES = {f"seedpeer_{name}" for name in "begin_value delete follow get list put".split()}
TTL = {f"seedpeer_{name}_ttl" for name in ("send", "sendv", "try_sendv")}
FILES = {f"seedpeer_{name}" for name in ("put_fd", "get_fd", "fetch")}
POSTS = {"seedpeer_post", "seedpeer_begin_post"}
CONFIRMED = {f"seedpeer_{name}" for name in ("begin_confirm_post", "post_confirmed", "post_file")}
CALLS = {f"seedpeer_{name}" for name in (
    "begin_confirm begin_confirm_value begin_publish begin_query begin_sender confirm "
    "confirm_value finish_publish finish_results finish_sender forget_sender last_number "
    "publish query reply serve").split()}
plain = pytest.mark.skipif(SLOW > 1, reason="a sanitizer has threads and symbols of its own")


def play(net, *argv, **how):
    done = net.run(program(argv[0]), *argv[1:], timeout=90, **how)
    assert (done.returncode, done.stderr.decode()) == (0, "")


def pump(net, *argv, **how):
    return net.start([program("pump"), *map(str, argv)], "pump", stdin=subprocess.PIPE, **how)


def finish(*pumps):
    wait_until(lambda: all(p.lines() for p in pumps) or any(p.err() for p in pumps), 30)
    assert [(p.ends(), p.err()) for p in pumps] == [(0, "")] * len(pumps)


def start_daemon(net):
    """With a neighbor that takes no clients."""
    peers = [net.peer(), net.peer(settings={"control.clients": "no"})]
    net.wait_connected(peers)
    peers[0].status()  # it is answered once the start is complete, so clients can attach
    return peers[0]


@pytest.mark.sanitize
@pytest.mark.parametrize("way", ["member", "attached"])
@pytest.mark.parametrize("scene", ["talk", "threads", "slow", "forked"])
def test_two_handles_in_one_process(net, seed, scene, way):
    daemon = start_daemon(net) if way == "attached" else None
    play(net, "calls", scene)
    assert daemon is None or daemon.status()["published"] > 0


@pytest.mark.sanitize
@pytest.mark.parametrize("scene", ["wrong_setup", "wrong_use", "tasks"])
def test_a_mistake_gets_a_number_and_a_sentence(net, scene):
    net.set_up(1)
    play(net, "calls", scene)


@pytest.mark.sanitize
def test_the_process_keeps_its_signals_core_files_and_watchdog(net):
    net.set_up(1)
    net.set_key("c" * 43 + "=")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(net.directory / "notify"))
        play(net, "calls", "guest", env={"SEEDPEER_SECURITY_KEY_FILE": "key",
                                         "NOTIFY_SOCKET": "notify", "WATCHDOG_USEC": "1000"})
        with pytest.raises(BlockingIOError):
            manager.recv(100, socket.MSG_DONTWAIT)
    assert {path.name for path in net.directory.iterdir()} == {"config.ini", "key", "notify"}


@pytest.mark.sanitize
def test_the_library_can_be_loaded_and_unloaded(net, seed):
    reader = net.peer("--receive", wait=True)
    play(net, "unload", SHARED)
    wait_until(lambda: reader.lines() == [b"loaded"] * 2)


@pytest.mark.sanitize
def test_handles_go_on_as_members_when_their_daemon_is_gone(net, seed):
    daemon = start_daemon(net)
    sender, reader = (pump(net, role, 100, "wait", "1s") for role in ("sendv", "receive"))
    wait_until(lambda: daemon.status()["clients"] == 2)
    daemon.kill()
    sender.say("go")
    finish(sender, reader)


@plain
def test_exit_flushes_an_open_handle_or_warns(net):
    net.set_up(1)
    assert b"100 messages are unconfirmed" in net.run(program("calls"), "unfreed").stderr
    net.seed(0)
    reader = net.peer("--receive", wait=True)
    wait_until(lambda: net.listed(0))
    play(net, "calls", "unfreed")
    wait_until(lambda: reader.lines() == [b"last"] * 100)


def test_free_without_a_log_function_warns_on_stderr(net):
    net.set_up(1)
    assert b"2 messages are unconfirmed" in net.run(program("calls"), "unflushed").stderr


@plain
def test_exit_from_a_signal_handler_inside_malloc_does_not_hang(net):
    """malloc_stats writes to stderr with the arena locked, which here raises SIGPIPE."""
    net.set_up(1)
    subprocess.run(["cc", "-xc", "-", f"-I{Path(__file__).parents[3]}/include", f"-L{BIN}/lib",
                    f"-Wl,-rpath,{BIN}/lib", "-lseedpeer", "-o", net.directory / "quit"],
                   check=True, input=b"""
        #include <malloc.h>
        #include <seedpeer.h>
        #include <signal.h>
        #include <stdlib.h>
        #include <unistd.h>
        static void quit(int number) { dup2(1, 2); exit(7); }
        int main(void) {
            seedpeer *p = seedpeer_new();
            int ends[2];
            if (seedpeer_start(p) || seedpeer_send(p, NULL, "x", 1) || pipe(ends))
                return 1;
            close(ends[0]);
            dup2(ends[1], 2);
            signal(SIGPIPE, quit);
            malloc_stats();
        }""")
    done = net.run("./quit")
    assert done.returncode == 7 and b"may be lost" in done.stdout


@plain
def test_only_the_public_functions_are_exported():
    def symbols(*argv):
        listed = subprocess.check_output(["nm", "-P", "--defined-only", *argv], text=True)
        return set(re.findall(r"^(?!__x86)(\S+) [B-Z] ", listed, re.M))
    assert symbols("-D", SHARED) == {f"{name}@@SEEDPEER_0" for name in EXPORTED} | {
        f"{name}@@SEEDPEER_0.3" for name in ADDED} | {
        f"{name}@@SEEDPEER_0.4" for name in VALUES | TTL} | {
        f"{name}@@SEEDPEER_0.9" for name in CALLS} | {
        f"{name}@@SEEDPEER_0.13" for name in POSTS} | {
        f"{name}@@SEEDPEER_0.17" for name in CONFIRMED} | {
        f"{name}@@SEEDPEER_0.6" for name in FILES} | {"seedpeer_file_name@@SEEDPEER_0.7"}
    assert symbols("-g", BIN / "lib/libseedpeer.a") == {
        *EXPORTED, *ADDED, *VALUES, *TTL, *FILES, *CALLS, *POSTS, *CONFIRMED, "seedpeer_file_name"}
    needed = subprocess.check_output(["readelf", "-d", SHARED], text=True)
    assert not re.search("microhttpd|libedit", needed)


@plain
def test_a_member_with_8_neighbors_adds_12_threads_and_a_client_one(net, seed):
    daemons = net.peers(8)
    daemons[0].status()  # clients can attach
    address = f"127.0.0.1:{free_port('127.0.0.1')}"
    member = pump(net, "sendv", 2000, "peer.listen", address, "overlay.dials", 8)
    attached = pump(net, "receive", 2000)
    wait_until(lambda: all(address in daemon.neighbors() for daemon in daemons), 30)
    member.say("go")
    wait_until(lambda: attached.lines() and member.threads() <= 1 + 12)
    wait_until(lambda: attached.threads() == 1 + 1)
    finish(member, attached)


@plain
def test_a_name_server_that_does_not_answer_does_not_hold_up_the_end(net, names):
    net.set_up(1)
    p = pump(net, "receive", 0, "seeds.node1", "slow.test:1", env=names)
    wait_until(lambda: "look-up" in thread_names(p.pid))
    finish(p)
