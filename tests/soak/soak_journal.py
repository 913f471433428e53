"""The journal under crashes, power loss and load. Run by `scripts/soak.sh journal`."""

import collections
import itertools
import json
import os
import random
import statistics
import subprocess
import threading
import time
from pathlib import Path

import client
import pytest
from journal_host import JournalHost, cut_off, numbered, pair, single
from local_host import KEY
from net import PEER, holds, wait_until

pytestmark = pytest.mark.slow
MIB = 1 << 20


def timed(action, *arguments):
    start = time.monotonic()
    action(*arguments)
    return time.monotonic() - start


def cpu_seconds(process):
    fields = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class Repeated(threading.Thread):
    """Calls action() again and again during a `with` block."""

    def __init__(self, action, pause):
        super().__init__(daemon=True)
        self.action, self.pause, self.done = action, pause, threading.Event()

    def run(self):
        while not self.done.wait(self.pause):
            self.action()

    def __enter__(self):
        self.start()

    def __exit__(self, *_):
        self.done.set()
        self.join(60)


def check_exactly_once(reader, lines):
    wait_until(lambda: len(set(reader.lines())) >= len(lines), 60, "all messages")
    counts = collections.Counter(line.decode() for line in reader.lines())
    assert [line for line in lines if counts[line] != 1] == []


@pytest.mark.parametrize("batch, size", [(0, 0), (1, 0), (2, 20000), (3, 20000)])
@pytest.mark.parametrize("setup", [pair, cut_off])
def test_kills_of_a_publishing_daemon(net, figures, setup, batch, size):
    net.set_key(KEY)
    host, other, *_ = setup(net, log__level="warn")
    chance, lines = random.Random(batch), []
    local = host.pipeline("--receive", "--wait", "100", has_key=False)
    sender = host.pipeline("--send", "--wait", "100", has_key=batch % 2 == 0)
    host.wait_clients(2)

    def publish():
        if len(lines) < limit:
            lines.append(f"m{len(lines)}".ljust(size, "."))
            sender.say(lines[-1] + "\n")
    for _ in range(25):
        limit = len(lines) + 1
        publish()
        wait_until(lambda: host.status()["published"] > 0, 30, "the daemon publishes")
        limit += 50 if size else 2000
        with Repeated(publish, 0.002 if size else 0.0001):
            time.sleep(chance.uniform(0.01, 0.2))
            host.process.kill()
        host.up()
    sender.popen.stdin.close()
    assert sender.wait(60) == 0, sender.err()
    if setup is cut_off:
        net.seed(0)
        other.up()
    other.expect(lines)
    check_exactly_once(local, lines)
    figures(f"25 kills, {setup.__name__}: {len(lines)} {'large' if size else 'small'} messages, "
            "0 lost, 0 twice")


def send_until_power_loss(host, names, chance):
    """Returns the time of each acknowledgement before the loss, and the undone writes."""
    acknowledged, deadline = {}, None
    while deadline is None or time.monotonic() < deadline:
        name = str(next(names))
        sender = host.pipeline("--send", "--wait", "60", name.ljust(chance.choice([3000, 30000])))
        while sender.running() and (deadline is None or time.monotonic() < deadline):
            time.sleep(0.001)
        if sender.popen.poll() is not None:
            assert sender.wait() == 0, sender.err()
            acknowledged[name] = time.monotonic()
            deadline = deadline or time.monotonic() + chance.uniform(0.1, 1.5)
        sender.kill()
        sender.popen.stdin.close()
    share = chance.choice([0, 0, 0.5, 0.9])
    return ({name: deadline - at for name, at in acknowledged.items()},
            host.lose_power(lambda: chance.random() < share))


@pytest.mark.parametrize("sync,offline", [("always", False), ("1s", False), ("1s", True)])
def test_power_loss(net, figures, sync, offline):
    options = {"faulty_disk": True, "store__sync": sync, "gossip__store_bytes": "1G"}
    host = cut_off(net, **options)[0] if offline else single(net, **options)
    chance, names, ages, undone = random.Random(1), itertools.count(), {}, 0
    with host.disk("volatile"):
        for _ in range(20):
            acknowledged, writes = send_until_power_loss(host, names, chance)
            ages.update(acknowledged)
            undone += writes
            assert host.up().status()["journal"] == "ok"
    assert not list(host.journal.parent.glob("*.damaged-*"))
    kept = [text.strip() for text in host.texts()]
    missing = [ages[name] for name in ages.keys() - set(kept)]
    assert len(kept) == len(set(kept))
    if sync == "always" or offline:
        assert not missing
    else:
        assert missing and max(missing) < 3
    figures(f"20 power losses, sync = {sync}, {'cut off' if offline else 'single'}: {undone} "
            f"writes undone, {len(missing)} of {len(ages)} acknowledged messages missing, "
            f"the oldest by {max(missing, default=0):.2f} s")


def test_a_disk_that_stalls_for_ten_seconds(net, figures):
    host = single(net, faulty_disk=True)
    reader = host.pipeline("--receive")
    source, sink = net.fake(), net.fake()
    inbound = source.link(host.listen, 5)
    outbound = sink.link(host.listen, 5)
    host.wait_status(neighbors=2, clients=1)
    lines, delays = ["own"], []

    def forward():
        lines.append(f"m{len(lines)}")
        inbound.send_bytes(client.frame(source.next_message(lines[-1])))
        outbound.wait("Message", 5, lambda frame: frame["data"] == lines[-1])
    with host.disk("stall"):
        sender = host.pipeline("--send", "--wait", "60", "own")
        holds(lambda: delays.append(timed(forward)) or sender.running(), 10)
        check_exactly_once(reader, lines)
    assert sender.wait() == 0
    host.restart()
    host.expect(lines)
    figures(f"10 s stall: {len(delays)} messages forwarded, the slowest in {max(delays):.2f} s")


def test_a_single_machine_accepts_400000_messages(net, figures):
    net.start_seeds(1)
    for persist in ("yes", "no"):
        host = JournalHost(net, persist, store__persist=persist, log__level="warn").up()
        host.send(["first"])
        seconds = timed(host.send, numbered("m", 400000))
        cpu = cpu_seconds(host.process)
        host.wait_status(published=400001, unacknowledged=0)
        one = statistics.median(timed(host.send, ["one"]) for _ in range(51))
        host.down()
        figures(f"single machine, persist = {persist}: 400,000 messages in {seconds:.2f} s "
                f"({cpu:.2f} s CPU), one --send in {one * 1000:.1f} ms")


@pytest.mark.parametrize("days", [29, 31])
@pytest.mark.parametrize("network", ["remembers", "evicted", "forgot"])
def test_a_daemon_returns_with_an_old_journal(net, days, network):
    host, other, _ = pair(net)
    if network == "evicted":
        other.restart(gossip__store_messages=100)
    running = other.pipeline("--receive", "--json", "--wait", "100")
    other.wait_clients(1)
    lines = []

    def send(machine, prefix, count=40):
        machine.send(numbered(prefix, count))
        lines.extend(numbered(prefix, count))
        wait_until(lambda: len(running.lines()) >= len(lines), 30, "the reader keeps up")
    send(host, "own")
    send(other, "foreign")
    host.wait_status(store_messages=80, unacknowledged=0)
    host.down()
    host.age_journal(days)
    for prefix in "abcd":
        send(other, prefix)
    if network == "forgot":
        other.restart(store__persist="no")
    holds(running.running, 2)  # messages from just before a start may count as new
    fresh = [other.pipeline("--receive", "--json", settings={"gossip.catch_up": "no"}),
             net.peer("--receive", "--json", settings={"gossip.catch_up": "no"}, wait=True)]
    other.wait_status(clients=2, neighbors=1)
    send(host.up(), "new", 10)  # too few to be evicted before they are read
    holds(running.running, 35)  # a gap is reported after lost_after
    for reader, expected in [(running, lines)] + [(reader, lines[-10:]) for reader in fresh]:
        events = [json.loads(line).get("data", line.decode()) for line in reader.lines()]
        assert sorted(events) == sorted(expected)


@pytest.mark.parametrize("mib", [64, 640])
def test_start_time_and_disk_use_of_a_full_journal(net, figures, mib):
    host = single(net, gossip__store_bytes=f"{mib}M", gossip__store_messages=mib * 4096,
                  log__level="warn")
    sizes = []
    with Repeated(lambda: sizes.append(host.disk_use()), 0.02), subprocess.Popen(
            ["seq", "-f", "%0256.0f", str(mib * 6000)], stdout=subprocess.PIPE) as source:
        sender = host.start([PEER, "--send", "--wait", "60"], "sender", stdin=source.stdout)
        source.stdout.close()
        assert sender.wait(300) == 0
    before = host.status()
    assert before["store_bytes"] > 0.95 * mib * MIB
    host.down()
    seconds, cpu = timed(host.up), cpu_seconds(host.process)
    restored = host.status()["store_messages"]
    host.down()
    host.journal.unlink()
    assert restored > 0.99 * before["store_messages"]
    assert max(sizes) < (2 * mib + 32) * MIB and cpu < mib / 64
    figures(f"{mib} MiB: {restored} of {before['store_messages']} messages restored in "
            f"{seconds:.2f} s ({cpu:.2f} s CPU), at most {max(sizes) / MIB:.0f} MiB on disk")
