"""The log says who wrote which key."""

import os
import pwd
import re

import pytest
from machine_helpers import needs_root
from net import PEER
from value_host import Session, answer_as_neighbor, record, single


def writes(host):
    return re.findall(r" --  ((?:put|delete) .*)", host.process.synced_log())


def test_a_local_write_names_its_user_and_no_data(net):
    host = single(net, log__data="no")
    host.succeeds("--put", "a", "secret")
    host.put({"b": "secret"})
    host.succeeds("--delete", "a")
    host.succeeds("--delete", "--matching", "*")
    for command in ["put", "c", "secret"], ["delete", "c"]:
        assert host.run("--to", *command).returncode == 0
    user = pwd.getpwuid(os.geteuid()).pw_name
    assert writes(host) == [f"{write} user={user}" for write in (
        "put a", "put b", "delete a", "delete b", "put c", "delete c")]
    assert "secret" not in host.process.log_text()


def test_only_root_names_the_person_behind_sudo(net):
    host = single(net)
    for name, *command in (("alice", "--put"), ("bob", "--to", "put"), ("a\nb", "--put"),
                           ("u" * 60, "--put")):
        done = net.run(*host.prefix, PEER, *command, "a", "1",
                       env={"SUDO_USER": name, "SUDO_UID": "1000"})
        assert done.returncode == 0, done.stderr
    user = pwd.getpwuid(os.geteuid()).pw_name
    assert writes(host) == [f"put a user={user}" + f" sudo={name}" * (os.geteuid() == 0)
                            for name in ("alice", "bob", 1000, 1000)]


def test_a_stated_user_that_is_no_plain_word_is_left_out(net):
    host = single(net)
    names = ["u" * 63, "u" * 64, "two words", "\x7f", ""]
    with Session(host) as session:
        for name in names:
            reply = session.request(action="put", keys="a", user=name, wait_ms=30000)
            assert reply["status"] == "ok"
    assert writes(host) == [f"put a user={names[0]}"] + ["put a"] * 4


@needs_root
@pytest.mark.parametrize("entry", ["", "DOMAIN\\name:x:0:0::/:/bin/false\n"])
def test_a_user_without_a_plain_name_is_logged_by_number(net, entry):
    host = single(net)
    (host.directory / "passwd").write_text(entry)
    (host.directory / "nsswitch.conf").write_text("passwd: files\n")
    script = ("mount --bind passwd /etc/passwd && { [ ! -e /etc/nsswitch.conf ] || "
              'mount --bind nsswitch.conf /etc/nsswitch.conf; } && exec "$@"')
    if net.run("unshare", "-m", "true").returncode != 0:
        pytest.skip("cannot mount here")
    done = net.run("env", "-C", host.directory, "unshare", "-m", "sh", "-c", script, "-",
                   PEER, "--put", "a", "1")
    assert done.returncode == 0, done.stderr
    assert writes(host) == ["put a user=0"]


def test_arriving_keys_are_logged_with_their_writers_up_to_a_limit(net):
    host = single(net)
    answer_as_neighbor(host, record(b"gone", version=7, deleted=1, writer=b"web1"),
                       *(record(b"k%d" % i, b"secret", writer=b"web2") for i in range(22)))
    host.process.wait_log(" more$")
    assert re.findall(r" in  Values \S+ (.*)", host.process.log_text()) == [
        "key=gone writer=web1 version=7 deleted",
        *(f"key=k{i} writer=web2 version=1" for i in range(19)), "and 3 more"]
