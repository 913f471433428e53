"""The rows of `--only deploy`: 20 machines get a small file, and run `true`, beside Ansible.

Each machine is a network namespace. Both systems only replace the file. Ansible has pipelining,
20 forks and open ssh connections, and gathers no facts. The first round of each is not timed.
`run --all` also runs on the operator's machine, so on one more than Ansible.
"""

import contextlib
import re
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
    RAN = r"(?m)^(host\d+) +ok$"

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
        for i in range(self.hosts.n):
            self.spawn(["unshare", "-m", "sh", "-ec", f'mount --bind files{i} files0; exec "$@"',
                        "sh", *self.command(i, "agent", f"--state=agent{i}", program="deploy")])
        agents = self.command(0, "values", "seedpeer.deploy.agent.*")
        self.wait(lambda: self.output(agents).count("\n") == self.hosts.n, "the agents")

    def push(self):
        return self.command(0, "push", "app.target", "source", "--sign=signer", "--all",
                            program="deploy")

    def run(self, script):
        return self.command(0, "run", script, "--sign=signer", "--all", program="deploy")


class Ansible(Rsync):
    RAN = r"(?m)^(\S+) \| CHANGED \| rc=0"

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

    def ansible(self, *words):
        return [*self.hosts.prefix(0), "env", "LC_ALL=C.UTF-8", "ANSIBLE_CONFIG=ansible.cfg",
                "ansible", "all", *words]

    def push(self):
        return self.ansible("-m", "copy", "-a", "src=source dest={{place}}/app")

    def run(self, script):
        return self.ansible("-a", script)


def timed(cluster, argv):
    """Returns the ended command, and its figures."""
    start, cpu = time.monotonic(), machine.busy_seconds()
    done = subprocess.run(argv, cwd=cluster.directory, capture_output=True, text=True,
                          stdin=subprocess.DEVNULL, timeout=LIMIT_SECONDS)
    return done, {"seconds": time.monotonic() - start, "cpu": machine.busy_seconds() - cpu}


def push_once(cluster, text):
    (cluster.directory / "source").write_text(text)
    done, figures = timed(cluster, cluster.push())
    copies = [path.read_text() for path in cluster.directory.glob("files*/app")]
    if done.returncode != 0 or copies != [text] * (cluster.hosts.n - 1):
        raise Failed(f"the file is not everywhere: {done.stdout[-500:]}{done.stderr[-500:]}")
    return figures


def run_once(cluster):
    done, figures = timed(cluster, cluster.run("true"))
    if done.returncode != 0 or len(set(re.findall(cluster.RAN, done.stdout))) < cluster.hosts.n - 1:
        raise Failed(f"`true` did not run everywhere: {done.stdout[-500:]}{done.stderr[-500:]}")
    return {f"run_{name}": value for name, value in figures.items()}


def measure(system, given):
    # The agents refuse a checkout that another user owns; /var/tmp is on a disk too.
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory, \
            namespaces.Hosts(3 if given.quick else 21) as hosts, \
            contextlib.closing(system(Path(directory), hosts)) as cluster:
        for i in range(hosts.n):
            Path(directory, f"files{i}").mkdir(0o755)
        cluster.start()
        return [{**push_once(cluster, f"version {i}\n" * 100), **run_once(cluster)}
                for i in range(given.rounds + 1)][1:]


def deploy(given):
    """Returns the rows, and their figures."""
    obstacle = namespaces.why_not()
    systems = {"ours": partial(Deploy, programs=given.bin)}
    if all(map(shutil.which, ("ansible", "sshd"))) and Path("/").owner() == "root":
        systems["ansible"] = Ansible
    results = {} if obstacle else {name: measure(one, given) for name, one in systems.items()}

    def row(title, figure, must, aim):
        ours, theirs = ([one[figure] for one in results.get(name, [])]
                        for name in ("ours", "ansible"))
        return Row("deploy", f"deploy: {title} / Ansible{'' if theirs else ' (not run)'}", "s",
                   None, bar=Bar("ratio", "<=", must, aim) if theirs else None, values=ours,
                   references=theirs, note=obstacle or "")

    return [row("time", "seconds", 0.33, 0.1), row("CPU", "cpu", 0.33, 0.1),
            row("run true, time", "run_seconds", 0.2, 0.05)], results
