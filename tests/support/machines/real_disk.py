"""A machine whose state is on a real file system, on a loop device that can fail.

The device is a sparse image on a tmpfs of its own, the pool. While the pool is full, a write to a
block that has never been written fails, as it does on thin storage.
"""

import contextlib
import ctypes
import errno
import os
import shutil
import subprocess
import tempfile
from pathlib import Path

from hosts import run
from value_host import ValueHost

MIB = 1 << 20
CLONE_NEWNS = 0x20000
MKFS = {"ext4": ["-b", "4096", "-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0"],
        "xfs": [], "btrfs": []}


def enter_namespace():
    """Later mounts, and their loop devices, then end with this process and its children at the
    latest. Returns the reason if that is impossible."""
    if os.geteuid() != 0:
        return "needs root"
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
        return f"needs a mount namespace: {os.strerror(ctypes.get_errno())}"
    run(["mount", "--make-rprivate", "/"])
    return None


def why_not(kind):
    for tool in f"mkfs.{kind}", "losetup", "fallocate", "fstrim", "chattr":
        if not shutil.which(tool):
            return f"needs {tool}"
    found = subprocess.run(["losetup", "--find"], capture_output=True, text=True)
    if found.returncode != 0 or not os.access(found.stdout.strip(), os.W_OK):
        return "needs a loop device"
    if shutil.which("modprobe"):
        subprocess.run(["modprobe", "--quiet", kind], capture_output=True)
    if kind not in Path("/proc/filesystems").read_text().split():
        return f"needs {kind} in the kernel"
    return None


def allocate(path, size):
    """Appends that many bytes to the file, without writing them."""
    with open(path, "ab") as file:
        os.posix_fallocate(file.fileno(), file.tell(), size)


def take_all_space(path):
    size = 64 * MIB
    while size >= 4096:
        try:
            allocate(path, size)
        except OSError as error:
            assert error.errno == errno.ENOSPC
            size //= 2


class Disk:
    SIZE = 512 * MIB

    def __init__(self, kind, directory, cleanup):
        """cleanup: an ExitStack, which undoes the mounts."""
        self.kind, self.pool, self.path = kind, directory / "pool", directory / "disk"
        self.image = self.pool / "image"
        self.pool.mkdir()
        self.path.mkdir()
        run(["mount", "-t", "tmpfs", "-o", f"size={2 * self.SIZE}", "pool", str(self.pool)])
        cleanup.callback(self.close)
        self.image.touch()
        os.truncate(self.image, self.SIZE)
        run([f"mkfs.{kind}", "-q", *MKFS[kind], str(self.image)])
        run(["fallocate", "--dig-holes", str(self.image)])  # mkfs.xfs writes its whole log
        self.mount()

    def close(self):
        """The loop device is released with the last open file."""
        self.repair()
        subprocess.run(["umount", "--lazy", self.path], capture_output=True)  # if it is mounted
        run(["umount", "--lazy", str(self.pool)])

    def mount(self):
        run(["mount", "-t", self.kind, "-o", "loop", str(self.image), str(self.path)])

    def drop_cache(self):
        """Unmounts and mounts it, which leaves only what the device has."""
        run(["umount", str(self.path)])
        self.mount()

    def lose_power(self):
        """Keeps what the device has now, for power_on. No process may be writing."""
        run(["cp", "--sparse=always", str(self.image), str(self.pool / "kept")])

    def power_on(self):
        run(["umount", str(self.path)])
        (self.pool / "kept").rename(self.image)
        self.mount()

    def remount(self, mode):
        run(["mount", "-o", f"remount,{mode}", str(self.path)])

    def sync(self):
        run(["sync", "--file-system", str(self.path)])

    def free(self):
        """In MiB. btrfs releases an extent one commit later."""
        self.sync()
        self.sync()
        return shutil.disk_usage(self.path).free / MIB

    def fill(self, leave=0):
        """Leaves that many MiB. They are a file of their own, because btrfs would not release a
        part of an extent."""
        spare = self.path / "spare"
        if leave:
            allocate(spare, leave * MIB)
        for _ in range(2):  # a sync can return space that was reserved
            self.sync()
            take_all_space(self.path / "filler")
        spare.unlink(missing_ok=True)
        self.sync()

    def make_room(self):
        (self.path / "filler").unlink()
        self.sync()

    def protect_metadata(self):
        """Backs all of the device but its free space by the pool. The file system then outlives
        a full pool, and only the contents of files fail."""
        self.sync()
        with open(self.image, "r+b") as image:
            os.posix_fallocate(image.fileno(), 0, self.SIZE)
        if self.kind == "btrfs":
            # Trims only outside its block groups, and uses up the first group for data.
            run(["fstrim", "--length", "4096", str(self.path)])
            allocate(self.path / "first-group", 8 * MIB)
        else:
            run(["fstrim", str(self.path)])

    def fail(self):
        self.sync()
        self.limit_pool(shutil.disk_usage(self.pool).used + MIB)
        take_all_space(self.pool / "filler")

    def repair(self):
        self.limit_pool(2 * self.SIZE)

    def limit_pool(self, size):
        run(["mount", "-o", f"remount,size={size}", str(self.pool)])

    def has_given_up(self):
        """Commits many changes of metadata. Has the file system shut down, or become read-only?"""
        with contextlib.suppress(OSError):
            for _ in range(1000):
                os.close(tempfile.mkstemp(prefix="x" * 200, dir=self.path)[0])
            self.sync()
        try:
            os.utime(self.path)
        except OSError:
            return True
        return False


class DiskHost(ValueHost):
    def __init__(self, net, kind, cleanup, **options):
        super().__init__(net, **options)
        self.device = Disk(kind, self.directory, cleanup)
        self.state = self.device.path / "state"
        self.state.mkdir(mode=0o700)
        (self.directory / "state").symlink_to(self.state)
