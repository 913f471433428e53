"""--members, --follow and the hooks for members. The unit test test_roster.c has the rules."""

import json
import resource
import selectors
import signal
import socket
import subprocess
import threading
import time
from pathlib import Path

import client
import pytest
from members import changes, command, follow, listed
from net import PEER, free_port, wait_until
from procfs import thread_names

WEB = {"peer.name": "büro-1", "peer.tags": "role=web,zone=b"}


def test_the_list_has_names_addresses_times_and_tags(net, host):
    net.set_up(3, peer__network="n" * 31)
    net.seed(0), net.seed(1)
    web, bare = net.peer(settings=WEB), net.peer()
    longest = net.peer(settings={"peer.name": "n" * 63, "peer.tags": "k=" + "v" * 94})
    wait_until(lambda: len(net.listed(0)) == len(net.listed(1)) == 3)
    members = listed(net)
    assert members[web.address] == {
        "name": "büro-1", "address": web.address, "since_ms": client.identity(web.address)[1],
        "tags": {"role": "web", "zone": "b"}}
    assert members[longest.address]["tags"] == {"k": "v" * 94}
    done = net.run(*command(net))
    lines = done.stdout.decode().splitlines()
    rows = {address: (name, tags) for name, address, _, tags in map(str.split, lines)}
    assert rows[web.address] == tuple(WEB.values()) and rows[bare.address] == ("-", "-")
    assert len({line.index("Z ") for line in lines}) == 1
    assert b"node3 gives no list" in done.stderr


@pytest.mark.sanitize
def test_follow_names_each_change_once_while_a_seed_restarts(net):
    net.set_up(3, seed__verify_retry="10ms")
    net.set_key(net.run(PEER, "--genkey").stdout.decode().strip())
    seeds = [net.seed(i) for i in range(3)]
    stays, dies = net.peers(2, wait=True)
    for peer in stays, dies:
        wait_until(lambda peer=peer: sum(peer.address in found for found in net.lists()) >= 2)
    follower, text = follow(net, "--json"), follow(net)
    seeds[0].kill()
    net.seed(0)
    web = net.peer(settings=WEB, wait=True)
    changes(follower, 1)
    dies.kill()
    changes(follower, 2)
    wait_until(lambda: len(text.lines()) == 2)
    assert web.ends() == 0
    assert changes(follower, 3) == [("listed", web.address, "büro-1"), ("dead", dies.address, ""),
                                    ("left", web.address, "büro-1")]
    assert f"  join  büro-1  {web.address}  " in text.out().decode()
    wait_until(lambda: set(listed(net)) == {stays.address})


def test_follow_with_current_begins_with_each_live_member_once(net):
    net.set_up(3)
    net.set_key(net.run(PEER, "--genkey").stdout.decode().strip())
    for i in range(3):
        net.seed(i)
    stays, goes = net.peers(2, wait=True)
    wait_until(lambda: set(listed(net)) == {stays.address, goes.address})
    follower = follow(net, "--json", "--current")
    assert sorted(changes(follower, 2)) == sorted(("listed", p.address, "") for p in (stays, goes))
    assert goes.ends() == 0
    assert changes(follower, 3)[2:] == [("left", goes.address, "")]
    alone = net.run(*command(net), "--current")
    assert alone.returncode == 2 and b"--current needs --follow" in alone.stderr


@pytest.mark.sanitize
def test_hooks_follow_a_reload_and_cost_nothing_without(net):
    seeds = net.start_seeds(2)
    both = net.config.read_text()
    one = f"[seeds]\nnode1 = {seeds[0].address}\n"
    note = ("sh -c 'echo $SEEDPEER_EVENT $SEEDPEER_HOW $SEEDPEER_ADDRESS "
            "$SEEDPEER_MEMBER_NAME $SEEDPEER_MEMBER_TAGS >>notes'")
    hooks = f"[hooks]\nmember_join = {note}\nmember_death = {note}\n"
    notes = net.directory / "notes"
    notes.touch()
    daemon = net.peer(wait=True)

    def threads():
        return thread_names(daemon.pid).count("members")

    def reload(text, sources):
        net.config.write_text(text)
        daemon.send_signal(signal.SIGHUP)
        wait_until(lambda: threads() == sources)

    assert not threads()
    net.fake().register(seeds[0].address)
    reload(one + hooks, 1)
    wait_until(lambda: daemon.log_has("members .*following"))
    web = net.fake()
    lease = web.register(seeds[1].address, about="büro-1 zone=b")["lease"]
    reload(both + hooks, 2)
    wait_until(notes.read_text)
    client.request(seeds[1].address, "Death", reason="left", lease=lease, **web.who)
    wait_until(lambda: "death" in notes.read_text())
    reload(both, 0)
    assert notes.read_text() == (f"member_join listed {web.address} büro-1 zone=b\n"
                                 f"member_death left {web.address} büro-1 zone=b\n")


def test_exit_statuses(net):
    net.set_up(1)
    assert net.run(*command(net)).returncode == 69
    assert net.run(*command(net, "--follow")).returncode == 69
    assert net.run(*command(net, "--send")).returncode == 2
    assert b"--follow needs --members" in net.run(PEER, "--follow").stderr
    net.seed(0)
    assert listed(net) == {}
    piped = follow(net, stdout=subprocess.PIPE)
    piped.popen.stdout.close()
    assert piped.wait() == 0
    with open("/dev/full", "wb") as full:
        stuck = follow(net, stdout=full, expect=74)
    net.fake().register(net.seeds[0])
    assert stuck.wait() == 74


@pytest.mark.parametrize("key, value, reason", [
    ("name", "n" * 64, "too long"), ("name", "-rf", "begin with '-'"),
    ("name", "my host", "blanks"), ("name", "a\x1b[2J", "use letters"),
    ("name", "a\u009bb", "use letters"), ("name", "a\u2067b", "use letters"),
    ("name", "$(id)", "use letters"), ("tags", 'a=b"c', "use letters"),
    ("tags", "k=" + "v" * 95, "too long"), ("tags", "a=1,b=2,a=3", "twice"),
    ("tags", "web", "a key and a value"), ("tags", "a=1,", "a key and a value")])
def test_bad_names_and_tags_are_refused_by_peer_and_seed(net, seed, key, value, reason):
    done = net.run(PEER, "--check", "--set", f"peer.{key}={value}")
    assert done.returncode == 78 and reason in done.stderr.decode()
    assert b"\x1b" not in done.stderr
    with pytest.raises(client.Ended):
        net.fake().register(seed.address, about=value if key == "name" else f" {value}")


class IdleMembers:
    """Peers that only answer Liveliness, each at a loopback address of its own."""

    def __init__(self, count):
        port = free_port("127.0.0.1")
        self.listeners, self.selector, self.running = {}, selectors.DefaultSelector(), True
        for i in range(count):
            host = f"127.23.{i // 250}.{i % 250 + 1}"
            listener = self.listeners[f"{host}:{port}"] = socket.create_server((host, port))
            self.selector.register(listener, selectors.EVENT_READ)
        self.thread = threading.Thread(target=self.serve, daemon=True)
        self.thread.start()

    def serve(self):
        while self.running:
            for key, _ in self.selector.select(0.05):
                with client.Conn(sock=key.fileobj.accept()[0]) as conn:
                    conn.send("Liveliness Reply", nonce=conn.recv()["nonce"], address=conn.local,
                              incarnation=1, neighbors=0)

    def kill(self, address):
        self.selector.unregister(self.listeners[address])
        self.listeners.pop(address).close()

    def stop(self):
        self.running = False
        self.thread.join()
        for address in list(self.listeners):
            self.kill(address)
        self.selector.close()


@pytest.fixture
def many_files():
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard < 4000:
        pytest.skip("needs 4,000 open files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, 4000), hard))
    yield
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


@pytest.mark.slow
def test_twenty_of_three_thousand_die(many_files, net, figures):
    """Each peer is at two of three seeds, whose lists take several pages. Each death is reported
    to the first seed only."""
    net.start_seeds(3, seed__allow_foreign="yes", seed__period="1h", seed__dial_back="1m")
    crowd = IdleMembers(3000)
    net.fakes.append(crowd)
    names = {address: f"web-{i}" for i, address in enumerate(crowd.listeners)}
    for k, seed in enumerate(net.seeds):
        with client.Conn(seed) as conn:
            for i, (address, name) in enumerate(names.items()):
                if i % 3 != k:
                    assert conn.ask("Register", address=address, incarnation=1, want=0,
                                    about=f"{name} role=web,zone=b")["reachable"]
    begun = time.monotonic()
    assert {address: m["name"] for address, m in listed(net).items()} == names
    listing = time.monotonic() - begun

    follower, victims = follow(net, "--json"), list(names)[::150]
    killed = time.time()
    for address in victims:
        crowd.kill(address)
        client.request(net.seeds[0], "Death", address=address, incarnation=1, reason="reset")
    changes(follower, 20)
    last = json.loads(follower.lines()[-1])["time_ms"] / 1000 - killed
    wait_until(lambda: set(listed(net)) == set(names) - set(victims))
    marker = net.fake()
    marker.register(net.seeds[0])
    assert sorted(changes(follower, 21)) == sorted(
        [("dead", address, names[address]) for address in victims] +
        [("listed", marker.address, "")])
    status = Path(f"/proc/{follower.pid}/status").read_text().split()
    figures(f"3,000 members listed in {listing:.2f} s; 20 deaths named after {last:.2f} s; "
            f"the follower holds {status[status.index('RssAnon:') + 1]} KiB")
