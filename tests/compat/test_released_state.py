"""What the released version stored opens in this one."""

import json
import re
import shutil
from subprocess import PIPE

import client
from net import DEADLINE, SLOW, free_port, wait_until
from releases import NEW, OLD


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


def test_a_state_directory_opens(net, releases):
    net.set_up(1)
    seed = releases.seed(NEW, 0)
    speaker = releases.peer(NEW, stdin=PIPE, wait=True)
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
