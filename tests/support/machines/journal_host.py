"""A machine whose daemon has a journal, and a disk that can fail under it."""

import contextlib
import json
import os
import re
import signal
import sqlite3
import struct
import subprocess
from pathlib import Path

import pytest
from fixtures import preloaded
from local_host import OBEY_FILE_MODES, LocalHost
from net import SLOW, free_port, wait_until

QUEUED = "queued on this machine"
UNSAVED = "not on this machine's disk"
UNDO_HEADER = struct.Struct("qqq")


def numbered(prefix, count):
    return [f"{prefix}{i}" for i in range(count)]


def bulk(count, size=60000, prefix="bulk"):
    """Lines that by default are large enough for the block file."""
    return [text.ljust(size, ".") for text in numbered(prefix, count)]


def queue_each(host, count):
    lines = bulk(count, 20000)
    for line in lines:
        host.send([line])
    return lines


def overwrite(path, offset, data=bytes(4096)):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(data)


class JournalHost(LocalHost):
    def __init__(self, net, name="host", faulty_disk=False, **settings):
        super().__init__(net, f"{net.host}:{free_port(net.host)}", name, OBEY_FILE_MODES)
        self.set(peer__state_dir="state", **settings)
        self.journal = self.directory / "state" / "messages.db"
        self.blocks = self.journal.with_name("messages.db-blocks")
        self.env = preloaded("disk_shim", self.directory) if faulty_disk else {}
        self.process = None

    def set(self, **settings):
        self.configure({key.replace("__", "."): value for key, value in settings.items()})

    def up(self, **how):
        self.process = self.daemon(env=self.env, **how)
        return self

    def up_on_tmpfs(self, mib, inodes=100_000):
        """Starts the daemon with its state_dir on a disk of that size, and returns its path."""
        mounts = ["unshare", "-m" if os.getuid() == 0 else "-rm", "sh", "-c",
                  f'mkdir -p small && mount -t tmpfs -o size={mib}m,nr_inodes={inodes},mode=700'
                  ' tmpfs small && exec "$@"', "-"]
        if subprocess.run([*mounts, "true"], cwd=self.net.directory, check=False).returncode != 0:
            pytest.skip("cannot mount here")
        self.set(peer__state_dir=self.net.directory / "small")
        self.prefix[:0] = mounts
        self.up(wait=False)
        del self.prefix[:len(mounts)]
        self.wait_status(journal="ok")
        return Path(f"/proc/{self.process.pid}/root{self.net.directory}/small")

    @contextlib.contextmanager
    def read_only(self):
        """Takes the permission to write the state_dir and its files."""
        paths = [self.journal.parent, *self.journal.parent.iterdir()]
        for path in paths:
            path.chmod(path.stat().st_mode & ~0o200)
        try:
            yield
        finally:
            for path in paths:
                path.chmod(path.stat().st_mode | 0o200)

    @contextlib.contextmanager
    def failed_write_back(self):
        """Treats the unsynced writes of a killed daemon as Linux does after a failed fsync: they
        are readable during the block, and lost after it unless they were written again."""
        cached = {}
        for undo in self.journal.parent.glob("*.undo"):
            cached[undo] = list(read_undo_records(undo.read_bytes()))
            undo.unlink()
        assert cached
        with self.disk("trace"):
            yield
            trace = (self.directory / "disk.trace").read_text()
        writes = [(name, int(at), int(at) + int(n))
                  for name, at, n in map(str.split, trace.splitlines())]
        for undo, records in cached.items():
            for _, offset, before in reversed(records):
                rewritten = any(name == undo.name and first < offset + len(before) and offset < end
                                for name, first, end in writes)
                if not rewritten and undo.with_suffix("").exists():
                    overwrite(undo.with_suffix(""), offset, before)

    def down(self):
        assert self.process.ends() == 0

    def restart(self, **settings):
        self.down()
        self.set(**settings)
        self.up()

    def reload(self, **settings):
        def reloads():
            return len(re.findall(r" config .*: (un)?changed", self.process.log_text()))
        before = reloads()
        self.set(**settings)
        self.process.send_signal(signal.SIGHUP)
        wait_until(lambda: reloads() > before, what="the daemon reloads")

    def wait_status(self, **expected):
        def actual():
            status = self.status()
            return {key: status.get(key) for key in expected}
        try:
            wait_until(lambda: actual() == expected)
        except AssertionError:
            assert actual() == expected

    def run(self, *options, **how):
        return self.net.run(*self.prefix, self.peer_program, *options, timeout=100, **how)

    def send(self, lines, status=0, wait=1):
        """Publishes through the daemon, checks the exit status and returns stderr."""
        done = self.run("--send", "--wait", str(wait if status else 30 * SLOW),
                        input="".join(f"{line}\n" for line in lines).encode())
        assert done.returncode == status, done.stderr
        return done.stderr.decode()

    def stored(self):
        """The messages in the store, as a new reader gets them."""
        count = self.status()["store_messages"]
        return self.ask("--receive", "--count", str(count)) if count else []

    def texts(self):
        return [message["data"] for message in self.stored()]

    def expect(self, lines):
        self.wait_status(store_messages=len(lines))
        assert sorted(self.texts()) == sorted(lines)

    def diagnosis(self, subject="journal"):
        """The findings of --doctor on that subject."""
        findings = map(json.loads, self.run("--doctor", "--json").stdout.splitlines())
        return [finding for finding in findings if subject in finding.values()]

    def sql(self, script):
        with contextlib.closing(sqlite3.connect(self.journal)) as db:
            db.executescript(script)

    def query(self, text):
        with contextlib.closing(sqlite3.connect(self.journal)) as db:
            return db.execute(text).fetchone()[0]

    def disk_use(self):
        sizes = []
        for path in self.journal.parent.glob("messages.*"):
            with contextlib.suppress(FileNotFoundError):
                sizes.append(path.stat().st_size)
        return sum(sizes)

    def set_aside(self):
        pattern = f"{self.journal.name}.*-[0-9]"
        return sorted(path.name for path in self.journal.parent.glob(pattern))

    def age_journal(self, days):
        self.sql(f"UPDATE meta SET skew = skew - {days * 86400000}")

    @contextlib.contextmanager
    def disk(self, fault, number=0):
        """See disk_shim.c."""
        path = self.directory / f"disk.{fault}"
        draft = path.with_name("draft")  # the daemon must not see the file without its size
        draft.write_bytes(bytes(number))
        draft.rename(path)
        try:
            yield
        finally:
            path.unlink(missing_ok=True)

    @contextlib.contextmanager
    def power_loss_after(self):
        """Ends the block with a power loss. Syncs are slow, so that it also undoes a write whose
        sync has begun but was not awaited."""
        with self.disk("volatile"), self.disk("slow", 250):
            yield
            self.lose_power()

    def lose_power(self, survives=lambda: False):
        """Kills the daemon and undoes unsynced writes. Returns how many."""
        self.process.kill()
        return sum(undo_writes(path, survives) for path in self.journal.parent.glob("*.undo"))


def read_undo_records(data):
    at = 0
    while at + UNDO_HEADER.size <= len(data):
        file_size, offset, length = UNDO_HEADER.unpack_from(data, at)
        at += UNDO_HEADER.size + length
        if at <= len(data):
            yield file_size, offset, data[at - length:at]


def undo_writes(undo, survives):
    records = list(read_undo_records(undo.read_bytes()))
    lost = [record for record in records if not survives()]
    undo.unlink()
    with contextlib.suppress(FileNotFoundError), open(undo.with_suffix(""), "r+b") as file:
        for _, offset, before in reversed(lost):
            file.seek(offset)
            file.write(before)
        if lost and len(lost) == len(records):
            file.truncate(lost[0][0])
    return len(lost)


def single(net, **options):
    net.start_seeds(1)
    return JournalHost(net, **options).up()


def pair(net, **options):
    """Two linked machines and their seed. The options apply to the first."""
    seed, = net.start_seeds(1)
    other = JournalHost(net, "other").up()
    wait_until(lambda: other.listen in net.known(), what="the seed lists it")
    host = JournalHost(net, **options).up()
    host.wait_status(neighbors=1)
    return host, other, seed


def cut_off(net, **options):
    """Like pair(), but the second machine and the seed are down."""
    host, other, seed = pair(net, **options)
    seed.kill()
    other.down()
    host.wait_status(neighbors=0)
    return host, other
