"""Machines with deploy agents, on loopback.

Targets lie below `fleet.root`. With several machines, each agent sees its own folder there, in a
mount namespace; such a test needs the marker `hosts`.
"""

import contextlib
import json
import subprocess

from journal_host import JournalHost
from late import stretch
from machine_helpers import gather, machine, rows, switch_off
from net import BIN, SLOW, wait_until

DEPLOY = str(BIN / "deploy")
# Seconds for timers that must expire, but only after the rest has had its time on a busy machine.
SHORT_WAIT = max(5, 3 * SLOW) * stretch()
SHORT_TIMEOUT = 5  # of a target, whose steps no sanitizer slows


class Outcome:
    """What a command with --json has printed."""

    def __init__(self, done):
        self.status, self.rows, self.stderr = done.returncode, rows(done), done.stderr.decode()
        self.summary = " ".join([str(self.status), *(row["result"] for row in self.rows)])

    def __getitem__(self, name):
        return next(row for row in self.rows if row["name"] == name)

    def expect(self, summary):
        """Asserts the exit status and the results, such as "1 failed skipped"."""
        assert self.summary == summary, (self.rows, self.stderr)
        return self


class DeployHost(JournalHost):
    deploy_program = DEPLOY

    def prepare(self, fleet, shared):
        self.name, self.files, self.enter = self.directory.name, fleet.root, []
        if shared:
            self.files = self.directory / "files"
            self.files.mkdir(0o755)
            self.enter = ["unshare", "-m", "sh", "-ec", 'mount --bind "$0" "$1"; shift; exec "$@"',
                          str(self.files), str(fleet.root)]
        self.directory.chmod(0o755)
        (self.directory / "config.ini").chmod(0o644)
        done = self.deploy("setup", f"{fleet.key}.pub")
        assert done.returncode == 0, done.stderr
        return self

    def install(self, released=None):
        self.deploy_program = str(released / "bin/deploy") if released else DEPLOY
        return super().install(released)

    def argv(self, *words):
        return ["env", "-C", self.name, self.deploy_program, "-c", "config.ini", *map(str, words)]

    def deploy(self, *words, **how):
        return self.net.run(*self.argv(*words), **how)

    def start_agent(self, *options, wait=True, **how):
        argv = [*self.enter, *self.argv("agent", "--state", "agent", *options)]
        self.agent = self.net.start(argv, "agent", **how)
        if wait:
            wait_until(lambda: "is ready" in self.agent.err(), 30, "the agent starts")
            self.wait_agent(self)

    def stop_agent(self):
        self.agent.popen.terminate()
        assert self.agent.wait(30) == 0

    def wait_agent(self, other):
        """Waits until this machine knows that the other has an agent."""
        since = str(other.ask("--to", str(other.port), "self")[0]["since_ms"])
        wait_until(lambda: self.stored("agent").get(other.name) == since, 30, "the agent is known")

    def stored(self, kind):
        """Returns the values of "release", "content", "result" or "agent", without the prefix."""
        prefix = "file~" * (kind == "content") + f"seedpeer.deploy.{kind}."
        return {row["key"][len(prefix):]: row["data"] for row in self.ask("values", prefix + ">")}

    def read(self, name):
        path = self.files / name
        return path.read_text() if path.exists() else None

    def record(self, target):
        text = (self.directory / "agent" / f"{target}.state").read_text()
        return json.loads(text.partition("\n")[2])


class DeployFleet:
    def __init__(self, net, *names, settings=None):
        """settings: for each name, keywords such as peer__tags. Commands run on the first."""
        self.net, self.root, self.work = net, net.directory / "root", net.directory / "work"
        self.root.mkdir(0o755)
        self.work.mkdir()
        self.key = self.new_key("ann")
        self.seed, = net.start_seeds(1)
        net.fakes.append(self)
        self.hosts = gather(net, *(
            machine(net, name, DeployHost, **(settings or {}).get(name, {}))
            .prepare(self, len(names) > 1) for name in names))
        self.first = self.hosts[0]
        for host in self.hosts:
            host.start_agent()
            self.first.wait_agent(host)
        for host in self.hosts[1:]:
            wait_until(lambda: len(host.stored("agent")) == len(names), what="it knows all agents")

    def stop(self):
        """Lets the agents end before net.close() stops the daemons, which they would wait for."""
        for process in self.net.processes:
            if process.name.endswith("-agent") and process.running() and process.can_stop():
                process.popen.terminate()
                with contextlib.suppress(AssertionError):  # net.close() reports it
                    process.wait()

    def new_key(self, name):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", name,
                        "-f", self.work / name], check=True)
        return self.work / name

    def target(self, name, **keys):
        """Writes NAME.target. Its path is root/NAME by default."""
        path = self.work / f"{name}.target"
        keys = {"path": self.root / name, **keys}
        path.write_text("".join(f"{key} = {value}\n" for key, value in keys.items()))
        return path

    def source(self, text):
        path = self.work / "source"
        path.write_text(text)
        path.chmod(0o644)
        return path

    def push(self, *words, key=None, **how):
        return Outcome(self.first.deploy("push", "--json", "--sign", key or self.key,
                                         "--wait", 60 * SLOW, *words, **how))

    def run(self, command, *words, key=None, **how):
        return Outcome(self.first.deploy("run", command, "--json", "--sign", key or self.key,
                                         "--wait", 60 * SLOW, *(words or ["--all"]), **how))

    def status(self, *words):
        return Outcome(self.first.deploy("status", "--json", *words))

    def wait_status(self, summary, *words):
        def matching():
            outcome = self.status(*words)
            return outcome.summary == summary and outcome
        return wait_until(matching, 30, f"status is '{summary}'")

    def read(self, name):
        return [host.read(name) for host in self.hosts]

    def switch(self, host, released=None):
        """Restarts a machine with the programs of that release, or of this version."""
        self.power_off(host)
        self.power_on(host.install(released))
        for other in self.hosts:
            other.wait_agent(host)
            host.wait_agent(other)

    def power_off(self, host):
        host.stop_agent()
        switch_off(self.net, host)

    def power_on(self, host):
        gather(self.net, host, machines=len(self.hosts))
        host.start_agent()
        self.first.wait_agent(host)
