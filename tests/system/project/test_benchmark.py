"""The benchmark works: small networks, load on a seed, and the pure functions that make a
table and a chart of the figures. How fast it all is, scripts/bench.sh says."""

import dataclasses
import json
import os
import random
import socket
import subprocess
import sys
import xml.etree.ElementTree as xml
from pathlib import Path

import pytest

import net as daemons
from client import request

ROOT = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tests" / "bench"))

import bench  # noqa: E402
import drive  # noqa: E402
import extras  # noqa: E402
import figures  # noqa: E402
import lockstep  # noqa: E402
import nodes  # noqa: E402
import report  # noqa: E402
import rows  # noqa: E402
import systems  # noqa: E402

SMALL = rows.Sizes(wide=200, kills=1, settle_seconds=0.3)


@pytest.fixture
def yards():
    """Where the programs are that only the benchmark needs."""
    for there in daemons.BIN.parent / "bench", ROOT / "build" / "bench":
        if (there / "micro").exists():
            return there
    pytest.skip("make benchmarks builds what this needs")


def free_base(count):
    """So many ports in a row that nobody has, nor is given: below those of free_port, which
    other tests may get while a network is between two starts. Each worker has its own."""
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0")[2:])
    room = 4000 // int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
    while True:
        base = 11000 + worker * room + random.randrange(room - count)
        try:
            for port in range(base, base + count):
                with socket.socket() as s:
                    s.bind(("127.0.0.1", port))
            return base
        except OSError:
            continue


def test_a_small_benchmark_has_all_its_rows_and_loses_nothing(yards, tmp_path):
    given = bench.options(["--bin", str(daemons.BIN), "--yards", str(yards), "--rounds", "1",
                           "--only", "n64,kill,signed", "--nodes-max", "4",
                           "--base", str(free_base(8) + 1), "--out", str(tmp_path)])
    given.sizes = SMALL
    report.write(given.out, *bench.run(given))
    written = json.loads((tmp_path / "bench.json").read_text())
    assert written["failures"] == [] and written["rows"][0]["ratio"] > 0
    found = {row["title"]: row["ours"] for row in written["rows"]}
    assert len(found) == 7 and None not in found.values()
    assert found["delivered, the worst of all runs"] == 1
    assert found["delivered twice, in all runs"] == 0
    assert written["results"][0]["kill"]["ours_logged"]["kill"]["not_noticed"] == 0
    xml.parse(tmp_path / "bench.svg")


@pytest.mark.slow
def test_the_values_rows_need_no_reference(monkeypatch, tmp_path):
    monkeypatch.setattr(lockstep, "NATS_SERVER", None)
    monkeypatch.setattr(bench.values, "ETCD", None)
    monkeypatch.setattr(bench.values, "require_disk", lambda _: None)
    given = bench.options(["--bin", str(daemons.BIN), "--quick", "--only", "values",
                           "--base", str(free_base(8) + 1), "--out", str(tmp_path)])
    table, raw = bench.run(given)
    assert raw["failures"] == []
    assert [row.value > 0 for row in table] == [True] * 12
    assert [(row.title.endswith("(not installed)"), row.bar) for row in table[:8]] == [
        (True, None)] * 8


@pytest.mark.slow
def test_the_rows_of_calls_need_no_reference(monkeypatch, tmp_path):
    monkeypatch.setattr(bench.calls, "NATS_SERVER", None)
    monkeypatch.setattr(bench.calls, "require_disk", lambda _: None)
    table, raw = bench.run(bench.options(
        ["--bin", str(daemons.BIN), "--quick", "--only", "query,numbered",
         "--base", str(free_base(8) + 1), "--out", str(tmp_path)]))
    assert raw["failures"] == [] and [row.value > 0 for row in table] == [True] * 4


@pytest.mark.slow
def test_the_traffic_rows_count_at_least_the_news(tmp_path):
    if not bench.wire_bytes.has_namespaces():
        pytest.skip("needs a network namespace")
    given = bench.options(["--bin", str(daemons.BIN), "--quick", "--only", "traffic",
                           "--out", str(tmp_path)])
    given.sizes = dataclasses.replace(given.sizes, paced_seconds=0.2)
    table, raw = bench.run(given)
    assert raw["failures"] == []
    assert [row.value is not None for row in table] == [True] * 7
    megabytes, = raw["traffic-return"]["ours"]
    for figure, keys in {"few": 10, "restarted": 10, "many": 1000, "new": rows.QUICK.table}.items():
        assert megabytes[figure] * 1e6 > keys * 256


@pytest.mark.slow
@pytest.mark.hosts
def test_the_files_rows_count_at_least_one_copy(tmp_path):
    if obstacle := bench.distribution.namespaces.why_not():
        pytest.skip(obstacle)
    table, raw = bench.run(bench.options(["--bin", str(daemons.BIN), "--quick", "--only", "files",
                                          "--out", str(tmp_path)]))
    assert raw["failures"] == []
    assert [row.value is not None for row in table] == [True] * 4
    assert all(one["copies"] > 1 for one, in raw["files"].values())


@pytest.mark.slow
@pytest.mark.hosts
def test_the_deploy_rows_are_measured(tmp_path):
    if obstacle := bench.distribution.namespaces.why_not():
        pytest.skip(obstacle)
    table, raw = bench.run(bench.options(["--bin", str(daemons.BIN), "--quick", "--only", "deploy",
                                          "--out", str(tmp_path)]))
    assert raw["failures"] == [] and table[0].value > 0


@pytest.mark.slow
@pytest.mark.hosts
@pytest.mark.parametrize("group, count", [("shops", 3), ("updates", 6)])
def test_the_rows_of_slow_lines_are_measured(tmp_path, group, count):
    if obstacle := bench.distribution.namespaces.why_not():
        pytest.skip(obstacle)
    table, raw = bench.run(bench.options(["--bin", str(daemons.BIN), "--quick", "--only", group,
                                          "--out", str(tmp_path)]))
    assert raw["failures"] == [] and [row.value > 0 for row in table] == [True] * count


@pytest.mark.slow
@pytest.mark.hosts
def test_the_long_line_counts_at_least_one_copy_of_a_backlog(tmp_path):
    table, raw = bench.run(bench.options(["--bin", str(daemons.BIN), "--quick", "--only",
                                          "long-line-queued", "--out", str(tmp_path)]))
    assert raw["failures"] == []
    if table[0].note:
        pytest.skip(table[0].note)
    # 1,000 sales, each over 20 bytes when shaped
    assert [row.unit for row in table] == ["s", "MB"] and table[1].value > 0.02


@pytest.mark.slow
@pytest.mark.hosts
def test_a_posted_file_crosses_the_long_line_once(tmp_path):
    table, raw = bench.run(bench.options(["--bin", str(daemons.BIN), "--quick", "--only",
                                          "long-line-post", "--out", str(tmp_path)]))
    assert raw["failures"] == []
    if table[0].note:
        pytest.skip(table[0].note)
    assert [row.unit for row in table] == ["s", "MB"] and 1 < table[1].value < 2


@pytest.mark.slow
@pytest.mark.hosts
def test_the_thin_line_shows_what_compression_saves(monkeypatch, tmp_path):
    monkeypatch.setattr(bench.thin_line, "NATS_SERVER", None)
    monkeypatch.setattr(bench.thin_line, "QUICK_DIVISOR", 10)
    monkeypatch.delitem(bench.thin_line.JOBS, "waiting posts")  # the log lines run the same code
    table, raw = bench.run(bench.options(["--bin", str(daemons.BIN), "--quick", "--only",
                                          "thin-line", "--out", str(tmp_path)]))
    assert raw["failures"] == []
    if table[0].note:
        pytest.skip(table[0].note)
    (default,), (compressed,) = (raw["thin-line"]["posted log lines"][settings]
                                 for settings in ("default", "compressed"))
    assert compressed["MB"] < 0.8 * default["MB"]


def test_the_messages_of_the_lines_are_json_of_one_size():
    sales = bench.long_line.texts(1000)
    assert {len(sale) for sale in sales} == {bench.long_line.DATA_BYTES}
    assert len({json.loads(sale)["id"] for sale in sales}) == 1000


def test_the_report_names_the_version_of_nats(monkeypatch, tmp_path):
    server = tmp_path / "nats-server"
    server.write_text("#!/bin/sh\necho 'nats-server: v2.99.1'\n")
    server.chmod(0o755)
    monkeypatch.setattr(bench.clusters, "NATS_SERVER", server)
    monkeypatch.setitem(bench.EXTRAS, "micro", lambda _: ([], {}))
    report.write(tmp_path, *bench.run(bench.options(["--only", "micro"])))
    for name in "bench.txt", "bench.svg":
        assert "NATS 2.99.1" in (tmp_path / name).read_text()


@pytest.mark.slow
@pytest.mark.hosts
def test_the_posts_rows_count_at_least_the_data(monkeypatch, tmp_path):
    monkeypatch.setattr(bench.readings, "NATS_SERVER", None)
    monkeypatch.setattr(bench.readings, "DAILY", bench.readings.DAILY[:1])
    table, raw = bench.run(bench.options(["--bin", str(daemons.BIN), "--quick", "--only", "posts",
                                          "--out", str(tmp_path)]))
    assert raw["failures"] == []
    if table[0].note:
        pytest.skip(table[0].note)
    assert min(row.value for row in table) > 256 * 86400 / 1e6


def test_the_posts_rows_use_the_size_and_the_recipe_of_the_manual():
    manual = (ROOT / "docs/nat.md").read_text().replace("\n    ", "\n")
    assert f"\n\n{bench.readings.METERED}\n" in manual
    assert {len(bench.readings.reading(second)) for second in range(100)} == {256}


def test_the_traffic_rows_say_what_they_need(monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", "")
    table, raw = bench.run(bench.options(["--only", "traffic", "--out", str(tmp_path)]))
    assert raw["failures"] == []
    assert [row.verdict for row in table] == ["needs ip, and unshare -rn or root"] * 7


def test_every_phase_measures_something():
    out = drive.drive(systems.ours("ours", daemons.BIN), 4, free_base(8) + 1,
                      [("idle", {"seconds": 0.2}), ("join", {"times": 1}),
                       ("latency", {"seconds": 0.3}),
                       ("throughput", {"messages": 40, "size": 65536, "publishers": 4})],
                      settle=0.3)
    assert out["idle"]["components"] == 1
    assert 3 * 2 / 4 <= out["idle"]["links"] <= 3  # a tree, or by then all of them
    assert out["join"]["joined"] == 1 and out["join"]["ms"] > 0
    assert out["latency"]["delivered"] == 1
    assert 0 < out["latency"]["p50_ms"] <= out["latency"]["p99_ms"]
    assert out["throughput"]["delivered"] == 1 and out["throughput"]["duplicates"] == 0
    assert out["throughput"]["deliveries"] == 40 * 3


def test_each_hot_function_can_be_run_by_itself(yards):
    micro = yards / "micro"
    for name in ("scan", "decode", "encode", "hash", "step_new", "step_copy", "link"):
        assert json.loads(subprocess.check_output([micro, name, "20"]))[name] > 0
    assert subprocess.run([micro, "scan"], capture_output=True).returncode == 2


def load(yards, mode, address, runs=4):
    """Puts load on a seed, and returns how many peers that lists then."""
    out = subprocess.check_output([yards / "seed_load", mode, address, "0.2",
                                   str(daemons.free_port("127.0.0.1")), "1", str(runs)],
                                  stderr=subprocess.DEVNULL)
    told = json.loads(out)
    assert told["mode"] == mode and told["errors"] == 0
    assert (told["per_s"] > 0) == (mode != "fill")
    return request(address, "Get Peer List", 10)["count"]


def test_the_load_registers_renews_and_asks(net, seed, yards):
    assert load(yards, "fill", seed.address, 3) == 3
    load(yards, "list", seed.address)
    renewed = load(yards, "renew", seed.address)
    assert load(yards, "join", seed.address) > renewed + 4
    assert seed.status()["rejected"]["unreachable"] == 0


def test_the_bare_server_answers_the_same_load(net, yards):
    port = daemons.free_port(net.host)
    bare = net.start([str(yards / "bare_seed"), str(port)], "bare")
    bare.address = f"{net.host}:{port}"
    net.wait_answer(bare)
    for mode in ("fill", "renew", "join", "list"):
        assert load(yards, mode, bare.address) > 0
    assert bare.running()
    bare.kill()


# --- pure ------------------------------------------------------------------------


def test_figures_are_made_of_what_was_measured():
    assert [figures.percentile(values, share) for values, share in (
        ([], 0.5), ([3, 1, 2], 0.5), (range(1, 101), 0.99), ([7], 0.99))] == [None, 2, 99, 7]
    assert [figures.median(values) for values in ([None, 3, 1], [None])] == [2, None]
    assert figures.median_ratio([10, 40, 30], [10, 20, 10]) == 2
    assert figures.median_ratio([10, None], [None, 5]) is None
    assert figures.spread([2, None, 3]) == 1.5
    assert [figures.components(links) for links in (
        {"a": ["b"], "b": [], "c": ["b"]}, {"a": [], "b": ["c"], "c": []}, {})] == [1, 2, 0]
    assert [figures.short(v) for v in (None, 0.0, 1234567, 1234.5, 12.34, 0.04567, 1.0)] == [
        "-", "0", "1,234,567", "1,234", "12.3", "0.0457", "1"]


@pytest.mark.parametrize("size, step", [(64, 64), (256, 16), (256, 4096), (65536, 65540)])
def test_a_tape_counts_lines_that_come_in_pieces(tmp_path, size, step):
    """A line is delivered with the read that ends its head."""
    lines = [nodes.line(ord("M"), 0, i // 2, size) for i in range(6)]
    assert {len(line) for line in lines} == {size}
    assert all(line.endswith(b"\n") and line.count(nodes.MARK) == 1 for line in lines)
    data = b"".join(lines)
    tape = nodes.Tape(ord("M"), 1 << 16, size >= nodes.SPARSE_BYTES)
    path = tmp_path / "bytes"
    for at in range(0, len(data), step):
        path.write_bytes(data[at:at + step])
        with open(path, "rb") as file:
            assert tape.read(file.fileno()) == len(data[at:at + step])
    assert (tape.count, tape.names()) == (6, (6, 3))
    tape.times = range(len(data) // step + 1)
    deliveries = list(tape.deliveries())
    assert [name for name, _, _ in deliveries] == [b"0.0", b"0.0", b"0.1", b"0.1", b"0.2", b"0.2"]
    assert deliveries[0][2] == lines[0].rindex(b".") // step


def test_a_table_and_a_chart_say_what_was_reached():
    table = [rows.Row("n16", "this & that / flood", "us", None, bar=rows.Bar("ratio", "<=", 1.2),
                      values=[1.0, 3.0], references=[2.0, 2.0]),
             rows.Row("n16", "alone", "ms", None, bar=rows.Bar("value", "<=", 5), values=[6.0]),
             rows.Row("n16", "x / nats", "us", None, references=[None], values=[1.0])]
    assert [line.split() for line in report.table(table).splitlines()[2:5]] == [
        "this & that / flood 2 us 2 1 <= 1.2 x pass".split(), "alone 6 ms - - <= 5 FAIL".split(),
        "x / nats 1 us - -".split()]
    chart = xml.fromstring(report.chart(table, {"cpu": "a <fast> one", "cores": 2}))
    bars = [e for e in chart.iter() if e.get("y") and e.get("class") in ("ours", "reference")]
    assert len(bars) == 2 + 2  # the legend, and one row that is compared


def test_rows_take_their_figures_from_the_networks_they_need():
    missing = rows.Row("n16", "gone", "us", rows.Source("n16", "idle", "x"),
                       bar=rows.Bar("value", "<=", 1))
    rows.fill([missing], [{}], SMALL)
    assert missing.verdict == "FAIL"
    needed = {group: [job.name for job in rows.needed(rows.jobs(rows.Sizes()), [group])]
              for group in ("publishers", "crowd", "growth", "micro")}
    assert needed == {"publishers": ["n16", "publishers"], "crowd": ["crowd"], "micro": [],
                      "growth": [f"growth{n}" for n in rows.GROWTH]}


def test_the_figures_of_a_seed_become_rows():
    one = {"per_s": 30.0, "bare_per_s": 60.0, "ratio": 0.7, "p99_ms": 41.0}
    registry = {"entries": 1000, "bytes_each": 100.0, "sample_us": 6.0, "expire_ms": 1.0,
                "slowest_ms": 2.0}
    table = {row.title: row for row in extras._seed_rows(
        {"network": {"renew": one, "join": one, "list": one}, "registry": registry})}
    assert table["seed, renewals / bare"].ratio == 0.7
    assert table["seed, renewals / bare"].verdict == "pass"
    assert table["seed, new peers, p99"].verdict == "FAIL"
    assert table["registry of 1,000: a sample"].verdict == "FAIL"
    assert len(table) == 3 * 2 + 1 + 4


def test_another_system_is_a_command():
    given = bench.options(["--system", "x=no-such-program {port}", "--boot", "x=sleep 9"])
    other, = systems.foreign(given.system, given.boot)
    assert other.missing() == "no-such-program" and other.boot == "sleep 9"
