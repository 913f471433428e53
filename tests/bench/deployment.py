"""The rows of `--only deploy`: a small file goes to 20 machines, beside Ansible.

Each machine is a network namespace. Both systems only replace the file. Ansible has pipelining,
20 forks and open ssh connections, and gathers no facts. The first push of each is not timed.
"""

import contextlib
import shutil
import subprocess
import tempfile
import time
from functools import partial
from pathlib import Path

import machine
from distribution import LIMIT_SECONDS, Rsync, Upload, namespaces
from network import Failed
from rows import Bar, Row


class Deploy(Upload):
    def configure(self, i):
        super().configure(i)
        path = self.directory / f"host{i}.ini"
        path.write_text(f"{path.read_text()}[peer]\nname = host{i}\n"
                        + "tags = role=web\n" * (i != 0))
        path.chmod(0o644)

    def output(self, argv):
        return subprocess.check_output(argv, cwd=self.directory, text=True)

    def start(self):
        super().start()
        self.output(["ssh-keygen", "-qt", "ed25519", "-N", "", "-f", "signer"])
        self.output(self.command(1, "setup", "signer.pub", program="deploy"))
        (self.directory / "app.target").write_text(
            f"path = {self.directory}/files0/app\ntags = role=web\n")
        for i in range(1, self.hosts.n):
            self.spawn(["unshare", "-m", "sh", "-ec", f'mount --bind files{i} files0; exec "$@"',
                        "sh", *self.command(i, "agent", f"--state=agent{i}", program="deploy")])
        agents = self.command(0, "values", "seedpeer.deploy.agent.*")
        self.wait(lambda: self.output(agents).count("\n") == self.hosts.n - 1, "the agents")

    def push(self):
        return self.command(0, "push", "app.target", "source", "--sign=signer", "--all",
                            program="deploy")


class Ansible(Rsync):
    def start(self):
        super().start()
        (self.directory / "inventory").write_text("".join(
            f"{self.hosts.address(i)} place={self.directory}/files{i}\n" for i in self.receivers))
        (self.directory / "ansible.cfg").write_text(
            "[defaults]\ninventory = inventory\nforks = 20\ninterpreter_python = /usr/bin/python3\n"
            f"home = {self.directory}/home\nremote_tmp = {self.directory}/remote\n"
            "[ssh_connection]\npipelining = yes\nssh_args = -F client -o ControlPath=master-%h\n")
        for address in map(self.hosts.address, self.receivers):
            self.spawn([*self.hosts.prefix(0), "ssh", "-NMF", "client", "-S", "master-%h", address])
            self.wait((self.directory / f"master-{address}").exists, "ssh")

    def push(self):
        return [*self.hosts.prefix(0), "env", "LC_ALL=C.UTF-8", "ANSIBLE_CONFIG=ansible.cfg",
                "ansible", "all", "-m", "copy", "-a", "src=source dest={{place}}/app"]


def push_once(cluster, text):
    (cluster.directory / "source").write_text(text)
    start, cpu = time.monotonic(), machine.busy_seconds()
    done = subprocess.run(cluster.push(), cwd=cluster.directory, capture_output=True, text=True,
                          stdin=subprocess.DEVNULL, timeout=LIMIT_SECONDS)
    figures = {"seconds": time.monotonic() - start, "cpu": machine.busy_seconds() - cpu}
    copies = [path.read_text() for path in cluster.directory.glob("files*/app")]
    if done.returncode != 0 or copies != [text] * (cluster.hosts.n - 1):
        raise Failed(f"the file is not everywhere: {done.stdout[-500:]}{done.stderr[-500:]}")
    return figures


def measure(system, given):
    # The agents refuse a checkout that another user owns; /var/tmp is on a disk too.
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory, \
            namespaces.Hosts(3 if given.quick else 21) as hosts, \
            contextlib.closing(system(Path(directory), hosts)) as cluster:
        for i in range(hosts.n):
            Path(directory, f"files{i}").mkdir(0o755)
        cluster.start()
        return [push_once(cluster, f"version {i}\n" * 100) for i in range(given.rounds + 1)][1:]


def deploy(given):
    """Returns the rows, and their figures."""
    obstacle = namespaces.why_not()
    systems = {"ours": partial(Deploy, programs=given.bin)}
    if all(map(shutil.which, ("ansible", "sshd"))) and Path("/").owner() == "root":
        systems["ansible"] = Ansible
    results = {} if obstacle else {name: measure(one, given) for name, one in systems.items()}

    def row(title, figure):
        ours, theirs = ([one[figure] for one in results.get(name, [])]
                        for name in ("ours", "ansible"))
        return Row("deploy", f"deploy: {title} / Ansible{'' if theirs else ' (not run)'}", "s",
                   None, bar=Bar("ratio", "<=", 0.33, 0.1) if theirs else None, values=ours,
                   references=theirs, note=obstacle or "")

    return [row("time", "seconds"), row("CPU", "cpu")], results
