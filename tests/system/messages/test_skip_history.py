"""receive --skip-history starts a consumer at the present, and never skips a later message."""

import hashlib
import re
import signal
import time

import pytest
from journal_host import cut_off, numbered, single
from net import wait_until

RESUME = "--since-last", "--set", "peer.state_dir=marks"
SKIP = *RESUME, "--skip-history"
NO_CATCH_UP = "--set", "gossip.catch_up=no"


def start_and_kill(host, *options, lines=1):
    """Kills a new worker once its checkpoint has so many lines."""
    file = host.directory / "marks/printed"
    worker = host.pipeline("receive", *SKIP, "--exec", "cat", *options)
    wait_until(lambda: file.exists() and file.read_text().count("\n") >= lines)
    worker.kill()
    assert not worker.lines()


def expect(host, lines, *options):
    done = host.run("receive", "--exec", "cat", "--count", str(len(lines)), *options)
    assert (done.returncode, done.stdout.decode().split()) == (0, lines)
    assert not re.search(b"warning|damaged|lost|miss", done.stderr)


def sealed(line):
    return f"{line}{hashlib.blake2b(line.encode(), digest_size=16).hexdigest()[:8]}\n"


def send_history(host, lines):
    """Ages are rounded to milliseconds, so another command separates it from the next start."""
    host.send(lines)
    host.expect(lines)


@pytest.mark.sanitize
@pytest.mark.parametrize("role", [(), ("--set", "control.clients=no")], ids=["client", "member"])
def test_a_killed_first_run_has_saved_its_start(net, role):
    host = single(net)
    send_history(host, numbered("old", 100))
    start_and_kill(host, *role)
    host.send(numbered("new", 10))
    expect(host, numbered("new", 10), *SKIP, *role)
    host.send(["last"])
    expect(host, ["last"], *RESUME, *role)


@pytest.mark.slow
def test_history_that_arrives_in_a_later_run_is_skipped(net):
    host, other = cut_off(net)
    host.down()
    send_history(other.up(), ["old"])
    other.process.send_signal(signal.SIGSTOP)
    start_and_kill(host.up())
    other.process.send_signal(signal.SIGCONT)
    other.send(["new"])
    wait_until(lambda: host.status()["store_messages"] == 2, 60)
    expect(host, ["new"], *RESUME)


def test_a_checkpoint_keeps_its_history_and_only_workers_warn_of_catch_up(net):
    host = single(net)
    send_history(host, list("abcd"))
    done = host.run("receive", *RESUME, *NO_CATCH_UP, "--exec", "cat", "--count", "1")
    assert done.stdout == b"a\n" and b"ignores catch_up = no" in done.stderr
    expect(host, ["b"], *SKIP, *NO_CATCH_UP)
    done = host.run("receive", *RESUME, *NO_CATCH_UP, "--count", "1")
    assert (done.stdout, done.stderr) == (b"c\n", b"")
    for head in sealed("seedpeer-printed-1 x "), "seedpeer-printed-1 1 1 00000000\n":
        (host.directory / "marks/printed").write_text(head)
        done = host.run("receive", *SKIP, "--count", "1")
        assert done.stdout == b"a\n" and b"damaged" in done.stderr


@pytest.mark.parametrize("options", [["--skip-history"], NO_CATCH_UP])
def test_without_a_checkpoint_each_run_starts_at_the_present(net, options):
    host = single(net)
    send_history(host, ["old"])
    host.wait_clients(0)
    reader = host.pipeline("receive", *options, "--exec", "cat", "--count", "1")
    host.wait_clients(1)
    host.send(["new"])
    assert (reader.wait(), reader.lines(), reader.err()) == (0, [b"new"], "")


def test_a_start_that_cannot_be_saved_is_an_error(net):
    host = single(net)
    (host.directory / "marks").mkdir(0o700)
    (host.directory / "marks/printed.new").mkdir()
    done = host.run("receive", *SKIP)
    assert done.returncode == 78 and b"cannot save its start" in done.stderr


@pytest.mark.parametrize("reboots", [False, True])
def test_a_clock_that_was_set_back_skips_nothing(net, reboots):
    """The start is moved to after the new message, as such a clock shows it."""
    host = single(net)
    send_history(host, ["old"])
    start_and_kill(host, lines=2)
    host.send(["new"])
    host.expect(["old", "new"])
    file = host.directory / "marks/printed"
    head, _, ranges = file.read_text().partition("\n")
    name, _, until, start_ms, boot, _ = head.split()
    if reboots:
        start_ms, boot = int(start_ms) + 10**6, int(boot) + 1
    head = f"{name} {time.time_ns() // 10**6} {until} {start_ms} {boot} "
    file.write_text(sealed(head) + ranges)
    expect(host, ["new"], *SKIP)
