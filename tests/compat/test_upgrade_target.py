"""upgrade.target works with the latest release, and takes turns with an installed one of 0.11.0.
The agent and dpkg are real. The packages have one file; scripts/systemd.sh uses the real ones."""

import os
import re
import shutil
import subprocess

import pytest
from build_helpers import ROOT
from deploy_fleet import DEPLOY
from deploy_solo import Solo

pytestmark = pytest.mark.skipif(not shutil.which("dpkg-deb"), reason="no dpkg here")
LIBRARIES = ["libseedpeer0", "libseedpeer-dev", "python3-seedpeer"]


def run(*words):
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout


def isolate_dpkg(folder, monkeypatch):
    """Gives dpkg a root of its own."""
    for name in "os/var/lib/dpkg/updates", "os/var/lib/dpkg/info", "tools":
        (folder / name).mkdir(parents=True)
    (folder / "os/var/lib/dpkg/status").touch()
    dpkg = (f"exec {shutil.which('dpkg')} --root={folder}/os --log=/dev/null "
            '--force-not-root,bad-path,unsafe-io "$@"')
    for name, script in {"dpkg": dpkg, "seedpeer-peer": ""}.items():
        (folder / "tools" / name).write_text(f"#!/bin/sh\n{script}\n")
        (folder / "tools" / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{folder}/tools:{os.environ['PATH']}")
    monkeypatch.setenv("DPKG_ROOT", str(folder / "os"))


def pack_release(folder, version):
    control, packages = folder / "tree/DEBIAN/control", folder / f"packages-{version}"
    control.parent.mkdir(parents=True, exist_ok=True)
    control.parent.chmod(0o755)
    packages.mkdir()
    for name in "seedpeer", *LIBRARIES:
        control.write_text(f"Package: {name}\nVersion: {version}\nArchitecture: all\n"
                           "Maintainer: nobody\nDescription: test\n")
        (folder / "tree/usr").mkdir()
        (folder / "tree/usr" / name).write_text(version)
        run("dpkg-deb", "-Znone", "-b", folder / "tree", packages)
        shutil.rmtree(folder / "tree/usr")
    return packages


@pytest.mark.parametrize("is_old", [True, False], ids=["old agent", "new agent"])
def test_both_targets_upgrade_restore_and_go_back(net, released, monkeypatch, is_old):
    def push(text, source, summary="0 applied"):
        """Returns the versions of the installed packages."""
        target = fleet.work / "upgrade.target"
        target.write_text(text.replace("/opt/", f"{fleet.root}/"))
        fleet.push(target, source).expect(summary)
        return run("dpkg-query", "-Wf", "${Version}")

    today = (ROOT / "packaging/deploy/upgrade.target").read_text()
    earlier = (ROOT / "tests/compat/saved/upgrade_target_0_11.txt").read_text()
    isolate_dpkg(net.directory, monkeypatch)
    one, two, damaged = (pack_release(net.directory, version) for version in "123")
    (damaged / "python3-seedpeer_3_all.deb").write_text("the last package is cut short")
    run("dpkg", "-i", *one.iterdir())
    fleet = Solo(net)
    fleet.first.deploy_program = str(released / "bin/deploy") if is_old else DEPLOY
    fleet.restart_agent()
    assert push(today, damaged, "1 failed") == "1111"  # the first push has saved the packages
    assert [file.read_text() for file in (net.directory / "os/usr").iterdir()] == ["1"] * 4
    for target in today, earlier:
        assert push(target, two) == "2222"
        assert push(today, damaged, "1 failed") == "2222"
        assert push(target, one) == "1111"
    assert push(today, two / "seedpeer_2_all.deb", "1 failed") == "1111"
    run("dpkg", "-P", *LIBRARIES)
    assert push(today, two / "seedpeer_2_all.deb") == "2"
    assert push(today, one) == "1"
    run("dpkg", "-i", two / "seedpeer_2_all.deb")
    health = re.search("^health = (.*)", (fleet.work / "upgrade.target").read_text(), re.M)[1]
    done = subprocess.run(["sh", "-ec", health], stdout=subprocess.PIPE, text=True, check=False)
    assert done.returncode == 1 and done.stdout.startswith("the installed version is not ")
