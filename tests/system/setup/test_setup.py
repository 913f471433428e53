"""--init and --join without services; test_setup_services.py covers those."""

import os
import re
import shlex
import socket
from pathlib import Path

import pytest
from net import PEER, wait_until
from new_machine import HOST, NewMachine, address, version_1

KEY = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
SAMPLE = (Path(__file__).parents[3] / "config.ini").read_text().replace(
    "\nmessage_interval", "\n#message_interval") + "[control]\ndirectory = /run/seedpeer\n"


@pytest.fixture
def machine(net):
    return NewMachine(net, "ann's pc")


def test_the_printed_commands_start_a_network(net, machine):
    other = NewMachine(net, "b")
    printed = machine.set_up("--init", address()) + other.set_up("--join", machine.join)
    assert [path.stat().st_mode & 0o777 for path in (machine.key, machine.join)] == [0o600] * 2
    seed, first, _, second = (shlex.split(line.replace("</dev/null", ""))[:-1]
                              for line in printed.splitlines() if line.endswith("&"))
    for name, argv in {"seed": seed, "first": first, "second": second}.items():
        net.start([*argv, "--log-dir", name], name)
    peer = PEER, "-c", other.config
    name = socket.gethostname()[:63].encode()
    wait_until(lambda: [line.split()[0] for line in
                        net.run(*peer, "--members").stdout.splitlines()].count(name) == 2)
    assert net.run(*peer, "--send", "--confirm", "--expect", "2", "hello").returncode == 0
    assert b"\nresume = yes" in net.run(*peer, "--print-config").stdout


@pytest.mark.skipif(os.geteuid() == 0 and Path("/run/systemd/system").exists(),
                    reason="would set up this machine's services")
def test_a_user_gets_files_of_their_own(net):
    done = net.run(PEER, "--init", address(), "-l", address(),
                   env={"XDG_CONFIG_HOME": str(net.directory)})
    assert done.returncode == 0 and (net.directory / "seedpeer/join").exists()


@pytest.mark.slow
def test_each_machine_gets_its_own_tags(net, machine):
    web, plain = NewMachine(net, "web"), NewMachine(net, "plain")
    machine.set_up("init", address(), "--tag", "role=db")
    web.refuses("a key and a value", "join", machine.join, "--tag", "web", status=2)
    web.set_up("join", machine.join, "--tag", "role=web", "--tag", "zone=b")
    plain.set_up("join", machine.join)
    for repeated in [], ["--tag", "zone=b,role=web"]:
        web.set_up("join", machine.join, *repeated)
    for host in web, plain:
        host.refuses("edit [peer] tags", "join", machine.join, "--tag", "role=web,zone=c")
    for host, tags in (machine, [b"role=db"]), (web, [b"role=web,zone=b"]), (plain, []):
        assert re.findall(rb"(?m)^tags = (\w\S*)", host.run("print-config").stdout) == tags


@pytest.mark.sanitize
def test_bad_hosts_change_nothing(machine):
    seed = address()
    machine.refuses("needs the seed hosts", "--init", status=2)
    machine.refuses("accepts only", "--init", seed, "--check", status=2)
    # The resolver rejects a label of this length without asking a server.
    machine.refuses("x" * 64, "--init", seed, "x" * 64 + ".invalid")
    for host in ("", "a b", "a:99999", "http://a", "a\nb"):
        machine.refuses("invalid host", "--init", host)
    machine.refuses("invalid seeds", "--init", seed, seed)
    machine.refuses("cannot reach", "--init", seed, "192.0.2.1")
    machine.refuses("different ports", "--init", seed, "-l", seed)
    with socket.create_server((HOST, 0)) as taken:
        machine.refuses("cannot listen", "--init", f"{HOST}:{taken.getsockname()[1]}")


@pytest.mark.sanitize
def test_a_bad_join_file_changes_nothing(machine):
    seed = f"seed {address()}"
    good = version_1(seed, f"key {KEY}")
    for cause, text in [("empty", b""), ("not a join file", KEY.encode()),
                        ("damaged", good[:20]), ("damaged", good[:-2]), ("damaged", good * 2),
                        ("damaged", good.replace(b"AAEC", b"AAED")),
                        ("version", good.replace(b"join 1", b"join 2")),
                        ("invalid key", version_1(seed)), ("seeds", version_1(f"key {KEY}"))]:
        machine.refuses(cause, "--join", "-", input=text)
    machine.refuses("No such file", "--join", "missing")


def test_version_1_is_read_after_pasting_and_written_back(machine):
    seed = address()
    text = version_1(f"seed {seed}", f"key {KEY}")
    machine.set_up("--join", "-", input=b"\xef\xbb\xbf" + text.replace(b"\n", b"\r\n\r\n  "))
    assert machine.key.read_text() == KEY + "\n"
    machine.set_up("--init", seed)
    assert machine.join.read_bytes() == text


@pytest.mark.sanitize
def test_an_existing_setup_is_kept(machine):
    seed = address()
    machine.set_up("--init", seed)
    machine.config.write_text(machine.config.read_text() + "[log]\nlevel = debug\n")
    before = machine.files()
    machine.set_up("--init", seed)
    machine.refuses("other seeds", "--init", address())
    machine.refuses("different key", "--join", "-", input=version_1(f"seed {seed}", f"key {KEY}"))
    machine.key.unlink()
    machine.refuses("missing", "--init", seed)
    machine.set_up("--join", machine.join)
    assert machine.files() == before


def test_only_an_unchanged_sample_is_replaced(machine):
    seed = address()
    machine.home.mkdir()
    for cause, edit in [("already configured", "[log]\nlevel = debug\n"), ("config.ini:", "?\n")]:
        machine.config.write_text(SAMPLE + edit)
        machine.refuses(cause, "--init", seed)
    machine.config.write_text(SAMPLE)
    machine.set_up("--init", seed)
    assert seed in machine.config.read_text()
    assert (machine.home / "config.ini.orig").read_text() == SAMPLE
    machine.config.write_text(SAMPLE + "# a note\n")
    machine.set_up("--init", seed)
    assert (machine.home / "config.ini.orig").read_text() == SAMPLE
    assert (machine.home / "config.ini.orig.2").read_text() == SAMPLE + "# a note\n"


@pytest.mark.sanitize
def test_init_overwrites_no_other_file(machine):
    seed = address()
    machine.home.mkdir()
    for cause, text in [("not a join file", b"notes\n"), ("not a join file", b""),
                        ("existing network", version_1(f"seed {seed}", f"key {KEY}"))]:
        machine.join.write_bytes(text)
        machine.refuses(cause, "--init", seed)
    machine.join.unlink()
    for name in ("key", "join", "new/"):
        machine.config = f"{machine.home}/{name}"
        machine.refuses("needs a file name", "--init", seed)


def test_two_setups_of_one_user_share_no_state(machine):
    directories = set()
    for name in "ab":
        machine.config = machine.home / name / "config.ini"
        machine.set_up("--init", address())
        directories |= {line for line in machine.config.read_text().splitlines()
                        if line.startswith(("state_dir", "directory"))}
    assert len(directories) == 6


@pytest.mark.sanitize
def test_update_changes_only_the_seeds(net, machine):
    kept, dropped, new = address(), address(), address()
    other = NewMachine(net, "b")
    machine.set_up("--init", f"{kept},{dropped}")
    other.set_up("--join", machine.join, "--update")  # not set up yet
    for each, options in [(machine, ["--init", kept, new]), (other, ["--join", machine.join])]:
        text, key = each.config.read_text() + "# a note\n", each.key.read_bytes()
        each.config.write_text(text)
        each.config.chmod(0o640)
        each.refuses("add --update", *options)
        printed = each.set_up(*options, "--update")
        assert "SIGHUP" in printed and "Stop the seed node2." in printed
        assert [line.split()[-2] for line in printed.splitlines() if line[-1:] == "&"] == ["node2"]
        assert each.config.read_text() == text.replace(dropped, new) != text
        assert (each.config.stat().st_mode & 0o777, each.key.read_bytes()) == (0o640, key)


def test_update_reloads_a_running_peer(net, machine):
    kept, env = address(), {"SEEDPEER_CONTROL_DIRECTORY": "run"}  # short enough for a socket
    commands = re.findall(r"(?m)^ +(.*?)(?: </dev/null)? &$", machine.set_up("--init", kept))
    for name, command in zip(("seed", "peer"), commands):
        net.start([*shlex.split(command), "--log-dir", name], name, env=env)
    wait_until(lambda: net.run(PEER, "-c", machine.config, "status", env=env).returncode == 0)
    assert "Reloaded the peer." in machine.set_up("--init", "--update", kept, address(), env=env)
    wait_until(lambda: any(re.search("changed: .*seeds", log.read_text())
                           for log in net.directory.glob("peer/**/*.log")))


@pytest.mark.sanitize
def test_update_needs_the_existing_key(machine):
    machine.refuses("no network is set up", "--init", "--update", address())
    machine.set_up("--init", address())
    machine.refuses("needs --init or --join", "--update", status=2)
    machine.refuses("different key", "--join", "-", "--update",
                    input=version_1(f"seed {address()}", f"key {KEY}"))
    machine.key.unlink()
    machine.refuses("needs the key", "--init", "--update", address())


def test_a_minority_of_known_seeds_need_not_resolve(machine, names):
    gone, a, b = "never.test:5000", address(), address()

    def joining(*seeds):
        return {"input": version_1(*(f"seed {s}" for s in seeds), f"key {KEY}"), "env": names}
    machine.refuses("never.test", "--init", gone, a, b, env=names)
    machine.refuses("never.test", "--join", "-", **joining(gone, a))
    for printed in (machine.set_up("--join", "-", **joining(gone, a, b)),
                    machine.set_up("--init", "--update", gone, a, address(), env=names)):
        assert re.search("^Warning: .*never.test", printed, re.M)


@pytest.mark.slow
def test_a_bare_peer_says_what_to_run_instead(net, machine):
    machine.set_up("--init", address())
    peer = PEER, "-c", str(machine.config)
    env = {"SEEDPEER_CONTROL_DIRECTORY": "run"}  # short enough for a socket
    net.start([*peer, "--log-dir", "logs"], "daemon", env=env)
    wait_until(lambda: net.run(*peer, "--to", "status", env=env).returncode == 0)
    done = net.run(*peer, env=env)
    assert done.returncode == 78 and b"\n    peer members --all\n" in done.stderr
