"""The files in config.ini.d apply after config.ini, in every program."""

import os
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from build_helpers import once
from deploy_fleet import DeployFleet
from exclusion import ExclusionSite
from local_host import OBEY_FILE_MODES
from net import BIN, PEER, SEED, SLOW, free_port, wait_until

pytestmark = once

SEEDS = "[seeds]\na = 127.0.0.1:1\n"


def drop(home, files):
    folder = home / "config.ini.d"
    folder.mkdir(0o755, parents=True, exist_ok=True)
    for name, text in files.items():
        (folder / name).write_bytes(text.encode())
        (folder / name).chmod(0o644)
    return folder


def says(net, *argv, status=0, **how):
    done = net.run(*argv, **how)
    assert done.returncode == status, done.stderr
    return (done.stdout + done.stderr).decode()


@pytest.mark.parametrize("program", [SEED, PEER], ids=["seed", "peer"])
def test_a_later_key_wins_in_byte_order(net, program):
    net.config.write_text(SEEDS + "[peer]\nrelay = no\n[queries]\nup = true\nold = true\n")
    (net.directory / "linked").write_text("[log]\nlevel = warn\n")
    folder = drop(net.directory, {
        "10.ini": "[peer]\ntags = n=10\n[queries]\nUP = uptime\nold =\n",
        "9.ini": "[peer]\ntags = n=9\n[seeds]\na = 127.0.0.1:2\nb = 127.0.0.1:3\n",
        "Z.INI": "\ufeff[Store]\r\nUse_Relay = yes\r\n[log]\r\nlevel = debug\r\n", "empty.ini": ""})
    (folder / "a.ini").symlink_to("../linked")
    said = says(net, program, "--print-config")
    for line in ("tags = n=9", "UP = uptime", "use_relay = yes", "level = warn", "b = 127.0.0.1:3",
                 "# set by config.ini.d/9.ini:4\na = 127.0.0.1:2"):
        assert f"\n{line}\n" in said
    assert "\nold =" not in said and "\nrelay =" not in said
    drop(net.directory, {"b.ini": "[queries]\nrelay = no\n"})
    said = says(net, program, "--print-config", env={"SEEDPEER_LOG_LEVEL": "error"})
    assert "\nuse_relay = no\n" in said and "\nlevel = error\n" in said


def test_check_names_the_files_and_warns_about_strays(net):
    net.config.write_text(SEEDS)
    names = [".a.ini", "a.ini~", "#a.ini#", "a.ini.dpkg-old", "a.conf", "a.ini.txt"]
    folder = drop(net.directory, {"a.ini": "", **dict.fromkeys(names, "nonsense")})
    (folder / ".seedpeer-staging.ini").mkdir()
    assert says(net, PEER, "check").splitlines() == [
        "config.ini: ok, 1 seed", "config.ini.d/a.ini: ok",
        *(f"config.ini.d/{name}: ignored: not named *.ini" for name in names[-2:])]


@pytest.mark.parametrize("text, cause", [
    ("[queries]\nq = true\nq = true\n", "x.ini:3: q is set a second time"),
    ("level = warn\n", "x.ini:1: a key before the first [section]"),
    ("[seeds]\nb = 127.0.0.1:1\n", "x.ini:2: seeds a and b"),
    ("[seeds]\nA = 127.0.0.1:2\n", "x.ini:2: an earlier file has this seed's name"),
    ("#" * 2**20 + "\n", "x.ini: is larger than 1 MiB"),
], ids=["repeated", "section", "conflict", "case", "size"])
def test_an_error_names_its_file(net, text, cause):
    net.config.write_text("\n\n" + SEEDS + "[log]\n")
    drop(net.directory, {"x.ini": text})
    assert f"config.ini.d/{cause}" in says(net, PEER, "check", status=78)


def test_what_cannot_be_read_is_an_error(net):
    def refused(cause):
        assert cause in says(net, *OBEY_FILE_MODES, PEER, "print-config", status=78)

    net.config.write_text(SEEDS)
    folder = net.directory / "config.ini.d"
    for path in folder, folder / "x.ini":
        for make, cause in [(lambda p: p.symlink_to("gone"), "No such file"),
                            (os.mkfifo, "Not a dir" if path == folder else "is not a regular")]:
            make(path)
            refused(f"{path.name}: {cause}")
            path.unlink()
        path.mkdir(0)
        refused(f"{path.name}: " + ("Permission denied" if path == folder else "is not a regular"))
        path.chmod(0o755)
    path.rmdir()
    path.touch(0)
    refused("x.ini: Permission denied")
    path.unlink()
    drop(net.directory, {f"{n}.ini": "" for n in range(100)})
    says(net, PEER, "print-config")
    path.touch()
    refused("more than 100 files")


@pytest.mark.skipif(SLOW > 1, reason="Python cannot load a sanitized library")
def test_the_library_reads_them(net, seed):
    drop(net.directory, {"a.ini": net.config.read_text() + "[hooks]\nnovelty = 1\n"})
    net.config.write_text(SEEDS.replace("a =", "node1 ="))
    code = "import logging, seedpeer; seedpeer.Peer(logger=logging.root).close()"
    said = says(net, sys.executable, "-c", code, env={"PYTHONPATH": str(BIN / "lib")})
    assert "config.ini.d/a.ini:" in said and "ignored by the library" in said


def test_setup_is_not_overridden(net):
    def init(*words, status=0):
        return says(net, PEER, "-c", home / "config.ini", "-l", listen, "init", *words,
                    status=status, env={"XDG_STATE_HOME": str(home)})

    home = net.directory / "home"
    listen, old, new = (f"127.0.0.1:{free_port('127.0.0.1')}" for _ in range(3))
    for text in (SEEDS, "[security]\nkey_file = /k\n", "[peer]\ntags = b=1\n",
                 "[peer]\nlisten = 127.0.0.1:1\n"):
        drop(home, {"x.ini": text})
        assert "config.ini.d: a file there overrides" in init(old, "--tag", "a=1", status=78)
        assert os.listdir(home) == ["config.ini.d"]
    drop(home, {"x.ini": "[log]\nlevel = warn\n"})
    init(old, "--tag", "a=1")
    before = (home / "config.ini").read_text()
    drop(home, {"x.ini": f"[seeds]\nnode1 = {old}\n[peer]\ntags = b=1\n"})
    assert "x.ini: already configured without these tags" in init(old, "--tag", "a=1", status=78)
    assert "a file there overrides" in init(new, "--update", status=78)
    drop(home, {"x.ini": "[peer]\ntags = b=1\n"})
    init(new, "--update")
    assert (home / "config.ini").read_text() == before.replace(old, new)


@pytest.mark.slow
def test_root_refuses_what_others_can_change(net):
    fleet = DeployFleet(net, "alpha")
    folder = drop(fleet.first.directory, {"a.ini": "", "README": ""})
    for path in folder, folder / "a.ini":
        path.chmod(0o1775)
        done = fleet.first.deploy("setup", f"{fleet.key}.pub")
        assert done.returncode != 0 and f"{path.name} is writable by" in done.stderr.decode()
        path.chmod(0o755)


@pytest.mark.slow
def test_a_release_changes_the_tags_that_selected_the_machine(net):
    fleet = DeployFleet(net, "alpha", settings={"alpha": {"peer__tags": "role=old"}})
    source = drop(fleet.work, {"a.ini": "[peer]\ntags = role=new\n"})
    stop, go = fleet.work / "stop", fleet.work / "go"
    target = fleet.target("settings", path=fleet.first.directory / "config.ini.d", tags="role=old",
                          reload=f"touch {stop}; until [ -e {go} ]; do sleep 0.1; done")
    with ThreadPoolExecutor() as pool:
        push = pool.submit(fleet.push, target, source)
        wait_until(stop.exists, 30, "reload begins")
        fleet.first.restart()
        go.touch()
        push.result().expect("0 applied")
    fleet.first.wait_agent(fleet.first)
    assert [row["result"] for row in fleet.status().rows] == ["unselected"]
    fleet.push(fleet.target("app", tags="role=new"), fleet.source("1")).expect("0 applied")


@pytest.mark.slow
def test_both_processes_of_the_agent_notice_an_edit(net):
    alpha = ExclusionSite(net, "alpha").first
    for text in "", "[log]\nlevel = debug\n":
        starts = alpha.agent.err().count("is ready")
        drop(alpha.directory, {"a.ini": text})
        wait_until(lambda: alpha.agent.err().count("is ready") > starts, 20, "a new handle")
    drop(alpha.directory, {"a.ini": "[security]\nkey_file = /missing\n"})
    wait_until(lambda: "report its key: /missing" in alpha.agent.err(), 20, "root reads it")
