"""Warnings about hooks and queries whose commands cannot start."""

import json
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest
from journal_host import JournalHost
from local_host import KEY
from machine_helpers import NOBODY, gather, needs_root
from net import PEER, wait_until

HOOKS = "message join leave death lost member_join member_death value".split()
# The text of an executable file, and the reason why it cannot start
SCRIPTS = {
    "#!/bin/sh\n": None,
    "#! /bin/sh -e\n": None,
    "#!/usr/bin/env sh\n": None,
    "#!/usr/bin/env -S sh -e\n": None,
    "#!/nowhere/sh\n": ": its interpreter /nowhere/sh does not exist",
    "#!/bin/sh\r\n": r": its interpreter /bin/sh\r does not exist",
    "#!/usr/bin/env no-such-shell\n": ": its interpreter no-such-shell is not in PATH",
    "#!\n": " has no interpreter in its #! line",
    "true\n": " does not begin with a #! line",
}


def write(path, text="#!/bin/sh\n", mode=0o755):
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)
    path.chmod(mode)
    return path


def reasons(text):
    return re.findall(r"\[\w+\] (\w+) cannot start: ([^\n\x1b]*)", text)


def checked(done):
    assert done.returncode == 0 and b": ok" in done.stdout, done.stderr
    return reasons(done.stderr.decode())


def diagnosis(host):
    done = host.run("--doctor", "--json")
    assert done.returncode == 0, done.stdout
    return [(row["about"], *reason) for row in map(json.loads, done.stdout.splitlines())
            for reason in reasons(row["text"]) if row["finding"] == "note"]


def test_check_warns_of_exactly_the_commands_that_fail(net, seed):
    host = JournalHost(net)
    write(host.directory / "plain", mode=0o644)
    os.mkfifo(host.directory / "pipe", 0o755)
    faults = {"true": None, "/nowhere": " does not exist", "plain": " is not in PATH",
              "/usr": " is a directory", "./pipe": " is not a regular file",
              "./plain": " is not executable (chmod +x)"}
    for i, (text, fault) in enumerate(SCRIPTS.items()):
        faults[f"./{write(host.directory / f's{i}', text).name}"] = fault
    host.set(**{f"queries__q{i}": f"{name} argument" for i, name in enumerate(faults)})
    expected = {f"q{i}": name + fault for i, (name, fault) in enumerate(faults.items()) if fault}
    assert dict(checked(host.run("--check"))) == expected
    host.up()
    wait_until(net.known)
    assert dict(reasons(host.process.err())) == expected
    assert {f"q{i}" for i in range(len(faults))
            if host.run("--query", f"q{i}").returncode != 0} == set(expected)


def test_every_hook_is_checked_unless_the_program_runs_none(net):
    net.set_up(1)
    host = JournalHost(net, **{f"hooks__{name}": f"/nowhere/{name}" for name in HOOKS})
    assert checked(host.run("--check")) == [(name, f"/nowhere/{name} does not exist")
                                            for name in HOOKS]
    assert checked(host.run("--check", "--receive")) == []


def test_a_pipeline_does_not_check_the_value_hook(net, seed):
    host = JournalHost(net, hooks__value="/nowhere")
    done = host.run("--receive", "--wait", "0.1", "--set", "hooks.message=/missing")
    assert [key for key, _ in reasons(done.stderr.decode())] == ["message"]


@pytest.mark.sanitize
def test_the_start_a_reload_and_the_doctor_follow_the_file(net, seed):
    host = JournalHost(net, hooks__value="./hook")
    missing = "value", "./hook does not exist"
    assert diagnosis(host) == [("hook", *missing)]
    gather(net, host, machines=0)
    host.process.wait_log("cannot start")
    assert diagnosis(host) == [("hook", *missing)]
    hook = write(host.directory / "hook")
    assert diagnosis(host) == []
    host.set(queries__q="/nowhere")
    query = "q", "/nowhere does not exist"
    assert diagnosis(host) == [("query", *query)]
    host.reload()
    assert diagnosis(host) == [("query", *query)]
    hook.unlink()
    host.reload()
    host.down()
    assert reasons(host.process.log_text()) == [missing, query, missing, query]


def test_the_doctor_accepts_the_path_of_the_daemon(net, seed):
    host = JournalHost(net, hooks__value="only-there")
    host.env = {"PATH": f"{write(net.directory / 'own' / 'only-there').parent}:/usr/bin:/bin"}
    assert diagnosis(*gather(net, host, machines=0)) == []


@pytest.fixture
def check_service(net):
    """Returns a directory, and a function that runs --check on a machine with the service."""
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode != 0:
        pytest.skip("no mount namespaces here")
    net.set_up(1)
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        home = Path(name)
        home.chmod(0o755)
        write(home / "etc" / "passwd", f"root:x:0:0::/:\nseedpeer:x:{NOBODY}:{NOBODY}::/:\n")
        key = write(home / "key", KEY + "\n", 0o600)
        os.chown(key, NOBODY, NOBODY)
        peer = shutil.copy(PEER, home)

        def check(command, *prefix):
            security = "" if prefix else f"[security]\nkey_file = {key}\n"
            write(home / "etc" / "seedpeer" / "config.ini",
                  f"{net.config.read_text()}{security}[hooks]\nvalue = {command}\n")
            return [reason for _, reason in checked(net.run(
                "unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc && exec "$@"',
                str(home / "etc"), *prefix, "env", "-C", name, "HOME=/home/caller", peer,
                "--check"))]
        yield home, check


@needs_root
def test_permissions_are_judged_only_as_the_user_of_the_service(check_service):
    home, check = check_service
    stranger = "setpriv", "--reuid=4321", "--regid=4321", "--clear-groups"
    for path in write(home / "own", mode=0o700), write(home / "private" / "hook"):
        (home / "private").mkdir(exist_ok=True)
        (home / "private").chmod(0o700)
        assert check(path, *stranger) == []
        assert "the daemon's user" in check(path)[0]
        for owned in path, home / "private":
            os.chown(owned, NOBODY, NOBODY)
        assert check(path) == []
        os.chown(home / "private", 0, 0)
    assert check("/nowhere", *stranger) == ["/nowhere does not exist"]


@needs_root
def test_names_are_found_as_the_service_finds_them(check_service):
    home, check = check_service
    for command in "ldconfig", "usr/bin/env", "~/hook":
        assert check(command, "env", "PATH=/usr/bin:/bin") == []
    assert check("elsewhere") == ["elsewhere is not in PATH"]
    write(home / "etc" / "seedpeer" / "peer-any.env", "PATH=/opt/bin\n")
    assert check("elsewhere") == []
    assert check("elsewhere", "env", "MAINPID=1") == ["elsewhere is not in PATH"]
