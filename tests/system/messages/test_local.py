"""Pipelines as clients of the daemon of their machine (docs/local.md)."""

import grp
import json
import os
import shutil
import signal
import tempfile
import threading
from pathlib import Path
from subprocess import PIPE

import client
import pytest
from deadlines import run_briefly
from late import held
from local_helpers import Raw, pause, port_of, send, status, text, wait_clients
from local_host import KEY
from net import PEER, SLOW, wait_until
from timers import SlowClock

NOBODY = 65534


def pipeline(net, *options, **how):
    return net.start([PEER, *options], "pipeline", **how)


def numbered(first, end, width=0):
    return [b"%d%s" % (i, b" " * width) for i in range(first, end)]


def objects(process):
    return [json.loads(line) for line in process.lines()]


def start(net, env=None, **settings):
    """A daemon, and a reader on another machine."""
    net.start_seeds(1)
    far = net.peer("--receive", wait=True)
    daemon = net.peer(settings=settings, env=env)
    net.wait_connected([daemon, far])
    return daemon, far


def configure(net, lines):
    net.config.write_text(net.config.read_text() + lines)


def line(data):
    return client.message("Message", origin="0.0.0.0:1", incarnation=1, seq=1, time=0, data=data)


@pytest.mark.sanitize
def test_pipelines_speak_as_the_daemon_and_do_not_hear_themselves(net):
    daemon, far = start(net, **{"hooks.message": "sh -c 'cat >>hooked'"})
    send(net, "before")
    both = pipeline(net, "--send", "--receive", "--json", stdin=PIPE)
    late = pipeline(net, "--receive", "--set", "gossip.catch_up=no")
    wait_clients(net, daemon, 2)
    both.say(b"own \xff\n")
    wait_until(late.lines)
    send(net, "after")
    wait_until(lambda: far.lines() == [b"before", b"own \xff", b"after"])
    wait_until(lambda: late.lines() == [b"own \xff", b"after"])
    wait_until(lambda: len(both.lines()) == 2)
    assert [(m["origin"], m["seq"], m["hops"], m["data"]) for m in objects(both)] == [
        (daemon.address, 1, 1, "before"), (daemon.address, 3, 1, "after")]
    assert net.known() <= {daemon.address, far.address}
    hooked = net.directory / "hooked"
    wait_until(lambda: hooked.exists() and b"after" in hooked.read_bytes())


def test_a_daemon_without_neighbors_is_a_network(net):
    net.start_seeds(1)
    net.peer(wait=True)
    run_briefly(lambda *wait: net.run(PEER, "--send", *wait, "alone"),
                lambda done: (done.returncode, done.stderr) == (0, b""))
    assert net.run(PEER, "--receive", "--count", "1").stdout == b"alone\n"


@pytest.mark.parametrize("options", [
    ["-l", "127.0.0.1:0"], ["--set", "control.clients=no"], ["--set", "overlay.dials=1"],
    ["--set", "gossip.max_data=1M"], ["-c", "signs.ini"]], ids=" ".join)
def test_a_pipeline_that_asks_for_more_is_a_peer_of_its_own(net, options):
    daemon, far = start(net)
    (net.directory / "signs.ini").write_text(
        net.config.read_text() + "[peer]\nstate_dir = own\n[security]\nsign = yes\n")
    send(net, *options, "hello")
    wait_until(far.lines)
    assert status(net, daemon)["published"] == 0


def test_a_daemon_accepts_only_clients_of_its_network_that_it_can_serve(net):
    net.start_seeds(1)
    daemon = net.peer(settings={"peer.network": "red", "gossip.catch_up": "no"}, wait=True)
    assert Raw(net, daemon, seeds=f"other:1 {net.seeds[0]}", network="red").verdict == "accepted"
    for follow in [{"seeds": net.seeds[0] + "0"}, {"network": "blue"}, {"catch_up": True},
                   {"sign": True}, {"require_signed": True}, {"max_data": 65537}]:
        assert Raw(net, daemon, **follow).verdict == "busy", follow


def test_a_daemon_signs_for_its_clients(net):
    net.start_seeds(1)
    configure(net, "[security]\nsign = yes\n")
    assert net.run(PEER, "--send", "no key").returncode == 78
    net.peer(settings={"peer.state_dir": "state"}, wait=True)
    send(net, "signed")
    assert "origin_key" in json.loads(net.run(PEER, "--receive", "--json", "--count", "1").stdout)


@pytest.mark.sanitize
def test_a_bad_client_is_closed_and_counted_and_its_whole_frames_count(net):
    daemon, far = start(net)
    for follow, said in [({}, b"GET / HTTP/1.0\r\n\r\n"), ({}, client.frame(line("early"))),
                         ({"max_data": 2}, client.frame(line("long"))),
                         ({"max_data": 2}, client.frame(b"{nonsense}"))]:
        bad = Raw(net, daemon, **follow)
        bad.sock.sendall(said)
        assert bad.hear() is None
    dying = Raw(net, daemon, max_data=9)
    dying.sock.sendall(client.frame(line("whole")) + client.frame(line("torn"))[:-3])
    dying.close()
    wait_clients(net, daemon, 0)
    send(net, "next")
    wait_until(lambda: far.lines() == [b"whole", b"next"])
    rejected = status(net, daemon)["rejected"]
    assert [rejected[why] for why in ("malformed", "unexpected", "oversized")] == [2, 1, 1]


def test_512_clients_are_served_and_the_next_joins_by_itself(net):
    daemon, far = start(net)
    readers = [Raw(net, daemon, receive=True, age=0) for _ in range(512)]
    send(net, "to all")
    for reader in readers:
        message = next(m for m in iter(reader.hear, None) if m["type"] == "Message")
        assert message["data"] == "to all" and message["origin"] != daemon.address
        reader.close()


@pytest.mark.sanitize
def test_the_store_is_the_queue_of_a_reader_that_sleeps(net):
    daemon, far = start(net, **{"gossip.history": "64K"})
    sleeper = pipeline(net, "--receive")
    blocked = pipeline(net, "--receive", "--set", "gossip.max_output=2M", stdout=PIPE)
    wait_clients(net, daemon, 2)
    pause(sleeper)
    lines = text(numbered(0, 10000, 1000))
    send(net, input=lines)
    sleeper.send_signal(signal.SIGCONT)
    assert blocked.popen.stdout.read(len(lines)) == lines
    wait_until(lambda: sleeper.out() == lines)


def test_beyond_the_store_a_reader_is_told_of_gaps(net):
    daemon, far = start(net, **{"gossip.store_messages": "200"})
    sleeper = pipeline(net, "--receive", "--json")
    wait_clients(net, daemon, 1)
    pause(sleeper)
    send(net, input=text(numbered(0, 3000, 500)))
    sleeper.send_signal(signal.SIGCONT)

    def told():
        return sorted(seq for m in objects(sleeper) for seq in
                      ([m["seq"]] if "seq" in m else range(m["first"], m["last"] + 1)))
    wait_until(lambda: told() == list(range(1, 3001)))
    assert len(sleeper.lines()) < 1500
    wait_until(lambda: len(far.lines()) == 3000)


def test_since_last_goes_on_with_and_without_the_daemon(net):
    start(net)
    send(net, "1", "2", "3", "4")
    for expected, clients in [(b"1\n", "auto"), (b"2\n", "auto"), (b"3\n", "no"), (b"4\n", "auto")]:
        done = net.run(PEER, "--receive", "--since-last", "--count", "1", "--set",
                       "peer.state_dir=state", "--set", f"control.clients={clients}")
        assert (done.stdout, done.stderr) == (expected, b"")


class LineWriter(threading.Thread):
    """Feeds a --send with some 2,000 numbered lines a second."""

    def __init__(self, sender):
        super().__init__(daemon=True)
        self.sender, self.count, self.done = sender, 0, threading.Event()
        self.start()

    def run(self):
        while not self.done.wait(0.001 * SLOW):
            self.sender.say(text(numbered(self.count, self.count + 2)))
            self.count += 2

    def wait_for(self, reader):
        """Until a line arrives that is written from now on."""
        count = self.count
        wait_until(lambda: len(reader.lines()) > count + 2, what="the lines flow")

    def finish(self, *readers):
        self.done.set()
        self.join()
        self.sender.popen.stdin.close()
        assert self.sender.wait() == 0
        for reader in readers:
            wait_until(lambda: len(set(reader.lines())) == self.count, what="all lines")
            assert (len(reader.lines()), reader.err()) == (self.count, "")


@pytest.mark.parametrize("end", ["ends", "kill"])
def test_restarts_of_the_daemon_lose_and_repeat_nothing(net, end, figures, full):
    daemon, far = start(net)
    reader = pipeline(net, "--receive")
    writer = LineWriter(pipeline(net, "--send", stdin=PIPE))
    restarts = 30 if full else 4
    for _ in range(restarts):
        wait_clients(net, daemon, 2)
        writer.wait_for(reader)
        getattr(daemon, end)()
        daemon = net.peer(port=port_of(daemon), wait="answers")
    writer.finish(reader, far)
    figures(f"{restarts} restarts ({end}): {writer.count} lines, each once")


@pytest.mark.sanitize
def test_messages_that_died_with_the_daemon_are_published_again(net):
    clock = SlowClock(net)
    daemon, far = start(net, clock.env)
    reader = pipeline(net, "--receive")
    wait_clients(net, daemon, 1)
    pause(far)
    with clock.slowed():  # after a second, the daemon would show them to the reader
        sender = pipeline(net, "--send", "--wait", "1h", "one", "two")
        wait_until(lambda: status(net, daemon)["published"] == 2)
        daemon.kill()
    far.kill()
    other = net.peer("--receive", wait=True)
    net.peer()
    assert sender.wait() == 0
    send(net, "three")
    wait_until(lambda: reader.lines() == other.lines() == [b"one", b"two", b"three"])


@pytest.mark.sanitize
def test_pipelines_go_on_by_themselves_when_the_daemon_stays_away(net):
    daemon, far = start(net)
    reader = pipeline(net, "--send", "--receive", "--wait", str(SLOW))
    # It joins after half of --wait, and has the other half to find a neighbor.
    writer = LineWriter(pipeline(net, "--send", "--wait", str(8 * SLOW), stdin=PIPE))
    wait_clients(net, daemon, 2)
    writer.wait_for(reader)
    daemon.kill()
    writer.wait_for(reader)
    writer.finish(reader, far)


def test_a_sender_gives_up_on_a_daemon_that_hangs(net):
    daemon, far = start(net)
    configure(net, "[liveness]\ntimeout = 300ms\n[gossip]\npublish_wait = 100ms\n")
    sender = pipeline(net, "--send", "--wait", "0.2", stdin=PIPE, expect=69)
    wait_clients(net, daemon, 1)
    pause(daemon)
    sender.say("stuck\n")
    sender.popen.stdin.close()
    assert sender.wait(9) == 69  # sooner than any default timeout
    assert "1 line unconfirmed" in sender.err()


def test_a_key_change_does_not_concern_the_pipelines(net):
    old, new = (net.run(PEER, "--genkey").stdout.decode().strip() for _ in range(2))
    net.set_key(old)
    daemon, far = start(net)
    daemons = list(net.processes)
    reader = pipeline(net, "--receive")
    writer = LineWriter(pipeline(net, "--send", stdin=PIPE))
    before = status(net, daemon)["keys"]
    for step, keys in enumerate([(old, new), (new, old), (new,)]):
        net.set_key(*keys)
        for process in daemons:
            process.send_signal(signal.SIGHUP)
        wait_until(lambda: all(p.log_text().count("--  keys") >= step + 2 for p in daemons))
        writer.wait_for(far)
    wait_until(lambda: status(net, daemon)["keys"] not in (before, {}))
    writer.finish(reader, far)


@pytest.fixture
def public():
    """A directory that other users can enter, with a copy of the program."""
    with tempfile.TemporaryDirectory() as name:
        os.chmod(name, 0o755)
        shutil.copy(PEER, name)
        yield Path(name)


@pytest.mark.parametrize("settings, mode", [
    ({}, 0o700), ({"control.clients": "group"}, 0o750), ({"control.clients": "all"}, 0o755),
    ({"control.readable_keys": "flags.>"}, 0o755),
    ({"control.readable_keys": "flags.>", "control.clients": "no"}, 0o700)])
def test_a_new_directory_admits_the_clients_before_it_has_sockets(net, settings, mode):
    net.set_key(KEY)
    net.set_up(1)
    with held(net.directory, "before the control socket") as reached:
        net.peer(settings={"control.directory": "run", **settings})
        reached()
        assert (net.directory / "run").stat().st_mode & 0o777 == mode


@pytest.mark.parametrize("clients, mode, admitted", [
    ("auto", 0o2750, ["member"]), ("user", 0o2750, []), ("group", 0o2700, ["member"]),
    ("all", 0o700, ["member", "stranger"]), ("all", 0o2750, ["member", "stranger"])])
@pytest.mark.root
def test_the_socket_admits_users_that_cannot_read_the_key(public, net, clients, mode, admitted):
    group = grp.getgrnam("users").gr_gid
    (public / "run").mkdir()
    os.chown(public / "run", 0, group)
    os.chmod(public / "run", mode)
    net.set_key(net.run(PEER, "--genkey").stdout.decode().strip())
    net.start_seeds(1)
    configure(net, f"[control]\ndirectory = {public}/run\nclients = {clients}\n"
                   f"[security]\nkey_file = {net.directory}/key\n")
    daemon = net.peer(wait=True)
    os.chmod(shutil.copy(net.config, public), 0o644)

    def peer(user):
        return ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}",
                f"--groups={group if user == 'member' else NOBODY}",
                str(public / "peer"), "-c", str(public / "config.ini")]
    for user in ("member", "stranger"):
        done = net.run(*peer(user), "--send", user)
        assert (done.returncode, done.stderr.count(b"\n")) == ((0, 0) if user in admitted
                                                               else (1, 1))
        if user not in admitted:
            assert (b"clients = group" if user == "member" else b"-aG users") in done.stderr
    if admitted:
        reader = net.start([*peer("member"), "--send", "--receive", "--wait", "0.2"], "reader",
                           expect=69)
        wait_until(lambda: reader.lines() == [user.encode() for user in admitted])
        daemon.ends()
        assert reader.wait() == 69
