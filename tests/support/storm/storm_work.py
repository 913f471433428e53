"""What the users of soak_storm.py do, and what each result has promised them.

A kind of work has `users`, pairs of a machine and its mean pause in seconds; `act`, which makes one
call and returns it; `act_everywhere`, whose calls must succeed in a healthy fleet; `repeat`, the
steps that the manual asks for after faults; `problems`, which yields what is missing or untrue now;
and `end_round`, for checks that need a settled fleet.
"""

import collections
import contextlib
import dataclasses
import hashlib
import itertools
import json
import math
import random
import re
import shutil
import threading
import time

import file_posts
from net import wait_until
from owners import OFFICE
from storm_fleet import LARGEST_STORE, LAYOUT
from storm_machine import AS_DAEMON

REFUSAL = re.compile(r"(?<!perhaps )not (published|written|queued)")
ONE_COPY = re.compile(r"queued|not on this machine's disk")
APPLIED = ["--applied", "--all", "--json"]
PRIVATE = "seedpeer.edge."
NOT_RUN = {"unreachable", "absent", "unsupported", "no-handler", "busy", "expired", "restarted",
           "refused", "skipped"}


class Work:
    def __init__(self, fleet):
        self.fleet, self.numbers = fleet, itertools.count(1)
        self.untrue = []  # results that were wrong at the time of their call
        self.counts, self.receipts = collections.Counter(), 0
        self.round_ends = []

    def record(self, call, what):
        self.counts[call.status == 0] += 1
        self.fleet.tell(f"{call.machine}: {what}: {call.status} after "
                        f"{call.ended - call.began:.1f} s {call.err[-300:]!r}")
        return call

    def is_owed(self, call):
        """Whether the call has succeeded, and no fault can have taken all copies of its data.
        Without a warning, its machine and a neighbor had one each. An edge is no neighbor."""
        others = [other for other in (*self.fleet.full_members, self.fleet.namesake)
                  if other is not call.machine]
        is_elsewhere = not ONE_COPY.search(call.err) and not any(
            self.has_forgotten(other, call) for other in others)
        return call.status == 0 and (is_elsewhere or not self.has_forgotten(call.machine, call))

    def has_forgotten(self, machine, call):
        return machine.has_forgotten(call)

    def act_everywhere(self, chance):
        return [self.act(machine, chance) for machine, _ in self.users]

    def repeat(self, chance):
        pass

    def end_round(self):
        assert self.untrue == []
        self.round_ends.append(time.monotonic())

    def round_end(self, call):
        return min((end for end in self.round_ends if end > call.began), default=math.inf)

    def follows(self, periods, call):
        """Whether one of these faults came after the call, and in the same round."""
        return any(call.began < end < self.round_end(call) for _, end in periods)


def is_refused(call):
    return call.status > 0 and REFUSAL.search(call.err)


class Messages(Work):
    """Each machine has two consumers of jobs: a worker and a hook."""

    BULK_BYTES = 30_000

    def __init__(self, fleet):
        super().__init__(fleet)
        self.users, self.sent = [(machine, 3) for machine in fleet.full_members], {}
        self.bulk, self.flooded_until = set(), 0

    def has_forgotten(self, machine, call):
        return machine.has_forgotten(call) or machine.has_aged(call)

    def flood(self, machine, chance):
        """Publishes more than any store holds. That may evict jobs until the fleet has settled."""
        size = self.BULK_BYTES
        lines = [chance.choice(["." * size, chance.randbytes(size // 2).hex()])
                 for _ in range(LARGEST_STORE * 5 // 4 // size)]
        self.bulk.update(lines)
        self.flooded_until = math.inf
        return self.record(machine.peer("send", "--topic=bulk", "--wait=20",
                                        data="\n".join(lines).encode()), "a flood")

    def fill_stores(self, chance):
        """Also proves that compression is on, and makes a stopped daemon miss some jobs."""
        alpha, (_, absent, compressing) = self.fleet.alpha, self.fleet.shops
        absent.stop(["daemon", "worker"])
        before = {machine: machine.status() for machine in self.fleet.machines
                  if machine not in (alpha, absent)}

        def growth(machine, *names):
            return sum(machine.status()[name] - before[machine][name] for name in names)

        assert all(self.act(alpha, chance).status == 0 for _ in range(5))
        assert self.flood(alpha, chance).status == 0
        wait_until(lambda: all(growth(machine, "delivered", "lost") * self.BULK_BYTES
                               > LARGEST_STORE for machine in before), 120, "all stores are full")
        absent.start(["daemon"])
        absent.wait_ready()
        absent.start(["worker"])
        copies = growth(compressing, "delivered", "duplicates")
        assert growth(compressing, "bytes_in") < 0.8 * copies * self.BULK_BYTES

    def end_round(self):
        super().end_round()
        self.flooded_until = min(self.flooded_until, time.monotonic())
        if not self.bulk:
            return
        for machine in self.fleet.beta, self.fleet.shops[0], self.fleet.edges[0]:  # which compress
            call = machine.peer("receive", "--topic=bulk", "--wait=5")
            stored = set(call.out.splitlines())
            assert call.status == 0 and stored, call.err
            assert not stored - self.bulk, f"{machine} has a message that nobody has sent"

    def act(self, machine, chance):
        text = str(next(self.numbers))
        if chance.random() < 0.3:
            call = machine.http("POST", "/v1/messages?topic=job", text)
            if '"queued":true' in call.out:
                call.err = "queued"
        else:
            call = machine.peer("send", "--topic=job", text)
        self.sent[text] = call
        return self.record(call, f"message {text}")

    def problems(self):
        records = {f"the {name} of {machine}": list(map(json.loads, machine.lines(f"seen/{name}")))
                   for machine in self.fleet.machines for name in ("worker", "hook")}
        places = {event["data"]: event for events in records.values() for event in events
                  if "data" in event}
        for consumer, events in records.items():
            got = {event["data"] for event in events if "data" in event}
            for text, call in self.sent.items():
                if text in got and is_refused(call):
                    yield f"{consumer} got the refused message {text}"
                if text not in got and self.is_owed(call):
                    if not is_reported(places.get(text), events):
                        yield f"{consumer} has neither message {text} nor a report of its loss"
                    elif call.began > self.flooded_until:
                        yield f"{consumer} has lost message {text} in a round without a flood"
            yield from (f"{consumer} got message {text} again" for text in repeats(events))


def is_reported(message, events):
    """If no consumer has the message, its place is unknown, and any gap may be its report."""
    def covers(report):
        if report["event"] == "missed":
            return report["from_ms"] <= message["time_ms"] <= report["to_ms"]
        same_run = all(report[field] == message[field] for field in ("origin", "incarnation"))
        return same_run and report["first"] <= message["seq"] <= report["last"]
    return any(message is None or covers(event)
               for event in events if event.get("event") in ("gap", "missed"))


def repeats(events):
    """Yields the messages that came twice without an interruption between."""
    since_interruption = set()
    for event in events:
        if event.get("event") == "interrupted":
            since_interruption.clear()
        elif "data" in event:
            if event["data"] in since_interruption:
                yield event["data"]
            since_interruption.add(event["data"])


class Posts(Work):
    """Alpha, a shop and an edge collect readings in files. Beta's program rejects some orders."""

    def __init__(self, fleet):
        super().__init__(fleet)
        self.users = [(machine, 2) for machine in fleet.machines]
        self.targets = {("readings", fleet.alpha): "disk/app/readings",
                        ("readings", fleet.shops[0]): "disk/app/readings",
                        ("readings", fleet.edges[1]): "disk/app/readings",
                        ("orders", fleet.beta): "seen/orders"}
        self.sent = collections.defaultdict(dict)  # by sender, name and collector; then by text
        self.turns = {machine: threading.Lock() for machine in fleet.machines}

    def targets_of(self, machine):
        reachable = self.fleet.reachable_from(machine)
        return [(name, collector) for name, collector in self.targets if collector in reachable]

    def act(self, machine, chance):
        name, collector = chance.choice(self.targets_of(machine))
        kinds = ["good"] * 5 + ["bad"] * (name == "orders")
        fillers = chance.choices(kinds, k=chance.choice([1, 1, 5]))
        if chance.random() < 0.2:
            fillers[0] = self.large_filler((machine, name, collector), chance)
        return self.post(machine, name, collector, fillers,
                         chance.choice(["command", "command", "confirm", "http"]))

    def act_everywhere(self, chance):
        return [self.post(machine, name, collector,
                          [self.large_filler((machine, name, collector), chance),
                           "good", *["bad"] * (name == "orders")], "confirm")
                for machine in self.fleet.machines for name, collector in self.targets_of(machine)]

    def large_filler(self, queue, chance):
        """Makes a post that travels in pieces, while the queue's share of the store can keep it
        for a restored collector."""
        machine, size = queue[0], chance.randint(33_000, 150_000)
        room = (LAYOUT[machine.name][1] << 20) // 12 - sum(map(len, list(self.sent[queue])))
        if not machine.lacked_room:
            size = min(size, room // 2)
        return chance.randbytes(size // 2).hex() if size > 32768 else "good"

    def post_backlog(self, machine, chance):
        """It exceeds the smallest queue."""
        fillers = [chance.choice(["." * 1000, chance.randbytes(500).hex()]) for _ in range(1200)]
        machine.lacked_room = True
        self.post(machine, *chance.choice(self.targets_of(machine)), fillers, "command")

    def post(self, machine, name, collector, fillers, way):
        with self.turns[machine]:  # so that the numbers are in the order of the queue
            texts = [f"{next(self.numbers)} {filler}" for filler in fillers]
            if way == "http":
                texts = texts[:1]
                call = machine.http("POST", f"/v1/posts?name={name}&machine={collector}", texts[0])
            else:
                call = machine.peer("post", name, f"--machine={collector}", "--wait=8",
                                    *["--confirm"] * (way == "confirm"),
                                    data="\n".join(texts).encode())
            self.sent[machine, name, collector].update(dict.fromkeys(texts, call))
            if part := re.search(r"the first (\d+) lines? \w+ queued", call.err):
                self.sent[machine, name, collector].update(
                    dict.fromkeys(texts[:int(part[1])], dataclasses.replace(call, status=0)))
        if way == "confirm" and call.status == 0 and name == "orders":
            stored = {post["data"] for post in self.collected(collector, "seen/orders")}
            self.untrue += [f"order {number_of(text)} was confirmed before it was stored"
                            for text in texts if not is_bad(text) and text not in stored]
        return self.record(call, f"{len(texts)} {name} for {collector} from "
                                 f"{texts[0].split()[0]} on, by {way}")

    def repeat(self, chance):
        """An idle sender would notice a restored collector only within an hour."""
        for machine, name, collector in list(self.sent):
            if collector.restored and (name, collector) in self.targets_of(machine):
                self.post(machine, name, collector, ["good"], "command")

    def collected(self, collector, file):
        return list(map(json.loads, collector.lines(file)))

    def problems(self):
        # The operator reads rejected posts as the manual says.
        self.fleet.beta.peer("to", "posts", "move", "orders", "@rejected", "rejected", "beta",
                             user=AS_DAEMON)
        rejected = self.collected(self.fleet.beta, "seen/rejected")
        yield from (f"the good order {post['data'][:20]} was set aside" for post in rejected
                    if not is_bad(post["data"]))
        if self.fleet.namesake.lines("seen/batch"):
            yield "the namesake has got posts"
        for (name, collector), file in self.targets.items():
            stored = self.collected(collector, file)
            if any(post.get("after_gap") for post in stored + rejected):
                # The operator takes the list of gaps away, because `doctor` fails until then.
                (collector.disk.path / "state/peer/.lost").unlink(missing_ok=True)
            for machine in self.fleet.machines:
                own, aside = ([post for post in posts if post["machine"] == machine.name]
                              for posts in (stored, rejected * (name == "orders")))
                problems = self.queue_problems(self.sent[machine, name, collector], own, aside,
                                               machine, collector, file.startswith("disk/"))
                yield from (f"{name} from {machine} for {collector}: {text}" for text in problems)

    def may_repeat(self, sent, text, sender, collector):
        """A queue saves what is handled with its next post at the latest. Until then, a snapshot
        may have handled posts as waiting."""
        call = sent[text]
        handled = self.round_end(call)
        saved = min((later.ended for later in sent.values()
                     if later.status == 0 and later.began > handled), default=math.inf)
        return self.follows(collector.forgotten, call) or any(
            taken < saved and call.began < end for taken, end in sender.restored)

    def queue_problems(self, sent, stored, rejected, sender, collector, is_on_disk):
        """Posts are synced, so only a restore may lose one: that of its sender, or, with a
        report, that of its collector if the sender had no room to keep it."""
        first = {}
        for post in stored + rejected:
            if post["data"] not in sent or is_refused(sent[post["data"]]):
                yield f"post {number_of(post['data'])} was never queued"
            elif first.setdefault(post["data"], post)["id"] != post["id"]:
                yield f"post {number_of(post['data'])} came again with another id"
        order = list(dict.fromkeys(number_of(post["data"]) for post in stored))
        yield from (f"post {b} came after {a}" for a, b in itertools.pairwise(order) if b < a)
        for text, count in collections.Counter(post["data"] for post in stored).items():
            if count > 1 and text in sent and not self.may_repeat(sent, text, sender, collector):
                yield f"post {number_of(text)} came twice without a cause"
        gaps = [number_of(text) for text, post in first.items() if post.get("after_gap")]
        if gaps and not (collector.restored or sender.restored):
            yield f"post {gaps[0]} has after_gap without a cause"
        for text, call in sent.items():
            is_kept = call.status in (0, 3) and not sender.has_undone(call)
            is_erased = self.follows(collector.restored, call) and (is_on_disk or is_bad(text))
            may_be_lost = is_erased and sender.lacked_room and number_of(text) < max([0, *gaps])
            if is_kept and text not in first and not may_be_lost:
                yield f"post {number_of(text)} is missing"


def is_bad(text):
    return text.endswith(" bad")


def number_of(text):
    return int(text.split()[0])


class Reports(Work):
    """Posted files, which beta and a shop collect. Each has a name of its own."""

    SIZES = [0, 2000, 2000, 200_000, 200_000, 1_500_000]  # a small store keeps no large one

    def __init__(self, fleet):
        super().__init__(fleet)
        self.users = [(machine, 6) for machine in fleet.machines]
        # For each collector, the hash and the call of each MACHINE/NAME.
        self.sent = {collector: {} for collector in (fleet.beta, fleet.shops[0])}

    def act(self, machine, chance):
        return self.post(machine, chance.choice(list(self.sent)), chance,
                         chance.choice([["--wait=8"], ["--wait=8", "--confirm"]]))

    def act_everywhere(self, chance):
        return [self.post(machine, collector, chance, ["--wait=8", "--confirm"])
                for machine in self.fleet.machines for collector in self.sent]

    def post(self, machine, collector, chance, options):
        source = machine.directory / "sources" / f"{next(self.numbers)}.pdf"
        size, name = chance.choice(self.SIZES), f"{machine}/{source.name}"
        data = chance.randbytes(size // 2).ljust(size, b".")
        source.write_bytes(data)
        call = machine.peer("post", "reports", f"--machine={collector}", f"--file={source}",
                            *options)
        source.unlink()
        self.sent[collector][name] = file_posts.sha256(data), call
        if call.status == 0 and "--confirm" in options:
            self.check_receipt(collector, name, data, call)
        return self.record(call, f"{name} of {size} bytes for {collector} {' '.join(options)}")

    def check_receipt(self, collector, name, data, call):
        if not collector.power.acquire(blocking=False):
            return  # a fault may be changing its disk
        try:
            self.receipts += 1
            path = collector.disk.path / "reports" / name
            if not (path.exists() and path.read_bytes() == data or collector.has_undone(call)):
                self.untrue.append(f"{name} was confirmed before {collector} had it")
        finally:
            collector.power.release()

    def repeat(self, chance):
        """An idle sender would notice a restored collector only within an hour."""
        for collector, machine in itertools.product(self.sent, self.fleet.machines):
            if collector.restored:
                self.post(machine, collector, chance, ["--wait=8"])

    def problems(self):
        if any((self.fleet.namesake.disk.path / "reports").iterdir()):
            yield "the namesake has got a part of a file"
        for collector in self.sent:
            yield from (f"reports for {collector}: {text}"
                        for text in self.folder_problems(collector))

    def read_losses(self, collector):
        """Returns all lines that .lost has had. The operator takes that file away, because
        `doctor` fails until then."""
        disk = collector.disk.path
        with contextlib.suppress(FileNotFoundError):
            (disk / "reports/.lost").rename(disk / f"lost-{next(self.numbers)}")
        return [line for path in disk.glob("lost-*") for line in path.read_text().splitlines()]

    def folder_problems(self, collector):
        """Only a restore may lose a file: that of its sender, or, with a line in .lost, that of
        its collector."""
        sent, losses = self.sent[collector], self.read_losses(collector)
        stored = file_posts.contents(collector.disk.path / "reports")
        for name, digest in stored.items():
            if name not in sent or is_refused(sent[name][1]):
                yield f"{name} was never queued"
            elif digest != sent[name][0]:
                yield f"{name} has other content"
        for name, (_, call) in sent.items():
            is_erased = self.follows(collector.restored, call)
            is_noted = f"lacks {name}" in losses
            is_kept = call.status in (0, 3) and not call.machine.has_undone(call)
            if is_kept and name not in stored and not (is_erased and is_noted):
                yield f"{name} is missing"
            if is_noted and (name in stored or not is_erased):
                yield f"{name} is in .lost without a cause"
            if f"gap before {name}" in losses and not (collector.restored or call.machine.restored):
                yield f"{name} follows a gap without a cause"


class Queries(Work):
    def __init__(self, fleet):
        super().__init__(fleet)
        self.users, self.sent = [(machine, 10) for machine in fleet.machines], {}

    def act(self, machine, chance):
        return self.ask(machine, chance.sample(self.fleet.reachable_from(machine), 2))

    def ask(self, machine, asked):
        text = str(next(self.numbers))
        call = machine.peer("query", "note", text, "--json", "--wait=8",
                            *(f"--machine={other}" for other in asked))
        self.sent[text] = call, asked
        return self.record(call, f"query {text} for {asked}")

    def repeat(self, chance):
        """A daemon learns that a program works again only from a query."""
        self.ask(self.fleet.alpha, self.fleet.machines)

    def problems(self):
        if self.fleet.namesake.lines("seen/queries"):
            yield "the namesake has got a query"
        for machine in self.fleet.machines:
            runs = collections.Counter(machine.lines("seen/queries"))
            for text, (call, asked) in self.sent.items():
                results = {row["result"] for row in call.rows() if row["name"] == machine.name}
                least = machine in asked and (call.status == 0 or "ok" in results)
                most = machine in asked and not (results and results <= NOT_RUN)
                if not least <= runs[text] <= most:
                    yield (f"query {text} ran {runs[text]} times on {machine}, with status "
                           f"{call.status} and the results {results}")


Write = collections.namedtuple("Write", "content call")


class Replicated(Work):
    """Data that every machine installs, unless it is private to another edge. Each key has one
    writer. A subclass has `key_for`, `write`, which returns a Write, and `installed`, which returns
    the content or "deleted"."""

    def __init__(self, fleet, writers, pause):
        super().__init__(fleet)
        self.users = [(machine, pause) for machine in writers]
        self.writes = collections.defaultdict(list)
        self.repeated = collections.Counter()  # for each key, the writes that `repeat` has seen

    def act(self, machine, chance):
        return self.change(machine, self.key_for(machine, chance), chance)

    def act_everywhere(self, chance):
        return [self.change(machine, self.key_for(machine, chance), chance, [*APPLIED, "--wait=60"])
                for machine, _ in self.users]

    def change(self, machine, key, chance, options=None):
        options = options or chance.choice([[], [], [*APPLIED, "--wait=8"]])
        write = self.write(machine, key, options, chance)
        self.writes[key].append(write)
        # A receipt is a claim, so the namesake gives them under beta's name.
        namesake = f"{self.fleet.hosts.address(self.fleet.namesake.place)}:4000"
        applied = {row["name"] for row in write.call.rows()
                   if row["result"] == "applied" and row.get("address") != namesake}
        for other in self.fleet.machines:
            if other.name in applied:
                self.check_receipt(other, key, write)
        return self.record(write.call, f"{key} = {write.content[:8]} {' '.join(options)}")

    def check_receipt(self, machine, key, write):
        if not machine.power.acquire(blocking=False):
            return  # a fault may be changing its disk
        try:
            self.receipts += 1
            if self.installed(machine, key) != write.content and not machine.has_undone(write.call):
                self.untrue.append(f"{machine} has not applied {key} = {write.content[:8]}")
        finally:
            machine.power.release()

    def allowed(self, key):
        """The last write that is owed, or a later one. A write that its machine has forgotten is
        concurrent with the later ones, and wins if a clock was wrong."""
        writes = [write for write in self.writes[key] if not is_refused(write.call)]
        owed = [i for i, write in enumerate(writes) if self.is_owed(write.call)]
        concurrent = [write for write in writes if write.call.machine.had_wrong_clock
                      and write.call.machine.has_forgotten(write.call)]
        latest = writes[owed[-1]:] if owed else [Write("deleted", None), *writes]
        return {write.content for write in latest + concurrent}

    def problems(self):
        for key in self.writes:
            installed = {machine: self.installed(machine, key) for machine in self.fleet.machines}
            for edge in self.fleet.edges:
                is_foreign = PRIVATE in key and f"{PRIVATE}{edge}." not in key
                if is_foreign and installed.pop(edge) != "deleted":
                    yield f"{edge} has the private key {key}"
            if len(contents := set(installed.values())) > 1 or not contents <= self.allowed(key):
                yield f"{key} is {({machine: text[:8] for machine, text in installed.items()})}"


class Values(Replicated):
    """Alpha also writes owned keys, and beta the edges' private keys."""

    def __init__(self, fleet):
        super().__init__(fleet, fleet.full_members, 4)

    def key_for(self, machine, chance):
        keys = [f"app.{machine}.{number}" for number in range(3)]
        if machine is self.fleet.alpha:
            keys += [f"{OFFICE.name}.tea", f"{OFFICE.name}.jam"]
        if machine is self.fleet.beta:
            keys += [f"{PRIVATE}{edge}.{name}" for edge in self.fleet.edges for name in "ab"]
        return chance.choice(keys)

    def repeat(self, chance):
        """An edge can have the only copy of a write that the full members have lost."""
        for edge in self.fleet.edges:
            if newer := self.fleet.newer_values(edge).out:
                call = self.fleet.alpha.peer("put", "--json", data=newer.encode())
                assert self.record(call, f"the newer values of {edge}").status == 0, call

    def act_everywhere(self, chance):
        """Ends with a write whose hook is held up on one machine, which must give no receipt."""
        calls, held = super().act_everywhere(chance), self.fleet.gamma.directory / "held"
        held.touch()
        call = self.fleet.alpha.peer("put", "app.held", next(self.numbers), *APPLIED, "--wait=5")
        held.unlink()
        results = {row["name"]: row["result"] for row in call.rows()}
        assert call.status == 1 and results["gamma"] != "applied", call
        return calls

    def write(self, machine, key, options, chance):
        if chance.random() < 0.2:
            return Write("deleted", machine.peer("delete", key, *options))
        data = str(next(self.numbers)).encode() * chance.choice([1, 1, 5000])
        return Write(hashlib.sha256(data).hexdigest(),
                     machine.peer("put", key, "--file=-", *options, data=data))

    def installed(self, machine, key):
        return (machine.lines(f"disk/app/{key}") or ["deleted"])[0]


class Uploads(Replicated):
    def repeat(self, chance):
        """The content of an upload can be lost with its machine's disk while its name has
        spread, and an interrupted upload of a folder may need repeating. So does one that only
        an edge still has."""
        newer = {row["key"].removeprefix("file~") for edge in self.fleet.edges
                 for row in self.fleet.newer_values(edge, "file~>").rows()}
        for key, writes in self.writes.items():
            machine, new = writes[0].call.machine, writes[self.repeated[key]:]
            is_lost = any(machine.has_undone(write.call) for write in new)
            if is_lost or key.removeprefix("file~") in newer or not self.is_owed(writes[-1].call):
                self.change(machine, key, chance)
            self.repeated[key] = len(writes)


def edition(name, number, size):
    """Returns content of which a tenth differs between two numbers, and a half compresses."""
    data, chance = bytearray(random.Random(name).randbytes(size // 2)), random.Random(number)
    at = chance.randrange(size // 2)
    data[at:at + size // 10] = chance.randbytes(size // 10)
    return bytes(data).ljust(size, b".")


class Files(Uploads):
    """Gamma's files are private to an edge."""

    SIZES = {"small": 2000, "medium": 200_000, "large": 1_500_000}

    def __init__(self, fleet):
        super().__init__(fleet, [fleet.alpha, fleet.gamma, *fleet.shops], 12)

    def key_for(self, machine, chance):
        is_private = machine is self.fleet.gamma
        prefix = f"{PRIVATE}{chance.choice(self.fleet.edges)}" if is_private else f"doc.{machine}"
        return f"file~{prefix}.{chance.choice(list(self.SIZES))}"

    def write(self, machine, key, options, chance):
        data = edition(key, next(self.numbers), self.SIZES[key.rpartition(".")[2]])
        return Write(hashlib.sha256(data).hexdigest(),
                     machine.peer("upload", "-", key.removeprefix("file~"), *options, data=data))

    installed = Values.installed


def tree_hash(folder):
    if not folder.exists():
        return "deleted"
    files = sorted(path for path in folder.rglob("*") if path.is_file())
    return hashlib.sha256(b"".join(b"%s %s" % (bytes(path.relative_to(folder)), path.read_bytes())
                                   for path in files)).hexdigest()


class Folders(Uploads):
    def __init__(self, fleet, writer):
        super().__init__(fleet, [writer], 10)
        self.source = fleet.top / type(self).__name__.lower()

    def key_for(self, machine, chance):
        return "site"

    def edit(self):
        number = next(self.numbers)
        shutil.rmtree(self.source, ignore_errors=True)
        (self.source / "images").mkdir(parents=True)
        for name, edits, size in [("index", 1, 100), (f"images/{number % 3}", 1, 30_000),
                                  ("images/logo", 3, 90_000), ("video", 2, 1_200_000)]:
            (self.source / name).write_bytes(edition(name, number // edits, size))
        return tree_hash(self.source)

    def write(self, machine, key, options, chance):
        return Write(self.edit(), machine.peer("upload", "--mirror", self.source, key, *options))

    def installed(self, machine, key):
        return tree_hash(machine.disk.path / "www/current")


class Deployments(Folders):
    def __init__(self, fleet):
        super().__init__(fleet, fleet.alpha)
        self.target = fleet.top / "app.target"
        self.target.write_text(f"path = {fleet.srv}/app\nhealth = test -s {fleet.srv}/app/index\n")

    def key_for(self, machine, chance):
        return "app"

    def write(self, machine, key, options, chance):
        return Write(self.edit(), machine.deploy("push", self.target, self.source, "--json",
                                                 f"--sign={self.fleet.signer}", "--wait=20"))

    def installed(self, machine, key):
        return tree_hash(machine.disk.path / "srv/app")


class Refusals(Work):
    """The edges try what they may not do. Their keys are in use, so `Values` and `Files` would also
    notice a change."""

    ATTEMPTS = [["send", "--topic=job", "forged"], ["put", "app.alpha.0", "forged"],
                ["delete", "app.beta.0"], ["upload", "-", "doc.alpha.small"]]

    def __init__(self, fleet):
        super().__init__(fleet)
        self.users = [(edge, 10) for edge in fleet.edges]

    def act(self, machine, chance):
        return self.attempt(machine, chance.choice(self.ATTEMPTS))

    def attempt(self, edge, words):
        call = edge.peer(*words, data=b"forged")
        if call.status == 0:
            self.untrue.append(f"{edge} may {words}")
        return self.record(call, " ".join(words))

    def act_everywhere(self, chance):
        for edge, words in itertools.product(self.fleet.edges, self.ATTEMPTS):
            call = self.attempt(edge, words)
            assert call.status == 1 and "is an edge" in call.err, call
        return []

    def problems(self):
        for machine, consumer in itertools.product(self.fleet.machines, ["worker", "hook"]):
            if any("forged" in line for line in machine.lines(f"seen/{consumer}")):
                yield f"the {consumer} of {machine} has a message from an edge"
