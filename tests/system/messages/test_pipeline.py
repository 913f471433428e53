"""A peer in a script: the messages on its command line, and how long it waits."""

import base64
import json
from subprocess import PIPE

import pytest
from net import PEER, SLOW, wait_until


def test_send_takes_messages_and_a_file_from_the_command_line(net):
    net.start_seeds(1)
    receiver = net.peer("--receive", "--json", wait=True)
    send = [PEER, "-c", str(net.config), "--send"]
    net.run(*send, "one", "two words", "--", "--json", "", input=b"not read\n")
    path = net.directory / "file"
    path.write_bytes(b"a\nb\n\xff\n")
    net.run(*send, "--file", str(path))
    wait_until(lambda: len(receiver.lines()) == 5)
    said = [json.loads(line) for line in receiver.lines()]
    assert [m["data"] for m in said[:4]] == ["one", "two words", "--json", ""]
    assert base64.b64decode(said[4]["data"]) == path.read_bytes()
    net.run(*send, "--file", "-", input=b"from\nstdin")
    assert json.loads(wait_until(lambda: receiver.lines()[5:])[0])["data"] == "from\nstdin"


def test_what_is_too_long_or_missing_is_refused_before_anything_is_sent(net):
    net.start_seeds(1)
    receiver = net.peer("--receive", wait=True)
    path = net.directory / "file"
    path.write_bytes(b"x" * 11)
    send = [PEER, "-c", str(net.config), "--set", "gossip.max_data=10", "--send"]
    for words, why in [(["short", "far too long"], "12 bytes, at most 10"),
                       (["--file", str(path)], "11 bytes or more, at most 10"),
                       (["--file", str(path) + "x"], "No such file")]:
        done = net.run(*send, *words)
        assert done.returncode == 1 and why in done.stderr.decode()
    path.write_bytes(b"x" * 10)
    assert net.run(*send, "--file", str(path)).returncode == 0
    wait_until(lambda: receiver.lines() == [b"x" * 10])


@pytest.mark.parametrize("clients", ["no", "auto"])
def test_receive_with_a_wait_leaves_when_no_message_comes(net, clients):
    """Status 0 without --count, 1 if --count is not reached, 69 without a network."""
    receive = [PEER, "-c", str(net.config), "--set", "gossip.catch_up=no", "--receive",
               "--set", f"control.clients={clients}", "--wait"]
    net.set_up(2)
    done = net.run(*receive, str(2 * SLOW))
    assert done.returncode == 69
    assert b"no neighbor within %g s, and none of 2 seeds answers" % (2 * SLOW) in done.stderr
    net.set_up(1)
    net.start_seeds(1)
    speaker = net.peer(stdin=PIPE, wait=True)

    def has_reader():
        return speaker.neighbors() or speaker.prompt_status()["clients"]
    assert net.run(*receive, str(5 * SLOW)).returncode == 0
    wait_until(lambda: not has_reader())
    asked = net.start([*receive, str(5 * SLOW), "--count", "2"], "asked", expect=1)
    wait_until(has_reader)
    speaker.say("send one\n")
    assert asked.wait() == 1
    assert asked.lines() == [b"one"] and "--count wants more" in asked.err()


def test_a_sender_is_done_when_the_only_receiver_took_all_and_left(net):
    net.start_seeds(1)
    sender = net.peer("--send", "--wait", "60", stdin=PIPE)
    receiver = net.peer("--receive", "--count", "2")
    net.wait_connected([sender, receiver])
    sender.say("one\ntwo\n")
    assert receiver.wait() == 0
    wait_until(lambda: not sender.neighbors())
    sender.popen.stdin.close()
    assert sender.wait() == 0
