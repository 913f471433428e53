"""Old and new processes form one network."""

import json
import re
from pathlib import Path
from subprocess import PIPE

import pytest
from net import wait_until
from releases import NEW, OLD

DOCUMENT = Path("docs") / "protocol.md"
EXAMPLE = re.compile(r"^```example .*?^```$", re.M | re.S)


def heard(peer):
    return [json.loads(line) for line in peer.lines()]


def start_peers(net, releases, signed):
    peers = []
    for i, version in enumerate([OLD, NEW, OLD, NEW]):
        own = {"peer.state_dir": str(net.directory / f"state{i}"), "security.sign": "yes"}
        peers.append(releases.peer(version, "--send", "--receive", "--json", stdin=PIPE,
                                   settings=own if signed else {}))
    net.wait_connected(peers, 30)
    return peers


def check_messages(peers, signed):
    """Checks that each peer receives the others' messages once, and alike in all versions."""
    for i, peer in enumerate(peers):
        peer.say(b"text of %d\n\xff bytes of %d\n" % (i, i))
    wait_until(lambda: all(len(peer.lines()) >= 6 for peer in peers), 30, "all messages")
    told = {}
    for peer in peers:
        messages = {m.pop("id"): m for m in heard(peer)}
        assert len(messages) == len(peer.lines()) == 6
        assert peer.address not in {m["origin"] for m in messages.values()}
        for name, message in messages.items():
            assert message.pop("hops") >= 1
            assert ("origin_key" in message) == signed
            assert told.setdefault(name, message) == message
    assert len(told) == 8


@pytest.mark.parametrize("keyed", [False, True], ids=["plain", "with-keys"])
def test_old_and_new_form_one_network(net, releases, keyed):
    net.set_up(2)
    if keyed:
        net.set_key(releases.run(OLD, "peer", "--genkey").stdout.decode().strip())
    releases.seed(OLD, 0)
    releases.seed(NEW, 1)
    peers = start_peers(net, releases, signed=keyed)
    addresses = {peer.address for peer in peers}
    wait_until(lambda: net.lists() == [addresses, addresses], 30, "both seeds list all peers")
    check_messages(peers, signed=keyed)
    for victim in peers[:2]:
        victim.kill()
    wait_until(lambda: all(net.gone(victim.address) for victim in peers[:2]), 30,
               "both seeds removed the killed peers")
    living = {peer.address for peer in peers[2:]}
    wait_until(lambda: net.lists() == [living, living], what="both list the others")
    peers[2].say("to a new peer\n")
    peers[3].say("to an old peer\n")
    wait_until(lambda: all(len(peer.lines()) >= 7 for peer in peers[2:]), 30, "the last messages")
    assert [len(peer.lines()) for peer in peers[2:]] == [7, 7]


def test_the_frames_of_the_released_document_are_still_written_so(released):
    """The system tests compare the examples of today's document with the daemons."""
    old = EXAMPLE.findall((released / DOCUMENT).read_text())
    new = (Path(__file__).parents[2] / DOCUMENT).read_text()
    assert old and [example for example in old if example not in new] == []


@pytest.mark.parametrize("version", [OLD, NEW])
def test_pipelines_print_the_same_beside_a_daemon_of_either_version(net, releases, released,
                                                                    version):
    """0.1.0 has no local socket, as a pipeline or as a daemon."""
    through_daemon = {OLD: 0, NEW: 2}[version] if released.name == "0.1.0" else 4
    net.set_up(1)
    releases.seed(NEW, 0)
    daemon = releases.peer(version, stdin=PIPE, wait=True)
    wait_until(net.known)
    for done in releases.run_both("peer", "--send", input=b"text\n\xff\n" + b"x" * 65537):
        assert done.returncode == 1 and b"line 3 is 65537 bytes" in done.stderr
    assert daemon.prompt_status()["published"] == through_daemon
    for options in [], ["--json"]:
        old, new = releases.run_both("peer", "--receive", "--count", "4", *options)
        assert (old.returncode, new.returncode, new.stderr) == (0, 0, b"")
        assert sorted(old.stdout.splitlines()) == sorted(new.stdout.splitlines())
    in_turns = [releases.run(reader, "peer", "--receive", "--json", "--count", "1", "--since-last",
                             "--set", "peer.state_dir=marks").stdout for reader in [OLD, NEW] * 2]
    assert sorted(in_turns) == sorted(old.stdout.splitlines(keepends=True))
