"""The steps of settings.target choose a machine's files, and restart only the daemons that need it.
systemctl is a stand-in here; `scripts/systemd.sh boots` has the real one."""

import os
import re
import subprocess

import pytest
from build_helpers import ROOT, once

pytestmark = once
TARGET = (ROOT / "packaging/deploy/settings.target").read_text()
SEED, PEER = "seedpeer-seed@one", "seedpeer-peer@any"
SYSTEMCTL = """systemctl() {
    case $1 in
    list-units) echo "$*" | grep -Eq -e "--state=([a-z]+,)*${STATE-active}[, ]" || return 0
        for unit in $UNITS; do echo "$unit.service loaded ${STATE-active}"; done ;;
    *) echo "$1 ${2%.service}"; [ "$1" != "$FAILING" ] ;;
    esac
}"""


def run_step(step, folder, files, **variables):
    """The folder, with these files, stands for $NEW and for the machine's directories."""
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    command = re.search(f"^{step} = (.*)", TARGET, re.M)[1]
    command = re.sub("/etc/seedpeer/config.ini.d|/run/seedpeer", str(folder), command)
    return subprocess.run(["sh", "-ec", f"{SYSTEMCTL}\n{command}"], cwd=folder, text=True,
                          env={"PATH": os.environ["PATH"], "NEW": str(folder), **variables},
                          stdout=subprocess.PIPE, timeout=60, check=False)


@pytest.mark.parametrize("machine,installed", [
    ("alpha", {"a.ini": "all"}),
    ("shop17", {"a.ini": "shops", ".b.sh": "shops"}),
    ("shop7", {"a.ini": "seven", ".b.sh": "shops"})])
def test_a_machine_gets_the_files_of_the_patterns_that_it_matches(tmp_path, machine, installed):
    files = {"a.ini": "all", "machines/shop*/a.ini": "shops", "machines/shop*/.b.sh": "shops",
             "machines/shop[5-7]/a.ini": "seven", "machines/alp/c.ini": "nobody"}
    assert run_step("prepare", tmp_path, files, MACHINE=machine).returncode == 0
    assert {file.name: file.read_text() for file in tmp_path.iterdir()} == installed


def test_a_file_beside_the_patterns_is_refused(tmp_path):
    done = run_step("prepare", tmp_path, {"machines/shop7.ini": ""}, MACHINE="shop7")
    assert done.returncode == 1 and "machines/shop7.ini must be in a folder" in done.stdout


@pytest.mark.parametrize("files,variables,status,calls", [
    ({}, {}, 0, "reload S, reload P"),
    ({f"loaded-{PEER}": ""}, {}, 0, "reload S, reload P, restart P"),
    ({f"loaded-{SEED}": ""}, {}, 0, "reload S, restart S, reload P"),
    *(({}, {"STATE": state, "FAILING": "reload"}, 0, "reload S, restart S, reload P, restart P")
      for state in ("active", "activating", "failed")),
    ({f"loaded-{SEED}": ""}, {"FAILING": "restart"}, 1, "reload S, restart S"),
    ({}, {"UNITS": "", "FAILING": "reload"}, 0, "reload P, restart P"),
    ({".a.sh": "echo script"}, {}, 0, "script, reload S, restart P"),
    ({".a.sh": "echo script; false; echo more"}, {}, 1, "script")])
def test_only_a_daemon_that_needs_it_restarts(tmp_path, files, variables, status, calls):
    markers = {f"loaded-{unit}": "complete\n" for unit in (SEED, PEER)}
    done = run_step("reload", tmp_path, markers | files, **{"UNITS": f"{SEED} {PEER}"} | variables)
    said = ", ".join(done.stdout.replace(SEED, "S").replace(PEER, "P").splitlines())
    assert (done.returncode, said) == (status, calls)
