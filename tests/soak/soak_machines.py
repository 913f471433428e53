"""Known machines and receipts at scale, at a distance, and without seeds."""

import os
import resource
import signal
import statistics
import time
from pathlib import Path

import hosts
import pytest
from journal_host import numbered
from local_host import KEY, LocalHost
from machine_helpers import as_input, gather, machine, rows, switch_off, verdicts
from net import PEER, SLOW, wait_until
from releases import LATEST, build_release

pytestmark = pytest.mark.slow
ROUNDS = 5


def timed(host, *options):
    began = time.monotonic()
    done = host.run(*options)
    return done, time.monotonic() - began


def median_seconds(host, *options):
    runs = [timed(host, *options) for _ in range(ROUNDS)]
    assert [done.stderr for done, _ in runs if done.returncode != 0] == [], options
    return statistics.median(seconds for _, seconds in runs)


def test_100_machines(net, figures):
    net.set_up(3)
    net.set_key(KEY)
    for number in range(3):
        net.seed(number)
    fleet = {name: machine(net, name, queries__q="sh -c 'echo >>ran'")
             for name in numbered("m", 100)}
    asker, *others = fleet.values()
    off, frozen, renamed, old = others[:5], others[5], others[6], others[7:12]
    for host in fleet.values():
        host.install(build_release(LATEST) if host in old else None).up()
    asker.wait_status(machines=100, values_complete=1)
    query, expected = ["--query", "ping", "--all", "--json"], dict.fromkeys(fleet, "ok")
    wait_until(lambda: len(rows(asker.run(*query))) == len(fleet), 60)
    healthy = median_seconds(asker, *query, "--expect", "100")
    figures(f"100 healthy machines: --query ping --all takes {healthy:.3f} s")

    switch_off(net, *off)
    renamed.restart(peer__name="renamed")
    asker.wait_status(machines=101)
    wait_until(lambda: renamed.listen in net.known())
    frozen.process.send_signal(signal.SIGSTOP)
    expected |= {host.directory.name: "absent" for host in (*off, renamed)}
    expected |= {frozen.directory.name: "unreachable", "renamed": "ok"}
    done, seconds = timed(asker, *query)
    assert verdicts(done) == (1, sorted(map(" ".join, expected.items())))
    figures(f"5 off, 1 frozen, 1 renamed, 5 of {LATEST}: {len(expected)} right results in "
            f"{seconds:.1f} s; {done.stderr.decode().strip()}")
    asker.run("--query", "q", "--all")
    for host in set(fleet.values()) - {*off, frozen}:
        assert (host.directory / "ran").read_text() == "\n"
    assert healthy < 0.5 * SLOW


def cpu_seconds(processes):
    """Returns the CPU time of these processes, and of all that have ended."""
    ended = resource.getrusage(resource.RUSAGE_CHILDREN)
    stats = [Path(f"/proc/{p.pid}/stat").read_text().rpartition(") ")[2].split() for p in processes]
    ticks = sum(int(fields[11]) + int(fields[12]) for fields in stats)
    return ended.ru_utime + ended.ru_stime + ticks / os.sysconf("SC_CLK_TCK")


def publish(net, host, reader, *options):
    """Sends the file `lines`. Returns the time from the last delivery to the end of the command,
    and the CPU time of the command and of all members."""
    path, members = net.directory / "lines", [p for p in net.processes if p.running()]
    size, before = reader.out_path.stat().st_size + path.stat().st_size, cpu_seconds(members)
    with open(path, "rb") as lines:
        sender = host.start([PEER, "--send", "--wait", "60", *options], "sender", stdin=lines)
    assert sender.popen.wait(120) == 0, sender.err()
    ended = time.time()
    wait_until(lambda: reader.out_path.stat().st_size == size, 60, "all lines arrive")
    return ended - reader.out_path.stat().st_mtime, cpu_seconds(members) - before


@pytest.mark.hosts
def test_confirm_100000_lines_with_a_member_80_ms_away(net, figures):
    if reason := hosts.why_not():
        pytest.skip(reason)
    with hosts.Hosts(2) as town:
        net.host = hosts.ROUTER
        net.set_up(1)
        net.set_key(KEY)
        net.seed(0)
        town.delay(40, 0)
        near, neighbor, far = (LocalHost(net, f"{town.address(i)}:{port}", f"host{port}",
                                         town.prefix(i))
                               for i, port in ((0, 7001), (0, 7002), (1, 7003)))
        for host in near, neighbor, far:
            host.daemon()
        reader = far.pipeline("--receive")
        far.wait_clients(1)
        wait_until(lambda: len(net.known()) == 3 and near.status()["neighbors"] == 2, 30)
        (net.directory / "lines").write_bytes(as_input(numbered("line ", 100000)))
        runs = [(publish(net, near, reader), publish(net, near, reader, "--confirm", "--expect=3"))
                for _ in range(ROUNDS)]
        assert net.close() == []
    late = [confirm[0] for _, confirm in runs]
    send_cpu, confirm_cpu = (statistics.mean(run[i][1] for run in runs) for i in (0, 1))
    figures(f"--confirm for 100,000 lines, 80 ms away: done {statistics.median(late):.2f} s after "
            f"the last delivery (worst {max(late):.2f} s); CPU {confirm_cpu:.2f} s, against "
            f"{send_cpu:.2f} s for --send")
    assert max(late) < 1 * SLOW and confirm_cpu <= 2 * send_cpu


@pytest.mark.parametrize("fault, count", [("stopped", 3), ("silent", 3), ("silent", 1)])
def test_seeds_that_are_down_delay_little(net, figures, fault, count):
    seeds = net.start_seeds(3)
    fleet = gather(net, *(machine(net, name) for name in numbered("m", 10)))
    commands = [["--members"], ["--query", "ping", "--expect=10"],
                ["--send", "x", "--confirm", "--expect=10"],
                ["--put", "k", "v", "--confirm", "--expect=10"]]
    commands = [[*command, "--all"] for command in commands] + commands * (count == 1)
    commands += [["--send", "x"], ["--get", "k"]]
    healthy = [median_seconds(fleet[0], *command) for command in commands]
    for seed in seeds[:count]:
        seed.kill() if fault == "stopped" else seed.send_signal(signal.SIGSTOP)
    faulty = [median_seconds(fleet[0], *command) for command in commands]
    assert len(fleet[0].ask("--members", "--all")) == len(fleet)
    for command, before, after in zip(commands, healthy, faulty):
        words = " ".join(word for word in command if word.startswith("--") and "=" not in word)
        figures(f"{count} of 3 seeds {fault}: {words} takes {after:.2f} s, healthy {before:.2f} s")
    assert max(after - before for before, after in zip(healthy, faulty)) < 0.5 * SLOW
