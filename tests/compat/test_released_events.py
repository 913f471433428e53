"""Scripts that read a peer's output or log, or run as its hooks, get the same events."""

import json
from concurrent.futures import ThreadPoolExecutor

import client
from net import DEADLINE, SLOW, ms, wait_until
from releases import NEW, OLD, lost
from signing import Signer

T = DEADLINE * SLOW  # for one answer
HOOKS = ("join", "message", "lost", "leave", "death")
NOTE = """#!/bin/sh
file=notes/$SEEDPEER_EVENT.$(wc -c)
printenv >$file.new
mv $file.new $file
"""


def start(releases, version, other_seed):
    """Starts a peer with only its seed. Each hook leaves a file in `notes`, named after the event
    and the number of bytes on its stdin."""
    place = releases.net.directory / version
    (place / "notes").mkdir(parents=True)
    (place / "note").write_text(NOTE.replace("notes", f"{place}/notes"))
    (place / "note").chmod(0o755)
    settings = {f"hooks.{event}": place / "note" for event in HOOKS}
    settings |= {"peer.state_dir": place / "state", "security.sign": "yes",
                 f"seeds.{other_seed}": ""}
    peer = releases.peer(version, "--receive", "--json", settings=settings, wait="answers")
    wait_until(lambda: peer.address in releases.net.known(), what="its seed lists it")
    peer.notes = place / "notes"
    return peer


def live_through(peer, fake):
    """Gives the peer a neighbor that publishes, omits two messages, and dies. Returns what the
    hooks, the reader and the log received."""
    signer, link = Signer(b"k" * 32), fake.link(peer.address, T)

    def speak(*words, **more):
        link.send_bytes(client.frame(signer.message(fake.next_message(*words, **more))))
    speak("text")
    speak("/wD+", encoding="base64")
    fake.seq += 2
    speak("after a gap")
    link.send("Have", ranges=[[fake.address, fake.incarnation, 1, fake.seq]])
    asked = link.wait("getData", T, lambda got: got.fields.get("ranges"))
    link.send("Not Found", ranges=asked["ranges"])
    wait_until(lambda: len(peer.lines()) == 4, 30, "three messages and a gap")
    fake.stop()
    wait_until(lambda: len(list(peer.notes.glob("*[0-9]"))) == 7, 30, "seven hooks")
    assert peer.ends() == 0
    notes = {path.name: dict(line.split("=", 1) for line in path.read_text().splitlines()
                             if line.startswith("SEEDPEER_")) for path in peer.notes.iterdir()}
    printed = sorted(map(json.loads, peer.lines()), key=lambda m: m.get("seq", 0))
    return notes, printed, logged(peer)


def logged(daemon):
    """Returns one log object of each kind, except those for single frames."""
    lines = map(json.loads, daemon.log_text().splitlines())
    return {line["event"]: line for line in lines if line["way"] == "--"}


def test_hooks_readers_and_logs_are_told_the_same(net, releases):
    net.set_up(2, gossip__lost_after=ms(200), gossip__ask_max=ms(100), gossip__ask_after=ms(30),
               overlay__report_delay=0, log__format="json")
    seeds = [releases.seed(OLD, 0), releases.seed(NEW, 1)]
    peers = [start(releases, OLD, "node2"), start(releases, NEW, "node1")]
    with ThreadPoolExecutor() as pool:
        old, new = pool.map(live_through, peers, [net.fake(), net.fake()])
    assert {"join.0", "message.3", "message.4", "lost.0", "leave.0", "death.0"} <= old[0].keys()
    assert lost(old[0], new[0]) == []
    assert [problem for a, b in zip(old[1], new[1]) for problem in lost(a, b)] == []
    assert {"start", "join"} <= old[2].keys()
    assert lost(old[2], new[2]) == []
    wait_until(lambda: "leave" in logged(seeds[0]), what="the old seed heard its peer leave")
    wait_until(lambda: lost(*map(logged, seeds)) == [], what="the new seed logs the same")
