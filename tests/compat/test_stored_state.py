"""The state directories of the peers, readers and seeds of each release open in this version."""

import json
import re
import shutil
from subprocess import PIPE

import client
from journal_host import JournalHost
from machine_helpers import machine
from net import DEADLINE, PEER, SEED, SLOW, free_port, wait_until
from releases import BRIDGE, NEW, OLD, build_release, since


def data(receiver):
    return sorted(json.loads(line).get("data", line) for line in receiver.lines())


def start_receiver(releases, version, listen, *options, **how):
    """Starts a receiver that signs, and keeps its port, key, neighbors and checkpoint in
    `state`."""
    settings = {"peer.state_dir": str(releases.net.directory / "state"), "security.sign": "yes"}
    return releases.peer(version, "-l", listen, "--receive", "--json", "--since-last", *options,
                         settings=settings, **how)


def incarnation(peer):
    return client.request(peer.address, "Liveliness", DEADLINE * SLOW, nonce=1)["incarnation"]


def keys(peer):
    """Returns the key that each of its runs has logged."""
    return re.findall(r"^.* identity .* (\S{44})$", peer.log_text(), re.M)


def check_neighbors(net, releases, known):
    """No seed runs, and nobody knows the port of this peer: it has to dial by itself."""
    shutil.copytree(net.directory / "state", net.directory / "copy")
    peer = releases.peer(NEW, settings={"peer.state_dir": str(net.directory / "copy")})
    wait_until(lambda: peer.try_neighbors() == {known.address}, what="it finds its old neighbor")
    assert peer.ends() == 0


@since("0.1.0")
def test_a_state_directory_opens(net, releases):
    releases.directories[BRIDGE] = build_release(BRIDGE) / "bin"
    net.set_up(1)
    seed = releases.seed(NEW, 0)
    speaker = releases.peer(BRIDGE, stdin=PIPE, wait=True)
    port = free_port(net.host)
    old = start_receiver(releases, OLD, f"{net.host}:{port}", "--send", stdin=PIPE)
    old.address = f"{net.host}:{port}"
    old.log_path = net.directory / "logs" / "clients" / f"output_{port}.log"
    speaker.say("send 1\nsend 2\nsend 3\n")
    old.say("said by the receiver itself\n")
    wait_until(lambda: data(old) == ["1", "2", "3"], what="the first messages")
    wait_until(lambda: speaker.prompt_status()["delivered"] == 1, what="its own message")
    before = incarnation(old)
    assert old.ends() == 0
    speaker.say("send 4\nsend 5\n")
    seed.kill()
    check_neighbors(net, releases, speaker)

    new = start_receiver(releases, NEW, f"{net.host}:0")
    new.address, new.log_path = old.address, old.log_path
    wait_until(lambda: data(new) == ["4", "5"], what="what was said meanwhile")
    speaker.say("send 6\n")
    wait_until(lambda: data(new) == ["4", "5", "6"], what="what is said now")
    assert incarnation(new) > before
    wait_until(lambda: len(keys(new)) == 2, what="both runs told their key")
    assert len(set(keys(new))) == 1
    assert not list((net.directory / "state").glob("*.bad"))


@since("0.2.0")
def test_a_client_of_the_daemon_resumes_from_its_checkpoint(net, released):
    def next_line():
        done = host.run("--receive", "--since-last", "--count=1", "--set", "peer.state_dir=marks")
        assert (done.returncode, done.stderr) == (0, b"")
        return done.stdout

    net.start_seeds(1)
    speaker = JournalHost(net, "speaker").install(build_release(BRIDGE)).up()
    wait_until(net.known)
    host = JournalHost(net).install(released).up()
    speaker.send(["first", "second"])
    host.wait_status(store_messages=2)
    assert next_line() == b"first\n"
    host.install().restart()
    assert next_line() == b"second\n"


@since("0.7.0")
def test_a_forgotten_machine_can_be_forgotten_again(net, releases):
    def forget(name):
        return net.run(SEED, "-c", str(net.config), *net.options({}), "--to", "forget", name)
    net.set_up(1)
    settings = {"seed.state_dir": "seeds"}
    seed = releases.seed(OLD, 0, settings=settings)
    net.start = releases.start_as_told
    gone = machine(net, "gone").up()
    wait_until(lambda: gone.listen in net.known())
    gone.down()
    assert forget("gone").returncode == 0
    assert seed.ends() == 0
    net.seed(0, settings=settings)
    assert [forget(name).returncode for name in ("gone", "typo")] == [0, 2]


@since("0.8.0")
def test_remembered_addresses_serve_without_a_name_server(net, released, names):
    """The release also reads a file with more addresses than it would write."""
    def list_seeds(program, name):
        net.config.write_text(f"[seeds]\nnode1 = {name}:{port}\n[peer]\nstate_dir = state\n")
        done = net.run(program, "list", env={**names, "NAME_MOVED": "never"})
        assert done.returncode == 0, done.stdout + done.stderr

    port = net.start_seeds(1)[0].address.rpartition(":")[2]
    state = net.directory / "state"
    state.mkdir(0o700)
    list_seeds(released / "bin/peer", "moving.test")
    (state / "addresses-moving.test").rename(state / "addresses-later.test")
    list_seeds(PEER, "later.test")

    list_seeds(PEER, "nine.test")
    assert len((state / "addresses-nine.test").read_text().splitlines()) == 1 + 9
    for path in state.glob("addresses-nine.test*"):
        path.rename(state / path.name.replace("nine", "never"))
    list_seeds(released / "bin/peer", "never.test")
