"""What is measured and what is to be reached: data, and how figures become rows."""

from dataclasses import dataclass, field

import figures

GROWTH = (8, 16, 32, 64, 128)
GROWTH_DELIVERIES = 300_000  # at each size about so many


@dataclass(frozen=True)
class Job:
    """A network that is started, measured and stopped, for each system in turn."""
    name: str
    nodes: int
    systems: tuple
    phases: tuple  # (name, sizes)
    only_ours: tuple = ()  # phases before those, for our own systems alone
    rounds_max: int = 1000
    connect_seconds: float = 60


@dataclass(frozen=True)
class Bar:
    """value or ratio, <= or >= limit; aim: the better figure that is wished for."""
    of: str
    relation: str
    limit: float
    aim: float = None

    def met(self, value):
        if value is None:
            return False
        return value <= self.limit if self.relation == "<=" else value >= self.limit

    def __str__(self):
        unit = " x" if self.of == "ratio" else ""
        aim = "" if self.aim is None else f" (aim {figures.short(self.aim)})"
        return f"{self.relation} {figures.short(self.limit)}{unit}{aim}"


@dataclass(frozen=True)
class Source:
    """Where a figure comes from."""
    job: str
    phase: str
    figure: str
    system: str = "ours"


@dataclass
class Row:
    group: str  # what --only names
    title: str
    unit: str
    ours: Source
    reference: Source = None
    bar: Bar = None
    # Filled in by `fill`, one of each round:
    values: list = field(default_factory=list)
    references: list = field(default_factory=list)
    others: list = field(default_factory=list)  # of --against
    note: str = ""
    ratio_known: float = None  # instead of the median of the rounds' ratios

    @property
    def value(self):
        return figures.median(self.values)

    @property
    def ratio(self):
        if self.ratio_known is not None:
            return self.ratio_known
        return figures.median_ratio(self.values, self.references)

    @property
    def against(self):
        return figures.median_ratio(self.values, self.others)

    @property
    def verdict(self):
        if self.note and self.value is None:
            return self.note
        if self.bar is None:
            return ""
        return "pass" if self.bar.met(self.ratio if self.bar.of == "ratio" else self.value) \
            else "FAIL"


@dataclass(frozen=True)
class Sizes:
    """How much of everything; the second column is for --quick."""
    small: int = 100_000
    wide: int = 20_000
    large: int = 2_000
    idle_seconds: float = 5
    paced_seconds: float = 10
    growth: tuple = GROWTH
    growth_deliveries: int = GROWTH_DELIVERIES
    crowd: int = 500
    crowd_messages: int = 1_000
    joins: int = 3
    kills: int = 3
    settle_seconds: float = 1
    catch_up: tuple = ((10_000, 1), (100_000, 5))  # values, and the seconds that they may take
    table: int = 100_000  # values, for the list and the traffic of a return
    quiet_seconds: float = 2  # without traffic, until an exchange counts as finished
    minute_seconds: float = 60  # of the idle traffic


QUICK = Sizes(small=5_000, wide=1_000, large=100, idle_seconds=1, paced_seconds=1,
              growth=(8, 16, 32), growth_deliveries=30_000, crowd=50, crowd_messages=100,
              catch_up=((1_000, 1),), table=1_000, quiet_seconds=0.1, minute_seconds=0.2)


def jobs(sizes, foreign=()):
    """All networks; foreign: names of other systems that are measured beside."""
    paced = ("latency", {"seconds": sizes.paced_seconds})
    small = ("throughput", {"messages": sizes.small})
    wide = {"messages": sizes.wide}
    out = [
        Job("n16", 16, ("ours", "floor_flood", "floor_tree", "nats", *foreign),
            (paced, small, ("third", {"messages": sizes.small})),
            only_ours=(("idle", {"seconds": sizes.idle_seconds}),
                       ("join", {"times": sizes.joins}))),
        Job("publishers", 16, ("ours", "nats", *foreign),
            (("throughput", {"messages": sizes.small, "publishers": 4}),)),
        Job("n64", 64, ("ours", "floor_flood", *foreign), (("throughput", wide), ("third", wide))),
        Job("large", 16, ("ours", "floor_flood", *foreign),
            (("throughput", {"messages": sizes.large, "size": 65536}),)),
        Job("asleep", 16, ("ours", "nats", *foreign), (("asleep", {"messages": sizes.small}),)),
        Job("logged", 16, ("ours_logged",), (small,)),
        Job("keyed", 16, ("ours_keyed",),
            (("idle", {"seconds": sizes.idle_seconds, "ask": False}), small)),
        Job("signed", 2, ("ours_signed", "ours_keyed"), (("throughput", wide),)),
        Job("kill", 16, ("ours_logged",), (("kill", {"times": sizes.kills}),)),
    ]
    for n in sizes.growth:
        out.append(Job(f"growth{n}", n, ("ours",), (
            ("throughput", {"messages": sizes.growth_deliveries // (n - 1)}),), rounds_max=3))
    out.append(Job("crowd", sizes.crowd, ("ours",), (
        ("idle", {"seconds": sizes.idle_seconds}),
        ("throughput", {"messages": sizes.crowd_messages})), rounds_max=1,
        connect_seconds=120))
    return out


def _at(path, system="ours"):
    return Source(*path.split("/"), system)


def _flood(group, title, unit, path, bar):
    """A row that is compared with the same figure of floor_flood."""
    return Row(group, f"{title} / flood", unit, _at(path), _at(path, "floor_flood"), bar)


def _beside(group, title, unit, path, systems):
    """The same figure of other systems, a row for each."""
    return [Row(group, f"{title} / {name}", unit, _at(path), _at(path, name)) for name in systems]


def _speed_rows(foreign):
    speed, cpu = "n16/throughput/per_s", "n16/throughput/cpu_us"
    others = ("nats", "floor_tree", *foreign)
    return [
        _flood("n16", "16 nodes, 256 B", "deliveries/s", speed, Bar("ratio", ">=", 1.0, 1.4)),
        _flood("n16", "16 nodes, CPU a delivery", "us", cpu, Bar("ratio", "<=", 1.2, 0.9)),
        *_beside("n16", "16 nodes, 256 B", "deliveries/s", speed, others),
        *_beside("n16", "16 nodes, CPU a delivery", "us", cpu, others),
        *_beside("n16", "third burst", "deliveries/s", "n16/third/per_s",
                 ("floor_flood", *others)),
        *_beside("n16", "third burst, CPU a delivery", "us", "n16/third/cpu_us",
                 ("floor_flood", *others)),
        _flood("n16", "100 msg/s, CPU a delivery", "us", "n16/latency/cpu_us",
               Bar("ratio", "<=", 0.5)),
        _flood("n16", "100 msg/s, latency p50", "ms", "n16/latency/p50_ms",
               Bar("ratio", "<=", 1.0)),
        _flood("n16", "100 msg/s, latency p99", "ms", "n16/latency/p99_ms",
               Bar("ratio", "<=", 1.0)),
        Row("publishers", "4 publishers / 1 publisher", "deliveries/s",
            _at("publishers/throughput/per_s"), _at(speed), Bar("ratio", ">=", 0.9)),
        *_beside("publishers", "4 publishers", "deliveries/s", "publishers/throughput/per_s",
                 ("nats", *foreign)),
        _flood("n64", "64 nodes, 256 B", "deliveries/s", "n64/throughput/per_s",
               Bar("ratio", ">=", 1.2, 2.0)),
        _flood("n64", "64 nodes, third burst", "deliveries/s", "n64/third/per_s", None),
        *_beside("n64", "64 nodes, 256 B", "deliveries/s", "n64/throughput/per_s", foreign),
        _flood("large", "16 nodes, 64 KiB", "MiB/s", "large/throughput/mib_per_s",
               Bar("ratio", ">=", 1.0)),
        *_beside("large", "16 nodes, 64 KiB", "MiB/s", "large/throughput/mib_per_s", foreign),
        Row("asleep", "one reader of 16 asleep: time of the others / all awake", "x",
            _at("asleep/asleep/ratio"), bar=Bar("value", "<=", 1.6, 1.1)),
        *_beside("asleep", "the same", "x", "asleep/asleep/ratio", ("nats", *foreign)),
        Row("logged", "log at info / log at warn", "deliveries/s",
            _at("logged/throughput/per_s", "ours_logged"), _at(speed), Bar("ratio", ">=", 0.7)),
        Row("keyed", "with a key / without", "deliveries/s",
            _at("keyed/throughput/per_s", "ours_keyed"), _at(speed), Bar("ratio", ">=", 0.6)),
        Row("keyed", "idle memory with a key / without", "MiB",
            _at("keyed/idle/pss_mib", "ours_keyed"), _at("n16/idle/pss_mib"),
            Bar("ratio", "<=", 1.14)),  # 16 KiB a link
        Row("signed", "two nodes with signatures / without", "deliveries/s",
            _at("signed/throughput/per_s", "ours_signed"),
            _at("signed/throughput/per_s", "ours_keyed")),
    ]


def _other_rows(sizes):
    def row(group, title, unit, path, relation=None, limit=None, system="ours"):
        return Row(group, title, unit, _at(path, system),
                   bar=Bar("value", relation, limit) if relation else None)

    n = sizes.crowd
    return [
        row("n16", "idle, CPU a peer", "% of a core", "n16/idle/cpu_percent", "<=", 0.05),
        row("n16", "idle, memory a peer (PSS)", "MiB", "n16/idle/pss_mib", "<=", 1.0),
        row("n16", "idle, links a peer", "", "n16/idle/links"),
        row("n16", "join: start to first delivery", "ms", "n16/join/ms", "<=", 50),
        row("kill", "kill -9: the last neighbor notices", "ms", "kill/kill/noticed_ms", "<=", 10,
            "ours_logged"),
        row("kill", "kill -9: omitted from samples", "s", "kill/kill/removed_s", "<=", 1.5,
            "ours_logged"),
        *(row("growth", f"{peers} peers, CPU a delivery", "us",
              f"growth{peers}/throughput/cpu_us") for peers in sizes.growth),
        row("growth", "CPU a delivery, dearest / cheapest size", "", "//growth", "<=", 1.5),
        row("crowd", f"{n} peers: all have joined", "s", "crowd/connect/seconds", "<=", 60),
        row("crowd", f"{n} peers: components", "", "crowd/idle/components", "<=", 1),
        row("crowd", f"{n} peers: delivered", "", "crowd/throughput/delivered", ">=", 1),
        row("crowd", f"{n} peers: links a peer", "", "crowd/idle/links"),
        row("crowd", f"{n} peers: memory a peer, idle", "MiB", "crowd/idle/pss_mib"),
        row("crowd", f"{n} peers: memory a peer, loaded", "MiB", "crowd/throughput/pss_mib"),
        row("crowd", f"{n} peers: CPU a delivery", "us", "crowd/throughput/cpu_us"),
        row("", "delivered, the worst of all runs", "", "//delivered", ">=", 1),
        row("", "delivered twice, in all runs", "", "//duplicates", "<=", 0),
    ]


def rows(sizes, foreign=()):
    return _speed_rows(foreign) + _other_rows(sizes)


def groups():
    """Names for --only, in the order of the table."""
    return list(dict.fromkeys(row.group for row in rows(Sizes()) if row.group))


def needed(all_jobs, wanted):
    """The jobs that these groups of rows take figures from."""
    names = {name for row in rows(Sizes()) if row.group in wanted
             for source in (row.ours, row.reference) if source
             for name in [source.job]}
    return [job for job in all_jobs
            if job.name in names or (job.name.startswith("growth") and "growth" in wanted)]


# --- figures into rows ---------------------------------------------------------
#
# results[round][job][system][phase][figure]; what failed is not there.


def figure(results_of_round, source, system=None):
    phases = results_of_round.get(source.job, {}).get(system or source.system, {})
    return phases.get(source.phase, {}).get(source.figure)


def _of_all(results, name, which):
    """That figure of every phase of our own systems."""
    return [phase[name] for one in results for systems in one.values()
            for system, phases in systems.items() if system in which
            for phase in phases.values() if name in phase]


def _computed(row, results, sizes, which):
    """Rows that several runs contribute to; which: names of our systems."""
    if row.ours.figure == "delivered":
        return [min(_of_all(results, "delivered", which), default=None)]
    if row.ours.figure == "duplicates":
        return [sum(_of_all(results, "duplicates", which))]
    return [figures.spread([figure(one, Source(f"growth{n}", "throughput", "cpu_us", which[0]))
                            for n in sizes.growth]) for one in results]


OTHER = {"ours": "other", "ours_logged": "other_logged", "ours_keyed": "other_keyed",
         "ours_signed": "other_signed"}  # the binaries of --against


def fill(all_rows, results, sizes):
    """Puts the figures of all rounds into the rows."""
    for row in all_rows:
        if not row.ours.job:
            row.values = _computed(row, results, sizes, tuple(OTHER))
            row.others = _computed(row, results, sizes, tuple(OTHER.values()))
            continue
        for one in results:
            row.values.append(figure(one, row.ours))
            row.others.append(figure(one, row.ours, OTHER[row.ours.system]))
            if row.reference:
                row.references.append(figure(one, row.reference))
    return all_rows
