"""No configuration crashes or hangs a program: a typo, a value at its limit, or a silent pipe."""

import contextlib
import os
import re
import signal
import sys

import pytest

from net import BIN, PEER, SEED, SLOW, wait_until

TYPO = "[log]\nlevl = debug\n"
REASON = "unknown key 'levl' in [log]"


@pytest.fixture
def saved(net):
    """Replaces the file with the output of --print-config, and sets every key."""
    net.set_up(1)
    text = net.run(PEER, "--set", "gossip.history=3M", "--print-config").stdout.decode()
    net.config.write_text(text)
    return text


@pytest.mark.sanitize
@pytest.mark.parametrize("program", [SEED, PEER], ids=["seed", "peer"])
def test_a_typo_in_a_saved_file_is_refused(net, saved, program):
    net.config.write_text(saved + TYPO)
    for options in ["--check"], ["--print-config"], ["--to", "status"], []:
        done = net.run(program, *options)
        assert done.returncode == 78 and REASON in done.stderr.decode(), done


@pytest.mark.sanitize
def test_a_reload_with_a_typo_in_a_saved_file_is_refused(net, saved):
    daemons = [net.seed(0), net.peer(wait=True)]
    net.config.write_text(saved + TYPO)
    for daemon in daemons:
        daemon.send_signal(signal.SIGHUP)
        daemon.wait_log(re.escape(REASON) + ".*; keeping the old configuration$")
        net.wait_answer(daemon)


@pytest.mark.skipif(SLOW > 1, reason="Python cannot load a sanitized library")
def test_a_typo_in_a_saved_file_raises_in_python(net, saved):
    net.config.write_text(saved + TYPO)
    done = net.run(sys.executable, "-c", "import seedpeer; seedpeer.Peer()",
                   env={"PYTHONPATH": str(BIN / "lib")})
    assert done.returncode == 1, done
    assert re.search(f"^OSError: .*{re.escape(REASON)}", done.stderr.decode(), re.M)


def limits(text):
    """Yields (section, key, value) for both ends of every range in a saved file."""
    for section, body in re.findall(r"^\[(\w+)\]\n(.*?)(?:\n\n|\Z)", text, re.M | re.S):
        for *values, key in re.findall(r"^# (?:(\w+) or )?(\d\w*) to (\d\w*);.*\n#?(\w+) =", body,
                                       re.M):
            yield from ((section, key, value) for value in values if value)


@pytest.mark.slow
@pytest.mark.sanitize
def test_daemons_survive_a_reload_with_each_number_at_its_limits(net):
    seed, = net.start_seeds(1)
    seeds = net.config.read_text()
    daemons = [seed, *net.peers(2)]
    accepted = 0
    for change in limits(net.run(PEER, "--print-config").stdout.decode()):
        net.config.write_text(seeds + "[{}]\n{} = {}\n".format(*change))
        for daemon in daemons:
            daemon.send_signal(signal.SIGHUP)
        net.run(PEER, "--to", daemons[1].address, "send", "x")
        for daemon in daemons:
            assert daemon.status(), change
        accepted += any(d.log_has("changed:.* {}.{}".format(*change)) for d in daemons)
        for daemon in daemons:
            os.truncate(daemon.log_path, 0)  # reading it again each time would take long
    assert accepted > 80  # the others contradict a default, or need a restart


@pytest.mark.parametrize("program", [SEED, PEER], ids=["seed", "peer"])
def test_a_signal_ends_a_program_that_waits_for_its_configuration(net, program):
    def connect():
        with contextlib.suppress(OSError):
            return os.open(net.directory / "pipe", os.O_WRONLY | os.O_NONBLOCK)

    os.mkfifo(net.directory / "pipe")
    process = net.start([program, "-c", "pipe"], "waiting", expect=None)
    with open(wait_until(connect), "wb"):
        assert process.ends() == -signal.SIGTERM
