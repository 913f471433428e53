"""Removing a key ends every kind of connection that uses it, although the other side keeps it."""

import contextlib
import os
import signal
import socket

import client
import noise
import pytest
from file_fleet import content_id, digest, put
from machine_helpers import machine
from net import SLOW, ms, wait_until
from relayed import ADDRESS, listen, start_seeds, tell, wait_started
from value_host import ValueHost, record, value_link, values_frame

pytestmark = pytest.mark.sanitize
SOON = 10 * SLOW
# No timeout may end a connection in place of the revocation.
PATIENT = dict.fromkeys(["overlay__dial_timeout", "overlay__seed_timeout", "liveness__timeout",
                         "liveness__handshake", "liveness__idle", "seed__idle"], "1m")


@pytest.fixture
def keep():
    with contextlib.ExitStack() as stack:
        yield stack.enter_context


def load(net, process, *keys):
    """Gives one process these keys; without any, a new one."""
    keys = keys or [noise.make_key()]
    net.set_key(*keys)
    process.send_signal(signal.SIGHUP)
    ids = " ".join(noise.key_id(key).hex() for key in keys)
    process.wait_log(f"primary first: {ids}(?! )")


def send(conn, kind, **fields):
    conn.send_bytes(client.frame({"type": kind, **fields}))


def assert_cut(conn):
    """Asserts that the connection ends without another frame."""
    with pytest.raises(client.Ended):
        conn.recv(SOON)


class Answered(noise.Keyed):
    """The side of a handshake that is dialed. It calls `meanwhile` before it answers."""

    def __init__(self, sock, key, meanwhile):
        self.raw, self.held, self.plain, self.ended = sock, b"", b"", False
        first = self._exactly(64)
        state = noise.Handshake(key, first[6])
        theirs, mine = first[16:48], noise.x25519(state.secret, noise.BASE)
        for part in theirs, first[48:], mine:
            state._mix_hash(part)
        for part in theirs, mine, noise.x25519(state.secret, theirs):
            state._mix_key(part)
        self.into, self.out = (noise.Half(k[:32]) for k in noise._hkdf(state.chain, b"", 2))
        meanwhile()
        sock.sendall(mine + state.half.seal(state.hash, b""))


class Callee:
    """A seed or member that keeps the current key."""

    def __init__(self, net, keep, port=0):
        self.keep, self.key = keep, client.membership.key
        self.listener = keep(socket.create_server((net.host, port)))
        self.listener.settimeout(3 * SOON)
        self.address = client.join_address(*self.listener.getsockname())
        self.who = {"address": self.address, "incarnation": 1}

    def accept(self, meanwhile=lambda: None):
        sock = self.keep(self.listener.accept()[0])
        sock.settimeout(SOON)
        return client.Conn(sock=Answered(sock, self.key, meanwhile))

    def asked(self, kind):
        """Returns the first connection with that request, and the request."""
        while True:
            conn = self.accept()
            while (got := conn.recv()).type == "Identity":
                pass
            if got.type == kind:
                return conn, got


def mock_seed(net, keep):
    address, = net.set_up(1, **PATIENT)
    net.set_key(noise.make_key())
    return Callee(net, keep, client.split_address(address)[1])


# --- connections that the process has dialed


@pytest.mark.parametrize("stage", ["handshake", "request", "link"])
def test_a_dialed_link(net, keep, stage):
    seed, other, peer = mock_seed(net, keep), Callee(net, keep), net.peer()
    seed.asked("Register")[0].send("Peer List", count=1, peers=[other.address], you=peer.address,
                                   reachable=True, period_ms=60000, lease="1" * 32)
    if stage == "handshake":
        assert_cut(other.accept(lambda: load(net, peer)))
        return
    conn, _ = other.asked("Peer Request")
    if stage == "link":
        conn.send("Peer Reply", verdict="accepted", neighbors=4, **other.who)
        wait_until(lambda: peer.status()["keys"])
    load(net, peer)
    assert conn.ends(SOON)
    assert not peer.status()["keys"]


@pytest.mark.parametrize("kind, settings", [
    ("Register", {}), ("Get Peer List", {"hooks.member_join": "/bin/true"}),
    ("Listen", {"store.use_relay": "yes", "peer.name": "shop"})], ids=["register", "watch", "line"])
def test_a_conversation_with_a_seed(net, keep, kind, settings):
    seed, peer = mock_seed(net, keep), net.peer(settings=settings)
    conn, _ = seed.asked(kind)
    if kind == "Listen":
        send(conn, "Relay Reply", verdict="ok")
        peer.wait_log("relays to this peer")
    load(net, peer)
    assert conn.ends(SOON)


def test_a_download(net, keep):
    start_seeds(net, **PATIENT)
    host, source = machine(net, "web", ValueHost).up(), Callee(net, keep)
    link = value_link(host)
    link.owner.listener.shutdown(socket.SHUT_RDWR)  # leaves the writer as the only source
    link.send_bytes(values_frame(record(
        b"$file:" + digest(b"file~a", 16).hex().encode(),
        f" file~a 1 {content_id(b'x')}".encode(), writer=source.address.encode())))
    conn, ping = source.asked("Liveliness")
    send(conn, "Liveliness Reply", nonce=ping["nonce"], neighbors=4, files=True, **source.who)
    assert conn.recv().type == "Get File"
    send(conn, "File", state="whole")
    send(conn, "Part", length=conn.recv()["length"])
    load(net, host.process)
    assert conn.ends(SOON)


@pytest.mark.parametrize("side", ["asker", "target"])
def test_a_running_query(net, side):
    start_seeds(net)
    hosts = {name: machine(net, name, ValueHost).up() for name in ("asker", "target")}
    started = net.directory / "started"
    started.touch()
    (net.directory / "q.sh").write_text(f"echo $$ >{started}; exec sleep 120")
    hosts["target"].reload(queries__q=f"/bin/sh {net.directory}/q.sh")
    hosts["asker"].wait_status(machines=2)
    query = hosts["asker"].pipeline("--query", "q", "--wait=120", has_key=False, expect=None)
    pid = int(wait_until(started.read_text, 20))
    load(net, hosts[side].process)
    assert query.wait(SOON) == 1
    assert b"disconnected" in query.out()
    wait_until(lambda: not os.path.exists(f"/proc/{pid}"), 10, "the program is canceled")


# --- connections that the process has accepted


def test_a_peer_ends_handshakes_visits_transfers_and_links(net, keep):
    start_seeds(net, **PATIENT)
    host = machine(net, "web", ValueHost).up()
    put(host, "a", b"x")
    first = noise.Handshake(client.membership.key, noise.TO_PEER).first()
    half = keep(socket.create_connection(client.split_address(host.listen), SOON))
    half.sendall(first[:-1])
    visit, transfer = keep(client.Conn(host.listen)), keep(client.Conn(host.listen))
    send(transfer, "Get File", file=f"1 {content_id(b'x')}")
    assert transfer.recv()["state"] == "whole"
    link = net.fake().link(host.listen)
    load(net, host.process)
    half.sendall(first[-1:])
    assert half.recv(1) == b""
    assert_cut(visit)
    assert_cut(transfer)
    assert link.wait("Bye", SOON)["reason"] == "rotate"
    assert link.wait_end(SOON)


def test_a_seed_ends_watches_lines_and_splices_of_that_key_only(net, keep):
    def connect(address):
        watch, line = keep(tell(seed, "Get Peer List", want=1)), keep(listen(seed, address))
        assert watch.recv().type == "Peer List" and line.recv()["verdict"] == "ok"
        caller = keep(tell(seed, "Connect", address=address))
        member = keep(tell(seed, "Accept", token=line.recv()["token"]))
        while caller.recv()["verdict"] != "ok":
            pass
        return watch, line, caller, member

    seed, = start_seeds(net, **PATIENT)
    old, new = client.membership.key, noise.make_key()
    revoked = connect(ADDRESS)
    load(net, seed, new, old)
    assert revoked[0].ask("Get Peer List").type == "Peer List"
    watch, line, caller, member = connect("[febf:5::]:6001")
    load(net, seed, new)
    for conn in revoked:
        assert_cut(conn)
    assert watch.ask("Get Peer List").type == "Peer List"
    assert line.ask("Liveliness", nonce=1)["verdict"] == "ok"
    caller.sock.raw.sendall(b"x")
    assert member.sock.raw.recv(1) == b"x"


@pytest.mark.slow
def test_a_seed_expects_the_lines_that_it_has_ended_to_return(net, keep):
    seed, = start_seeds(net, seed__verify_connect="2s", seed__verify_reply=ms(3000))
    wait_started(seed)
    assert keep(listen(seed)).recv()["verdict"] == "ok"
    load(net, seed)
    seed.wait_log("line ended")
    assert keep(tell(seed, "Connect", address=ADDRESS)).recv()["verdict"] == "starting"
    wait_started(seed)


def test_relayed_members_lose_nothing_when_the_seeds_revoke_first(net):
    seeds = start_seeds(net, 2)
    old, new = client.membership.key, noise.make_key()
    source, receiver = (
        net.peer(f"--{role}", stdin=-1, settings={"store.use_relay": "yes", "peer.name": role})
        for role in ("send", "receive"))
    wait_until(lambda: sum(seed.status()["relay_lines"] for seed in seeds) == 4, 20)
    source.say("first\n")
    said = wait_until(receiver.lines, 20)
    for keys in (old, new), (new, old), (new,):
        for process in *seeds, source, receiver:
            load(net, process, *keys)
            said.append(b"%d" % len(said))
            source.say(said[-1] + b"\n")
    wait_until(lambda: sorted(receiver.lines()) == sorted(said), 30, "all messages")


@pytest.mark.parametrize("both", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_a_pipeline_needs_no_reload(net, both):
    start_seeds(net)
    old, new = client.membership.key, noise.make_key()
    load(net, net.processes[0], new, old)
    if not both:  # the seed still accepts the old key, so no handshake fails
        net.set_key(old)
    pipeline = net.peer("--receive", wait=True)
    client.membership.key = old
    link = net.fake().link(pipeline.address)
    net.set_key(new)
    assert link.wait_end(SOON)
