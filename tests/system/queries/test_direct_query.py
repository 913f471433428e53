"""The command `query` dials one machine directly, and reports what a census would."""

import contextlib
import os
import pty
import signal
import socket
import termios
import time

import client
import procfs
import pytest
from machine_helpers import gather, machine, ping, switch_off, verdicts
from net import PEER, freeze, wait_until

OFFICE = "--machine", "office"


def office_and_till(net, **settings):
    seed, = net.start_seeds(1, **settings)
    office = machine(net, "office", peer__tags="role=db", queries__sell="sh -c 'echo >>sold'",
                     queries__hold="sh -c 'until [ -e go ]; do sleep 0.05; done'")
    return seed, *gather(net, office, machine(net, "till"))


@pytest.mark.sanitize
def test_it_needs_no_seed_unless_it_selects_by_tag_or_asks_in_batches(net):
    seed, office, till = office_and_till(net)
    with_list = till.run("query", "ping", "--tag", "role=db", "--json")
    seed.kill()
    done = till.run("query", "ping", *OFFICE, "--json")
    assert (done.returncode, done.stdout, done.stderr) == (0, with_list.stdout, with_list.stderr)
    for options in ["--tag", "role=db"], ["--batch", "1"], ["--machine", "till"]:
        assert till.run("query", "sell", *OFFICE, *options).returncode == 69
    assert not (office.directory / "sold").exists()
    assert till.run("query", "ping", "--machine", "ofice").returncode == 69


def test_a_namesake_is_asked_too(net):
    _, _, till = office_and_till(net)
    assert ping(till, *OFFICE) == (0, ["office ok"])
    net.peer(settings={"peer.name": "office"}, wait=True)
    wait_until(lambda: ping(till, *OFFICE) == (0, ["office ok"] * 2))


def test_a_silent_machine_does_not_delay_its_namesake(net):
    _, office, till = office_and_till(net, overlay__dial_timeout="10m")
    net.peer(settings={"peer.name": "office", "queries.sell": f"touch {net.directory}/sold"},
             wait=True)
    wait_until(lambda: ping(till, *OFFICE) == (0, ["office ok"] * 2))
    freeze(office.process.pid)
    asker = till.pipeline("query", "sell", *OFFICE, "--wait=600")
    wait_until((net.directory / "sold").exists)
    office.process.send_signal(signal.SIGCONT)
    assert asker.wait() == 0


def test_a_stopped_machine_is_absent_although_its_address_is_silent(net):
    _, office, till = office_and_till(net, overlay__dial_timeout="10m")
    switch_off(net, office)
    with socket.create_server(client.split_address(office.listen)):
        assert ping(till, *OFFICE, "--wait", "600") == (1, ["office absent"])


def test_another_daemon_at_the_recorded_address_runs_nothing(net):
    _, office, till = office_and_till(net)
    switch_off(net, office)
    office.set(peer__name="other", peer__state_dir="other")
    gather(net, office, machines=3)
    assert verdicts(till.run("query", "sell", *OFFICE, "--json")) == (1, ["office absent"])
    assert not (office.directory / "sold").exists()


def has_dialed(pid):
    lines = procfs.read(pid, "net/tcp").splitlines()[1:]
    return {f"socket:[{line.split()[9]}]" for line in lines} & {*procfs.descriptors(pid).values()}


@pytest.mark.slow
@pytest.mark.root  # to read the descriptors of the command
def test_the_wait_begins_after_a_slow_census(net):
    def is_answered():
        """The census and the handler each take 2 s. A pause of this machine may fail a try."""
        freeze(seed.pid)
        asker = till.pipeline("query", "slow", *OFFICE, "--wait=3.5", expect=None)
        wait_until(lambda: has_dialed(asker.pid), what="its --wait runs")
        time.sleep(2)
        seed.send_signal(signal.SIGCONT)
        return asker.wait() == 0
    seed, _, till = office_and_till(net, queries__slow="sleep 2", overlay__seed_timeout="1m")
    net.peer(settings={"peer.name": "office"}, wait=True)
    wait_until(lambda: ping(till, *OFFICE) == (0, ["office ok"] * 2))
    wait_until(is_answered, 20)


@pytest.mark.root  # to read the descriptors of the command
def test_a_slow_dial_outlasts_the_census_that_confirms_its_address(net):
    """A server's dial of a distant shop takes longer than its head start."""
    def ports():
        """Returns the local ports of the asker's connections to the office."""
        rows = map(str.split, procfs.read(asker.pid, "net/tcp").splitlines()[1:])
        own = {*procfs.descriptors(asker.pid).values()}
        return [int(row[1][-4:], 16) for row in rows
                if int(row[2][-4:], 16) == office.port and f"socket:[{row[9]}]" in own]
    _, office, till = office_and_till(net, queries__from="sh -c 'echo $SEEDPEER_QUERY_FROM'",
                                      overlay__dial_timeout="10m", liveness__timeout="10m")
    freeze(office.process.pid)
    asker = till.pipeline("query", "from", *OFFICE, "--wait=100")
    port, = wait_until(ports)
    time.sleep(1)
    office.process.send_signal(signal.SIGCONT)
    assert asker.wait() == 0 and asker.out().endswith(f":{port}\n".encode())


def test_a_terminal_shows_that_the_command_waits(net):
    def shows_progress():
        with contextlib.suppress(BlockingIOError):
            screen.extend(os.read(master, 4096))
        return b"waiting for 1 of 1 members" in screen
    _, office, till = office_and_till(net)
    master, terminal = pty.openpty()
    termios.tcsetwinsize(terminal, (24, 80))
    os.set_blocking(master, False)
    screen = bytearray()
    asker = till.start(["sh", "-c", f'TERM=xterm exec "$0" "$@" 2>{os.ttyname(terminal)}', PEER,
                        "query", "hold", *OFFICE, "--wait=100"], "asker")
    wait_until(shows_progress)
    (office.directory / "go").touch()
    assert asker.wait() == 0
    os.close(master)
    os.close(terminal)
