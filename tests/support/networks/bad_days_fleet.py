"""The machines of bad_days.py, each in a network namespace and configured as --init does it."""

import contextlib
import json
import os
import re

import pytest
from deploy_fleet import DEPLOY
from file_fleet import content_id
from hosts import Hosts, why_not
from local_host import KEY, LocalHost
from net import PEER, SEED, wait_until

NAMES = ["alpha", "beta", "gamma", "delta", "edge"]
SEEDS = 3
SCRIPTS = {
    "hooks.value": """cat >incoming
[ ! -e "$SEEDPEER_VALUE_KEY.pause" ] || sleep "$(cat "$SEEDPEER_VALUE_KEY.pause")"
mv incoming "$SEEDPEER_VALUE_KEY"
""",
    "hooks.message": "{ cat; echo; } >>messages\n",
    "queries.echo": "tee -a queries\n",
}
# What a command may say on stderr while all is well.
NO_WARNING = re.compile(r"(peer|deploy): (\d+) of \2 (members|machines) [\w .]+"
                        r"(; the value goes to all machines)?"
                        r"|deploy: changed: [\w ]+|.* this is how a seed sees this peer")


def warnings(stderr):
    """Returns the lines that have no place in a healthy network."""
    return [line for line in stderr.splitlines() if not NO_WARNING.fullmatch(line)]


class HookedHost(LocalHost):
    """A named daemon whose hooks leave files: one for each key, `messages` and `queries`."""

    def __init__(self, net, hosts, number, name):
        self.hosts, self.number, self.name = hosts, number, name
        super().__init__(net, "0.0.0.0:4000", self.name, hosts.prefix(number))
        self.program, self.process, self.daemon_env = PEER, None, {}
        self.state = self.directory / "state"
        self.configure({"peer.name": self.name, "peer.state_dir": "state",
                        "seed.state_dir": "seed", "hooks.resume": "yes",
                        "hooks.value_keys": "app.>"})
        for setting, script in SCRIPTS.items():
            (self.directory / f"{setting}.sh").write_text(script)
            self.configure({setting: f"/bin/sh {setting}.sh"})

    def put_behind_router(self):
        """Moves the machine behind its host, which becomes a router."""
        self.prefix = [*self.hosts.add_behind(self.number), "env", "-C", self.name]

    def set_distance(self, round_trip_ms, loss_percent):
        """Delays the line of its host, or skips the test."""
        if not os.access("/dev/net/tun", os.R_OK | os.W_OK):
            pytest.skip("needs /dev/net/tun")
        self.hosts.delay_line(self.number, round_trip_ms / 2, loss_percent)

    def is_relayed(self):
        return self.status().get("address", "").startswith("[febf:")

    def address(self):
        return f"{self.hosts.address(self.number)}:{self.port}"

    def start_seed(self, program=SEED):
        self.seed = self.start([program, "--log-dir", "logs", self.name], "seed")
        self.seed.address = self.net.seeds[self.number]
        self.seed.log_path = self.directory / "logs" / "servers" / f"output_{self.name}.log"
        self.net.wait_answer(self.seed)

    def up(self):
        self.process = self.daemon(program=self.program, env=self.daemon_env)

    def down(self):
        assert self.process.ends(seconds=20) == 0

    def is_up(self):
        return self.process is not None and self.process.running()

    def command(self, *options):
        """Starts `peer` as a user would, and returns the process."""
        return self.start([self.program, *options], f"command-{self.name}", expect=None)

    def run(self, *options, **how):
        return self.net.run(*self.prefix, self.program, *options, **how)

    def deploy(self, *words):
        return self.start([DEPLOY, "-c", "config.ini", *map(str, words)], "deploy", expect=None)

    def start_agent(self, key, root):
        """Starts an agent that trusts the key, and sees the machine's directory at `root`."""
        self.directory.chmod(0o755)
        (self.directory / "config.ini").chmod(0o644)
        assert self.deploy("setup", f"{key}.pub").wait() == 0
        self.start(["unshare", "-m", "sh", "-ec", 'mount --bind . "$0"; exec "$@"', str(root),
                    DEPLOY, "agent", "-c", "config.ini", "--state", "agent"], "agent")

    def prepare(self, *options, **how):
        """Runs a write or --send, and waits until every live member has it."""
        done = self.run(*options, "--confirm", "--wait=90", **how)
        assert done.returncode == 0, done.stdout + done.stderr

    def load(self, values):
        self.prepare("--put", "--json", input="".join(
            json.dumps({"key": key, "data": data}) + "\n" for key, data in values.items()).encode())

    def get(self, key):
        return self.run("--get", key).stdout.decode()

    def values(self, pattern):
        """Returns the matching values, or None if the command fails."""
        done = self.run("--values", "--json", "--wait=1", pattern)
        rows = map(json.loads, done.stdout.splitlines())
        return None if done.returncode else {row["key"]: row["data"] for row in rows}

    def file(self, name):
        path = self.directory / name
        return path.read_text() if path.exists() else ""

    def holds(self, data):
        """Tells whether this content of a file is whole on the disk."""
        try:
            return (self.state / "files" / content_id(data)).read_bytes() == data
        except FileNotFoundError:
            return False

    def lost_links(self):
        """Returns the address and the cause for each link that ended without a Bye.
        The log says `lost` for a gap, too."""
        log = self.process.synced_log() if self.process else ""
        return re.findall(r"^\S+ -- +lost +(\S+:\d+) +(?!\d+ message| )(.*)", log, re.M)


@contextlib.contextmanager
def network(net, names=NAMES):
    """Yields a host for each name, or skips the test."""
    if reason := why_not():
        pytest.skip(reason)
    with Hosts(len(names)) as hosts, contextlib.closing(net):
        yield hosts


def create(net, hosts, names=NAMES):
    """Starts the seeds, and returns the machines, whose daemons do not run yet."""
    net.seeds[:] = [f"{hosts.address(i)}:5345" for i in range(SEEDS)]
    entries = [f"{name}:5345" for name in hosts.names[:SEEDS]] if hosts.names else net.seeds
    net.config.write_text("[seeds]\n" + "".join(
        f"{name} = {entry}\n" for name, entry in zip(NAMES, entries)))
    net.set_key(KEY)
    machines = [HookedHost(net, hosts, number, name) for number, name in enumerate(names)]
    for machine in machines[:SEEDS]:
        machine.start_seed()
    return machines


def create_with_routers(net, hosts, per_router):
    """Returns the machines with seeds, running, and those behind the other hosts, not running."""
    servers = create(net, hosts, NAMES[:SEEDS])
    for server in servers:
        server.up()
    wait_linked(servers)
    tills = [HookedHost(net, hosts, router, f"till-{router}-{i}")
             for router in range(SEEDS, hosts.n) for i in range(per_router)]
    for till in tills:
        till.put_behind_router()
    return servers, tills


def wait_linked(machines):
    """Waits until each of these machines knows all of them, and is linked to the others."""
    wanted = {"machines": len(machines), "neighbors": len(machines) - 1, "values_complete": 1}
    for machine in machines:
        wait_until(lambda: wanted.items() <= machine.status().items(), 40,
                   f"{machine.name} has {wanted}")
