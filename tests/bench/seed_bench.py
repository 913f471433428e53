"""How fast a seed is, next to a bare server of the same shape, and what one seed can carry.

All figures are medians over the rounds, `ratio` is the median of the ratios of each round;
the registry's slowest call is that of the calmest of three runs, since another process may
stop any call.
"""

import json
import statistics
import subprocess
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

import machine

MODES = ("renew", "join", "list")
THREADS = 64
REGISTERS_PER_S = 5000  # of the period formula, R17 of docs/rules.md
PERIOD_S = 60


@contextmanager
def server(port, *command):
    """Runs while `with` does; its pid."""
    with subprocess.Popen([str(word) for word in command],
                          stderr=subprocess.DEVNULL) as process:
        try:
            wait_listening(port)
            yield process.pid
        finally:
            process.terminate()


@contextmanager
def seed(bin_dir, port):
    with tempfile.TemporaryDirectory() as logs, server(
            port, bin_dir / "seed", "--listen", f"127.0.0.1:{port}", "--log-level", "warn",
            "--log-dir", logs, "--config", "/dev/null", "--set", f"seeds.s=127.0.0.1:{port}",
            "--set", f"control.directory={logs}/run") as pid:
        yield pid


def wait_listening(port):
    """Asks the kernel, so that the server is not bothered."""
    wanted = f"0100007F:{port:04X}"
    until = time.monotonic() + 10
    while time.monotonic() < until:
        for line in Path("/proc/net/tcp").read_text().splitlines()[1:]:
            fields = line.split()
            if fields[1] == wanted and fields[3] == "0A":
                return
        time.sleep(0.02)
    raise RuntimeError(f"nobody listens on port {port}")


def load(bench_dir, mode, port, seconds, listen):
    return json.loads(subprocess.check_output(
        [str(bench_dir / "seed_load"), mode, f"127.0.0.1:{port}", str(seconds), str(listen)],
        stderr=subprocess.DEVNULL))


def compare(bin_dir, bench_dir, port, rounds, seconds):
    """{mode: figures} of seed and bare, in turn."""
    raw = {mode: [] for mode in MODES}
    for _ in range(rounds):
        for mode in MODES:
            with server(port, bench_dir / "bare_seed", port), seed(bin_dir, port + 1):
                raw[mode].append((load(bench_dir, mode, port, seconds, port + 10),
                                  load(bench_dir, mode, port + 1, seconds, port + 100)))
    middle = statistics.median
    return {mode: {"per_s": middle(s["per_s"] for _, s in pairs),
                   "bare_per_s": middle(b["per_s"] for b, _ in pairs),
                   "ratio": round(middle(s["per_s"] / b["per_s"] for b, s in pairs), 3),
                   "p99_ms": middle(s["p99_ms"] for _, s in pairs)}
            for mode, pairs in raw.items()}


def registry(bench_dir, entries):
    """The registry alone, every entry of a host of its own."""
    runs = [json.loads(subprocess.check_output([str(bench_dir / "bench_registry"), str(entries)]))
            for _ in range(3)]
    middle = {key: statistics.median(r[key] for r in runs) for key in runs[0]}
    middle["slowest_ms"] = min(r["slowest_ms"] for r in runs)
    return middle


def carry(bin_dir, bench_dir, port, peers, seconds=10):
    """Registers so many through the network, then renews them at the pace the
    period formula gives them."""
    rate = min(peers / PERIOD_S, REGISTERS_PER_S)
    with seed(bin_dir, port + 1) as pid:
        load(bench_dir, "list", port + 1, 0.2, port + 10)
        before = machine.resident_mib(pid)
        began = time.monotonic()
        client = subprocess.Popen(
            [str(c) for c in (bench_dir / "seed_load", "renew", f"127.0.0.1:{port + 1}", seconds,
                              port + 10, THREADS, peers, rate)],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        client.stderr.readline()  # it says when all are registered
        filled_s = time.monotonic() - began
        cpu_s = machine.cpu_seconds([pid])
        out, _ = client.communicate()
        cpu_s = machine.cpu_seconds([pid]) - cpu_s
        figures = json.loads(out)
        after = machine.resident_mib(pid)
    if figures["errors"] or not figures["per_s"]:
        raise RuntimeError(f"not all of {peers} peers could register or renew: {figures}")
    return {
        "peers": peers, "registered_per_s": round(peers / filled_s),
        "empty_mib": before, "resident_mib": after,
        "renewals_per_s": figures["per_s"], "core_share": round(cpu_s / seconds, 3),
        "cpu_us_each": round(cpu_s / (figures["per_s"] * seconds) * 1e6, 1),
    }


def extrapolate(carried, table, peers=1000000):
    """What so many would take, of these figures. One seed of n, each peer with
    k of them: the formula lets no more than REGISTERS_PER_S come to it."""
    rate = min(peers / PERIOD_S, REGISTERS_PER_S)
    return {
        "peers": peers, "renewals_per_s": rate,
        "resident_mib": round(carried["empty_mib"] + table["bytes_each"] * peers / 2**20, 1),
        "core_share": round(rate * carried["cpu_us_each"] / 1e6, 3),
    }


def run(bin_dir, bench_dir, port, rounds, seconds=3, peers=100000, entries=1000000):
    """Everything; a plain dict. peers: that one seed is given to carry, if any."""
    result = {"network": compare(bin_dir, bench_dir, port, rounds, seconds),
              "registry": registry(bench_dir, entries)}
    if peers:
        result["carried"] = carry(bin_dir, bench_dir, port, peers)
        result["calculated"] = extrapolate(result["carried"], result["registry"])
    return result
