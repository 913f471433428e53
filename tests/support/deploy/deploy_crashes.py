"""One deployment, repeated from the same start with a fault at a chosen call of the agent."""

import contextlib
import json
import os
import shutil
import threading
from pathlib import Path

import pytest
import real_disk
from deploy_fleet import DeployFleet
from fixtures import preloaded
from hosts import run
from net import wait_until

# What is there before, and what is pushed. "own" was not deployed, and "bad" fails `health`.
STORIES = {"first": (None, "new"), "update": ("old", "new"), "failure": ("old", "bad"),
           "first_failure": (None, "bad"), "adoption": ("own", "new"), "removal": ("old", None)}
SHAPES = {"file": [""], "folder": ["a", "sub/b"], "kept": ["a", "sub/b"]}


class Overlay(real_disk.Disk):
    """An overlay whose folders get other inode numbers at each boot."""
    boots = 0

    def mount(self):
        super().mount()
        self.boots += 1
        lower, upper, work = self.pool / "lower", self.path / "upper", self.path / "work"
        for folder in lower, upper, work, *(lower / name for name in "0123456"):
            folder.mkdir(0o755, exist_ok=True)
        run(["mount", "-t", "overlay", "overlay", str(self.path), "-o",
             f"lowerdir={lower},upperdir={upper},workdir={work},xino=off"])
        for number in range(self.boots % 7):
            (self.path / str(number)).stat()

    def power_on(self):
        run(["umount", str(self.path)])
        super().power_on()

    def close(self):
        run(["umount", "--lazy", str(self.path)])
        super().close()


@contextlib.contextmanager
def real_disks(net, kind):
    """Yields a disk of this kind for the path, and one for the state."""
    system = kind.replace("overlay", "ext4")
    if reason := real_disk.enter_namespace() or real_disk.why_not(system):
        pytest.skip(reason)
    with contextlib.ExitStack() as cleanup:
        for name in "12":
            (net.directory / name).mkdir()
        first = Overlay if kind == "overlay" else real_disk.Disk
        yield [first(system, net.directory / "1", cleanup),
               real_disk.Disk("ext4", net.directory / "2", cleanup)]


@contextlib.contextmanager
def writing(folder, written):
    """Acts as an application: creates durable files in the folder, and lists them in `written`."""
    def write():
        while not stop.wait(0.01):
            with open(folder / str(len(written)), "xb", buffering=0) as file:
                file.write(b"data")
                os.fsync(file.fileno())
            written.append(Path(file.name))
        ended.set()

    stop, ended, thread = threading.Event(), threading.Event(), threading.Thread(target=write)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
    assert ended.is_set(), "a write failed"


def assert_durable_order(calls):
    """Checks that no call relies on a change that a power loss could undo, under POSIX's rules."""
    dirty, renamed, merged = set(), set(), False
    for number, (call, *paths) in enumerate(calls, 1):
        path = Path(paths[0])
        if call in ("swap", "save", "unlink"):
            needed = {"swap": {p for p in dirty if p.suffix != ".new"}, "unlink": set(),
                      "save": {p for p in dirty if ".seedpeer-" not in str(p)}}[call]
            if call == "swap":  # it may undo a swap that is not durable yet
                renamed -= {Path(p).parent for p in paths}
            assert not needed | renamed, f"not synced before call {number}, {call} {path}"
        if call == "merge":
            assert not {p for p in dirty if p.name == ".seedpeer-index"}
            merged = True
        assert not (merged and call in ("save", "retire")), f"not synced before call {number}"
        if call in ("swap", "save", "retire"):
            renamed |= {Path(p).parent for p in paths if p}
        if call in ("write", "chown") and not path.name.endswith("(deleted)"):
            dirty.add(path)
        if call in ("mkdir", "rmdir", "chown", "link"):
            dirty.add(path.parent)
        if call in ("fsync", "unlink", "rmdir"):
            dirty.discard(path)
            renamed.discard(path)
        if call == "syncfs":
            dirty, renamed = ({p for p in group if p.suffix == ".new" or
                               p.name == "state" and not path.is_relative_to(p)}
                              for group in (dirty, renamed))
            merged = False
        if call == "boot":  # what was not synced is now either lost or durable
            dirty, renamed, merged = set(), set(), False
        if call == "retire":
            dirty = {p for p in dirty if not p.is_relative_to(path)}
    assert not renamed


class PushRehearsal:
    def __init__(self, net, story, shape, disks=()):
        """disks: two of real_disk.Disk, for the path and the state. A kill is then a power loss."""
        fleet = DeployFleet(net, "a")
        self.host, self.disks, self.names = fleet.first, disks, SHAPES[shape]
        self.before, self.pushed = STORIES[story]
        self.wanted = self.before if self.pushed == "bad" else self.pushed
        bases = [disk.path for disk in disks] or [fleet.root] * 2
        self.files, self.state = bases[0] / "files", bases[1] / "state"
        self.path, self.work = self.files / "made" / "app", fleet.work
        self.keep = {"keep": "sub/data"} if shape == "kept" else {}
        self.data = self.path / "sub/data" if self.keep and self.before else None
        self.loads, self.trace = self.work / "loads", self.work / "trace"
        self.env = preloaded("crash_shim", self.work) | ({"CRASH_SYNCFS": "1"} if disks else {})
        self.files.mkdir(0o755)
        self.host.stop_agent()
        self.set_the_stage(fleet)
        self.reset()
        self.calls = self.finish()

    def set_the_stage(self, fleet):
        target = fleet.target(
            "app", path=self.path, adopt="yes", check="true", **self.keep,
            reload=f"echo $(cat {self.path / self.names[0]} || echo None) >>{self.loads}; "
                   + self.after_load(),
            health=f"test $(tail -n 1 {self.loads}) != bad", timeout=60)
        self.start(wait=True)
        if self.before == "old":
            fleet.push(target, self.write(self.work / "old", "old")).expect("0 applied")
        elif self.before:
            self.write(self.path, self.before)
        self.host.stop_agent()
        if self.data:
            self.data.mkdir()
            (self.path / "stray").write_text("not kept")
        self.adapt(target)
        source = self.write(self.work / "new", self.pushed) if self.pushed else "--remove"
        fleet.push(target, source, "--at-once").expect("1 no-agent")
        self.serial = max(self.host.stored("release")).removeprefix("app.")
        for folder in self.files, self.state:
            shutil.copytree(folder, self.work / folder.name)

    def after_load(self):
        """Returns the end of `reload`."""
        return "true"

    def adapt(self, target):
        """Changes the target for the release that is rehearsed."""
        if self.pushed == "bad":  # it fails in `reload`, because `health` would repeat
            target.write_text(target.read_text().replace("\nhealth = ", "; "))

    def write(self, root, text):
        root.parent.mkdir(0o755, exist_ok=True)
        for name in self.names:
            (root / name).parent.mkdir(0o755, parents=True, exist_ok=True)
            (root / name).write_text(text)
        return root

    def application(self):
        return writing(self.data, self.written) if self.data else contextlib.nullcontext()

    def reset(self):
        self.written = []
        shutil.rmtree(self.files.parent / ".seedpeer.aside", ignore_errors=True)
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
        if not any((self.path / name).exists() for name in self.names):
            assert self.data or not self.path.exists()
            return None
        text, = {(self.path / name).read_text() for name in self.names}
        assert text in (self.before, self.pushed)
        return text

    def assert_settled(self, version):
        assert self.version() == version
        assert self.loads.read_text().split()[-1] == str(version)
        assert not list(self.files.rglob(".seedpeer-*"))
        assert self.before or version or os.listdir(self.files) == []
        if self.data:
            aside = self.record() and self.record()["result"].get("aside")
            assert bool(aside) == (version != self.before)
            stray = (Path(aside, "app") if aside else self.path) / "stray"
            assert stray.read_text() == "not kept"

    def lose_power(self):
        for disk in self.disks:
            disk.lose_power()
            disk.power_on()
            self.trace.write_text(self.trace.read_text() + "boot\t/\n")
        assert all(path.read_text() == "data" for path in self.written)
        if not self.keep:  # with it, the version is whole only after the recovery
            self.version()

    def recover(self, **fault):
        """Runs only the recovery: with an unknown user, the agent ends after that."""
        with self.application():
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
        with self.application():
            assert self.start(fault="kill", at=at).wait(60) == -9
        self.lose_power()
        killed = self.recover(fault="kill", at=again) == -9
        self.lose_power()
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
        return next(again for again in range(1, 200) if not self.crash(at, again)) - 1

    def fail(self, fault, at):
        """Makes a call fail, or the disk fill up there. The report must be true."""
        def reports():
            return [line for line in agent.err().splitlines() if line.startswith("deploy: app: ")
                    and "installing" not in line and "moved files" not in line]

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
