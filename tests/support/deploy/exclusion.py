"""Machines for the tests of `deploy exclude`, on loopback.

Each has its own folder, with the configuration, the key file, the sockets and the state. It runs a
daemon and an agent; the first ones also run a seed. Commands run on the first by default.

    site = ExclusionSite(net, "alpha", "shop", "lost")
    alpha, shop, lost = site.hosts
    site.exclude("lost").expect("0 applied excluded applied")
    site.assert_circle([alpha, shop], outside=[lost])
"""

import base64
import contextlib
import hashlib
import os
import shutil
import signal
import time
from pathlib import Path

from deploy_fleet import DeployFleet, DeployHost, Outcome
from deploy_operator import signal_family
from machine_helpers import machine
from net import PEER, SEED, SLOW, ms, wait_until
from noise import EdgeKey


def new_network_key():
    return base64.b64encode(os.urandom(32)).decode()


def next_second():
    """Waits for the next full second, and returns it as a value of --since."""
    second = int(time.time()) + 1
    wait_until(lambda: time.time() >= second)
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(second))


def assert_refusal(outcome, reason):
    assert outcome.summary == "2" and reason in outcome.stderr, (outcome.rows, outcome.stderr)


class ExclusionHost(DeployHost):
    seed_name = seed = agent = None
    seed_program = SEED
    wrapper = ()  # the command that runs `deploy`

    def file(self, name):
        """Returns the text of a file beside the configuration, or None."""
        try:
            return (self.directory / name).read_text()
        except FileNotFoundError:
            return None

    def write(self, name, text, mode=0o600):
        """Replaces a file beside the configuration atomically."""
        fresh = self.directory / "fresh"
        fresh.write_text(text)
        fresh.chmod(mode)
        fresh.rename(self.directory / name)

    def move_to(self, folder):
        """Puts the machine's files on another disk, before it starts."""
        self.directory.symlink_to(shutil.move(self.directory, folder))

    def key_path(self):
        return Path(self.settings["security.key_file"])

    def key(self):
        return self.key_path().read_text().strip()

    def join_file(self):
        """Returns what `init` would write for the present key."""
        lines = ["seedpeer-join 1", *(f"seed {seed}" for seed in self.net.seeds),
                 f"key {self.key()}", ""]
        text = "\n".join(lines)
        return f"{text}check {hashlib.blake2b(text.encode(), digest_size=16).hexdigest()}\n"

    def public_key(self):
        return (self.file("machine-key.pub") or "- -").split()[1]

    def argv(self, *words):
        return [*self.wrapper, *super().argv(*words)]

    def start_seed(self, *options, wait=True):
        self.seed = self.start([self.seed_program, "--log-dir", "logs", *options, self.seed_name],
                               "seed", env=self.env)
        self.seed.log_path = self.directory / "logs" / "servers" / f"output_{self.seed_name}.log"
        if wait:
            wait_until(lambda: self.net.run(*self.prefix, SEED, "--to", "status").returncode == 0,
                       20, "the seed answers")

    def start_agent(self, *options, wait=False, **how):
        super().start_agent(*options, wait=wait, **{"env": self.env, **how})

    def boot(self):
        """Starts the seed if it has one, the daemon and the agent. It runs no `refresh`."""
        if self.seed_name:
            self.start_seed()
        self.up()
        self.start_agent()

    def halt(self):
        self.stop_agent()
        self.down()
        if self.seed:
            assert self.seed.ends(seconds=20) == 0

    def kill_agent(self):
        if self.agent.running():
            signal_family(self.agent.pid, signal.SIGKILL)
        self.agent.kill()

    def wait_said(self, text):
        wait_until(lambda: text in self.agent.err(), 30, f"the agent of {self.name} says {text!r}")

    def peer(self, *words):
        return self.net.run(*self.prefix, PEER, *map(str, words))

    def put(self, key, value="yes"):
        """Writes a value. A machine without neighbors keeps it for later."""
        def stored():
            self.peer("put", key, value, "--wait", ms(200))
            return self.get(key) == value
        wait_until(stored, 30, f"{self.name} stores {key}")

    def get(self, key):
        return next((row["data"] for row in self.ask("values", key, "--wait", ms(500))), None)


class ExclusionSite(DeployFleet):
    def __init__(self, net, *names, seeds=1, start=True, **settings):
        """settings: for all machines, such as seed__period="1m". Without `start`, nothing runs."""
        self.net, self.root, self.work = net, net.directory / "root", net.directory / "work"
        self.root.mkdir(0o755)
        self.work.mkdir()
        self.key, self.first_key, self.rounds = self.new_key("ann"), new_network_key(), 0
        # Agents ask often, but a machine that is slow to change its key keeps its lease.
        self.settings = {"seed__period": ms(300), "seed__lease_periods": 600,
                         "overlay__repair": "100ms", "overlay__repair_max": ms(1000), **settings}
        net.set_up(seeds)
        net.fakes.append(self)
        self.hosts = []
        for name in names:
            self.add(name)
        self.first = self.hosts[0]
        for host, name in zip(self.hosts, net.names):
            host.seed_name = name
        if start:
            self.boot()

    def add(self, name, edge=False, **settings):
        """Creates a machine with the first network key, or with the key that an edge gets from
        that. It does not start the machine."""
        host = machine(self.net, name, ExclusionHost, **{**self.settings, **settings})
        host.configure(host.key_file(
            "key", EdgeKey(self.first_key, name).line if edge else self.first_key))
        self.hosts.append(host.prepare(self, shared=False))
        return host

    def boot(self):
        for host in self.hosts:
            host.boot()
        self.wait_applied()

    def machines(self, on=None):
        host = on or self.first
        return Outcome(host.deploy("machines", "--json", env=host.env))

    def wait_applied(self, *hosts, on=None):
        """Waits until `machines` has "applied" for the present keys of these, or of all."""
        last = []

        def applied():
            last[:] = [self.machines(on)]
            keys = {row["key"] for row in last[0].rows if row["result"] == "applied"}
            return keys >= {host.public_key() for host in hosts or self.hosts}
        try:
            wait_until(applied, 40)
        except AssertionError:
            raise AssertionError(f"not applied: {last[0].rows} {last[0].stderr}") from None
        return last[0]

    def wait_key(self, *hosts):
        """Waits until these have the key of the first machine, and that is a new one."""
        wait_until(lambda: {host.key() for host in hosts} == {self.first.key()} - {self.first_key},
                   30, "they have the new key")

    def order_options(self, since="now", key=None, wait=30 * SLOW):
        return ["--since", since, "--sign", key or self.key, "--wait", wait, "--json"]

    def order(self, *words, on=None, env=None, **how):
        """Runs `exclude` or `rekey`. The rows of its Outcome are sorted by name."""
        host = on or self.first
        return Outcome(host.deploy(*words, *self.order_options(**how), env=env or host.env))

    def exclude(self, *words, **how):
        return self.order("exclude", *words, **how)

    def rekey(self, *words, **how):
        return self.order("rekey", *words, **how)

    @contextlib.contextmanager
    def unchanged(self):
        """Asserts that the block changes no key file and no notice."""
        def files():
            return [(host.key(), host.file("notice"), host.file("notice.next"))
                    for host in self.hosts]
        before = files()
        yield
        assert files() == before

    def assert_refused(self, reason, *words, **how):
        with self.unchanged():
            assert_refusal(self.order(*words, **how), reason)

    def draft(self, *words, on=None):
        done = (on or self.first).deploy(*words, "--since", "now", "--draft")
        assert done.returncode == 0, done.stderr
        return done.stdout.decode()

    def sign(self, draft, key=None, namespace="seedpeer-notice"):
        """Returns the draft with its signature."""
        done = self.net.run("ssh-keygen", "-Y", "sign", "-n", namespace, "-f", key or self.key,
                            input=draft.encode())
        assert done.returncode == 0, done.stderr
        return draft + done.stdout.decode()

    def submit(self, notice, *words, on=None):
        return Outcome((on or self.first).deploy("exclude", "-", "--json", "--wait", 30 * SLOW,
                                                 *words, input=notice.encode()))

    def assert_circle(self, inside, outside=()):
        """Has all write a value. Those inside exchange theirs, and none crosses the border."""
        self.rounds += 1
        keys = {host: f"round{self.rounds}.{host.name}" for host in [*outside, *inside]}
        for host, key in keys.items():
            host.put(key)
        for host in inside:
            wait_until(lambda: all(host.get(keys[other]) for other in inside), 30,
                       f"{host.name} has the values of the others")
        for stranger in outside:
            for host in inside:
                assert host.get(keys[stranger]) is None and stranger.get(keys[host]) is None
