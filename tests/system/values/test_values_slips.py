"""Likely slips get a warning, or are kept from doing harm."""

import errno
import os
import socket

import pytest
from value_host import single

pytestmark = pytest.mark.slow
OWNER = "seedpeer.owner.spk1-v6ps2j3sga1cxg2ckpd4"
OPEN = "every member can change "


def test_a_key_that_only_looks_owned(net):
    host = single(net)
    for key in f"{OWNER}/price", OWNER, f"a.{OWNER}.b", OWNER.replace("spk1", "spk") + ".a":
        assert OPEN + key in host.succeeds("put", key, "1").stderr.decode()
    assert OPEN in host.succeeds("upload", "-", f"{OWNER}/menu", input=b"1").stderr.decode()
    assert host.put({"a": "1", f"{OWNER}/a": "1", f"{OWNER}/b": "1"}).count(OPEN) == 1
    assert OPEN not in host.succeeds("delete", "--matching", f"{OWNER}/>").stderr.decode()
    secret = host.journal.with_name("owner.key")
    secret.touch(0o600)
    secret.write_bytes(host.run("genkey").stdout)
    owner = host.run("to", "owner").stdout.decode().strip()
    assert OPEN not in host.put({f"{owner}.a/b": "1", "seedpeer.owner.name": "1"})
    host.down()
    assert host.process.log_text().count(OPEN) == 1


def test_only_a_pattern_that_names_deployments_deletes_their_keys(net):
    host, boots = single(net), "seedpeer.deploy.boots.a"
    host.put(dict.fromkeys([boots, "b", "seedpeer.deploy.release.a.1"], "1"))
    for name in "c", "seedpeer.deploy.content.a.1":
        host.succeeds("upload", "-", name, input=b"1")
    assert host.succeeds("delete", "--matching", ">", "file~>", "seedpeer.>").stdout == b"2\n"
    assert host.succeeds("delete", "--matching", ">", boots).stdout == b"1\n"
    assert {row["key"] for row in host.rows(">", "file~>")} == {
        "seedpeer.deploy.release.a.1", "file~seedpeer.deploy.content.a.1"}
    host.succeeds("delete", "--matching", "seedpeer.deploy.>", "file~seedpeer.deploy.>")
    assert host.rows(">", "file~>") == []


def test_an_empty_pipe_replaces_nothing(net, seedpeer, monkeypatch):
    host = single(net)
    monkeypatch.chdir(host.directory)
    (host.directory / "empty").touch()
    for *words, key in [("upload", "-", "a", "file~a"), ("upload", "/dev/stdin", "a", "file~a"),
                        ("put", "file~a", "--file", "-", "file~a"),
                        ("put", "b", "--file", "-", "b"),
                        ("put", "b", "--file", "/dev/stdin", "b")]:
        host.succeeds(*words, input=b"tea")
        host.fails(1, "the pipe is empty", *words, input=b"")
        assert host.succeeds("get", key).stdout == b"tea"
        with open("empty", "rb") as empty:
            host.succeeds(*words, input=None, stdin=empty)
        assert host.succeeds("get", key).stdout == b""
    with seedpeer.Peer({"receive": "no"}) as peer:
        for reader, writer in os.pipe(), [end.detach() for end in socket.socketpair()]:
            os.close(writer)
            with open(reader, "rb", buffering=0) as pipe, pytest.raises(OSError) as error:
                peer.put_file("file~c", pipe)
            assert error.value.errno == errno.ENODATA
        assert peer.values("file~c") == []


def test_no_interface_takes_the_name_of_a_file_for_a_deleted_value(net, seedpeer, monkeypatch):
    host, reason = single(net), "only a file has this name; its key is 'file~a'"
    monkeypatch.chdir(host.directory)
    host.succeeds("upload", "-", "a", input=b"secret")
    host.put({"a": "1"})
    host.succeeds("delete", "a")
    host.fails(1, reason, "delete", "a")
    done = host.run("--to", str(host.port), "delete", "a")
    assert done.returncode == 1 and reason.encode() in done.stdout + done.stderr
    assert host.call("DELETE", "/v1/values/a")[0] == 403
    with seedpeer.Peer({"receive": "no"}) as peer, pytest.raises(PermissionError, match=reason):
        peer.delete("a")
    for key in "b", "file~a", "a":
        host.succeeds("delete", key)
