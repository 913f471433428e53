"""One machine of soak_storm.py, set up as the package does it.

Its daemon and its clients are different users without privileges; only the agent is root. Its
configuration, state and applications share one ext4 disk. The folder `seen` is outside that disk,
so it keeps what hooks and handlers have got through a power cut or a restore.
"""

import contextlib
import http.client
import json
import os
import shutil
import signal
import subprocess
import threading
import time
from dataclasses import dataclass

import procfs
from hosts import run
from local_host import KEY, OTHER_KEY, ask_status, listens
from net import REPORT, environment, freeze, wait_until
from real_disk import Disk
from shifted_clock import ShiftedClock

DAEMON, USER = 60001, 60002
AS_DAEMON = ["setpriv", f"--reuid={DAEMON}", f"--regid={DAEMON}", "--clear-groups"]
AS_USER = ["setpriv", f"--reuid={USER}", f"--regid={USER}", f"--groups={DAEMON}"]
HTTP_PORT, TOKEN = 9464, OTHER_KEY
COMMAND_SECONDS = 240  # longer than any --wait and any fault together
MAX_AGE = 30 * 86400  # the default of [store] max_age
NO_ANSWER = -1  # the status of a call that a fault has ended


@dataclass
class Call:
    machine: "StormMachine"
    began: float
    ended: float
    status: int
    out: str
    err: str

    def rows(self):
        return [json.loads(line) for line in self.out.split("\n")[:-1] if line.startswith("{")]


def freeze_family(pid):
    """Returns the stopped processes. Parents stop first, so that they start no further child."""
    freeze(pid)
    return [pid, *(member for child in procfs.children(pid) for member in freeze_family(child))]


def signal_all(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


class SnapshotDisk(Disk):
    def save(self, name):
        """Copies what the device has now, without the kernel's cache."""
        subprocess.run(["cp", "--sparse=always", self.image, self.pool / name], check=True,
                       timeout=COMMAND_SECONDS)

    def save_synced(self, name):
        run(["fsfreeze", "--freeze", str(self.path)])
        try:
            self.save(name)
        finally:
            run(["fsfreeze", "--unfreeze", str(self.path)])

    def revert(self, name):
        """The test's own threads may still be reading from the old device."""
        run(["umount", "--lazy", str(self.path)])
        (self.pool / name).rename(self.image)
        self.mount()


class StormMachine:
    def __init__(self, fleet, name, folder, place, namespace):
        """place: the host whose line it uses. namespace: the host that it is."""
        self.fleet, self.name, self.place, self.namespace = fleet, name, place, namespace
        self.directory = fleet.net.directory / folder
        self.directory.mkdir()
        self.disk = SnapshotDisk("ext4", self.directory, fleet.cleanup)
        self.etc, self.seen = self.disk.path / "etc", self.directory / "seen"
        self.config = self.etc / "config.ini"
        self.parts = ["seed"] * (place < len(fleet.net.seeds)) + ["daemon", "agent", "worker"]
        self.services, self.commands = {}, set()
        self.power = threading.RLock()  # a fault holds it while it stops or starts processes
        self.storage = threading.Lock()  # or while it owns the disk's content
        self.spawning, self.is_on = threading.Lock(), False
        self.forgotten = []  # periods whose unsynced writes it may have lost
        self.restored = []  # periods whose synced writes it has lost too
        self.leaps = []  # when its clock advanced by over `max_age`, and whether a daemon saw it
        self.full_since, self.had_wrong_clock, self.lacked_room = None, False, False
        self.make_folders()

    def __repr__(self):
        return self.directory.name

    # --- installation

    def make_folders(self):
        folders = {"disk/etc": (0, 0o755), "disk/srv": (0, 0o755), "disk/state": (DAEMON, 0o700),
                   "disk/app": (DAEMON, 0o755), "disk/www": (DAEMON, 0o755),
                   "disk/reports": (DAEMON, 0o755), "sources": (USER, 0o755),
                   "disk/marks": (USER, 0o700), "run": (DAEMON, 0o2755),
                   "logs": (DAEMON, 0o750), "seen": (DAEMON, 0o777)}
        for name, (owner, mode) in folders.items():
            (self.directory / name).mkdir()
            os.chown(self.directory / name, owner, owner)
            (self.directory / name).chmod(mode)
        for name, secret in ("key", KEY), ("token", TOKEN):
            self.install_secret(self.etc / name, secret)
        self.clock = ShiftedClock(self.directory, self.fleet.clock_shim)
        for name in "worker", "hook":
            (self.seen / name).touch()
            (self.seen / name).chmod(0o666)

    def install_secret(self, path, secret):
        path.touch(0o600)
        path.write_text(f"{secret}\n")
        shutil.chown(path, DAEMON, DAEMON)

    def configure(self, settings):
        settings = {"peer.name": self.name, "peer.listen": "0.0.0.0:4000",
                    "control.directory": self.directory / "run", "control.queries": "group",
                    "security.key_file": self.etc / "key", "hooks.resume": "yes", **settings}
        entries = ["[{}]\n{} = {}\n".format(*key.split("."), value)
                   for key, value in settings.items()]
        self.config.write_text(self.fleet.net.config.read_text() + "".join(entries))

    def script(self, name):
        """Returns the command that runs one of the fleet's scripts for this machine."""
        return f"/bin/sh -e {self.fleet.scripts / name} {self.directory}"

    # --- services

    def argv(self, program, *words):
        return [str(self.fleet.programs / program), "-c", str(self.config), *map(str, words)]

    def service_argv(self, part):
        disk, logs = self.disk.path, ["--log-dir", self.directory / "logs"]
        return {
            "seed": AS_DAEMON + self.argv(
                "seed", *logs, f"--set=seed.state_dir={disk}/state/seed", self.name),
            "daemon": AS_DAEMON + self.argv(
                "peer", *logs, f"--set=peer.state_dir={disk}/state/peer", "--set=http.survey=5s",
                f"--set=http.listen=127.0.0.1:{HTTP_PORT}",
                f"--set=http.token_file={self.etc}/token"),
            "agent": ["unshare", "-m", "sh", "-ec", 'mount --bind "$0" "$1"; shift; exec "$@"',
                      f"{disk}/srv", str(self.fleet.srv),
                      *self.argv("deploy", "agent", "--state", f"{disk}/agent")],
            "worker": AS_USER + self.argv(
                "peer", "receive", "--topic=job", "--json", "--since-last",
                f"--set=peer.state_dir={disk}/marks", "--exec", self.script("worker")),
        }[part]

    def enter(self):
        return self.fleet.hosts.prefix(self.namespace)

    def start(self, parts):
        for part in parts:
            with self.fleet.starting:
                self.services[part] = self.fleet.net.start(
                    self.enter() + self.service_argv(part), f"{self}-{part}", expect=None,
                    env=self.clock.env)
            if part in ("seed", "daemon"):
                wait_until(self.services[part].can_stop, 60, f"the {part} of {self} starts")

    def stop(self, parts):
        for part in reversed(parts):
            process = self.services.pop(part)
            status = process.ends(seconds=120)
            # A client may have just given up, or not yet handle the signal.
            is_excused = part in ("agent", "worker") and (status > 0 or status == -signal.SIGTERM)
            assert status == 0 or is_excused, f"{process.name}: status {status}"
            if self.full_since is not None:
                self.note_crash([part])

    def kill(self, parts):
        """Ends their children too, as systemd does."""
        processes = [self.services.pop(part) for part in parts]
        signal_all([pid for process in processes if process.running()
                    for pid in freeze_family(process.pid)], signal.SIGKILL)
        for process in processes:
            process.kill()
        self.note_crash(parts)

    def note_crash(self, parts, unsynced_seconds=2):
        """Marks the place in each consumer's record after which it may repeat messages."""
        now = time.monotonic()
        if "daemon" in parts:
            self.forgotten.append(((self.full_since or now) - unsynced_seconds, now))
        self.allow_repeats(parts)

    def allow_repeats(self, parts):
        for part, consumer in ("worker", "worker"), ("daemon", "hook"):
            if part in parts:
                with open(self.seen / consumer, "a") as record:
                    record.write('{"event":"interrupted"}\n')

    def supervise(self, is_calm):
        """Restarts the clients that have given up. A daemon or seed must never end by itself.
        In the calm, only a worker whose command has failed may end."""
        if not self.power.acquire(blocking=False):
            return
        try:
            for part, process in list(self.services.items()):
                if (status := process.popen.poll()) is not None:
                    text = f"{process.name} ended with {status}: {process.err()[-300:]!r}"
                    assert part in ("agent", "worker") and status > 0, text
                    assert not is_calm or "ended with status 75" in process.err(), text
                    self.fleet.tell(text)
                    if self.full_since is not None:
                        self.note_crash([part])
                    self.start([part])
        finally:
            self.power.release()

    # --- the whole machine

    def boot(self):
        self.start(self.parts)
        self.is_on = True

    def wait_ready(self):
        wait_until(lambda: listens(self.directory / "run/local-4000.sock"), 60, f"{self} is ready")

    @contextlib.contextmanager
    def frozen(self, then=signal.SIGCONT):
        with self.spawning:
            self.is_on = False
            popens = [*self.commands, *(service.popen for service in self.services.values())]
        pids = [pid for popen in popens if popen.poll() is None for pid in freeze_family(popen.pid)]
        try:
            yield
        finally:
            signal_all(pids, then)
            self.is_on = then == signal.SIGCONT

    @contextlib.contextmanager
    def switched_off(self, before=lambda: None):
        """No other machine sees its connections close. `before` runs when nothing writes."""
        silence = "table ip off { chain out { type filter hook output priority 0; " \
                  "oifname wire drop; }; }\n"
        run([*self.enter(), "nft", "-f", "-"], silence)
        with self.frozen(then=signal.SIGKILL):
            before()
        self.kill(list(self.services))
        run([*self.enter(), "ss", "--kill", "--tcp"])  # or the kernel would send their data later
        yield
        run([*self.enter(), "nft", "delete", "table", "ip", "off"])
        self.boot()

    def set_clock(self, offset):
        before = self.clock.date
        self.clock.set(date=offset)
        if offset - before > MAX_AGE:
            daemon = self.services.get("daemon")
            is_running = daemon is not None and "T" not in procfs.states(daemon.pid)
            self.leaps.append((time.monotonic(), is_running))

    def has_forgotten(self, call):
        return overlaps(self.forgotten + self.restored, call)

    def has_aged(self, call):
        """A start drops messages by `max_age` if the journal has not recorded the clock's step."""
        losses = self.forgotten + self.restored
        return any(not was_seen or any(start <= step <= end for start, end in losses)
                   for step, was_seen in self.leaps if call.began <= step)

    def has_undone(self, call):
        return overlaps(self.restored, call)

    # --- commands

    def call(self, argv, data=b"", env=None):
        began, pipe = time.monotonic(), subprocess.PIPE
        with self.spawning:
            if not self.is_on:
                return Call(self, began, began, NO_ANSWER, "", "the machine is off")
            popen = subprocess.Popen(self.enter() + argv, stdin=pipe, stdout=pipe, stderr=pipe,
                                     cwd=self.directory, env=environment(env))
            self.commands.add(popen)
        try:
            out, err = (text.decode(errors="replace")
                        for text in popen.communicate(data, COMMAND_SECONDS))
        finally:
            popen.kill()
            with self.spawning:
                self.commands.remove(popen)
        status = NO_ANSWER if popen.returncode == -signal.SIGKILL else popen.returncode
        assert status >= NO_ANSWER and not REPORT.search(err), f"{argv}: status {status}\n{err}"
        return Call(self, began, time.monotonic(), status, out, err.strip())

    def peer(self, *words, data=b"", user=AS_USER):
        return self.call([*user, *self.argv("peer", *words)], data, self.clock.env)

    def deploy(self, *words):
        """Signs with a correct clock, as the manual requires."""
        return self.call(self.argv("deploy", *words))

    def http(self, method, path, data=None):
        """Status 200 becomes the exit status 0, and any other 69."""
        began = time.monotonic()
        connection = http.client.HTTPConnection("127.0.0.1", HTTP_PORT, timeout=COMMAND_SECONDS)
        try:
            with self.fleet.hosts.inside(self.namespace):
                connection.connect()
            connection.request(method, path, data, {"Authorization": f"Bearer {TOKEN}"})
            answer = connection.getresponse()
            text = answer.read().decode()
        except (ConnectionError, http.client.HTTPException) as error:
            return Call(self, began, time.monotonic(), NO_ANSWER, "", repr(error))
        finally:
            connection.close()
        if answer.status != 200:
            return Call(self, began, time.monotonic(), 69, "", text.strip())
        return Call(self, began, time.monotonic(), 0, text, "")

    def status(self):
        return ask_status(self.directory / "run/peer-4000.sock")

    def lines(self, name):
        """Returns the whole lines of a file below its directory; none if it is missing."""
        with contextlib.suppress(FileNotFoundError):
            return (self.directory / name).read_text().split("\n")[:-1]
        return []


def overlaps(periods, call):
    return any(start <= call.ended and call.began <= end for start, end in periods)
