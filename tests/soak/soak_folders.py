"""A folder under random changes, kills and power cuts. Run by `scripts/soak.sh folders`.

SEED=N repeats the changes and the kinds of faults. The receiver has its state and its folder on
ext4, on a device that keeps only what has reached it.
"""

import contextlib
import fcntl
import itertools
import os
import random
import shutil
import signal
import struct
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import real_disk
from file_fleet import digest
from folder_commands import CHUNK, SEGMENT, install, interrupt, publish, shown, traced
from net import PEER, SLOW, environment, wait_until
from value_host import ValueHost

pytestmark = pytest.mark.slow
NAMES = ["a", "b", "a b", ".hidden", "menú", "-x", "line\nbreak", "*", "film-1", "film-2"]
SIZES = [0, 1, 500, 5000, 65536, 65537, 200_000, 700_000]
FAULTS = ["power"] * 20 + ["upload", "hook", "writer", "receiver"] * 25 + ["none"] * 80
SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, struct.pack("I", 2)  # an ioctl of ext4
HOOK = f"echo $$ >hook.pid; exec {PEER} download --mirror media disk/media\n"


def tree(root):
    return frozenset((path.relative_to(root), path.is_dir() or digest(path.read_bytes()))
                     for path in root.rglob("*"))


def change(root, chance):
    """Adds, replaces, edits, copies, moves or removes one entry."""
    paths = sorted(root.rglob("*"))
    target = chance.choice([root, *filter(Path.is_dir, paths)]) / chance.choice(NAMES)
    if target.is_dir():
        shutil.rmtree(target)
    target.unlink(missing_ok=True)
    files = list(filter(Path.is_file, paths))
    kind = chance.choice(["new", "new", "folder", "edit", "copy", "move", "remove"])
    if kind == "new" or len(files) < 2:
        target.write_bytes(chance.randbytes(chance.choice(SIZES)))
    elif kind == "folder":
        target.mkdir()
    elif kind == "edit":
        with chance.choice(files).open("r+b") as file:
            file.write(chance.randbytes(1))
    elif kind == "remove":
        chance.choice(files).unlink()
    else:
        (shutil.copy if kind == "copy" else shutil.move)(chance.choice(files), target)


def cut_power(host):
    device = host.device
    with open(device.path / "other", "wb") as other:
        os.fsync(other.fileno())  # commits the names so far, but no unsynced content
        fcntl.ioctl(other, SHUTDOWN, WITHOUT_FLUSH)
    host.process.kill()
    wait_until(lambda: subprocess.run(["umount", "-q", device.path]).returncode == 0, 60)
    device.mount()


class FolderTrial:
    def __init__(self, net, cleanup):
        self.writer = ValueHost(net, name="writer", peer__name="writer")
        self.receiver = real_disk.DiskHost(
            net, "ext4", cleanup, name="receiver", hooks__value="/bin/sh hook.sh",
            hooks__value_keys="file~media", hooks__timeout="10m", peer__name="receiver")
        (self.receiver.directory / "hook.sh").write_text(HOOK)
        self.source = self.writer.directory / "media"
        self.current = self.receiver.device.path / "media/current"
        self.source.mkdir()
        self.current.parent.mkdir()
        self.versions, self.seen = set(), []
        self.mounted, self.ended = threading.Lock(), threading.Event()

    def sample(self):
        """A sample counts unless the version was replaced while it was read."""
        version, found = self.current.resolve(), None
        with contextlib.suppress(FileNotFoundError):
            found = tree(version)
        if version == self.current.resolve():
            assert found in self.versions
            self.seen.append(hash(found))

    def keep_sampling(self):
        while not self.ended.wait(0.2):
            with self.mounted:
                self.sample()

    def upload(self, *options):
        self.versions.add(tree(self.source))
        return subprocess.Popen([*self.writer.prefix, PEER, "upload", "--mirror", self.source,
                                 "media", *options], cwd=self.writer.net.directory,
                                env=environment())

    def settle(self):
        for host in self.writer, self.receiver:
            host.wait_status(neighbors=1)
        assert self.upload("--applied", "--all", "--wait=120").wait() == 0
        assert tree(self.current) == tree(self.source)

    def kill_hook(self):
        with contextlib.suppress(OSError, ValueError):
            pid = int((self.receiver.directory / "hook.pid").read_text())
            if Path(f"/proc/{pid}/cwd").samefile(self.receiver.directory):
                os.kill(pid, signal.SIGKILL)

    def suffer(self, fault, delay):
        """Faults of the installation are timed from the start of the hook."""
        pid = self.receiver.directory / "hook.pid"
        pid.unlink(missing_ok=True)
        with self.upload("--wait=5") as command, contextlib.ExitStack() as locks:
            if fault == "power":
                locks.enter_context(self.mounted)
            deadline = time.monotonic() + 10 * (fault in ("power", "hook"))
            while not pid.exists() and time.monotonic() < deadline:
                time.sleep(0.002)
            time.sleep(delay)
            if fault == "power":
                cut_power(self.receiver)
                self.sample()
                self.receiver.up()
            elif fault == "hook":
                self.kill_hook()
            elif fault == "upload":
                command.kill()
            else:
                getattr(self, fault).process.kill()
                getattr(self, fault).up()


def test_every_sample_is_a_whole_version(net, figures):
    if reason := real_disk.enter_namespace() or real_disk.why_not("ext4"):
        pytest.skip(reason)
    signal.alarm(int(1800 * SLOW))  # replaces the time limit of slow tests
    seed = int(os.environ.get("SEED", random.randrange(10**6)))
    print(f"SEED={seed}")
    chance = random.Random(seed)
    net.start_seeds(1)
    with contextlib.ExitStack() as cleanup, contextlib.closing(net), ThreadPoolExecutor() as pool:
        trial = FolderTrial(net, cleanup)
        trial.writer.up()
        trial.receiver.up()
        for i in range(40):
            (trial.source / str(i % 5)).mkdir(exist_ok=True)
            (trial.source / f"{i % 5}/{i}").write_bytes(chance.randbytes(chance.choice(SIZES)))
        trial.settle()
        sampler = pool.submit(trial.keep_sampling)
        try:
            for fault in chance.sample(FAULTS, len(FAULTS)):
                for _ in range(chance.randint(1, 5)):
                    change(trial.source, chance)
                if fault == "none":
                    trial.settle()
                else:
                    trial.suffer(fault, 10 ** chance.uniform(-2.3, -0.5))
            trial.settle()
        finally:
            trial.ended.set()
        sampler.result()
    figures(f"SEED={seed}: {len(trial.seen)} samples of {len(set(trial.seen))} versions were whole")


def test_a_power_cut_at_each_step_of_a_resumed_copy(net, figures):
    """One version begins to copy a film. The next continues, past the end of a segment."""
    if reason := real_disk.enter_namespace() or real_disk.why_not("ext4"):
        pytest.skip(reason)
    signal.alarm(int(600 * SLOW))
    net.start_seeds(1)
    films = [os.urandom(SEGMENT + 3 * CHUNK) for _ in range(2)]
    with contextlib.ExitStack() as cleanup, contextlib.closing(net):
        host = real_disk.DiskHost(net, "ext4", cleanup).up()
        (host.device.path / "files").mkdir()
        (host.directory / "www").symlink_to(host.device.path / "files")
        publish(host, {"same": b"kept"})
        old, switched = install(host), []
        for step in itertools.count(1):
            new = {"a": b"%d" % step, "film": films[step % 2], "same": b"kept", "z": b"%d" % step}
            publish(host, {**new, "b": b"withdrawn"})
            interrupt(host, SEGMENT - 2 * CHUNK)
            publish(host, new)
            status, calls = traced(host, step, "kill", CRASH_SYNCFS=1)
            cut_power(host)
            switched.append(shown(host) == new)
            assert switched[-1] or (status != 0 and shown(host) == old), calls
            publish(host.up(), new)  # the daemon may have lost its last second
            old = install(host)
            assert old == new, calls
            if status == 0:
                break
    assert calls.count("write") == 6  # the rest of the film, and z
    figures(f"{step} power cuts in a resumed copy; {sum(switched)} left the new version")
