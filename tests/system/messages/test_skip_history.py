"""receive --skip-history starts a consumer at the present, and never skips a later message."""

import hashlib
import re
import signal
import time

import pytest
from fixtures import preloaded
from journal_host import cut_off, numbered, pair, single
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


def age_start(file):
    """Moves the start a minute back, after which skipping may end."""
    head, _, ranges = file.read_text().partition("\n")
    name, since, until, start_ms, boot, _ = head.split()
    start_ms = max(int(start_ms) - 60000, 0)
    file.write_text(sealed(f"{name} {since} {until} {start_ms} {boot} ") + ranges)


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


@pytest.mark.slow
@pytest.mark.parametrize("role", ["client", "member", "restarted"])
def test_a_worker_that_has_caught_up_runs_a_job_that_looks_older_than_its_start(net, clock, role):
    """The other machine's clocks gain an hour, as they do while a virtual machine is paused."""
    host, other, _ = pair(net)
    other.down()
    other.env, file = clock.env, host.directory / "marks/printed"
    other.up().wait_status(neighbors=1)
    send_history(host, ["old"])
    start_and_kill(host, lines=2)
    age_start(file)
    options = ("--set", "control.clients=no") * (role == "member")
    worker = host.pipeline("receive", *SKIP, "--exec", "cat", *options)
    wait_until(lambda: file.read_text().partition("\n")[0].count(" ") == 3, 30)
    if role == "restarted":
        worker.kill()
    other.down()
    for process in [host.process] + [worker] * (role == "member"):
        process.send_signal(signal.SIGSTOP)
    other.up().run("send", "new", "--wait", "1")
    other.wait_status(store_messages=2)
    clock(3600, uptime=3600)
    host.process.send_signal(signal.SIGCONT)
    if role == "restarted":
        worker = host.pipeline("receive", *SKIP, "--exec", "cat")
    worker.send_signal(signal.SIGCONT)
    assert wait_until(worker.lines, 60) == [b"new"]


@pytest.mark.slow
def test_without_a_neighbor_the_history_is_synced_and_skipping_continues(net):
    host = single(net)
    file, unheld = host.directory / "marks/printed", host.directory / "disk.unheld"
    send_history(host, ["old"])
    start_and_kill(host, lines=2)
    age_start(file)
    unheld.mkdir()
    file.with_suffix(".stall").touch()
    env = {**preloaded("disk_shim", host.directory), "DISK_SHIM_FILE": "printed"}
    host.prefix += map("=".join, env.items())
    host.pipeline("receive", *SKIP)
    wait_until(lambda: not unheld.exists(), 30)
    file.with_suffix(".stall").unlink()
    assert file.read_text().partition("\n")[0].count(" ") == 5


def test_a_clock_that_jumps_ahead_while_the_daemon_is_down_skips_nothing(net, clock):
    host = single(net)
    start_and_kill(host)
    host.send(["new"])
    host.down()
    clock(3600)
    host.env = clock.env
    done = host.up().run("receive", *SKIP, "--count", "1", "--wait", "20", env=clock.env)
    assert done.stdout == b"new\n"


@pytest.mark.parametrize("daemon_catches_up", ["yes", "no"])
def test_no_catch_up_starts_a_new_checkpoint_at_the_present(net, daemon_catches_up):
    host, other, _ = pair(net, gossip__catch_up=daemon_catches_up)
    other.send(["old"])
    host.wait_status(store_messages=1)
    done = host.run("receive", *RESUME, *NO_CATCH_UP, "--wait", "1")
    assert (done.returncode, done.stdout) == (0, b"") and b"warning" not in done.stderr
    host.down()
    other.send(["missed"])
    host.up()
    expect(host, ["missed"], *RESUME, *NO_CATCH_UP)


def test_a_checkpoint_keeps_its_history(net):
    host = single(net)
    send_history(host, list("abcd"))
    expect(host, ["a"], *RESUME)
    expect(host, ["b"], *SKIP, *NO_CATCH_UP)
    expect(host, ["c"], *RESUME, *NO_CATCH_UP)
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
