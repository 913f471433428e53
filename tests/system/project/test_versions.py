"""The lists of releases agree, and versions are compared as numbers: 0.10.0 follows 0.9.0."""

import ctypes
import re
import runpy
import shutil
import subprocess

import pytest
from build_helpers import ROOT
from net import BIN, SLOW
from releases import LATEST, VERSIONS

CURRENT = re.search(r"^VERSION := (\S+)", (ROOT / "Makefile").read_text(), re.M)[1]


def numbers(version):
    return tuple(map(int, version.split(".")))


def output(*argv, **how):
    return subprocess.run(argv, check=True, text=True, stdout=subprocess.PIPE, **how).stdout


def test_all_lists_have_the_same_releases_in_order():
    every = [*VERSIONS, CURRENT]
    assert every == sorted(set(every), key=numbers)
    assert output(ROOT / "scripts/released.sh", "--list").split() == VERSIONS
    headings = re.findall(r"^## (\d\S+)", (ROOT / "CHANGELOG.md").read_text(), re.M)
    assert headings == every[::-1]


def test_each_expected_difference_names_an_upgrade_step():
    changelog = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
    section = changelog.partition(f"### Upgrading from {LATEST}\n")[2].partition("\n#")[0]
    steps = re.findall(r"^\| \*\*(.+?)\.?\*\*", section, re.M)
    expected = runpy.run_path(ROOT / "tests/compat/expected_differences.py")["EXPECTED"]
    assert {test: step for test, step in expected.items() if step not in steps} == {}


def test_the_latest_release_may_have_two_digits(tmp_path):
    """The linter checks the files that have changed since that commit."""
    for folder in "scripts", "docs":
        (tmp_path / folder).mkdir()
    script = shutil.copy(ROOT / "scripts/released.sh", tmp_path / "scripts")
    (tmp_path / "docs/formats.md").write_text("| 0.9.0 | `bbbbbbb` |\n| 0.10.0 | `aaaaaaa` |\n")
    assert output(script, "--list").split() == ["0.9.0", "0.10.0"]
    assert output(script, "--latest") == "aaaaaaa\n"


@pytest.mark.skipif(SLOW > 1, reason="a library with a sanitizer needs a program with it")
def test_the_library_has_the_number_of_this_version():
    major, minor, patch = numbers(CURRENT)
    library = ctypes.CDLL(str(BIN / "lib/libseedpeer.so.0"))
    assert library.seedpeer_version() == major * 10000 + minor * 100 + patch


def test_the_manual_upgrades_to_the_highest_version(tmp_path):
    """Of several files with one package, apt installs the last."""
    section = (ROOT / "docs/maintenance.md").read_text().partition("## Upgrading")[2]
    command = re.search(r"# (apt install .*)", section)[1]
    for version in *VERSIONS, CURRENT:
        (tmp_path / f"seedpeer_{version}_amd64.deb").touch()
        (tmp_path / f"seedpeer_{version}_armhf.deb").touch()
    fakes = 'apt() { echo "$@"; }; dpkg() { echo amd64; }'
    words = output("sh", "-c", f"{fakes}; {command}", cwd=tmp_path).split()
    assert words[-1] == f"./seedpeer_{CURRENT}_amd64.deb"


def test_the_linter_checks_for_the_oldest_python_that_the_packages_allow():
    oldest = re.search(r"^OLDEST_PYTHON=(\S+)", (ROOT / "scripts/lint.sh").read_text(), re.M)[1]
    assert f"Requires-Python: >={oldest}\n" in (ROOT / "packaging/python_backend.py").read_text()
    assert f"python3:any (>= {oldest})" in (
        ROOT / "packaging/debian/python3-seedpeer.control").read_text()
