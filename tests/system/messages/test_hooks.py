"""[hooks]: commands that run on events, whatever they do."""

import base64
import contextlib
import os
import re
import signal
from operator import itemgetter
from pathlib import Path

import client
import pytest
from deadlines import wait_for_count
from net import PEER, SLOW, ms, wait_until
from procfs import children, has_ended
from timers import SlowClock

T = 20 * SLOW  # for one answer
NOTE = """#!/bin/sh
out=$(mktemp note.XXXXXX)
{ printenv; echo; cat; } >$out
mv $out $SEEDPEER_EVENT.$out
"""
RUN = "sh -c 'eval \"$(cat)\"'"  # a message is a script


def notes(net, event):
    """What the hooks for an event were told: (environment, stdin) of each."""
    out = []
    for path in sorted(net.directory.glob(f"{event}.note.*"), key=os.path.getmtime):
        head, _, body = path.read_bytes().partition(b"\n\n")
        out.append((dict(line.split("=", 1) for line in head.decode().splitlines()), body))
    return out


def news(told):
    return {k.removeprefix("SEEDPEER_"): v for k, v in told.items() if k.startswith("SEEDPEER_")}


def hooks(command, *events, **more):
    settings = {**dict.fromkeys(events, command), **more}
    return {f"hooks.{key}": value for key, value in settings.items()}


def speak(net, peer):
    """say(text): the peer receives it as a message."""
    fake = net.fake()
    link = fake.link(peer.address, T)
    return lambda text: link.send_bytes(client.frame(fake.next_message(text)))


@pytest.mark.sanitize
def test_every_event_runs_its_command_and_tells_it_what_happened(net):
    net.start_seeds(1, gossip__lost_after=ms(200), gossip__ask_after=ms(30),
                    gossip__ask_max=ms(100), overlay__report_delay=0)
    script = net.directory / "note"
    script.write_text(NOTE)
    script.chmod(0o755)
    peer = net.peer(wait=True, env={"OTHER": "kept", "SEEDPEER_SEQ": "of another hook",
                                    "NOTIFY_SOCKET": "@for-the-peer-alone"},
                    settings=hooks(script, "message", "join", "leave", "death", "lost"))
    fake = net.fake()
    link = fake.link(peer.address, T)
    about, _ = wait_until(lambda: notes(net, "join"))[0]
    told = news(about)
    assert int(told.pop("TIME_MS")) > fake.incarnation - 60000
    assert told == {"EVENT": "join", "SELF": peer.address, "ADDRESS": fake.address,
                    "HOW": "accepted", "NEIGHBORS": "1"}
    assert about["OTHER"] == "kept" and "NOTIFY_SOCKET" not in about

    text = b"two\nlines, \0 and \xff"
    message = fake.next_message(base64.b64encode(text).decode(), encoding="base64")
    link.send_bytes(client.frame(message))
    about, body = wait_until(lambda: notes(net, "message"))[0]
    told = news(about)
    assert body == text
    assert re.fullmatch(r"[0-9a-f]{32}", told.pop("ID"))
    assert told == {"EVENT": "message", "SELF": peer.address, "ORIGIN": fake.address,
                    "INCARNATION": str(fake.incarnation), "SEQ": "1", "HOPS": "1",
                    "TIME_MS": str(message["time"])}
    fake.seq = 3  # 2 and 3 never come
    link.send_bytes(client.frame(fake.next_message("after a hole")))
    link.send("Have", ranges=[[fake.address, fake.incarnation, 1, 4]])
    asked = link.wait("getData", T, lambda got: got.fields.get("ranges"))
    link.send("Not Found", ranges=asked["ranges"])
    about, body = wait_until(lambda: notes(net, "lost"))[0]
    told = news(about)
    told.pop("TIME_MS")
    assert (told, body) == ({"EVENT": "lost", "SELF": peer.address, "ORIGIN": fake.address,
                             "INCARNATION": str(fake.incarnation), "FIRST": "2", "LAST": "3"}, b"")
    fake.stop()
    about, _ = wait_until(lambda: notes(net, "leave"))[0]
    assert news(about)["ADDRESS"] == fake.address
    assert (news(about)["HOW"], news(about)["NEIGHBORS"]) == ("closed", "0")
    about, _ = wait_until(lambda: notes(net, "death"))[0]
    assert news(about)["ADDRESS"] == fake.address and news(about)["HOW"] == "reset"
    for info in Path(f"/proc/{peer.pid}/fdinfo").iterdir():  # a hook inherits none of them
        with contextlib.suppress(FileNotFoundError):
            flags = int(re.search(r"^flags:\s*(\d+)", info.read_text(), re.M).group(1), 8)
            assert int(info.name) < 3 or flags & os.O_CLOEXEC, info.name
    assert peer.ends() == 0
    assert len(notes(net, "leave")) == 1


def reload(net, peer, **hooks):
    """Other [hooks] in the file, and a SIGHUP."""
    about = "".join(f"{key} = {value}\n" for key, value in hooks.items())
    net.config.write_text(f"[seeds]\nnode1 = {net.seeds[0]}\n[hooks]\n{about}")
    before = len(re.findall("changed: hooks", peer.log_text()))
    peer.send_signal(signal.SIGHUP)
    wait_until(lambda: len(re.findall("changed: hooks", peer.log_text())) > before)


def test_a_hook_comes_with_a_reload_and_may_do_what_it_likes(net):
    """Hang, fork, print without end, fail, or not be there: each is said, and the next has
    its turn. The peer was started by something that ignores the end of children, which is
    inherited: the kernel then forgets a program at once, and how it ended."""
    net.start_seeds(1)
    before = signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    try:
        peer = net.peer()
    finally:
        signal.signal(signal.SIGCHLD, before)
    net.wait_answer(peer)
    reload(net, peer, message=RUN, join="/nonexistent/program arg")
    say = speak(net, peer)

    def logs(pattern):
        wait_until(lambda: peer.log_has(pattern), what=pattern)
    logs(r"hook join cannot run /nonexistent/program: No such file")
    say("printf 'one\\n\\033[2J\\377\\n'; exit 3")
    logs(r"hook message: one$")
    logs(r"hook message: \\x1b\[2J\\xff$")
    logs(r"hook message ended with status 3")
    say("kill -9 $$")
    logs(r"hook message was killed by signal 9")
    say("sleep 1000 & echo $! >forked; setsid sh -c 'echo $$ >stays; exec sleep 1000' &"
        " until [ -s stays ]; do sleep 0.01; done")
    logs(r"hook message left processes behind .* process group were killed")
    stays = (net.directory / "stays").read_text().strip()
    assert not has_ended(stays)
    os.kill(int(stays), 9)
    say(f"'{PEER}' -c {net.config} --check && echo a peer could start here")
    logs(r"hook message: a peer could start here")
    reload(net, peer, message=RUN, timeout=ms(2500))
    say("yes for ever")
    logs(r"hook message printed \d+ bytes more")
    logs(r"hook message took longer than \[hooks\] timeout")
    assert len(re.findall("hook message: for ever", peer.synced_log())) <= 100
    wait_until(lambda: has_ended(int((net.directory / "forked").read_text())))
    wait_until(lambda: not children(peer.pid))
    counts = itemgetter("hooks_run", "hooks_failed", "hooks_dropped")
    wait_until(lambda: counts(peer.status()) == (6, 4, 0), what="6 hooks ran and 4 failed")


@pytest.mark.parametrize("store,evicts", [("64M", False), ("1M", True)])
def test_slow_hook_delays_no_message_and_loses_only_what_the_store_evicts(net, store, evicts):
    """The first run waits until all have been received, which is more than the queue holds."""
    net.start_seeds(1, gossip__store_bytes=store)
    slow = net.peer("--receive", wait=True, settings=hooks(
        "sh -c 'echo $SEEDPEER_SEQ >>ran; until [ -e go ]; do sleep 0.02; done'", "message",
        lost="sh -c 'seq $SEEDPEER_FIRST $SEEDPEER_LAST >>lost'", timeout="1h"))
    lines = [b"%64000d" % i for i in range(340)]
    assert net.send(lines).returncode == 0
    wait_until(lambda: slow.out_path.stat().st_size >= 340 * 64001)
    same = sorted(slow.lines()) == lines  # a diff of 21 MB would take minutes
    assert same
    for name in "ran", "lost", "go":
        (net.directory / name).touch()

    def seqs(name):
        return [int(seq) for seq in (net.directory / name).read_text().split()]
    wait_for_count(lambda: len(seqs("ran") + seqs("lost")), 340)
    assert sorted(seqs("ran") + seqs("lost")) == list(range(1, 341))
    assert slow.status()["hooks_dropped"] == len(seqs("lost")) <= 340 - 16 * 2**20 // 64000
    assert bool(seqs("lost")) == evicts
    for line in (r"hook too slow, its queue is full", r"hook \d+ events were dropped"):
        assert slow.wait_log(line) if evicts else not re.search(line, slow.synced_log())


@pytest.mark.sanitize
def test_a_peer_that_stops_lets_hooks_finish_and_leaves_none_behind(net):
    net.start_seeds(1)
    clock, done = SlowClock(net), net.directory / "done"
    peer = net.peer(wait=True, env=clock.env,
                    settings=hooks(RUN, "message", at_once=2, timeout="1h"))
    say = speak(net, peer)
    say("trap '' TERM; sleep 1000 & echo $$ $! >pids.new; mv pids.new pids; wait; sleep 1000")
    say("echo >begun; until [ -e stopping ]; do sleep 0.01; done; echo running >>done")
    say("echo waiting >>done")
    wait_until(lambda: all((net.directory / name).exists() for name in ("pids", "begun")))
    wait_until(lambda: peer.status()["delivered"] == 3)
    with clock.slowed():
        peer.send_signal(signal.SIGTERM)
        (net.directory / "stopping").touch()
        wait_until(lambda: done.exists() and "waiting" in done.read_text())
    assert peer.wait() == 0
    assert done.read_text().split() == ["running", "waiting"]
    for pid in (net.directory / "pids").read_text().split():
        wait_until(lambda pid=pid: has_ended(pid))
    assert peer.log_has(r"hook message was ended, this peer stops")


def test_a_pipeline_runs_the_hooks_of_its_own_options_only(net):
    """Else a hook that publishes would call itself for every message there ever was."""
    net.start_seeds(1)
    answer = f'if grep -q ask; then echo answer $SEEDPEER_SEQ | "{PEER}" --send; fi'
    env = {"SEEDPEER_HOOKS_MESSAGE": f"sh -c '{answer}'"}
    reader, peer = net.peer("--receive", env=env, wait=True), net.peer(env=env, wait=True)
    assert net.send([b"ask", b"ask"]).returncode == 0
    wait_until(lambda: len(reader.lines()) == 4)
    assert sorted(reader.lines()) == [b"answer 1", b"answer 2", b"ask", b"ask"]
    wait_until(lambda: peer.status()["hooks_run"] == 4)
    assert (peer.status()["hooks_failed"], reader.status()["hooks_run"]) == (0, 0)


def test_log_data_no_hides_what_a_hook_prints(net, seed):
    peer = net.peer(wait=True, settings={**hooks(RUN, "message"), "log.data": "no"})
    speak(net, peer)("echo secret; exit 3")
    wait_until(lambda: peer.log_has(r"printed 7 bytes, which \[log\] data = no hides"))
    assert "secret" not in peer.synced_log() + peer.err()
