"""The rows of `--only traffic`: the bytes that daemons and three seeds send to each other.

Each network runs in a network namespace of its own, whose kernel counter has the bytes of all IP
packets, headers included. Its loopback has the packet size of Ethernet. Clients use Unix sockets,
which are not counted. The daemons have names, a key, journals and the default log.

usage: wire_bytes.py CASE PROGRAMS DIRECTORY SIZES CLIENT
This is the part that runs in the namespace. It prints the figures of one network as JSON.
"""

import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import asdict
from functools import partial
from pathlib import Path

from catch_up import fill, random_values
from clusters import Daemons
from drive import prepare
from durable import SIZE
from library import build_client, seedpeer_flags
from network import Failed
from rows import Bar, Row, Sizes

BASE_PORT, SEEDS = 4000, 3
QUIET_BYTES_PER_SECOND = 12_000  # above what five idle daemons send
LOOPBACK = "PATH=$PATH:/usr/sbin:/sbin ip link set lo up mtu 1500 gso_max_segs 1"


def in_namespace(*command):
    return ["unshare", "-n" if os.geteuid() == 0 else "-rn",
            "sh", "-c", f'{LOOPBACK} && exec "$@"', "sh", *command]


def has_namespaces():
    return bool(shutil.which("unshare")) and subprocess.run(
        in_namespace("true"), capture_output=True, check=False).returncode == 0


def sent_bytes():
    lines = Path("/proc/net/netstat").read_text().splitlines()
    names, numbers = (line.split() for line in lines if line.startswith("IpExt:"))
    return int(numbers[names.index("OutOctets")])


def wait_quiet(cluster, sizes):
    def quiet():
        before = sent_bytes()
        time.sleep(sizes.quiet_seconds)
        return sent_bytes() - before < QUIET_BYTES_PER_SECOND * sizes.quiet_seconds

    cluster.wait(quiet, "the end of the traffic", 0)


def all_values(cluster, i):
    return subprocess.run(cluster.command(i, "--values", "--json"), cwd=cluster.directory,
                          capture_output=True, check=False).stdout


def megabytes_of_start(cluster, sizes, i):
    """Starts daemon i, and counts until it has all values and links, and the traffic has ended."""
    wait_quiet(cluster, sizes)
    wanted, before = all_values(cluster, 0), sent_bytes()
    if wanted.count(b"\n") != sizes.table:
        raise Failed("daemon 0 does not list all values")
    cluster.start_daemon(i)
    cluster.wait(lambda: all_values(cluster, i) == wanted, f"the values of daemon {i}")
    cluster.wait_linked(i, len(cluster.servers) - 1)
    wait_quiet(cluster, sizes)
    return (sent_bytes() - before) / 1e6


def returns(cluster, sizes, _):
    *others, last = cluster.servers

    def behind(count, restarted=()):
        cluster.stop_daemon(last)
        cluster.load(random_values(count))
        for i in restarted:
            wait_quiet(cluster, sizes)
            cluster.stop_daemon(i)
            cluster.start_daemon(i)
            cluster.wait_linked(i, 2)
        return megabytes_of_start(cluster, sizes, last)

    fill(cluster, sizes.table)
    figures = {"few": behind(10), "many": behind(1000), "restarted": behind(10, others)}
    cluster.stop_daemon(last)
    shutil.rmtree(cluster.directory / f"host{last}")
    return {**figures, "new": megabytes_of_start(cluster, sizes, last)}


def busy(cluster, sizes, client):
    time.sleep(2 * sizes.quiet_seconds)  # for the remaining links
    count, before = int(500 * sizes.paced_seconds), sent_bytes()
    nanoseconds = int(subprocess.check_output(
        [client, "paced", str(count), str(SIZE), "host0.ini", ""], cwd=cluster.directory,
        env={**os.environ, "LD_LIBRARY_PATH": f"{cluster.programs}/lib"}, timeout=120))
    if not (wanted := all_values(cluster, 0)):
        raise Failed("daemon 0 does not list the key")
    cluster.wait(lambda: all(all_values(cluster, i) == wanted for i in cluster.servers),
                 "the last write")
    time.sleep(sizes.quiet_seconds / 2)  # for the remaining copies
    return {"kb": (sent_bytes() - before) / 1e3 / count / (len(cluster.servers) - 1),
            "per_s": count * 1e9 / nanoseconds}


def idle(cluster, sizes, _):
    def watch(minutes):
        for _ in range(minutes):
            end = time.monotonic() + sizes.minute_seconds
            if not all(cluster.status(i).get("neighbors") for i in cluster.servers):
                raise Failed("a daemon has no links")
            time.sleep(max(0, end - time.monotonic()))

    fill(cluster, 1)
    watch(2)  # the timers of a new network slow down
    # Without known machines, `status` would cost less.
    cluster.wait(lambda: cluster.status(0).get("machines") == len(cluster.servers), "the machines")
    begin, before = time.monotonic(), sent_bytes()
    watch(3)
    per_day = (sent_bytes() - before) / (time.monotonic() - begin) * 86400
    # Each packet is sent by one machine and received by another.
    return {"mb": 2 * per_day / 1e6 / len(cluster.servers)}


# For each case: the function, the number of daemons, and the rows (figure, title, unit, bar).
CASES = {
    "return": (returns, 5, [
        ("few", "return 10 keys behind, of {table:,}", "MB", Bar("value", "<=", 0.3, 0.1)),
        ("restarted", "the same, after all neighbors restarted", "MB", None),
        ("many", "return 1,000 keys behind", "MB", Bar("value", "<=", 5, 1.5)),
        ("new", "a new daemon, {table:,} values", "MB", Bar("value", "<=", 55, 40))]),
    "busy": (busy, 10, [
        ("kb", "a busy key, for each write and daemon", "kB", Bar("value", "<=", 1, 0.5)),
        ("per_s", "a busy key, writes achieved of 1,000", "/s", None)]),
    "idle": (idle, 10, [
        ("mb", "an idle daemon, status each minute", "MB/day", Bar("value", "<=", 130, 60))]),
}


def main(case, programs, directory, sizes, client):
    prepare()
    function, daemons, _ = CASES[case]
    cluster = Daemons(Path(directory), BASE_PORT, Path(programs), log_level="info",
                      daemons=daemons, seeds=SEEDS, named=True)
    with contextlib.closing(cluster):
        cluster.start()
        figures = function(cluster, Sizes(**json.loads(sizes)), client)
        cluster.require_value_files(cluster.servers)
    print(json.dumps(figures))


def measure(case, programs, given):
    """Runs main() in a new namespace, and returns its figures."""
    client, = build_client(given.out, "seedpeer_store", *seedpeer_flags(given), main="values")
    with tempfile.TemporaryDirectory(dir=given.out.resolve()) as directory, subprocess.Popen(
            in_namespace(sys.executable, "-B", __file__, case, programs.resolve(), directory,
                         json.dumps(asdict(given.sizes)), client), stdout=subprocess.PIPE) as child:
        try:
            said, _ = child.communicate()
        finally:
            child.terminate()  # unlike a kill, this lets it stop its daemons
    if child.returncode != 0:
        raise Failed(f"the network of {programs} failed")
    return json.loads(said)


def run(case, given):
    """Returns the rows, and their figures. There is one round."""
    given.out.mkdir(parents=True, exist_ok=True)
    possible = has_namespaces()
    ours, others = ([measure(case, programs, given)] if programs and possible else []
                    for programs in (given.bin, given.against))
    rows = [Row("traffic", "traffic: " + title.format(table=given.sizes.table), unit, None, bar=bar,
                values=[one[figure] for one in ours], others=[one[figure] for one in others],
                note="" if possible else "needs ip, and unshare -rn or root")
            for figure, title, unit, bar in CASES[case][2]]
    return rows, {"ours": ours, "other": others}


ROWS = {f"traffic-{case}": partial(run, case) for case in CASES}

if __name__ == "__main__":
    main(*sys.argv[1:])
