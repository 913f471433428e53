"""What soak_storm.py requires of a fleet at rest. Each check yields what is not so now."""

import collections
import json
import os
import re
import shutil
import statistics
import subprocess
import time

import procfs
from agent_fleet import cpu_seconds
from build_helpers import ROOT
from local_host import ask_status

PROMTOOL = shutil.which("promtool", path=f"{os.environ['PATH']}:{ROOT}/build/promtool/usr/bin")
WINDOW = 20  # seconds in which nothing may move
SAMPLES = 5  # in a window; their median ignores a connection that comes and goes
KEPT_SECONDS = 75  # for which a queue of posts, or a program's call, keeps an idle connection
AT_REST = {
    **dict.fromkeys("unacknowledged posts_waiting post_queues_failing files_missing values_waiting "
                    "values_failed values_full unknown_values machines_absent failing_queries "
                    "failing_message_hook member_hook_failed open_queries open_requests streams "
                    "stalled_journal stalled_values_file clock_ahead_ms "
                    "clock_behind_ms values_newer edge_no_place".split(), 0),
    "journal_up": 1, "values_file_up": 1, "values_complete": 1}
STANDING = ("published delivered duplicates recovered lost getdata_sent hooks_run hooks_failed "
            "deaths_reported files_received_bytes journal_failures values_file_failures rejected "
            "incarnation").split()
# The window of these small stores is short indeed.
TRUE_ALERTS = "SeedpeerShortWindow"
# Threads and traffic depend on which machines are neighbors. A dial a minute is within the margin.
MARGIN = {"threads": 4, "descriptors": 0, "bytes a second": 600, "CPU ms a second": 10}


def gauges(fleet):
    for machine in fleet.machines:
        status = machine.status()
        yield from (f"{name} of {machine} is {status.get(name)}"
                    for name, value in AT_REST.items() if status.get(name) != value)


def shared_with(edge, lines):
    """Omits the values that are private to others, and the records of machines and deployments,
    of which an edge may have later ones for good."""
    own = rf"(?!seedpeer\.)|seedpeer\.edge\.{edge}\."
    return {line for line in lines if re.match(own, json.loads(line)["key"].removeprefix("file~"))}


def tables(fleet):
    """An edge may have newer values, if it says so. The users settle them afterwards."""
    listings = {machine: machine.peer("values", "--json", "--wait=2", ">", "file~>")
                for machine in fleet.machines}
    for machine, listing in listings.items():
        differing = set(listing.out.splitlines()) ^ set(listings[fleet.alpha].out.splitlines())
        newer = []
        if machine in fleet.edges:
            differing = shared_with(machine, differing)
            newer = fleet.newer_values(machine, ">", "file~>").rows()
        keys = {json.loads(line)["key"] for line in differing} - {row["key"] for row in newer}
        if listing.status != 0 or keys:
            yield f"the values of {machine} differ from alpha's: {listing.err} {sorted(keys)}"


def keys(fleet):
    if len({(machine.etc / "key").read_text() for machine in fleet.full_members}) > 1:
        yield "the full members have different network keys"
    for edge in fleet.edges:
        if edge.lines("disk/etc/key") != [fleet.invitation_key(edge)]:
            yield f"{edge} has more or less than its own newest key"


def diagnoses(fleet):
    for machine in fleet.machines:
        doctor = machine.peer("doctor", user=[])
        if doctor.status != 0:
            yield f"doctor on {machine}: {re.findall('^wrong.*', doctor.out, re.M)} {doctor.err}"
    check = fleet.alpha.deploy("check", "--wait=15")
    if check.status != 0:
        yield f"deploy check: {check.out} {check.err}"


def scrape(fleet):
    """Returns each series of all daemons and of the survey, with Prometheus's labels."""
    samples = {}
    for machine, path in [*((machine, "/metrics") for machine in fleet.machines),
                          (fleet.alpha, "/metrics/machines")]:
        page = machine.http("GET", path)
        assert page.status == 0, page
        for name, labels, value in re.findall(r"^(\w+)(?:\{(.*)\})? (\S+)$", page.out, re.M):
            labels = filter(None, [labels, f'job="{path}"', f'instance="{machine}"'])
            samples[f"{name}{{{','.join(labels)}}}"] = float(value)
    return samples


def alerts(before, after, directory):
    """Evaluates the shipped rules for three hours in which the counters go on as they did."""
    series = []
    for name, value in after.items():
        is_counter = re.match(r"\w+(_total|_hooks_failed)\{", name)
        step = max(0, value - before.get(name, value)) * 120 / WINDOW if is_counter else 0
        series.append({"series": name, "values": f"{value:f}+{step:f}x90"})
    query = {"expr": f'ALERTS{{alertname!~"{TRUE_ALERTS}"}}', "eval_time": "3h", "exp_samples": []}
    file = directory / "alerts.json"
    file.write_text(json.dumps({
        "rule_files": [str(ROOT / "docs/examples/alerts.yml")], "evaluation_interval": "2m",
        "tests": [{"interval": "2m", "input_series": series, "promql_expr_test": [query]}]}))
    done = subprocess.run([PROMTOOL, "test", "rules", file], capture_output=True, text=True)
    if done.returncode != 0:
        yield f"alerts: {done.stdout}{done.stderr}"


def services(fleet):
    """The seeds count together, because a relayed link may move from one to another."""
    groups = collections.defaultdict(list)
    for machine in fleet.machines:
        for part, process in machine.services.items():
            groups["all seeds" if part == "seed" else f"the {part} of {machine}"].append(process)
    return groups


def census(fleet):
    """Chance decides which machines are linked, and which links a seed carries, on two
    connections each. These do not count."""
    figures, link_ends = {}, 0
    for name, group in services(fleet).items():
        pids = [pid for process in group for pid in procfs.family(process.pid)]
        for unit, folder in ("threads", "task"), ("descriptors", "fd"):
            figures[name, unit] = sum(len(procfs.entries(pid, folder)) for pid in pids)
    for machine in fleet.machines:
        listing = machine.peer("to", "peers", "--json")
        assert listing.status == 0, listing
        edges = machine.status()["edges"]
        figures[f"the daemon of {machine}", "descriptors"] -= len(listing.rows()) + edges
        link_ends += len(listing.rows()) + edges
    splices = sum(ask_status(server.directory / f"run/seed-{server}.sock")["relay_splices"]
                  for server in fleet.machines if "seed" in server.parts)
    for unit in "threads", "descriptors":
        figures["all seeds", unit] -= min(2 * splices, link_ends)
    return figures


def usage(fleet):
    """Watches the fleet for a window, and returns the figures, by their owner and unit."""
    def totals():
        lines = {(f"the line of {machine}", "bytes a second"):
                 fleet.hosts.line_bytes(machine.namespace) for machine in fleet.machines}
        return lines | {(name, "CPU ms a second"): 1000 * sum(map(cpu_seconds, group))
                        for name, group in services(fleet).items()}

    before, began, samples = totals(), time.monotonic(), []
    for _ in range(SAMPLES):
        samples.append(census(fleet))
        time.sleep(WINDOW / SAMPLES)
    seconds = time.monotonic() - began
    figures = {key: round((total - before[key]) / seconds) for key, total in totals().items()}
    figures |= {key: statistics.median(sample[key] for sample in samples) for key in samples[0]}
    for unit in MARGIN:
        fleet.tell(f"{unit}: {({owner: n for (owner, of), n in figures.items() if of == unit})}")
    return figures


class Rest:
    """Compares the fleet with what it used before the first fault."""

    def __init__(self, fleet):
        self.fleet = fleet
        scrape(fleet)  # what that keeps open is no leak
        time.sleep(KEPT_SECONDS)
        self.baseline = usage(fleet)

    def problems(self):
        fleet = self.fleet
        scrape(fleet)  # starts a survey
        time.sleep(5)
        samples, statuses = scrape(fleet), [machine.status() for machine in fleet.machines]
        time.sleep(5)
        for (owner, unit), figure in usage(fleet).items():
            if figure > (usual := self.baseline[owner, unit]) + MARGIN[unit]:
                yield f"{owner}: {figure} {unit}, against {usual} before the faults"
        for machine, before in zip(fleet.machines, statuses):
            after = machine.status()
            yield from (f"{name} of {machine} went from {before[name]} to {after[name]}"
                        for name in STANDING if after[name] != before[name])
        yield from alerts(samples, scrape(fleet), fleet.top)
