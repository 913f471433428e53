"""receive --exec: a message counts only when its command has succeeded."""

import json
import os
import signal
import time

import client
import procfs
import pytest
from journal_host import single
from net import PEER, wait_until

RESUME = "--since-last", "--set", "peer.state_dir=marks"
# Prints its word, waits while hold.WORD exists, and fails if fail.WORD does.
WORK = """trap 'exit 0' TERM; read -r word; echo $$ >pid; echo $word
while [ -e hold.$word ]; do sleep 0.02; done; [ ! -e fail.$word ]"""


@pytest.fixture
def till(net):
    return single(net)


def work(till, count, command=WORK, *options):
    return till.run("receive", *RESUME, "--exec", command, "--count", str(count), *options)


def busy_with_b(till, *options):
    """Returns a worker in the second of three messages, its command's pid, and what holds it."""
    hold = till.directory / "hold.b"
    hold.touch()
    till.send("abc")
    worker = till.pipeline("receive", *RESUME, "--exec", WORK, *options)
    wait_until(lambda: len(worker.lines()) == 2)
    return worker, int((till.directory / "pid").read_text()), hold


@pytest.mark.sanitize
def test_a_failure_ends_the_run_and_the_next_gets_the_message_again(till):
    till.send("abc")
    (till.directory / "fail.b").touch()
    for command, printed, why in ((WORK, b"a\nb\n", "status 1"), ("./none", b"", "status 127"),
                                  ("cat; sleep 999 & kill $$", b"b\n", "signal 15")):
        done = work(till, 2, command)
        assert (done.returncode, done.stdout) == (1, printed)
        assert f"{why}, for {till.listen} seq 2" in done.stderr.decode()
    assert work(till, 1, "cat").stdout == b"b\n"
    assert work(till, 1, "cat").stdout == b"c\n"


def test_the_data_is_only_input_and_need_not_be_read(till):
    lines = ["$(touch x); '\"`touch x`\x1b", "", "y" * 65536]
    assert till.run("send", *lines, lines[-1], "end").returncode == 0
    assert work(till, 3, "cat").stdout.decode().splitlines() == lines
    assert work(till, 1, "true").returncode == 0
    assert json.loads(work(till, 1, "cat", "--json").stdout)["data"] == "end"
    assert not (till.directory / "x").exists()


@pytest.mark.sanitize
def test_a_stop_lets_the_command_finish_and_starts_no_other(till):
    worker, _, hold = busy_with_b(till)
    worker.send_signal(signal.SIGTERM)
    till.wait_clients(0)
    hold.unlink()
    assert (worker.wait(), len(worker.lines())) == (0, 2)
    assert work(till, 1).stdout == b"c\n"


@pytest.mark.parametrize("crash", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_a_command_that_ends_with_receive_is_repeated(till, crash):
    worker, pid, _ = busy_with_b(till)
    if crash:
        worker.kill()
    else:
        assert worker.ends(seconds=30) == 0
    wait_until(lambda: procfs.has_ended(pid))
    assert work(till, 1, "cat").stdout == b"b\n"


@pytest.mark.slow
@pytest.mark.parametrize("signalled", ["receive", "all"])
def test_a_script_has_a_second_between_sigterm_and_sigkill(till, signalled):
    """The shell of --exec ends at once. Its script survives SIGTERM."""
    (till.directory / "script").write_text(
        "trap : TERM; echo $$; while :; do sleep 100 & wait; done")
    till.send("a")
    own_group = "timeout 100 " * (signalled == "receive")
    worker = till.pipeline("receive", "--exec", f"{own_group}sh script; true")
    pid = int(wait_until(worker.lines)[0])
    begun = time.monotonic()
    worker.send_signal(signal.SIGTERM)
    if signalled == "all":
        os.killpg(os.getpgid(pid), signal.SIGTERM)
    wait_until(lambda: procfs.has_ended(pid), 30)
    assert time.monotonic() - begun > (5.99 if signalled == "receive" else 0.99)
    assert worker.wait() == 0


def test_a_stop_of_all_processes_is_no_failure(till):
    worker, pid, _ = busy_with_b(till)
    worker.send_signal(signal.SIGTERM)
    till.wait_clients(0)
    os.kill(pid, signal.SIGKILL)
    assert worker.wait() == 0
    assert work(till, 1, "cat").stdout == b"b\n"


def test_the_checkpoint_is_written_before_the_next_command(till):
    till.send(range(200))
    sizes = work(till, 200, "n=0; while read -r _; do n=$((n + 1)); done <marks/printed; echo $n")
    assert len(set(sizes.stdout.split())) == 200


@pytest.mark.slow
def test_a_slow_command_is_not_idleness_and_messages_expire_behind_it(till):
    worker, _, hold = busy_with_b(till, "--wait", "3")
    assert till.run("send", "--ttl", "3s", "stale").returncode == 0
    till.send("d")
    time.sleep(3.5)
    hold.unlink()
    assert (worker.wait(), worker.lines()) == (0, [b"a", b"b", b"c", b"d"])


@pytest.mark.slow
def test_the_messages_behind_a_hole_are_handled_before_an_idle_end(net, till):
    fake = net.fake()
    link = fake.link(till.listen)
    worker = till.pipeline("receive", "--ordered", "--json", "--wait", "4", "--exec", "cat")
    till.wait_clients(1)
    first, _, third = (client.frame(fake.next_message(text)) for text in "abc")
    link.send_bytes(first + third)
    assert worker.wait(60) == 0
    assert [e.get("event") or e["data"] for e in map(json.loads, worker.lines())] == [
        "a", "gap", "c"]


def test_usage_errors(net):
    net.set_up(1)
    for words in (["receive", "--exec", " "], ["--exec", "cat"], ["send", "--exec", "cat"],
                  ["send", "--receive", "--exec", "cat"]):
        done = net.run(PEER, *words)
        assert done.returncode == 2 and done.stderr.startswith(b"peer: --exec ")
