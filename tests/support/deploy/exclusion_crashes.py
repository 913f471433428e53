"""One exclusion, repeated from the same start with a fault at a chosen call of one process."""

import collections
import contextlib
import os
import shutil
import signal
from pathlib import Path

from deploy_operator import finish, signal_family
from exclusion import ExclusionSite
from fixtures import preloaded
from net import wait_until
from procfs import family, has_ended

# The machine and the process that have the fault. In "enrollment", the agent creates its key.
STORIES = {"command": ("alpha", "command"), "seed": ("alpha", "keeper"),
           "shop": ("shop", "keeper"), "refresh": ("shop", "command"),
           "enrollment": ("shop", "keeper")}
# The values of CRASH_FAULT. A frozen process keeps its lock, so nobody tidies up for it.
FAULTS = {"none": "none", "kill": "kill", "power": "stop", "error": "error"}
RENAME = "retire"  # its name in the trace


def cut_power(processes):
    """Kills the processes and their descendants, without letting one react to another's end."""
    processes = [process for process in processes if process and process.running()]
    for process in processes:
        signal_family(process.pid, signal.SIGSTOP)
    pids = [pid for process in processes for pid in family(process.pid)]
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    for process in processes:
        process.kill()
    wait_until(lambda: all(map(has_ended, pids)))


def unsynced(calls):
    """Returns the files and the renames that a power loss may undo, under POSIX's rules. Asserts
    that no rename and no report relies on one of them."""
    synced, written, renames, inherited = set(), set(), [], []
    for number, (call, path, other) in enumerate(calls, 1):
        if call in ("create", "write", "chown", "chmod", "unlink"):
            synced.discard(path)
            written.add(path)
        if call == "fsync":
            synced.add(path)
            renames = [pair for pair in renames if pair[1].parent != path]
        if call == RENAME:
            assert path in synced or path.name == "notice.next", f"{path} is not synced: {number}"
        if call == "fault":  # the next process may repeat the work before it syncs
            inherited = renames[:]
        if call in (RENAME, "report"):
            needed = [pair for pair in renames if call == "report" or pair not in inherited]
            assert not needed, f"{needed} is not synced before call {number}, {call}"
        if call == RENAME:
            renames.append((path, other))
    return written - synced, renames


class ExclusionRehearsal:
    """alpha has the seed, shop stays, and lost is off. The key files are links into other
    folders, so that syncing the other files does not save them."""

    def __init__(self, net, story, disk=None):
        """disk: a real_disk.Disk for the machine with the fault. Otherwise a power loss is
        derived from the trace."""
        site = self.site = ExclusionSite(net, "alpha", "lost", "shop", start=False)
        self.alpha, lost, self.shop = site.hosts
        name, self.process = STORIES[story]
        self.story, self.disk, self.victim = story, disk, getattr(self, name)
        self.trace, self.shim = site.work / "trace", preloaded("crash_shim", site.work)
        self.counts, self.commands = collections.Counter(), []
        if disk:
            self.victim.move_to(disk.path)
        for host in self.alpha, self.shop:
            (host.directory / "secret").mkdir(0o700)
            host.key_path().rename(host.directory / "secret" / "key")
            host.key_path().symlink_to("secret/key")
            host.write("join", host.join_file())
        site.boot()
        for host in lost, self.shop, self.alpha:
            host.halt()
        if story == "enrollment":
            for path in self.shop.directory.glob("machine-key*"):
                path.unlink()
        for host in self.alpha, self.shop:
            shutil.copytree(host.directory, site.work / host.name, symlinks=True,
                            ignore=shutil.ignore_patterns("run", "logs"))
        self.calls = self.play("none", 0)

    def reset(self):
        self.trace.unlink(missing_ok=True)
        for host in self.alpha, self.shop:
            shutil.rmtree(host.directory.resolve())
            shutil.copytree(self.site.work / host.name, host.directory.resolve(), symlinks=True)
        if self.disk:
            self.disk.sync()

    def env(self, fault="none", at=0):
        return self.shim | {"CRASH_TRACE": str(self.trace), "CRASH_KEYS": self.process,
                            "CRASH_FAULT": FAULTS[fault], "CRASH_AT": str(at)}

    def traced(self):
        lines = [line.split("\t") for line in self.trace.read_text().split("\n")[:-1]]
        return [(call, *(Path(path).resolve() if path else None for path in paths))
                for call, *paths in lines]

    def boot(self, host, env=None):
        if host.seed_name:
            host.start_seed()
        host.up()
        self.start_agent(host, env)

    def start_agent(self, host, env=None):
        watched = host is self.victim and self.process == "keeper"
        host.start_agent(env=(env or self.env()) if watched else {}, expect=None)

    def run(self, host, *words, env=None):
        self.commands.append((host, host.net.start(host.argv(*words), "command", env=env,
                                                   expect=None)))
        return self.commands[-1][1]

    def exclude(self, env=None):
        return self.run(self.alpha, "exclude", "lost", *self.site.order_options(), env=env)

    def switch_off(self, *hosts):
        cut_power([process for host in hosts for process in (host.agent, host.process, host.seed)] +
                  [process for host, process in self.commands if host in hosts])

    def begin(self, env):
        """Starts the story. Returns the command that ends it, if there is one."""
        self.boot(self.alpha, env)
        if self.story == "refresh":
            self.site.wait_applied(self.alpha)
            assert finish(self.exclude()).summary == "1 applied excluded absent"
            self.trace.touch()
            return self.run(self.shop, "refresh", env=env)
        if self.story == "enrollment":
            self.trace.touch()
            self.boot(self.shop, env)
            return None
        self.boot(self.shop, env)
        self.site.wait_applied(self.alpha, self.shop)
        self.trace.touch()
        return self.exclude(env if self.story == "command" else None)

    def await_fault(self, command):
        """Returns whether the fault has struck before the story ended."""
        def traced(call):
            return call in [row[0] for row in self.traced()]
        wait_until(lambda: traced("fault") or (not command.running() if command else
                                               traced("report")), 60, "the fault, or the end")
        return traced("fault")

    def lose_power(self):
        host = self.victim
        if host is self.alpha and host.file("notice"):  # the worst case: it has spread
            wait_until(lambda: self.shop.key() != self.site.first_key, 30, "shop takes the key")
        self.switch_off(host)
        files, renames = unsynced(self.traced())
        self.trace.write_text("")
        if self.disk:
            self.disk.lose_power()
            self.disk.power_on()
            return
        for source, path in reversed(renames):
            path.rename(source)
            earlier = self.site.work / host.name / path.relative_to(host.directory.resolve())
            if earlier.exists():
                shutil.copy(earlier, path)
        for path in files:
            if path.is_relative_to(host.directory.resolve()) and path.exists():
                path.write_text("")

    def recover(self, fault, command):
        """Restarts what has ended, as a service manager would."""
        if fault == "power":
            self.lose_power()
        elif self.process == "command":
            command.wait(60)
        elif fault == "kill":
            self.victim.agent.wait(60)
            self.start_agent(self.victim)
        if self.story == "refresh" and command.popen.returncode == 0:
            assert self.shop.key() == self.alpha.key()
        if fault == "power" or self.story == "refresh":
            self.boot(self.victim)

    def settle(self, command):
        """Checks that the exclusion completes unaided, or has left no trace and can be repeated.
        It runs no command before that is decided, because each one repairs the files."""
        site, staying = self.site, (self.alpha, self.shop)
        if command and self.story != "refresh" and command.wait(60) == 0:
            self.counts["status 0"] += 1
            assert self.shop.key() == self.alpha.key() != site.first_key
        if self.alpha.file("notice.next") is None and self.alpha.file("notice") is None:
            self.counts["repeated"] += 1
            assert {host.key() for host in staying} == {site.first_key}
            site.wait_applied(*staying)
            finish(self.exclude()).expect("0 applied excluded applied")
        site.wait_key(*staying)
        wait_until(lambda: self.shop.file("notice") == self.alpha.file("notice"), 30)
        site.wait_applied(*staying).expect("0 applied excluded applied")

    def play(self, fault, at):
        """Plays the story with a fault at that call. Returns the calls that change files."""
        print("--", self.story, fault, at)
        self.reset()
        command = self.begin(self.env(fault, at))
        self.counts[fault if self.await_fault(command) else "no fault"] += 1
        calls = self.traced()
        self.recover(fault, command)
        self.settle(command)
        self.switch_off(self.alpha, self.shop)
        if fault != "error":  # a join file that cannot be written is only reported
            assert all(host.file("join") == host.join_file() for host in (self.alpha, self.shop))
            unsynced(self.traced() + [("report", None, None)] * (fault == "none"))
        return [call for call in calls if call[0] != "report"]

    def renamed(self):
        """Returns the numbers of the renames in an undisturbed run, by their new names."""
        return {other.name: number for number, (call, _, other) in enumerate(self.calls, 1)
                if call == RENAME}
