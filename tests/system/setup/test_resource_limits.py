"""What a host does to its processes: no descriptors, no threads, no room for a file, no clock to
rely on, streams that are closed, seeds that are killed."""

import contextlib
import os
import re
import resource
import shutil
import signal
import subprocess
import time
from pathlib import Path

import client
import pytest
from client import Conn
from net import PEER, SLOW, free_port, ms, release_lines, wait_until

PIPE = subprocess.PIPE


def limit(processes, what, soft):
    for p in processes:
        resource.prlimit(p.pid, what, (soft, resource.prlimit(p.pid, what)[1]))


def linked(net, *options, **how):
    """A seed, a peer at its prompt, and a receiver."""
    seed, = net.start_seeds(1, **how)
    speaker, receiver = net.peer(stdin=PIPE), net.peer("--receive", *options)
    net.wait_connected([speaker, receiver])
    return seed, speaker, receiver


def hears(receiver, speaker, text):
    speaker.say(f"send {text}\n")
    wait_until(lambda: text.encode() in receiver.lines(), 20, f"{text} is heard")


@pytest.mark.sanitize
def test_without_descriptors_links_stay_and_callers_are_served_later(net):
    """Not even the reserve helps: no new descriptor can be had at all."""
    seed, speaker, receiver = linked(net)
    victims = [seed, receiver]
    before = resource.prlimit(seed.pid, resource.RLIMIT_NOFILE)[0]
    limit(victims, resource.RLIMIT_NOFILE, 5)
    callers = [Conn(p.address, timeout=30 * SLOW) for p in victims for _ in range(20)]
    for _ in range(2):  # the first wakes the main loop, whose next poll fails
        receiver.status()
    hears(receiver, speaker, "by the link that is there")
    limit(victims, resource.RLIMIT_NOFILE, before)
    for conn in callers:  # answered or sent away, but nobody is left hanging
        with contextlib.suppress(client.Ended):
            assert conn.ask("Liveliness", nonce=1)["nonce"] == 1
        conn.close()
    for p in victims:
        net.wait_answer(p)


# --- out of threads ----------------------------------------------------------


@pytest.mark.root
@pytest.mark.skipif(not shutil.which("setpriv"), reason="needs setpriv")
@pytest.mark.skipif(SLOW > 1, reason="a sanitizer has threads of its own")
def test_a_user_with_few_threads_has_a_daemon_that_says_so_or_lives(net):
    """RLIMIT_NPROC, which does not bind root."""
    net.start_seeds(1)
    place = Path(f"/tmp/seedpeer-nproc-{os.getpid()}")
    place.mkdir()
    try:
        place.chmod(0o777)
        shutil.copy(PEER, place / "peer")
        shutil.copy(net.config, place / "config.ini")
        outcomes = {n: started_with(net, place, n) for n in (1, 4, 7, 30)}
    finally:
        shutil.rmtree(place)
    assert outcomes[1] == "ended" and outcomes[30] == "lives", outcomes


def started_with(net, place, threads):
    """A peer of a user of its own who may have so many threads in all."""
    user = 61000 + os.getpid() % 1000 + threads
    address = f"127.0.0.1:{free_port('127.0.0.1')}"
    p = net.start(["setpriv", f"--reuid={user}", "--clear-groups", "prlimit", f"--nproc={threads}",
                   str(place / "peer"), "-c", str(place / "config.ini"), "-l", address,
                   "--log-dir", str(place / f"logs{threads}")], f"nproc{threads}", expect=None)

    def decided():
        if not p.running():
            return "ended"
        try:
            return client.identity(address, 30 * SLOW) and "lives"
        except client.Ended:
            return "deaf"  # it runs, but has no thread for callers
        except OSError:
            return None  # it does not listen yet
    how = wait_until(decided, 20)
    p.send_signal(signal.SIGTERM)
    if p.wait() == 0 and how != "ended":
        return how
    assert p.popen.returncode == 1, p.err()  # maybe it answered before its last thread failed
    assert p.err().strip(), "it ended without a word"
    return "ended"


# --- no room for a file, no clock --------------------------------------------


def test_a_log_that_cannot_grow_costs_its_lines_and_no_daemon(net):
    """ulimit -f: a program that goes on writing gets a signal, which ends it unless ignored."""
    daemons = seed, speaker, receiver = linked(net)
    limit(daemons, resource.RLIMIT_FSIZE, 1000)
    for p in daemons:
        def is_said(p=p):
            p.send_signal(signal.SIGUSR1)  # something to write
            release_lines(p.log_path)
            return "File too large" in p.err()
        wait_until(is_said, 20)
    hears(receiver, speaker, "no log, no matter")
    limit(daemons, resource.RLIMIT_FSIZE, resource.RLIM_INFINITY)
    for p in daemons:
        def goes_on(p=p):
            p.send_signal(signal.SIGUSR1)
            return p.log_has(r"log +[1-9]\d* lines lost")
        wait_until(goes_on, 20)
        assert len(p.err().splitlines()) == 1, p.err()


def test_a_wall_clock_that_is_thrown_changes_the_log_and_nothing_else(net, clock):
    """From 2100 to 1970 and back, while messages spread and peers renew; then a run is killed,
    and its successor, with the smaller incarnation, is listed all the same."""
    y2100, y1970 = 4_102_444_800 - time.time(), 1 - time.time()
    clock(y2100)
    net.set_up(1, seed__period="200ms")
    seed = net.seed(0, env=clock.env)
    speaker = net.peer(stdin=PIPE, env=clock.env)
    port = free_port(net.host)
    receiver = net.peer("--receive", "--log-dir", "logs", env=clock.env, port=port)
    net.wait_connected([speaker, receiver])
    for year, offset in (("1970", y1970), ("2100", y2100)):
        clock(offset)
        hears(receiver, speaker, year)
        for p in (speaker, receiver):  # a second renewal: its timers have looked at their clock
            wait_until(lambda p=p, year=year: len(re.findall(
                rf"^{year}.* out Register", p.log_text(), re.M)) > 1, 20, f"renewals in {year}")
    assert not re.search(" lost .*(?<!duplicate)$", speaker.synced_log(), re.M)
    assert seed.status()["deaths"] == 0
    receiver.kill()
    wait_until(lambda: net.gone(receiver.address), 20)
    clock(y1970)
    receiver = net.peer("--receive", env=clock.env, port=port, wait=True)
    assert client.identity(receiver.address)[1] < 3600_000
    wait_until(lambda: net.listed(0) == {speaker.address, receiver.address}, 20)
    hears(receiver, speaker, "again")
    wait_until(lambda: sorted(receiver.lines()) == [b"1970", b"2100", b"again"], 10)


# --- streams -----------------------------------------------------------------


def closed(net, streams, *options):
    """A peer that is started with these streams closed."""
    port = free_port(net.host)
    address = f"{net.host}:{port}"
    p = net.start(["sh", "-c", f'exec "$@" {streams}', "sh", PEER, "-c", str(net.config), "-l",
                   address, "--log-dir", "logs", *options], "closed")
    p.address = address
    p.log_path = net.directory / "logs" / "clients" / f"output_{port}.log"
    return p


def test_a_daemon_needs_no_streams_and_no_terminal(net):
    """What a peer without streams opens instead must not be taken for one of them. Another one
    loses its terminal, after garbage was typed; and a receiver has to have its stdout."""
    net.start_seeds(1)
    silent = closed(net, "<&- >&- 2>&-")
    read, write = os.pipe()
    p = net.peer(stdin=read)
    os.close(read)
    net.wait_connected([silent, p])
    os.write(write, b"send hello\nno such command\n" + b"x" * (1 << 20) + b"\n\n\0\xff\nstatus\n")
    os.close(write)
    wait_until(lambda: b"{" in p.out(), 10)
    p.send_signal(signal.SIGHUP)
    wait_until(lambda: p.log_has("config .*unchanged"), 10)
    wait_until(lambda: silent.status()["delivered"] == 1, 10)
    deaf = closed(net, ">&-", "--receive")
    deaf.expect = 74
    assert deaf.wait(20) == 74 and deaf.err().strip()
    assert p.ends() == silent.ends() == 0


# --- seeds that die ----------------------------------------------------------


@pytest.mark.slow
def test_seeds_that_are_killed_are_filled_again(net, figures):
    """Sixty times, each as soon as it lists everybody."""
    net.start_seeds(3, seed__period=ms(300))
    speaker = net.peer(stdin=PIPE)
    peers = [speaker, *net.peers(7, "--receive")]
    took = []
    for i in range(60):
        old = next(p for p in net.processes if p.address == net.seeds[i % 3])
        net.processes.remove(old)
        old.kill()
        net.seed(i % 3)
        begin = time.monotonic()
        speaker.say(f"send {i}\n")
        wait_until(lambda i=i: net.listed(i % 3) == {p.address for p in peers}, 60, "it lists all")
        took.append((time.monotonic() - begin) / (0.3 * SLOW))
    took.sort()
    figures(f"seeds killed {len(took)} times: listed everybody again after p50 {took[30]:.1f}, "
            f"at most {took[-1]:.1f} periods")
    said = sorted(b"%d" % i for i in range(60))
    wait_until(lambda: all(sorted(p.lines()) == said for p in peers[1:]), 30, "all is heard once")
