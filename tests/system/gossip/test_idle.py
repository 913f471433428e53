"""An idle connection costs few bytes, and follows a reload of [liveness]."""

import contextlib
import os
import signal
import socket
import struct
import time
from pathlib import Path

import pytest
from client import LINK_OFFERS, join_address
from local_host import KEY, LocalHost
from net import PEER, free_port, wait_until
from proxy import Proxy
from relayed import ADDRESS, listen, machine, start_seeds, tell
from timers import DIALED

HOUR = 3600
RARE = {"liveness.interval": "1h", "liveness.timeout": "3h", "liveness.busy_interval": "1h"}
DELAYED_ACK_SECONDS = 0.035  # at least


def lone_peer(net, settings=RARE, **how):
    net.start_seeds(1)
    return net.peer(settings=settings, wait=True, **how)


# --- Ping and Pong


@pytest.mark.parametrize("brief", [False, True])
def test_pings_are_brief_only_for_a_neighbor_that_offers_it(net, brief):
    peer = lone_peer(net, {"liveness.interval": "100ms", "liveness.timeout": "1h"})
    link, reply = net.fake().ask_link(peer.address, brief=brief)
    assert reply.fields.get("brief", False) == brief
    link.send("Liveliness", nonce=7)
    link.wait("Pong" if brief else "Liveliness Reply")
    link.wait("Ping" if brief else "Liveliness")
    assert not link.seen("Liveliness" if brief else "Ping")


@pytest.mark.parametrize("brief", [False, True])
def test_a_dialer_offers_brief_pings_and_follows_the_reply(net, brief):
    seed, = net.start_seeds(1)
    fake = net.fake()
    fake.verdict = None
    fake.register(seed.address)
    net.peer(settings={"overlay.dial_timeout": "1m"})
    link = fake.requested()
    assert link.wait("Peer Request")["brief"]
    link.send("Peer Reply", verdict="accepted", neighbors=1, brief=brief, **fake.who,
              **LINK_OFFERS)
    link.send("Liveliness", nonce=7)
    link.wait("Pong" if brief else "Liveliness Reply")


def test_a_pong_tells_the_time_once_a_minute_and_after_a_jump(net, clock):
    def pong(n):
        link.send("Ping", n=n)
        return link.wait("Pong").fields

    clock.freeze(0)
    link = net.fake().link(lone_peer(net, env=clock.env).address, graft=False, brief=True)
    first_ms = pong(1)["t"]
    assert pong(2) == {"type": "Pong", "n": 2, "l": 1}
    clock(0, first_ms // 1000 + 60)
    assert pong(3)["t"] == first_ms + 60_000
    clock(0, first_ms // 1000 - HOUR)
    assert pong(4)["t"] == first_ms - HOUR * 1000


def test_the_time_of_a_pong_holds_until_the_next_one_with_a_time(net):
    peer = lone_peer(net)
    link = net.fake().link(peer.address, graft=False, brief=True)
    link.send("Pong", n=0, l=1, t=int(time.time() - HOUR) * 1000)
    link.send("Pong", n=0, l=1)
    link.send("Ping", n=1)
    link.wait("Pong")
    assert abs(peer.status()["clock_ahead_ms"] / 1000 - HOUR) < 60
    peer.wait_log("Liveliness Reply")


# --- TCP's own packets


def tcp_counts(link):
    """Returns the unacknowledged segments, and the received ones without data."""
    info = link.sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 160)
    unacked, received, with_data = (struct.unpack_from("I", info, at)[0] for at in (24, 140, 152))
    return unacked, received - with_data


@pytest.fixture
def quiet_link(net):
    """A link to a peer that does not ping, and for which 0.3 s are a silence."""
    peer = lone_peer(net, {**RARE, "liveness.interval": "600ms"})
    return net.fake().link(peer.address, graft=False)


def be_heard_after_a_silence(link):
    time.sleep(0.35)
    link.send("Prune", runs=[])  # which gets no reply


def test_a_reply_carries_the_acknowledgement_of_its_ping(quiet_link):
    def costs_no_packet():
        be_heard_after_a_silence(quiet_link)
        time.sleep(0.35)
        _, before = tcp_counts(quiet_link)
        quiet_link.ping()
        return tcp_counts(quiet_link)[1] == before

    wait_until(costs_no_packet)  # a busy peer replies too late


def test_a_burst_after_a_silence_does_not_wait_for_acknowledgements(quiet_link):
    def is_prompt():
        be_heard_after_a_silence(quiet_link)
        began = time.monotonic()
        for _ in range(3):
            time.sleep(0.003)
            quiet_link.send("Prune", runs=[])
        time.sleep(0.003)
        return tcp_counts(quiet_link)[0] == 0 and time.monotonic() - began < DELAYED_ACK_SECONDS

    wait_until(is_prompt)


def seconds_until_probe(seed, conn):
    """Returns when the seed's end of a connection sends its next keepalive, or None."""
    ports = [f"{a[1]:04X}" for a in (conn.sock.getpeername(), conn.sock.getsockname())]
    for line in Path(f"/proc/{seed.pid}/net/tcp").read_text().splitlines()[1:]:
        _, local, remote, _, _, timer, *_ = line.split()
        if [local[-4:], remote[-4:]] == ports and timer.startswith("02:"):
            return int(timer[3:], 16) / os.sysconf("SC_CLK_TCK")
    return None


def test_a_seed_does_not_probe_a_relayed_link_between_its_rare_pings(net, clock):
    net.set_up(1)
    net.set_key(KEY)
    seed = net.seed(0, env=clock.env)
    with listen(seed) as line:
        assert line.recv()["verdict"] == "ok"
        with tell(seed, "Connect", address=ADDRESS) as caller, \
                tell(seed, "Accept", token=line.recv()["token"]):
            wait_until(lambda: caller.recv()["verdict"] == "ok")
            assert wait_until(lambda: seconds_until_probe(seed, caller)) <= 10
            clock(0, uptime=60)
            os.write(caller.sock.fileno(), b"ping")
            wait_until(lambda: (seconds_until_probe(seed, caller) or 0) > 60)


@pytest.mark.slow
def test_a_link_that_answers_spares_the_tunnel_its_pings(net):
    def count_from_now(proxy):
        """Returns a function that tells the most bytes that an open connection has sent since."""
        before = [(sent, len(sent)) for sent, _ in proxy.seen]
        return lambda: max(len(sent) - count for sent, count in before)

    start_seeds(net, seed__period="10m")
    with contextlib.closing(Proxy(net.host)) as to_seed, \
            contextlib.closing(Proxy(net.host)) as to_server:
        port = free_port(net.host)
        to_seed.target, to_server.target = net.seeds[0], join_address(net.host, port)
        machine(net, "server", "no", {"peer.advertise": to_server.address, **DIALED}, port=port)
        wait_until(net.known)
        net.config.write_text(net.config.read_text().replace(to_seed.target, to_seed.address))
        shop = machine(net, "shop", wait=True,
                       settings={"liveness.interval": "20ms", "liveness.timeout": "1m"})
        wait_until(lambda: shop.status()["neighbors"] and shop.status()["relay_lines"])
        tunnel_bytes, link_bytes = count_from_now(to_seed), count_from_now(to_server)
        wait_until(lambda: link_bytes() > 4000)
        assert tunnel_bytes() < 1500


# --- A reload


def write_liveness(path, text, interval, timeout):
    path.write_text(f"{text}[liveness]\ninterval = {interval}\ntimeout = {timeout}\n")


@pytest.mark.sanitize
@pytest.mark.parametrize("frozen", ["seed", "machine"])
def test_both_ends_of_a_tunnel_follow_a_reload(net, frozen):
    seed, = start_seeds(net)
    text = net.config.read_text()
    write_liveness(net.config, text, "1h", "3h")
    shop = machine(net, "shop")
    shop.wait_log("relays to this peer")
    write_liveness(net.config, text, "100ms", "500ms")
    shop.send_signal(signal.SIGHUP)
    wait_until(lambda: shop.log_text().count("relays to this peer") > 1)
    victim, watcher = (seed, shop) if frozen == "seed" else (shop, seed)
    victim.send_signal(signal.SIGSTOP)
    wait_until(lambda: watcher.status()["relay_lines"] == 0)
    victim.send_signal(signal.SIGCONT)


def test_a_tunnel_is_replaced_quietly_and_only_for_new_liveness_settings(net):
    seed, = start_seeds(net)
    text = net.config.read_text()
    shop = machine(net, "shop")
    shop.wait_log("relays to this peer")
    net.config.write_text(text + "[gossip]\nslow = 1h\n")
    shop.send_signal(signal.SIGHUP)
    shop.wait_log("changed: gossip.slow")
    write_liveness(net.config, text, "1m", "3m")
    shop.send_signal(signal.SIGHUP)
    wait_until(lambda: shop.log_text().count("relays to this peer") > 1)
    wait_until(lambda: shop.status()["relay_lines"] == seed.status()["relay_lines"] == 1)
    log = shop.synced_log()
    assert log.count("relays to this peer") == 2 and "does not relay" not in log


def test_a_local_client_follows_a_reload(net):
    def deliver():
        count = len(reader.lines())
        assert net.run(*local.prefix, PEER, "--send", input=b"line\n").returncode == 0
        wait_until(lambda: len(reader.lines()) > count)

    net.set_key(KEY)
    net.start_seeds(1)
    local = LocalHost(net, f"{net.host}:{free_port(net.host)}")
    local.configure(RARE)
    daemon = local.daemon()
    net.peer()  # acknowledges the messages
    reader = local.pipeline("--receive")
    deliver()
    local.configure({"liveness.interval": "100ms", "liveness.timeout": "500ms"})
    reader.send_signal(signal.SIGHUP)
    deliver()  # it has taken the signal,
    deliver()  # and connected again
    daemon.send_signal(signal.SIGSTOP)
    wait_until(lambda: "the daemon does not answer" in reader.err())
    daemon.send_signal(signal.SIGCONT)
