"""The rows of `--only files`: one file goes from one host to all others, beside rsync over ssh.

Each host is a network namespace. Both systems encrypt, and sync their copies to the disk of --out.
The CPU time is that of the whole machine, so it includes the kernel's work on the packets.
"""

import contextlib
import filecmp
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from functools import partial
from pathlib import Path

import machine
from clusters import Cluster, Daemons
from network import Failed
from rows import Bar, Row

sys.path.extend(map(str, Path(__file__).resolve().parents[1].glob("support/*")))
import hosts as namespaces  # noqa: E402

PORT, UPLINK_MBIT, LIMIT_SECONDS = 4000, 50, 900


class Upload(Daemons):
    def __init__(self, directory, hosts, programs):
        super().__init__(directory, PORT, programs.resolve(), log_level="info", daemons=hosts.n,
                         named=True)
        self.hosts, self.seeds = hosts, {"s0": f"{hosts.address(0)}:{PORT - 1}"}

    def address(self, i):
        return self.hosts.address(i)

    def command(self, i, *options, program="peer"):
        host = list(self.seeds).index(options[-1]) if program == "seed" else i
        return [*self.hosts.prefix(host), *super().command(i, *options, program=program)]

    def start(self):
        super().start()
        self.wait(lambda: self.status(0).get("machines") == self.hosts.n, "the machines")

    def senders(self, source):
        return [self.command(0, "upload", source, "copy", "--confirm", "--all")]

    def copy(self, i):
        if self.status(i)["files_missing"]:
            raise Failed(f"host {i} confirmed a file that it lacks")
        subprocess.run(self.command(i, "download", "copy", "copy"), cwd=self.directory, check=True)
        return self.directory / "copy"


def configure_ssh(directory: Path, client_lines: str = "") -> None:
    """Writes the configurations `client` and `server`, which trust only a new key."""
    key = directory / "ssh-key"
    subprocess.run(["ssh-keygen", "-qt", "ed25519", "-N", "", "-f", key], check=True)
    (directory / "known").write_text("* " + Path(f"{key}.pub").read_text())
    (directory / "client").write_text(
        "BatchMode yes\nIdentitiesOnly yes\nIdentityFile ssh-key\nUserKnownHostsFile known\n"
        + client_lines)
    (directory / "server").write_text(
        f'HostKey "{key}"\nAuthorizedKeysFile "{key}.pub"\nAuthenticationMethods publickey\n'
        f'StrictModes no\nPidFile none\nSubsystem sftp internal-sftp\nSetEnv "HOME={directory}"\n')


def sshd_command() -> list:
    """Returns the command of an sshd that reads `server`, and has a /run of its own."""
    script = 'mount -t tmpfs none /run && mkdir /run/sshd && exec "$0" -De -f server'
    return ["unshare", "-m", "sh", "-c", script, shutil.which("sshd")]


class Rsync(Cluster):
    """An sshd on each host, which accepts only the key of this run."""

    def __init__(self, directory, hosts):
        super().__init__(directory, PORT)
        self.hosts, self.receivers = hosts, range(1, hosts.n)

    def listens(self, i):
        with socket.socket() as probe:
            return probe.connect_ex((self.hosts.address(i), 22)) == 0

    def start(self):
        configure_ssh(self.directory)
        for i in self.receivers:
            self.spawn([*self.hosts.prefix(i), *sshd_command()])
            self.wait(partial(self.listens, i), "sshd")

    def senders(self, source):
        return [[*self.hosts.prefix(0), "rsync", "--fsync", "-e", "ssh -F client", source,
                 f"{self.hosts.address(i)}:{self.copy(i)}"]
                for i in self.receivers]

    def copy(self, i):
        return self.directory / f"copy{i}"


def measure(system, source, receivers, mbit):
    """Distributes the file once in a new network, and compares every copy with it."""
    with tempfile.TemporaryDirectory(dir=source.parent) as directory, \
            namespaces.Hosts(receivers + 1) as hosts, \
            contextlib.closing(system(Path(directory), hosts)) as cluster:
        def counters():
            return {"seconds": time.monotonic(), "cpu": machine.busy_seconds(),
                    "copies": hosts.line_bytes(0) / source.stat().st_size}

        for i in range(hosts.n if mbit else 0):
            namespaces.run([*hosts.prefix(i), "tc", "qdisc", "add", "dev", "wire", "root", "tbf",
                            "rate", f"{mbit}mbit", "burst", "128k", "latency", "20ms"])
        cluster.start()
        before = counters()
        for sender in [cluster.spawn(argv) for argv in cluster.senders(source)]:
            if sender.wait(LIMIT_SECONDS) != 0:
                raise Failed(cluster.errors.read_text()[-1000:])
        figures = {name: value - before[name] for name, value in counters().items()}
        for i in range(1, hosts.n):
            filecmp.clear_cache()
            if not filecmp.cmp(source, cluster.copy(i), shallow=False):
                raise Failed(f"the copy of host {i} differs")
        return figures


def has_rsync():
    # In a user namespace, sshd cannot switch to its unprivileged user.
    return all(map(shutil.which, ("rsync", "sshd"))) and Path("/").owner() == "root"


def measure_all(given):
    """Returns {"SYSTEM MBIT": rounds}. Limited uplinks take long and vary little: one round."""
    systems = {"ours": partial(Upload, programs=given.bin)}
    if has_rsync():
        systems["rsync"] = Rsync
    receivers, megabytes = (2, 1) if given.quick else (8, 128)
    results = {}
    given.out.mkdir(parents=True, exist_ok=True)
    with tempfile.NamedTemporaryFile(dir=given.out.resolve()) as file:
        file.write(os.urandom(megabytes * 10**6))
        file.flush()
        for mbit in [UPLINK_MBIT] + [0] * given.rounds:
            for name, system in systems.items():
                results.setdefault(f"{name} {mbit}", []).append(
                    measure(system, Path(file.name), receivers, mbit))
    return results


def files(given):
    """Returns the rows, and their figures."""
    obstacle = namespaces.why_not()
    results = {} if obstacle else measure_all(given)

    def row(mbit, title, unit, figure, bar):
        ours, rsync = ([one[figure] for one in results.get(f"{name} {mbit}", [])]
                       for name in ("ours", "rsync"))
        uplinks = f"{mbit} Mbit/s" if mbit else "no limit"
        return Row("files", f"files, {uplinks}: {title} / rsync{'' if rsync else ' (not run)'}",
                   unit, None, bar=bar if rsync else None, values=ours, references=rsync,
                   note=obstacle or "")

    return [row(UPLINK_MBIT, "time", "s", "seconds", Bar("ratio", "<=", 0.28, 0.15)),
            row(UPLINK_MBIT, "the writer's line", "copies", "copies", Bar("value", "<=", 2, 1.3)),
            row(0, "time", "s", "seconds", Bar("ratio", "<=", 1, 0.5)),
            row(0, "CPU", "s", "cpu", Bar("ratio", "<=", 1, 0.6))], results
