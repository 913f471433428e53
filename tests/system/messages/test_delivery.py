"""What a reader is owed across restarts, evictions and stalls."""

import select
import signal
import sys
import time
from contextlib import closing
from subprocess import PIPE

import client
import pytest
from consumers import NO_CLIENTS, Consumer
from fixtures import preloaded
from local_helpers import Raw, pause, port_of, send, status, text, wait_clients
from net import BIN, PEER, SLOW, free_port, freeze, holds, ms, wait_until
from procfs import descriptors
from timers import become_history

SINCE_LAST = ("--since-last", "--set", "peer.state_dir=checkpoint")
FROM_NOW = {"gossip.catch_up": "no"}
SMALL_STORE = {"gossip.store_bytes": "1M"}
BURST = 600  # of 10 KB: twice the default of [gossip] history

sources = pytest.mark.parametrize("source", [NO_CLIENTS, {}], ids=["member", "client"])
orders = pytest.mark.parametrize("order", [(), ("--ordered",)], ids=["unordered", "ordered"])
stores = pytest.mark.parametrize("store", [{}, SMALL_STORE], ids=["kept", "evicted"])


def start_daemons(net, settings=None):
    """Returns the local daemon, and a remote one that publishes from its prompt."""
    net.start_seeds(1, gossip__have_flush=ms(20))
    net.common.update(settings or {})
    daemons = [net.peer(), net.peer(stdin=PIPE, settings=NO_CLIENTS)]
    net.wait_connected(daemons)
    return daemons


def publish(remote, lines):
    total = remote.prompt_status()["published"] + len(lines)
    remote.say(text(b"send " + line for line in lines))
    wait_until(lambda: remote.prompt_status()["published"] == total)


def padded(count, width=10_000):
    return [(b"%d" % seq).rjust(width, b"0") for seq in range(1, count + 1)]


def start_reader(net, *options, settings=None):
    """Returns a reader that has been seen to work, with nothing recorded yet. The local daemon is
    the first process after the seed."""
    assert net.send([b"ready"]).returncode == 0
    reader = Consumer(net).stdout(*options, settings=settings)
    reader.wait(1)
    assert reader.messages.pop()[2] == "ready"
    is_client = "control.clients" not in (settings or {})
    assert status(net, net.processes[1])["clients"] == is_client
    return reader


def resume_reader(reader, daemon, late):
    """A late daemon reads the reader's request 1.5 s after it was sent, just within its timeout."""
    if late:
        pause(daemon)
    reader.process.send_signal(signal.SIGCONT)
    if late:
        time.sleep(1.5)
        daemon.send_signal(signal.SIGCONT)


def has_socket(process):
    return any(target.startswith("socket:") for target in descriptors(process.pid).values())


def seqs(events):
    return [event[1] for event in events]


def assert_accounted(reader, count, with_gaps):
    """Each message of the only publisher is either delivered once or reported once."""
    reader.wait(count)
    assert sorted(seqs(reader.messages + reader.lost)) == list(range(1, count + 1))
    assert reader.messages and bool(reader.lost) == with_gaps


# --- absence


@stores
@sources
def test_since_last_accounts_for_the_first_burst_of_an_older_daemon(net, source, store):
    daemon, remote = start_daemons(net, store)
    assert start_reader(net, *SINCE_LAST, settings=source).process.ends() == 0
    publish(remote, padded(BURST))
    wait_until(lambda: daemon.status()["delivered"] > BURST // 2, what="a small store has evicted")
    assert_accounted(Consumer(net).stdout(*SINCE_LAST, settings=source), BURST, bool(store))


@pytest.mark.parametrize("store, late", [({}, False), (SMALL_STORE, False), (SMALL_STORE, True)],
                         ids=["kept", "evicted", "late"])
@pytest.mark.sanitize
def test_client_accounts_for_a_first_burst_while_its_daemon_restarts(net, store, late):
    daemon, remote = start_daemons(net, store)
    net.wait_connected([daemon, remote, net.peer(settings=NO_CLIENTS)])
    reader = start_reader(net)
    pause(reader.process)  # or it would soon become a member itself
    assert daemon.ends() == 0
    publish(remote, padded(BURST))
    daemon = net.peer(port=port_of(daemon), wait=True)
    resume_reader(reader, daemon, late)
    assert_accounted(reader, BURST, bool(store))


def test_new_checkpoint_starts_before_a_late_daemon_answers(net):
    daemon, _ = start_daemons(net)
    pause(daemon)
    reader = Consumer(net).stdout(*SINCE_LAST)
    wait_until(lambda: has_socket(reader.process), what="the reader calls its daemon")
    calling = time.time()
    time.sleep(0.2)
    daemon.send_signal(signal.SIGCONT)
    checkpoint = net.directory / "checkpoint" / "printed"
    wait_until(checkpoint.exists)
    assert int(checkpoint.read_text().split()[1]) <= calling * 1000 + 1


def test_trimming_neighbors_keep_a_burst_for_a_daemon_that_stopped_gracefully(net):
    daemon, remote = start_daemons(net, {"gossip.history": "64K"})
    net.wait_connected([daemon, remote, net.peer(settings=NO_CLIENTS)])
    assert daemon.ends() == 0
    publish(remote, padded(BURST))
    assert remote.status()["store_messages"] == BURST


@pytest.mark.parametrize("late", [False, True], ids=["prompt", "late"])
def test_client_without_catch_up_gets_what_came_while_its_daemon_restarted(net, late):
    daemon, remote = start_daemons(net, FROM_NOW)
    publish(remote, [b"history"])
    wait_until(lambda: daemon.status()["delivered"] == 1)
    become_history()
    reader = Consumer(net).stdout()
    wait_clients(net, daemon, 1)
    publish(remote, [b"before"])
    reader.wait(1)
    pause(reader.process)
    assert daemon.ends() == 0
    assert net.send([b"meanwhile"]).returncode == 0
    daemon = net.peer(port=port_of(daemon))
    net.wait_connected([remote, daemon])
    resume_reader(reader, daemon, late)
    reader.wait(2)
    assert (reader.data(), reader.lost) == (["before", "meanwhile"], [])


def test_member_without_catch_up_gets_what_came_before_its_first_link(net, seed):
    remote = net.peer(stdin=PIPE)
    net.wait_connected([remote, net.peer()])
    publish(remote, [b"history"])
    become_history()
    pause(seed)
    reader = net.peer("--receive", settings=FROM_NOW, wait="answers")
    publish(remote, [b"unlinked"])
    assert not reader.neighbors()
    seed.send_signal(signal.SIGCONT)
    assert wait_until(reader.lines) == [b"unlinked"]


@pytest.mark.slow
def test_hole_is_no_gap_while_the_daemon_is_cut_off(net):
    net.set_up(1)
    daemon, neighbor = net.peer(wait=True), net.fake()
    messages = [neighbor.next_message(data) for data in "abc"]
    link = neighbor.link(daemon.address, ages=True)
    link.send_bytes(client.frame(messages[0]) + client.frame(messages[2]))
    link.ping()
    reader = Consumer(net).stdout("--ordered")
    reader.wait(1)
    assert daemon.ends() == 0
    daemon = net.peer(port=port_of(daemon), settings={"gossip.lost_after": "3s"}, wait=True)
    holds(lambda: reader.read() == 1, 7, "no gap")
    neighbor.link(daemon.address, ages=True).send_bytes(client.frame(messages[1]))
    reader.wait(3)
    assert (reader.data(), reader.lost) == (["a", "b", "c"], [])


# --- history


def test_new_readers_report_no_gap_for_evicted_history(net):
    daemon, remote = start_daemons(net, {"gossip.store_messages": 10})
    for count in range(5, 31, 5):
        publish(remote, [b"old"] * 5)
        wait_until(lambda: daemon.status()["delivered"] == count)
    become_history()
    readers = [Consumer(net).stdout(*order, settings=source)
               for order in ((), ("--ordered",)) for source in (NO_CLIENTS, {})]
    for reader in readers:
        reader.wait(10)
    publish(remote, [b"new"])
    for reader in readers:
        reader.wait(11)
        assert (sorted(seqs(reader.messages)), reader.lost) == (list(range(21, 32)), [])


def test_daemon_trims_its_store_only_if_history_is_set(net, seed):
    keeping, trimming = net.peer(), net.peer(settings={"gossip.history": "3M"})
    net.wait_connected([keeping, trimming])
    sent = 0

    def has_trimmed_after(count):
        nonlocal sent
        assert net.send(padded(count)).returncode == 0
        sent += count
        wait_until(lambda: all(d.status()["delivered"] == sent for d in (keeping, trimming)))
        assert keeping.status()["store_messages"] == sent
        return trimming.status()["store_messages"] < sent

    has_trimmed_after(2 * BURST)
    wait_until(lambda: has_trimmed_after(1), what="a new message evicts the settled ones")


# --- slow readers


@pytest.mark.slow
@orders
@pytest.mark.parametrize("count,settings", [
    (12_000, NO_CLIENTS), (12_000, {}),
    (4_000, {**NO_CLIENTS, "gossip.store_bytes": "4M", "gossip.max_output": "4M"}),
], ids=["member", "client", "small-member"])
def test_stalled_reader_gets_every_line(net, count, settings, order):
    """The lines are more than its queue holds."""
    start_daemons(net)
    reader = start_reader(net, *order, settings=settings)
    assert net.send(padded(count, 3000), timeout=120).returncode == 0
    assert_accounted(reader, count, with_gaps=False)
    assert not order or reader.messages == sorted(reader.messages)


@pytest.mark.slow
@orders
def test_stalled_member_with_a_small_store_fetches_every_line_later(net, order):
    """The lines come in steps, so that it has many ranges to fetch, and must take them in turn."""
    _, remote = start_daemons(net)
    address = client.join_address(net.host, free_port(net.host))
    reader = start_reader(net, *order, "-l", address, "--log-dir", "logs", settings={
        **NO_CLIENTS, "gossip.store_bytes": "4M", "gossip.max_output": "4M"})
    reader.process.address = address
    lines = padded(20_000, 1000)
    for first in range(0, len(lines), 500):
        publish(remote, lines[first:first + 500])
        wait_until(lambda: status(net, reader.process)["delivered"] > min(first, 1500))
    assert status(net, reader.process)["delivered"] < len(lines) / 2
    assert_accounted(reader, len(lines), with_gaps=False)
    assert not order or reader.messages == sorted(reader.messages)


@pytest.mark.slow
@pytest.mark.parametrize("store_mib,starved,source", [
    (8, "none", {}), (4, "local", {}), (16, "none", NO_CLIENTS)], ids=["8M", "starved", "remote"])
def test_steady_client_slows_the_sender_and_loses_nothing(net, seed, figures, store_mib, starved,
                                                          source):
    """It hesitates, and then reads at most 13 MB a second, and five times the store in all.
    `starved` names a thread of the daemon that has to wait for a core."""
    count = 500 * store_mib
    net.peer(wait=True, settings={"gossip.store_bytes": f"{store_mib}M"},
             env={**preloaded("pause_shim", net.directory), "PAUSE_THREAD": starved})
    reader = start_reader(net, settings={"gossip.max_output": "1M"})
    (net.directory / "lines").write_bytes(text(padded(count)))
    times = {0: time.monotonic()}  # when it began to read each half MiB
    with open(net.directory / "lines", "rb") as lines:
        sender = net.peer("--send", stdin=lines, settings=source)
    while sender.running() and reader.read() == 0:
        times[0] = time.monotonic()
        time.sleep(0.005)
    time.sleep(0.1)
    while sender.running() and not reader.lost and len(reader.messages) < count:
        times.setdefault(reader.read() // 52, time.monotonic())
        time.sleep(0.005)
    # A busy machine can pause this test, and the daemon then rightly takes the client for stopped.
    moments = [*times.values()] + [time.monotonic()] * 3
    slowest_s = max(later - earlier for earlier, later in zip(moments, moments[3:]))
    reader.wait(count)
    if reader.lost:
        figures(f"the steady client lost {len(reader.lost)} lines; 1.5 MiB took {slowest_s:.2f} s")
    assert_accounted(reader, count, with_gaps=slowest_s > 0.4 and bool(reader.lost))


def test_stopped_client_does_not_block_the_sender_and_gets_a_gap(net, seed):
    net.peer(wait=True, settings=SMALL_STORE)
    reader = start_reader(net)
    pause(reader.process)
    assert net.send(padded(BURST)).returncode == 0
    reader.process.send_signal(signal.SIGCONT)
    assert_accounted(reader, BURST, with_gaps=True)


TAKE_TURNS = """import seedpeer
reader = seedpeer.Peer({"gossip.max_output": "1M"})
other = seedpeer.Peer({"receive": False})
expected = [b"." * 10000] * 300 + [b"%d" % i for i in range(4300)]
for data in expected:
    for peer, message in (other, data), (reader, "own"):
        peer.send(message)
        peer.flush()
for data in expected:
    assert reader.receive(30).data == data
"""


@pytest.mark.slow
@pytest.mark.skipif(SLOW > 1, reason="Python cannot load a sanitized library")
def test_own_messages_between_unread_ones_cause_no_gap(net):
    """There are more turns than a run may have holes, which is 4,096."""
    net.start_seeds(1)
    net.peer(wait=True)
    done = net.run(sys.executable, "-c", TAKE_TURNS, env={"PYTHONPATH": str(BIN / "lib")},
                   timeout=300)
    assert (done.returncode, done.stderr) == (0, b"")


# --- topics


def test_daemon_sends_a_client_only_its_topics(net):
    daemon, _ = start_daemons(net)
    for topic in "b", "a.1", "b", "a.2":
        send(net, "--topic", topic, "data")
    with closing(Raw(net, daemon, receive=True, catch_up=True, topics="a.*", age=0)) as raw:
        topics = (frame["topic"] for frame in iter(raw.hear, None) if frame["type"] == "Message")
        assert [next(topics), next(topics)] == ["a.1", "a.2"]


@orders
@pytest.mark.sanitize
def test_other_topics_leave_no_hole_in_order_or_checkpoint(net, order):
    """The second reader starts when all that the first one skipped has been evicted."""
    daemon, _ = start_daemons(net, {"gossip.store_messages": 5})
    for wanted in [2, 5], [7, 10]:
        for topic in "babba":  # --send would start a run of its own if the daemon answered late
            assert net.run(PEER, "--to", daemon.address, f"send -t {topic} data").returncode == 0
        reader = Consumer(net).stdout("--topic", "a", *order, *SINCE_LAST)
        wait_until(lambda: reader.read() == 1)
        wait_until(lambda: select.select([reader.fd], [], [], 0)[0])
        # The stop then comes with the last line, before the skipped messages have their turn.
        freeze(reader.process.pid)
        reader.wait(2)
        reader.process.send_signal(signal.SIGTERM)
        assert reader.process.ends(signal.SIGCONT) == 0
        reader.read()
        assert (seqs(reader.messages), reader.lost) == (wanted, [])
