"""The recipes of docs/remote.md work as printed. scripts/shops.sh runs them with systemd."""

import json
import os
import re
import time

import pytest
from build_helpers import once
from deploy_fleet import DEPLOY
from examples import recipes
from net import PEER, SEED, free_port, wait_until

pytestmark = [once, pytest.mark.slow]

LOST = ["A lost machine", "Undoing an exclusion", "Signing on a laptop", "A leaked join file"]
DEPLOYED = ["Changing seeds", "Changing a setting, hook or tag", "Running a command"]


class Site:
    """Machines on loopback, each with a folder. The first has the seed, and runs the commands."""

    def __init__(self, net, *names):
        self.net, self.first, self.agents = net, net.directory / names[0], []
        net.fakes.append(self)
        self.seeds = {name: f"127.0.0.1:{free_port('127.0.0.1')}"
                      for name in ("alpha", "beta", "gamma", "delta")}
        self.places = {"~/.ssh/id_ed25519": "ann", "/etc/seedpeer": self.first,
                       "/var/lib/seedpeer": self.first, "/var/lib": net.directory}
        tools, config = net.directory / "tools", self.first / "config.ini"
        tools.mkdir()
        for name, script in {"sudo": 'exec "$@"', "ssh": 'shift; exec "$@"',
                             "systemctl": "seedpeer-peer to reload",
                             "seedpeer-deploy": f'exec "{DEPLOY}" -c {config} "$@"',
                             "seedpeer-peer": f'exec "{PEER}" -c {config} "$@"'}.items():
            (tools / name).write_text(f"#!/bin/sh\n{script}\n")
            (tools / name).chmod(0o755)
        self.env = {"PATH": f"{tools}:{os.environ['PATH']}"}
        self.type("ssh-keygen -q -t ed25519 -N '' -f ann")
        for name in names:
            self.add(name)
        self.await_agents(len(names))

    def add(self, name):
        folder = self.net.directory / name
        config = folder / "config.ini"
        folder.mkdir(0o755)
        config.write_text(
            f"[seeds]\nnode1 = {self.seeds['alpha']}\n[seed]\nperiod = 2s\n"
            f"[peer]\nname = {name}\nlisten = 127.0.0.1:{free_port('127.0.0.1')}\n"
            f"state_dir = {folder}/state\n[control]\ndirectory = {folder}/run\n"
            f"[security]\nkey_file = {folder}/key\n")
        config.chmod(0o644)
        source = f"cat {self.first}/key" if self.agents else f"'{PEER}' genkey"
        self.type(f"umask 077; {source} >{name}/key; '{DEPLOY}' -c {config} setup ann.pub")
        if not self.agents:
            self.start("seed", SEED, config, "--log-dir", "logs", "node1")
        self.start("peer", PEER, config, "--log-dir", "logs")
        self.agents.append(self.start("agent", DEPLOY, config, "agent", "--state", f"{name}/agent"))

    def start(self, kind, program, config, *words):
        return self.net.start([str(program), "-c", str(config), *words],
                              f"{config.parent.name}-{kind}", env=self.env)

    def stop(self):
        """Ends the agents before the daemons, which they would wait for."""
        for agent in self.agents:
            agent.ends(seconds=30)

    def run(self, command):
        return self.net.run("bash", "-eo", "pipefail", "-c", command, env=self.env, timeout=90)

    def type(self, command, status=0):
        done = self.run(command)
        assert done.returncode == status, (command, done.stdout, done.stderr)
        return done.stdout.decode()

    def machines(self):
        lines = self.run("seedpeer-deploy machines --json").stdout.splitlines()
        return {row["name"]: row for row in map(json.loads, lines)}

    def await_agents(self, count):
        wait_until(lambda: [row["result"] for row in self.machines().values()]
                   == ["applied"] * count, 60, "all agents have reported")

    def follow(self, heading, changes=()):
        """Runs a recipe with these replacements, and returns its last output."""
        def here(text):
            words = {**self.places, **dict(changes)}
            return re.sub("|".join(map(re.escape, words)), lambda m: str(words[m[0]]), text)

        for command, shown in recipes("remote")[heading]:
            if re.fullmatch(r"cat \S+", command):
                (self.net.directory / command.split()[1]).write_text(here(shown))
            else:
                printed = self.type(here(command))
        return printed

    def key(self, name):
        return (self.net.directory / name / "key").read_text()


def test_every_recipe_has_a_test():
    assert sorted(recipes("remote")) == sorted(LOST + DEPLOYED)


def test_a_machine_is_excluded_and_readmitted(net):
    exclude, undo, laptop, rekey = LOST
    site = Site(net, "alpha", "shop17", "shop18")
    time.sleep(1)  # the time is rounded down
    loss = {"2026-12-20": time.strftime("%FT%TZ", time.gmtime())}
    for heading in exclude, laptop:
        assert re.search("^shop17 +excluded", site.follow(heading, loss), re.M)
        assert site.key("alpha") == site.key("shop18") != site.key("shop17")
        site.follow(undo, {**loss, "=KEY": f"={site.machines()['shop17']['key']}"})
        assert site.key("alpha") == site.key("shop17")
    site.add("thief")
    site.await_agents(4)
    site.follow(rekey, loss)
    assert site.key("alpha") == site.key("shop17") == site.key("shop18") != site.key("thief")


def test_seeds_and_settings_change_and_a_command_runs_once(net):
    seeds, settings, command = DEPLOYED
    site = Site(net, "shop18")
    config = site.first / "config.ini"
    site.follow(settings)
    before = config.read_text()
    assert "\ntags = role=shop\n" in before
    site.follow(settings)
    assert config.read_text() == before
    site.type("seedpeer-peer put banner sale --applied")
    assert (site.first / "banner").read_text() == "sale"

    site.follow(seeds, {**site.seeds, "/seeds)": "/seeds); seedpeer-peer to reload"})
    assert [name for name, address in site.seeds.items() if address in config.read_text()] == [
        "alpha", "beta", "delta"]

    assert "Mounted on" in site.follow(command)
    site.type(f"echo 'echo ran | tee -a {net.directory}/runs >&2; exit 3' >job")
    assert "status 3" in site.type("seedpeer-deploy push run.target job --machine shop18 "
                                   "--sign ann", 1)
    assert site.type("seedpeer-peer download out.shop18 -; cat runs") == "ran\nran\n"
