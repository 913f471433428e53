"""The library with the configuration file of a newer daemon."""

import sys

import pytest
from net import BIN, PEER, SLOW

pytestmark = pytest.mark.skipif(SLOW > 1, reason="Python cannot load a sanitized library")


def start(net, arguments="", **env):
    code = f"import logging, seedpeer; seedpeer.Peer(logger=logging.root, {arguments}).close()"
    return net.run(sys.executable, "-c", code, env={"PYTHONPATH": str(BIN / "lib"), **env})


def append(net, text):
    with net.config.open("a") as config:
        config.write(text)


def test_the_sections_of_daemons_cause_warnings(net, seed):
    lines = ["[hooks]\nnovelty = 1\n", "[hooks]\nat_once = novelty\n", "[queries]\na/b = true\n",
             "[store]\nnovelty = 1\n", "[HTTP]\nnovelty = 1\n", "[seed]\nnovelty = 1\n",
             "[http]\ntls_listen = 127.0.0.1:1\n"]
    before = net.config.read_text()
    append(net, "".join(lines))
    done = start(net)
    assert (done.returncode, done.stderr.count(b"(ignored by the library)")) == (0, len(lines))
    assert b"unknown key 'novelty' in [hooks]" in done.stderr
    for line in lines:
        net.config.write_text(before + line)
        assert net.run(PEER, "--check").returncode == net.run(PEER).returncode == 78


@pytest.mark.parametrize("section, arguments", [
    ("security", ""), ("control", ""), ("peer", ""), ("novelty", ""), ("seed", "seed='node1'")])
def test_the_sections_that_it_uses_stay_strict(net, section, arguments):
    net.set_up(1)
    append(net, f"[{section}]\nnovelty = 1\n")
    done = start(net, arguments)
    assert done.returncode == 1 and b"[Errno 22]" in done.stderr and b"novelty" in done.stderr


@pytest.mark.parametrize("key", ["key_file", "Key_File", "keyfile", "security.key-file", "network"])
def test_a_misplaced_key_that_selects_the_network_is_refused(net, key):
    net.set_up(1)
    append(net, f"[http]\n{key} = other\n")
    done = start(net)
    assert done.returncode == 1 and b"[Errno 22]" in done.stderr and b"did you mean" in done.stderr


def test_a_misplaced_seed_is_refused(net):
    net.set_up(1)
    by_variable = start(net, SEEDPEER_SEED_NODE1="127.0.0.1:1")
    append(net, "[http]\nnode2 = 127.0.0.1:1 ; appended\n")
    for done, name in (by_variable, b"'node1'"), (start(net), b"'node2'"):
        assert done.returncode == 1 and b"[Errno 22]" in done.stderr and name in done.stderr


def test_variables_follow_the_same_rule(net, seed):
    done = start(net, SEEDPEER_HOOKS_NOVELTY="1")
    assert done.returncode == 0 and b"'novelty' in [hooks]; ignored" in done.stderr
    done = start(net, SEEDPEER_HTTP_LISTEN="novelty")
    assert done.returncode == 0 and b"ignored" in done.stderr and b"did you" not in done.stderr
    assert start(net, SEEDPEER_PEER_NOVELTY="1").returncode == 1
    assert net.run(PEER, "--check", env={"SEEDPEER_HOOKS_NOVELTY": "1"}).returncode == 78


def test_the_file_of_another_program_is_still_skipped(net):
    (net.directory / "config.ini").write_text("[http]\nport = 80\n")
    (net.directory / "seedpeer").mkdir()
    (net.directory / "seedpeer" / "config.ini").write_text("[peer]\nnovelty = 1\n")
    done = start(net, XDG_CONFIG_HOME=str(net.directory))
    assert b"skipped as another program's file" in done.stderr
