"""The recipes of docs/remote.md and docs/keys.md work as printed.
scripts/systemd.sh runs them with systemd."""

import os
import re
import shlex

import pytest
from build_helpers import ROOT, once
from deploy_fleet import DEPLOY
from examples import recipes
from exclusion import ExclusionSite, next_second
from net import PEER, free_port

pytestmark = [once, pytest.mark.slow]

RECIPES = recipes("remote") | recipes("keys") | recipes("maintenance")
LOST = ["A lost machine", "Undoing an exclusion", "Signing on a laptop", "A leaked join file",
        "A retired machine", "Changing the network key", "Removing a machine"]
DEPLOYED = ["Changing seeds", "Changing a setting, hook or tag", "Running a command"]
NEEDS_SYSTEMD = ["Logging in with ssh", "Reloading a service when a file arrives"]

# Fleets have deployed these two recipes of 0.17.0.
OLD_STEPS = """path = /etc/seedpeer/config.ini.d
check = seedpeer-peer check
reload = systemctl reload 'seedpeer-seed@*'; systemctl restart seedpeer-peer@any
"""
OLD_PUSH = ("seedpeer-deploy push settings.target settings/ --sign ~/.ssh/id_ed25519", "")
OLD_SETTINGS = [
    ("mkdir -p settings", ""),
    ("cat settings.target",
     OLD_STEPS + "prepare = echo $MACHINE | grep -q ^edge || rm $NEW/20-edge.ini\n"),
    ("cat settings/20-edge.ini", "[peer]\ntags = role=old\n"),
    OLD_PUSH]
OLD_TAGGING = [
    ("mkdir -p settings", ""),
    ("cat settings/tag-system.sh", r""". /etc/os-release
rm $NEW/tag-system.sh
cp /etc/seedpeer/config.ini next.ini; cp -r $NEW next.ini.d
seedpeer-peer -c next.ini print-config >printed
others=$(sed -n '/^.peer/,/^$/s/^tags = //p' printed)
printf '[peer]\ntags = %s\n' "${others:+$others,}system=$VERSION_CODENAME" >$NEW/zz-system.ini
"""),
    ("cat settings.target", OLD_STEPS + "prepare = sh -e $NEW/tag-system.sh\n"),
    OLD_PUSH]


class RemoteOperator:
    """Types commands on the first machine of a new site. Its `systemctl` only reloads."""

    def __init__(self, net, monkeypatch, *names):
        tools, folder = net.directory / "tools", net.directory / names[0]
        tools.mkdir()
        for name, script in {"sudo": 'exec "$@"', "ssh": 'shift; exec "$@"',
                             "systemctl": '[ "$1" = list-units ] || seedpeer-peer to reload',
                             "seedpeer-deploy": f'exec "{DEPLOY}" -c {folder}/config.ini "$@"',
                             "seedpeer-peer": f'exec "{PEER}" -c {folder}/config.ini "$@"'}.items():
            (tools / name).write_text(f"#!/bin/sh\n{script}\n")
            (tools / name).chmod(0o755)
        monkeypatch.setenv("PATH", f"{tools}:{os.environ['PATH']}")
        self.net, self.site = net, ExclusionSite(net, *names, start=False)
        self.site.first.set(control__directory=folder / "run")
        self.site.boot()
        self.places = {"~/.ssh/id_ed25519": self.site.key, "/etc/seedpeer": folder,
                       "/var/lib/seedpeer": folder, "/var/lib": self.site.root,
                       "/usr/share/seedpeer": tools}
        target = (ROOT / "packaging/deploy/settings.target").read_text()
        (tools / "settings.target").write_text(re.sub("/(etc|run)/seedpeer", str(folder), target))

    def type(self, command, status=0):
        done = self.net.run("bash", "-eo", "pipefail", "-c", f"cd work; {command}", timeout=90)
        assert status in (None, done.returncode), (command, done.stdout, done.stderr)
        return done.stdout.decode()

    def follow(self, recipe, changes=(), status=0):
        """Runs a heading's recipe or a list of steps with these replacements,
        and returns its last output."""
        def here(text):
            words = {**self.places, **dict(changes)}
            return re.sub("|".join(map(re.escape, words)), lambda m: str(words[m[0]]), text)

        for command, shown in RECIPES[recipe] if isinstance(recipe, str) else recipe:
            if re.fullmatch(r"cat \S+", command):
                (self.site.work / shlex.split(command)[1]).write_text(here(shown))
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
    seeds, settings, command = DEPLOYED
    ann = RemoteOperator(net, monkeypatch, "edge18")
    edge = ann.site.first
    before = edge.file("config.ini")
    ann.follow(OLD_SETTINGS)
    assert "\ntags = role=old\n" in ann.type("seedpeer-peer print-config")
    ann.follow(settings)
    assert "\ntags = role=edge\n" in ann.type("seedpeer-peer print-config")
    ann.type("cp -r settings typo; sed -i s/^data/dato/ typo/10-all.ini")
    assert re.search("10-all.ini:4: unknown key .dato.*; restored",
                     ann.follow(RECIPES[settings][-1:], {" settings/": " typo/"}, 1))
    ann.follow(settings)
    assert edge.file("config.ini") == before
    ann.type("seedpeer-peer put banner sale --applied")
    assert edge.file("banner") == "sale"

    addresses = {name: f"{net.host}:{free_port(net.host)}" for name in ("beta", "gamma", "delta")}
    names = {"alpha": net.seeds[0], **addresses}
    failed = ann.follow(seeds, {**names, "= seedpeer-peer list": "= false\ntimeout = 5"}, None)
    assert "; restored" in failed and addresses["delta"] not in edge.file("config.ini")
    ann.follow(seeds, names)
    assert [name for name in addresses if addresses[name] in edge.file("config.ini")] == [
        "beta", "delta"]

    assert "Mounted on" in ann.follow(command)


def test_the_old_tagging_keeps_the_own_tags_of_a_machine_without_a_warning(net, monkeypatch):
    ann = RemoteOperator(net, monkeypatch, "edge18")
    edge, release = ann.site.first, net.directory / "os-release"
    release.write_text("VERSION_CODENAME=forky\n")
    untagged = re.sub(r"(?m)^tags =.*", "", edge.file("config.ini"))
    for lines, kept, status in (("  tags\t= role=db", "role=db,", 0),
                                ("", "", 0),
                                ('tags = "a=b,c=d" # why\n[queries]\ntags = ls', "a=b,c=d,", 0),
                                ("tags = system=till", "a=b,c=d,", 1)):
        edge.write("config.ini", f"{untagged}\n[peer]\n{lines}\n")
        ann.follow(OLD_TAGGING, {"/etc/os-release": release,
                                 "seedpeer-deploy push": "! " * status + "seedpeer-deploy push"})
        assert f"\ntags = {kept}system=forky\n" in ann.type("seedpeer-peer print-config")
        assert ann.type("seedpeer-peer print-config 2>&1 >/dev/null") == ""
