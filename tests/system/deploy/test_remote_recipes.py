"""The recipes of docs/remote.md and docs/keys.md work as printed.
scripts/systemd.sh runs them with systemd."""

import os
import re

import pytest
from build_helpers import once
from deploy_fleet import DEPLOY
from examples import recipes
from exclusion import ExclusionSite, next_second
from net import PEER, free_port

pytestmark = [once, pytest.mark.slow]

RECIPES = recipes("remote") | recipes("keys") | recipes("maintenance")
LOST = ["A lost machine", "Undoing an exclusion", "Signing on a laptop", "A leaked join file",
        "A retired machine", "Changing the network key", "Removing a machine"]
DEPLOYED = ["Changing seeds", "Changing a setting, hook or tag", "Running a command",
            "Tagging machines with their system"]
NEEDS_SYSTEMD = ["Logging in with ssh", "Reloading a service when a file arrives"]


class RemoteOperator:
    """Types commands on the first machine of a new site. Its `systemctl` only reloads."""

    def __init__(self, net, monkeypatch, *names):
        tools, folder = net.directory / "tools", net.directory / names[0]
        tools.mkdir()
        for name, script in {"sudo": 'exec "$@"', "ssh": 'shift; exec "$@"',
                             "systemctl": "seedpeer-peer to reload",
                             "seedpeer-deploy": f'exec "{DEPLOY}" -c {folder}/config.ini "$@"',
                             "seedpeer-peer": f'exec "{PEER}" -c {folder}/config.ini "$@"'}.items():
            (tools / name).write_text(f"#!/bin/sh\n{script}\n")
            (tools / name).chmod(0o755)
        monkeypatch.setenv("PATH", f"{tools}:{os.environ['PATH']}")
        self.net, self.site = net, ExclusionSite(net, *names, start=False)
        self.site.first.set(control__directory=folder / "run")
        self.site.boot()
        self.places = {"~/.ssh/id_ed25519": self.site.key, "/etc/seedpeer": folder,
                       "/var/lib/seedpeer": folder, "/var/lib": self.site.root}

    def type(self, command, status=0):
        done = self.net.run("bash", "-eo", "pipefail", "-c", f"cd work; {command}", timeout=90)
        assert status in (None, done.returncode), (command, done.stdout, done.stderr)
        return done.stdout.decode()

    def follow(self, heading, changes=(), status=0):
        """Runs a recipe with these replacements, and returns its last output."""
        def here(text):
            words = {**self.places, **dict(changes)}
            return re.sub("|".join(map(re.escape, words)), lambda m: str(words[m[0]]), text)

        for command, shown in RECIPES[heading]:
            if re.fullmatch(r"cat \S+", command):
                (self.site.work / command.split()[1]).write_text(here(shown))
            else:
                printed = self.type(here(command), status)
        return printed


def test_every_recipe_has_a_test():
    assert sorted(RECIPES) == sorted(LOST + DEPLOYED + NEEDS_SYSTEMD)


def test_a_machine_is_excluded_and_readmitted(net, monkeypatch):
    exclude, undo, laptop, rekey, retire, change, remove = LOST
    ann = RemoteOperator(net, monkeypatch, "alpha", "edge17", "edge18")
    alpha, edge17, edge18 = ann.site.hosts
    thief = ann.site.add("thief")
    loss = {"2026-12-20T18:00Z": next_second(), "gamma": "edge17"}
    first = alpha.key()
    [(_, shown)] = RECIPES[change]
    printed = ann.follow(change, {"sudo": "2>&1 sudo"})
    key_and_time = re.compile(r"AAAAC3Nz\S+  \S+Z")
    assert key_and_time.sub("", shown) in key_and_time.sub("", printed)
    assert alpha.key() == edge17.key() == edge18.key() != first
    for heading in exclude, laptop, retire, remove:
        assert re.search("^edge17 +excluded", ann.follow(heading, loss), re.M)
        assert alpha.key() == edge18.key() != edge17.key()
        ann.follow(undo, {**loss, "=KEY": f"={ann.site.machines()['edge17']['key']}"}, None)
        ann.site.wait_applied(alpha, edge17, edge18)
        assert alpha.key() == edge17.key()
    thief.write("key", alpha.file("key"))
    thief.boot()
    ann.site.wait_applied()
    ann.follow(rekey, loss, 2)
    assert alpha.key() == thief.key()
    ann.follow(rekey, {**loss, "--sign": "--force --sign"})
    assert alpha.key() == edge17.key() == edge18.key() != thief.key()


def test_seeds_and_settings_change_and_a_command_runs(net, monkeypatch):
    seeds, settings, command, tagging = DEPLOYED
    ann = RemoteOperator(net, monkeypatch, "edge18")
    edge = ann.site.first
    before = edge.file("config.ini")
    ann.follow(settings)
    assert "\ntags = role=edge\n" in ann.type("seedpeer-peer print-config")
    ann.type("cp -r settings typo; sed -i s/^data/dato/ typo/10-all.ini")
    assert re.search("10-all.ini:4: unknown key .dato.*; restored",
                     ann.type("seedpeer-deploy push settings.target typo/ --sign ann", 1))
    ann.follow(settings)
    assert edge.file("config.ini") == before
    ann.type("seedpeer-peer put banner sale --applied")
    assert edge.file("banner") == "sale"
    for system in "bookworm", "forky":
        (net.directory / "os-release").write_text(f"VERSION_CODENAME={system}\n")
        ann.follow(tagging, {"/etc/os-release": net.directory / "os-release"})
        assert f"\ntags = role=edge,system={system}\n" in ann.type("seedpeer-peer print-config")

    addresses = {name: f"{net.host}:{free_port(net.host)}" for name in ("beta", "gamma", "delta")}
    names = {"alpha": net.seeds[0], **addresses}
    failed = ann.follow(seeds, {**names, "= seedpeer-peer list": "= false\ntimeout = 5"}, None)
    assert "; restored" in failed and addresses["delta"] not in edge.file("config.ini")
    ann.follow(seeds, names)
    assert [name for name in addresses if addresses[name] in edge.file("config.ini")] == [
        "beta", "delta"]

    assert "Mounted on" in ann.follow(command)


def test_tagging_keeps_the_own_tags_of_a_machine_and_causes_no_warning(net, monkeypatch):
    ann = RemoteOperator(net, monkeypatch, "edge18")
    edge, release = ann.site.first, net.directory / "os-release"
    release.write_text("VERSION_CODENAME=forky\n")
    untagged = re.sub(r"(?m)^tags =.*", "", edge.file("config.ini"))
    for lines, kept, status in (("  tags\t= role=db", "role=db,", 0),
                                ("", "", 0),
                                ('tags = "a=b,c=d" # why\n[queries]\ntags = ls', "a=b,c=d,", 0),
                                ("tags = system=till", "a=b,c=d,", 1)):
        edge.write("config.ini", f"{untagged}\n[peer]\n{lines}\n")
        ann.follow(DEPLOYED[-1], {"/etc/os-release": release,
                                  "seedpeer-deploy push": "! " * status + "seedpeer-deploy push"})
        assert f"\ntags = {kept}system=forky\n" in ann.type("seedpeer-peer print-config")
        assert ann.type("seedpeer-peer print-config 2>&1 >/dev/null") == ""
