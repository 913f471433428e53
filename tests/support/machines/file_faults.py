"""Uploads, deletions and downloads under random faults, judged by the bytes on the machines.

The variable SEED repeats the plan of a run. Its timing still varies.
"""

import collections
import contextlib
import hashlib
import os
import random
import signal
import subprocess
import time
from pathlib import Path

import bad_days_fleet
from file_fleet import PIECE, content_id
from journal_host import QUEUED
from net import SLOW, wait_until
from real_disk import take_all_space

NAMES = "abcdef"
SIZES = [0, 1, 5000, PIECE, PIECE + 1, 700_000, 1_500_000, 3_000_000]
HOOK = """sum=$(sha256sum) || exit
[ -z "$SEEDPEER_VALUE_DELETED" ] || sum=deleted
echo "${sum%% *}" >>"$SEEDPEER_VALUE_KEY"
"""


def checksum(data):
    """Returns what the hook writes for this content. None stands for a deletion."""
    return "deleted" if data is None else hashlib.sha256(data).hexdigest()


def edited(data, chance):
    """Returns the data with a few short ranges inserted, removed or replaced."""
    for _ in range(chance.randint(1, 3)):
        at = chance.randint(0, len(data))
        added, removed = chance.choices([0, 1, 100, 20_000], k=2)
        data = data[:at] + chance.randbytes(added) + data[at + removed:]
    return data


def mount_disk(machine, cleanup):
    """Puts the state_dir on a small disk that outlasts the daemon."""
    machine.state.mkdir()
    script = f"mount -t tmpfs -o size=64m,mode=700 tmpfs {machine.name}/state && echo && exec cat"
    holder = machine.net.start(["unshare", "-m", "sh", "-c", script], "disk",
                               stdin=subprocess.PIPE)
    cleanup.callback(holder.kill)
    wait_until(holder.out, 10, "the disk is mounted")
    machine.prefix[:0] = ["nsenter", f"--target={holder.pid}", "--mount", "--wd"]
    machine.state = Path(f"/proc/{holder.pid}/cwd/{machine.name}/state")


def used_bytes(machine):
    """Returns the size of all content, including any that is unlinked but still open."""
    sizes = {}
    for path in [*machine.state.glob("files/" + "?" * 64),
                 *Path(f"/proc/{machine.process.pid}/fd").iterdir()]:
        with contextlib.suppress(FileNotFoundError):
            if path.parent.name == "files" or "/state/files/" in os.readlink(path):
                status = path.stat()
                sizes[status.st_ino] = status.st_size
    return sum(sizes.values())


class FileTrial:
    def __init__(self, net, network, seed, cleanup, released):
        self.hosts, self.plan = network, random.Random(seed)
        self.machines = bad_days_fleet.create(net, network)
        self.counts = collections.Counter()
        self.history = {name: [None] for name in NAMES}  # all that may have been written
        self.planned = {}  # the last attempt for each name, which does not depend on timing
        # Indexes in the history: the last write with status 0, and the last that all confirmed.
        self.acknowledged, self.confirmed = collections.Counter(), collections.Counter()
        self.flipped, self.interrupted = set(), set()  # of (machine, ID)
        self.faults = {}  # the current fault of each kind: its end, and its generator
        if released:
            self.machines[1].program = str(released / "bin" / "peer")
        # Only slow lines get compression and differences.
        for machine, rate in zip(self.machines, ["100mbit"] * 2 + ["16mbit"] * 3):
            mount_disk(machine, cleanup)
            (machine.directory / "hooks.value.sh").write_text(HOOK)
            machine.configure({"hooks.value_keys": "file~>"})
            network.limit_line(machine.number, rate, rate)
            machine.up()
        bad_days_fleet.wait_linked(self.machines)

    # --- faults, which last until they are resumed

    def kill(self, machine, _):
        machine.process.kill()
        self.counts["kills"] += 1
        yield
        machine.up()

    def cut(self, machine, chance):
        self.hosts.cut([machine.number], verdict=chance.choice(["drop", "reject with tcp reset"]))
        self.counts["cuts"] += 1
        yield
        self.hosts.heal()

    def fill(self, machine, _):
        take_all_space(machine.state / "filler")
        self.counts["full disks"] += 1
        yield
        (machine.state / "filler").unlink()

    def flip(self, machine, chance):
        """Damages content or lists that two other machines can supply."""
        machine.process.send_signal(signal.SIGSTOP)
        for data in filter(None, (self.history[name][-1] for name in NAMES)):
            if sum(m.holds(data) for m in self.machines if m is not machine) >= 2:
                paths = [path for path in sorted(machine.state.glob(f"files/{content_id(data)}*"))
                         if path.suffix != ".key"]
                for path in chance.sample(paths, chance.randint(bool(paths), len(paths))):
                    self.flip_bit(machine, path, chance)
        machine.process.send_signal(signal.SIGCONT)
        yield

    def flip_bit(self, machine, path, chance):
        """Replaces whole content by a copy, because a hook may be reading the verified pages."""
        data = bytearray(path.read_bytes())
        if not data or (machine.state / "filler").exists():
            return
        data[chance.randrange(len(data))] ^= 1 << chance.randrange(8)
        if not path.suffix:
            path.unlink()
        path.write_bytes(data)
        self.flipped.add((machine, path.stem))
        self.counts["flipped bits"] += 1

    def heal(self, *kinds):
        """Ends the faults of these kinds, and those that are due."""
        for kind, (end, fault) in list(self.faults.items()):
            if kind in kinds or time.monotonic() > end:
                next(fault, None)
                del self.faults[kind]

    def command(self, machine, *options, kind=None):
        """Runs `peer` to its end. A fault of that kind begins meanwhile, or just afterwards."""
        chance = random.Random(self.plan.random())
        victim = chance.choice([machine, *self.machines])
        self.heal(kind)
        process = machine.command(*options, f"--wait={3 * SLOW}")
        if kind:
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.popen.wait(0.5 * chance.random() ** 2)
            self.faults[kind] = time.monotonic() + 2 * chance.random() ** 2, kind(victim, chance)
            next(self.faults[kind][1])
        wait_until(lambda: not process.running() or self.heal(), 60, f"{options} ends")
        print(time.strftime("%T"), machine.name, *options, "->", process.wait(),
              f"({kind.__name__} {victim.name})" if kind else "", process.err().strip())
        assert process.wait() in (0, 1, 69)
        self.counts[f"{options[0]}s"] += 1
        self.counts[f"{options[0]}s with status 0"] += process.wait() == 0
        return process

    # --- what users do

    def write(self, name, data, kind):
        writer, history = self.plan.choice(self.machines), self.history[name]
        options = self.plan.choice([[], [], ["--confirm", "--all"], ["--applied", "--all"]])
        (writer.directory / "input").write_bytes(data or b"")
        task = ["delete", f"file~{name}"] if data is None else ["upload", "input", name]
        daemon = writer.process
        process = self.command(writer, *task, *options, kind=kind)
        if "not written" not in process.err():
            history.append(data)
        if process.wait() != 0:
            if daemon.killed and data is not None:
                self.interrupted.add((writer, content_id(data)))
            return
        self.acknowledged[name] = len(history) - 1
        if data is not None:
            holders = [m.name for m in self.machines
                       if m.holds(data) or (m, content_id(data)) in self.flipped]
            least = len(self.machines) if options else 1 if QUEUED in process.err() else 2
            assert writer.name in holders and len(holders) >= least, "status 0 without the content"
        if options:
            self.confirmed[name] = len(history) - 1
        if "--confirm" in options and data is None:
            self.check_erased(name)
        if "--applied" in options:
            assert {self.applied(m, name)[-1] for m in self.machines} == {checksum(data)}

    def download(self, name):
        machine = self.plan.choice(self.machines)
        output = machine.directory / "output"
        output.unlink(missing_ok=True)
        kind = self.plan.choice([self.kill, *[None] * 9])
        if self.command(machine, "download", name, "output", kind=kind).wait() == 0:
            current = self.history[name][self.confirmed[name]:]
            assert checksum(output.read_bytes()) in map(checksum, current), "a wrong download"
        else:
            assert not output.exists()

    def next_content(self, name):
        if self.planned.get(name) and self.plan.random() < 0.6:
            self.counts["similar contents"] += 1
            return edited(self.planned[name], self.plan)
        data = self.plan.randbytes(self.plan.choice(SIZES))
        return self.plan.choice([data, data.hex().encode()[:len(data)]])  # text is compressible

    def run(self, uploads, spare):
        """A quarter of the uploads must succeed. Spare ones make up for chance in a short run."""
        kinds, data, counts = [], b"", self.counts
        while counts["uploads"] < uploads or counts["uploads with status 0"] < uploads / 4:
            assert counts["uploads"] < uploads + spare, "too few uploads succeed"
            kinds = kinds or self.plan.sample(
                [self.kill, self.kill, self.cut, self.fill, self.flip, None, None], 7)
            name, deletes = self.plan.choice(NAMES), self.plan.random() < 0.2
            if not deletes and self.plan.random() < 0.9:  # or else two names may share content
                data = self.next_content(name)
            self.planned[name] = None if deletes else data
            self.write(name, self.planned[name], kinds.pop())
            self.download(self.plan.choice(NAMES))
        self.heal(*self.faults)
        bad_days_fleet.wait_linked(self.machines)

    # --- checks

    def applied(self, machine, name):
        return ["deleted", *machine.file(f"file~{name}").split()]

    def stored(self):
        return {(m, path.stem) for m in self.machines for path in m.state.glob("files/*")}

    def check_erased(self, name):
        shared = {data for other in NAMES if other != name for data in self.history[other]}
        replaced = set(self.history[name]) - shared - {self.history[name][-1]}
        ids = set(map(content_id, replaced))
        left = [(m.name, stem) for m, stem in self.stored() - self.interrupted if stem in ids]
        assert not left, "a confirmed deletion has left content"

    def old_versions(self, machine, wanted):
        """Returns their number for each name."""
        names = collections.Counter()
        for m, stem in self.stored() - wanted - self.interrupted:
            with contextlib.suppress(FileNotFoundError):
                if m is machine:
                    names[(m.state / "files" / f"{stem}.key").read_text().split()[1]] += 1
        return names.values()

    def check_end(self):
        """All machines have the latest content, and up to four old versions of each name. They may
        also have content whose daemon was killed in the upload: it cannot know that no other
        machine has the record."""
        wait_until(lambda: len({str(m.values("file~>")) for m in self.machines}) == 1, 60,
                   "the tables are equal")
        wanted = set()
        for name, history in self.history.items():
            for machine in self.machines:
                done = machine.run("download", name, "-")
                assert done.returncode in (0, 1), done.stderr
                data = None if done.returncode else done.stdout
                assert checksum(data) in map(checksum, history[self.acknowledged[name]:]), name
                wait_until(lambda: self.applied(machine, name)[-1] == checksum(data), 60,
                           f"{machine.name} has applied {name}")
                assert set(self.applied(machine, name)) <= set(map(checksum, history)), "a hook"
                if data is not None:
                    wanted.add((machine, content_id(data)))
        self.counts["old versions at the end"] = len(self.stored() - wanted)
        for machine in self.machines:
            wait_until(lambda: max(self.old_versions(machine, wanted), default=0) <= 4,
                       what=f"{machine.name} has few old versions")
            wait_until(lambda: not list(machine.state.glob("files/*.part")))
            wait_until(lambda: machine.status()["files_bytes"] == used_bytes(machine), 10,
                       f"{machine.name} counts the bytes on its disk")
        for name in self.history:
            self.machines[0].run("delete", f"file~{name}")
        wait_until(lambda: not self.stored(), 60, "deleting every name leaves nothing")
        wait_until(lambda: not any(map(used_bytes, self.machines)), 10, "no old content is open")


def run_trial(net, uploads, default_seed, released=None, spare=0):
    """Returns a summary of the run. One machine runs the release, if one is given."""
    seed = int(os.environ.get("SEED", default_seed))
    print(f"SEED={seed}")
    with bad_days_fleet.network(net) as network, contextlib.ExitStack() as cleanup:
        trial = FileTrial(net, network, seed, cleanup, released)
        trial.run(uploads, spare)
        trial.check_end()
    return f"SEED={seed}: " + ", ".join(f"{n} {what}" for what, n in sorted(trial.counts.items()))
