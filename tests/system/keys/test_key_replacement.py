"""The command `reload`, and a reload that keeps no key."""

import json
import signal
import socket
import time

import client
import noise
import pytest
from net import PEER, SEED, wait_until

OLD, NEW = noise.make_key(), noise.make_key()
NEVER = "1h"


def ids(*keys):
    return " ".join(noise.key_id(key).hex() for key in keys)


def start(net, **settings):
    net.set_up(1, control__directory=net.directory / "run", **settings)
    net.set_key(OLD)
    return net.seed(0)


def switch(daemon, *keys):
    daemon.send_signal(signal.SIGHUP)
    daemon.wait_log(f"primary first: {ids(*keys)}$")


def own_key(net, name, key=OLD):
    """Returns the settings for a key file that other processes do not read."""
    common = dict(net.common)
    net.set_key(key, name=name)
    net.common = common
    return {"security.key_file": net.directory / name}


@pytest.mark.sanitize
def test_reload_is_a_command_and_the_status_names_the_keys(net):
    daemons = {SEED: start(net), PEER: net.peer(wait=True)}
    net.set_key(NEW, OLD)
    for program, daemon in daemons.items():
        def ask(*words, program=program):
            return net.run(program, "-c", "config.ini", *net.options({}), "--to", *words)
        assert ask("reload", "now").returncode == 2
        assert daemon.status()["key_ids"] == ids(OLD)
        assert json.loads(ask("reload", "--json").stdout) == {"requested": True}
        daemon.wait_log(f"primary first: {ids(NEW, OLD)}")
        assert json.loads(ask("status").stdout)["key_ids"] == ids(NEW, OLD)


def test_reload_at_the_prompt_of_a_peer_without_a_key(net, seed):
    peer = net.peer(stdin=-1)
    peer.prompt("reload", "reload requested")
    peer.wait_log("config .*unchanged")
    assert peer.prompt_status()["key_ids"] == seed.status()["key_ids"] == ""


@pytest.mark.sanitize
def test_old_links_end_at_once_and_deliver_nothing_more(net):
    start(net, overlay__max_per_host=15)
    peer = net.peer("--receive", wait=True)
    fakes = [net.fake() for _ in range(4)]
    links = [fake.link(peer.address) for fake in fakes]
    fakes[0].answer = lambda link, frame: None  # it ignores the Bye
    net.set_key(NEW)
    switch(peer, NEW)
    assert peer.neighbors() == set()
    links[0].send_bytes(client.frame(fakes[0].next_message("late")))
    for link in links:
        link.wait("Bye")
    links[0].finish()
    peer.wait_log(rf"closed +{fakes[0].address}")
    member = net.fake()
    member.link(peer.address).send_bytes(client.frame(member.next_message("new")))
    assert wait_until(peer.lines) == [b"new"]


def test_a_kept_key_keeps_its_links(net):
    start(net)
    peer = net.peer(wait=True)
    link = net.fake().link(peer.address)
    net.set_key(NEW, OLD)
    switch(peer, NEW, OLD)
    link.ping()
    assert not link.seen("Bye")


def test_a_handshake_under_a_removed_key_never_becomes_a_link(net):
    start(net)
    peer = net.peer(wait=True)
    sock = socket.create_connection(client.split_address(peer.address), client.TIMEOUT)
    with client.Conn(sock=noise.Keyed(sock, OLD, noise.TO_PEER)) as conn:
        net.set_key(NEW)
        switch(peer, NEW)
        with pytest.raises(client.Ended):
            conn.ask("Peer Request", address="127.0.0.1:9", incarnation=1, neighbors=0)
    assert peer.neighbors() == set()


@pytest.mark.parametrize("relay", ["no", "yes"])
def test_daemons_return_without_backoff_and_lose_nothing(net, relay):
    """Every retry would take an hour, so only the reload can bring a daemon back."""
    seed = start(net, overlay__repair=NEVER, overlay__repair_max=NEVER)

    def member(name, **settings):
        peer = net.peer(stdin=-1, settings=own_key(net, name) | settings)
        peer.wait_log(" registered ")
        return peer

    def heard(peer, count):
        return wait_until(lambda: peer.status()["delivered"] == count)
    peers = [member("key0"), member("key1"),
             member("key2", **{"store.use_relay": relay, "peer.name": "last"})]
    lost = member("lost")
    wait_until(lambda: all(p.log_has("join ") for p in [*peers, lost]))
    lost.say("send before\n")
    for peer in peers:
        heard(peer, 1)
    net.set_key(NEW)
    switch(seed, NEW)
    for i, peer in enumerate(peers):
        own_key(net, f"key{i}", NEW)
        switch(peer, NEW)
        peer.say("send after\n")
    for peer in peers:
        heard(peer, 3)
        assert set(peer.status()["keys"]) == {ids(NEW)}
    assert lost.status()["delivered"] == lost.status()["neighbors"] == 0
    # The seed cuts relayed links without a Bye.
    assert relay == "yes" or not any(p.status()["deaths_reported"] for p in peers)


@pytest.mark.slow
def test_a_relay_line_does_not_sit_out_its_backoff(net):
    seed = start(net)
    peer = net.peer(settings=own_key(net, "own") | {"store.use_relay": "yes", "peer.name": "shop"})
    wait_until(lambda: seed.status()["count"] == 1)
    net.set_key(NEW)
    switch(seed, NEW)
    time.sleep(8)  # a pause of 8 s has just begun
    own_key(net, "own", NEW)
    switch(peer, NEW)
    wait_until(lambda: seed.status()["relay_lines"] == 1, 5)


def test_new_seeds_are_accepted_after_a_new_key(net):
    start(net)
    peer = net.peer(wait=True)
    net.set_key(NEW)
    switch(peer, NEW)
    net.set_up(1, names=["other"])
    net.seed(0)
    peer.send_signal(signal.SIGHUP)
    wait_until(lambda: peer.address in net.listed(0))
