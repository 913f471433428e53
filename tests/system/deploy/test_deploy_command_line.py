"""The usage errors, help, manual page and completion of deploy."""

import re
import shutil
import subprocess

import pytest
from build_helpers import ROOT
from deploy_fleet import DEPLOY, DeployFleet

COMMANDS = "agent bundle check exclude machines push refresh rekey run setup status"
SHELLS = {
    "bash": """compopt() { echo FILES; }; . "$1"; shift; COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
        _seedpeer_deploy "$1" "${@: -1}" "${@: -2:1}"; echo "${COMPREPLY[@]}" """,
    "zsh": """compadd() { print -rl -- ${(M)${(P)@[-1]}:#$PREFIX*} }; _files() { echo FILES }
        script=$1; shift; words=("$@") CURRENT=$# PREFIX=$@[-1]; () { . $script }"""}


def test_usage_errors_name_their_cause(net):
    for line, reason in {
        "--json": "expected push, status", "pull": "expected push, status",
        "push": "usage: push", "push a.target b": "--sign KEY", "push a.target --sign k": "SOURCE",
        "push a.target b --remove --sign k": "usage: push", "push - --sign k": "only push reads",
        "bundle -": "only push reads", "push - --batch 0": "--batch: must be",
        "push - --batch 2 --at-once": "exclude each other", "push - --wait x": "--wait: must be",
        "push - --machine=": "the value is empty", "push - --tag=": "the value is empty",
        "push - --tag web": "a key and a value", "push - --machine a,b": "use letters",
        "push --sign": "--sign needs a value", "status --\x1b[2J": r"invalid option '--\x1b[2J'",
        "status --remove": "status does not take --remove", "status A": "not the name of a target",
        "push - --diff": "needs --dry-run", "status --metrics --json": "--json excludes",
        "status --dry": "does not take --dry-run", "status --m a": "invalid option '--m'",
        "run true --all": "--sign is", "run true --sign k": "give either", "check a": "usage: ch",
        "run df / --all --sign k": "in quotes", "run df -h --all --sign k": "in quotes",
        "run ls -la --all --sign k": "option '-la'; if that is meant for ls, put",
        "run sh -c date --all --sign k": "in quotes", "run rm --force --all": "in quotes",
        "run true --all --tag a=b --sign k": "give either", "run --all --sign k": "usage: run",
        "run - --all --sign k": "the command is empty", "check --sign k": "does not take --sign",
        "agent x": "usage: agent", "setup": "usage: setup FILE",
    }.items():
        done = net.run(DEPLOY, *line.split())
        assert (done.returncode, done.stdout) == (2, b"") and reason in done.stderr.decode(), line


def test_help_fits_a_screen_and_the_manual_page_has_the_same_options(net):
    options = set()
    for command in ["", *COMMANDS.split()]:
        text = net.run(DEPLOY, "help", command).stdout.decode()
        assert len(text.splitlines()) <= 25 and max(map(len, text.splitlines())) < 80
        options |= set(re.findall(r"^  --(\S+)", text, re.M))
    page = (ROOT / "docs/man/seedpeer-deploy.1").read_text()
    assert options == set(re.findall(r"Fl -(\S+)", page))


def test_lost_output_is_a_failure(net):
    with open("/dev/full", "wb") as full:
        assert net.run(DEPLOY, "--version", stdout=full).returncode == 1


@pytest.mark.slow
@pytest.mark.parametrize("shell", SHELLS)
def test_completion_offers_what_is_expected_at_the_cursor(net, shell):
    def offered(line):
        done = subprocess.run(
            [shell, "-fc", SHELLS[shell], shell, script, DEPLOY, *line.split(" ")],
            capture_output=True, text=True, cwd=fleet.first.directory)
        assert not done.stderr
        return " ".join(sorted(done.stdout.split()))

    if not shutil.which(shell):
        pytest.skip(f"{shell} is not installed")
    source = (ROOT / f"packaging/completion/seedpeer-deploy.{shell}").read_text()
    script = net.directory / "completion"  # with time limits that a busy machine can keep
    script.write_text(re.sub("(?<=timeout )3 |(?<=--wait )0[.]2 ", "30 ", source))
    fleet = DeployFleet(net, "web1")
    for name in "app", "site":
        fleet.push(fleet.target(name), fleet.source("1")).expect("0 applied")
    expected = {"": COMMANDS, "s": "setup status", "-c ": "FILES", "push ": "FILES",
                "push --sign ": "FILES", "push --a": "--all --at-once", "status --a": "--all",
                "push --machine ": "web1", "push --wait ": "", "status --all ": "app site",
                "push --d": "--diff --dry-run", "status --m": "--metrics",
                "exclude ": "web1", "exclude --since ": "", "rekey --sign ": "FILES", "rekey ": "",
                "-c config.ini status s": "site", "-c missing status ": ""}
    assert {line: offered(line) for line in expected} == expected
