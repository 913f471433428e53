"""A byte order mark and UTF-16 are understood, or refused with the cause. Payloads keep them."""

import pytest
from api_host import TOKEN
from deploy_fleet import DEPLOY
from deploy_solo import Solo, public
from local_host import KEY
from net import PEER, free_port
from value_host import ValueHost, single

pytestmark = pytest.mark.slow
MARK = "\ufeff"


def utf16(text):
    return [(mark + text).encode(f"utf-16-{order}")
            for mark in (MARK, "") for order in ("le", "be")]


def assert_said(done, status, words):
    assert done.returncode == status and words in done.stderr.decode(), done.stderr


@pytest.mark.sanitize
def test_the_files_of_a_daemon(net):
    net.start_seeds(1)
    host = ValueHost(net)
    host.configure(host.key_file("key", KEY))
    files = {"config.ini": "\n" + (host.directory / "config.ini").read_text(),
             "key": f"# ours\r\n{KEY}\r\n", "token": f"{TOKEN}\r\n"}
    for name, text in files.items():
        for data in utf16(text):
            (host.directory / name).write_bytes(data)
            assert_said(host.run("--check"), 78, "is UTF-16")
        (host.directory / name).write_text(MARK + text)
    assert host.run("--check").returncode == 0
    host.configure({"security.key_file": ""})  # the seed has none
    with host.up().request("GET", "/v1/values") as response:
        assert response.status == 200


def test_a_script(net):
    net.set_up(1)
    host = ValueHost(net, hooks__value="./script")
    script = host.directory / "script"
    script.touch(0o755)
    for data in utf16("#!/bin/sh\n"):
        script.write_bytes(data)
        assert_said(host.run("--check"), 0, "./script is UTF-16")
    script.write_text(f"{MARK}#!/bin/sh\n")
    assert_said(host.run("--check"), 0, "./script begins with a byte order mark")


def test_a_join_file(net):
    for data in utf16("seedpeer-join 1\n"):
        done = net.run(PEER, "-c", "new/config.ini", "join", "-",
                       "-l", f"{net.host}:{free_port(net.host)}", input=data)
        assert_said(done, 78, "is UTF-16")


@pytest.mark.sanitize
def test_stdin_of_a_peer(net):
    host = single(net)
    host.succeeds("put", "--json", input=f'{MARK}\r\n{MARK}{{"key":"a","data":"{MARK}"}}'.encode())
    assert host.succeeds("get", "a").stdout == MARK.encode()
    for data in utf16('\n{"key":"a","data":"b"}\n'):
        host.fails(1, "is UTF-16", "put", "--json", input=data)
    for data in utf16("status\n"):
        assert b"the input is UTF-16" in net.run(PEER, input=data + b"\nexit\n").stdout

    lines = [f"{MARK}text".encode(), "text".encode("utf-16")]
    for line, cause in zip(lines, (b"byte order mark", b"UTF-16")):
        assert cause in host.succeeds("send", input=line).stderr
        host.succeeds("put", "b", "--file", "-", input=line)
        assert host.succeeds("get", "b").stdout == line
    assert sorted(host.succeeds("receive", "--count", "2").stdout.splitlines()) == sorted(lines)


@pytest.mark.sanitize
def test_the_input_of_deploy(net):
    solo = Solo(net)
    target, source, key = solo.target("app"), solo.source("1"), solo.work / "copy"
    bundle = net.run(DEPLOY, "bundle", target, source, "--sign", solo.key).stdout.decode()
    for words, text in [(["push", "-"], bundle), (["exclude", "-"], "seedpeer-notice 1\n")]:
        assert_said(solo.first.deploy(*words, input=(MARK + text).encode()), 2, "byte order mark")
        for data in utf16(text):
            assert_said(solo.first.deploy(*words, input=data), 2, "UTF-16")
    key.touch(0o600)
    key.write_text(MARK + solo.key.read_text())
    assert_said(net.run(DEPLOY, "bundle", target, source, "--sign", key), 2, "byte order mark")
    for data in utf16(public(solo.key)):
        assert_said(solo.first.deploy("setup", "-", input=data), 2, "is UTF-16")
    for data in utf16(target.read_text()):
        target.write_bytes(data)
        assert_said(solo.first.deploy("push", target, source, "--dry-run"), 2, "is UTF-16")


@pytest.mark.sanitize
def test_every_line_of_a_marked_list_of_signers_counts(net):
    solo = Solo(net)
    keys = solo.new_key("bob"), solo.key
    joined = "".join(f"{MARK}* {public(key).strip()}\r\n" for key in keys)
    target = solo.target("signers", path=solo.signers)
    solo.applies(solo.target("app"), "0")
    assert "new push" not in solo.send(target, joined).expect("0 applied").stderr
    assert solo.signers.read_bytes() == joined.encode()
    for key in keys:
        assert solo.applies(solo.target("app"), key.name, key=key)["signer"] == key.name
    assert not list(solo.first.directory.rglob("*.signers"))
    solo.signers.write_bytes(joined.encode("utf-16"))
    assert "signers is UTF-16" in solo.fails(solo.target("app"), "2")
