"""One deployment, repeated from the same start with a fault at a chosen call of the agent."""

import json
import os
import shutil
from pathlib import Path

from deploy_fleet import Fleet
from fixtures import preloaded
from net import wait_until

# What is there before, and what is pushed. "own" was not deployed, and "bad" fails `health`.
STORIES = {"first": (None, "new"), "update": ("old", "new"), "failure": ("old", "bad"),
           "first_failure": (None, "bad"), "adoption": ("own", "new"), "removal": ("old", None)}
SHAPES = {"file": [""], "folder": ["a", "sub/b"]}


def assert_durable_order(calls):
    """Checks that no call relies on a change that a power loss could undo, under POSIX's rules."""
    dirty, renamed = set(), set()
    for number, (call, *paths) in enumerate(calls, 1):
        path = Path(paths[0])
        if call in ("swap", "save", "unlink"):
            needed = {"swap": {p for p in dirty if p.suffix != ".new"}, "unlink": set(),
                      "save": {p for p in dirty if ".seedpeer-" not in str(p)}}[call]
            if call == "swap":  # it may undo a swap that is not durable yet
                renamed -= {Path(p).parent for p in paths}
            assert not needed | renamed, f"not synced before call {number}, {call} {path}"
        if call in ("swap", "save"):
            renamed |= {Path(p).parent for p in paths if p}
        if call in ("write", "chown") and not path.name.endswith("(deleted)"):
            dirty.add(path)
        if call in ("mkdir", "rmdir", "chown"):
            dirty.add(path.parent)
        if call in ("fsync", "unlink", "rmdir"):
            dirty.discard(path)
            renamed.discard(path)
        if call == "syncfs":
            dirty = {p for p in dirty if not p.is_relative_to(path)}
    assert not renamed


class Rehearsal:
    def __init__(self, net, story, shape, disks=()):
        """disks: two of real_disk.Disk, for the path and the state. A kill is then a power loss."""
        fleet = Fleet(net, "a")
        self.host, self.disks, self.names = fleet.first, disks, SHAPES[shape]
        self.before, self.pushed = STORIES[story]
        self.wanted = self.before if self.pushed == "bad" else self.pushed
        bases = [disk.path for disk in disks] or [fleet.root] * 2
        self.files, self.state = bases[0] / "files", bases[1] / "state"
        self.path, self.work = self.files / "made" / "app", fleet.work
        self.loads, self.trace = self.work / "loads", self.work / "trace"
        self.env = preloaded("crash_shim", self.work) | ({"CRASH_SYNCFS": "1"} if disks else {})
        self.files.mkdir(0o755)
        self.host.stop_agent()
        self.set_the_stage(fleet)
        self.reset()
        self.calls = self.finish()

    def set_the_stage(self, fleet):
        target = fleet.target(
            "app", path=self.path, adopt="yes", check="true",
            reload=f"echo $(cat {self.path / self.names[0]} || echo None) >>{self.loads}",
            health=f"test $(tail -n 1 {self.loads}) != bad", timeout=60)
        self.start(wait=True)
        if self.before == "old":
            fleet.push(target, self.write(self.work / "old", "old")).expect("0 applied")
        elif self.before:
            self.write(self.path, self.before)
        self.host.stop_agent()
        if self.pushed == "bad":  # it fails in `reload`, because `health` would repeat
            target.write_text(target.read_text().replace("\nhealth = ", "; "))
        source = self.write(self.work / "new", self.pushed) if self.pushed else "--remove"
        fleet.push(target, source, "--at-once").expect("1 no-agent")
        self.serial = max(self.host.stored("release")).removeprefix("app.")
        for folder in self.files, self.state:
            shutil.copytree(folder, self.work / folder.name)

    def write(self, root, text):
        root.parent.mkdir(0o755, exist_ok=True)
        for name in self.names:
            (root / name).parent.mkdir(0o755, parents=True, exist_ok=True)
            (root / name).write_text(text)
        return root

    def reset(self):
        for folder in self.files, self.state:
            shutil.rmtree(folder)
            shutil.copytree(self.work / folder.name, folder)
        self.loads.write_text(f"{self.before}\n")
        self.trace.write_text("")
        for disk in self.disks:
            disk.sync()

    def start(self, *options, fault="none", at=0, wait=False):
        env = {"CRASH_TRACE": str(self.trace), "CRASH_FAULT": fault, "CRASH_AT": str(at)}
        self.host.start_agent("--state", self.state, *options, wait=wait, expect=None,
                              env=self.env | env)
        return self.host.agent

    def traced(self):
        return [line.split("\t") for line in self.trace.read_text().splitlines()]

    def record(self):
        path = self.state / "app.state"
        return json.loads(path.read_text().partition("\n")[2]) if path.exists() else None

    def has_passed(self):
        return bool(self.record()) and self.record()["result"]["serial"] == self.serial

    def is_over(self):
        record = self.record()
        return record and record["phase"] == "0" and (
            self.has_passed() or self.serial in record["final"])

    def version(self):
        """Returns what the path holds, which must be one whole version."""
        if not self.path.exists():
            return None
        text, = {(self.path / name).read_text() for name in self.names}
        assert text in (self.before, self.pushed)
        return text

    def assert_settled(self, version):
        assert self.version() == version
        assert self.loads.read_text().split()[-1] == str(version)
        assert not list(self.files.rglob(".seedpeer-*"))
        assert self.before or version or os.listdir(self.files) == []

    def lose_power(self):
        for disk in self.disks:
            disk.lose_power()
            disk.power_on()

    def recover(self, **fault):
        """Runs only the recovery: with an unknown user, the agent ends after that."""
        return self.start("--user", "no such user", **fault).wait(60)

    def finish(self):
        """Lets the agent complete the release unaided, and returns all traced calls."""
        if not self.is_over():
            self.start()
            wait_until(self.is_over, 60, "the release is over")
            self.host.stop_agent()
        self.assert_settled(self.wanted)
        assert_durable_order(self.traced())
        return self.traced()

    def crash(self, at, again):
        """Kills the agent at a call, and again at one of its recovery. Returns False if the
        recovery has fewer calls."""
        self.reset()
        assert self.start(fault="kill", at=at).wait(60) == -9
        self.lose_power()
        self.version()
        killed = self.recover(fault="kill", at=again) == -9
        self.lose_power()
        self.version()
        assert self.recover() == 1
        self.assert_settled(self.wanted if self.has_passed() else self.before)
        self.finish()
        self.lose_power()
        assert self.is_over() and self.version() == self.wanted
        return killed

    def after_reload(self):
        return [n for n, call in enumerate(self.calls, 1) if call[0] == "save"][3]

    def crash_in_recovery(self):
        """Kills each call of the longest recovery, that after `reload`. Returns their number."""
        at = self.after_reload()
        return next(again for again in range(1, 100) if not self.crash(at, again)) - 1

    def fail(self, fault, at):
        """Makes a call fail, or the disk fill up there. The report must be true."""
        def reports():
            return [line for line in agent.err().splitlines() if line.startswith("deploy: app: ")
                    and "installing" not in line]

        self.reset()
        agent = self.start(fault=fault, at=at)
        wait_until(reports, 60, "the attempt ends")
        self.host.stop_agent()
        applied = reports()[-1] == "deploy: app: applied"
        if fault == "full" or not reports()[-1].endswith("NOT restored"):
            assert self.version() == (self.pushed if applied else self.before), reports()
            assert self.loads.read_text().split()[-1] == str(self.version())
        assert len(self.loads.read_text().split()) <= 3
        assert self.recover() == 1 and self.has_passed() == applied
        assert self.version() == (self.pushed if applied else self.before)
        assert not list(self.files.rglob(".seedpeer-*"))
