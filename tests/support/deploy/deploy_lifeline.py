"""Two servers and a machine behind a router, for releases that affect the network."""

import json
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import hosts
import pytest
from bad_days_fleet import NAMES, HookedHost, wait_linked
from deploy_fleet import DEPLOY, Outcome
from local_host import KEY
from machine_helpers import rows
from net import SEED, wait_until

ALL_WORK = {"seed": True, "outbound": True, "inbound": True}
DIRECT = ALL_WORK | {"direct": True}
SEED_OPEN, SEED_CLOSED = {"seed_port": True}, {"seed_port": False}


def firewall(hook):
    """Returns rules that refuse new connections from ("input") or to ("output") other hosts."""
    return (f"table inet f {{ chain c {{ type filter hook {hook} priority 0; "
            f"{hook[0]}ifname wire tcp flags & (syn | ack) == syn reject with tcp reset; }}; }}\n")


class LifelineSite:
    def __init__(self, net, seeds, agents=False, seed_program=SEED):
        self.net, self.seeds, self.agents, self.seed_program = net, seeds, agents, seed_program
        self.root, self.key = net.directory / "root", net.directory / "ann"

    def __enter__(self):
        if reason := hosts.why_not():
            pytest.skip(reason)
        self.hosts = hosts.Hosts(3)
        try:
            self.create()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *exception):
        with self.hosts:
            self.net.close()

    def create(self):
        net = self.net
        net.seeds[:] = [f"{self.hosts.address(i)}:5345" for i in range(self.seeds)]
        net.config.write_text("[seeds]\n" + "".join(
            f"{name} = {address}\n" for name, address in zip(NAMES, net.seeds)))
        net.set_key(KEY)
        self.machines = [HookedHost(net, self.hosts, i, NAMES[i]) for i in range(3)]
        self.machines[2].put_behind_router()
        self.machines[2].configure({"store.use_relay": "yes"})
        self.start()
        if self.agents:
            self.root.mkdir(0o755)
            subprocess.run(["ssh-keygen", "-qt", "ed25519", "-N", "", "-f", self.key], check=True)
            for machine in self.machines:
                machine.start_agent(self.key, self.root)
            self.wait_agents()

    def start(self):
        for machine in self.machines[:self.seeds]:
            machine.start_seed(self.seed_program)
        for machine in self.machines:
            machine.up()
        wait_linked(self.machines)

    def wait_agents(self):
        def are_known():
            runs = {str(row["since_ms"]) for row in rows(first.run("members", "--json"))}
            agents = first.values("seedpeer.deploy.agent.*") or {}
            return len(runs & {*agents.values()}) == 3
        first = self.machines[0]
        wait_until(are_known, 40, "all machines have agents")

    def deploy(self, machine, *words):
        return self.net.run(*machine.prefix, DEPLOY, "-c", "config.ini", *map(str, words))

    def probe(self, machine):
        return json.loads(self.deploy(machine, "agent", "--probe").stdout)

    def load(self, machine, rules):
        assert self.net.run(*machine.prefix, "nft", "-f", "-", input=rules.encode()).returncode == 0

    def push(self, steps, text, *options):
        target, source = self.net.directory / "app.target", self.net.directory / "source"
        target.write_text(f"path = {self.root}/app\n{steps}")
        source.write_text(text)
        return Outcome(self.deploy(self.machines[1], "push", target, source, "--json",
                                   "--sign", self.key, *options))


def push_while_seeds_restart(net, seeds, pushes):
    """Kills a seed while every machine is in `reload`, and starts it up to a second later."""
    hold = net.directory / "hold"
    steps = f"reload = while [ -e {hold} ]; do sleep 0.02; done\n"
    with LifelineSite(net, seeds, agents=True) as site, ThreadPoolExecutor() as pool:
        for i in range(pushes):
            hold.touch()
            push = pool.submit(site.push, steps, str(i), "--at-once", "--all")
            wait_until(lambda: {m.file("app") for m in site.machines} == {str(i)}, 40, "all swap")
            site.machines[i % seeds].seed.kill()
            hold.unlink()
            time.sleep(i % 3 / 2)
            site.machines[i % seeds].start_seed()
            push.result().expect("0 applied applied applied")
            assert {m.file("app") for m in site.machines} == {str(i)}
