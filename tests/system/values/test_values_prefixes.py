"""Patterns such as app/> select keys by prefix, and a missing > gets a hint."""

import json
import re

import pytest
from api_host import EventStream
from net import PEER, SLOW, Terminal, wait_until
from value_host import WITH_HOOK, single

FOLDER = ["app/", "app/db/host", "app/nginx.conf"]
KEYS = [*FOLDER[1:], "app.a", "app2/a", "db", "db1", "web1", "web.a"]


def hinted(text):
    """Returns the patterns that the hints in the text propose."""
    return re.findall(r"the pattern '(.*)' selects", text)


def filled(net, **options):
    host = single(net, **options)
    host.put(dict.fromkeys(KEYS, "1"))
    return host


@pytest.mark.sanitize
def test_commands_and_http_select_by_prefix(net):
    host = filled(net)
    host.put({"app/": ""})
    assert [row["key"] for row in host.rows("app/>")] == FOLDER
    assert [row["key"] for row in host.rows("we>", "db>")] == ["db", "db1", "web.a", "web1"]
    assert [row["key"] for row in host.ask("--to", "values", "app/>")] == FOLDER
    assert [row["key"] for row in host.call("GET", "/v1/values?key=app/%3E")[1]["values"]] == FOLDER
    with host.request("GET", "/v1/values?key=app2/%3E&follow=yes") as response:
        assert EventStream(response).next()["key"] == "app2/a"
    assert host.succeeds("--delete", "--matching", "app/>").stdout == b"3\n"
    assert sorted(host.values()) == sorted(KEYS[2:])


def test_the_library_selects_by_prefix(net, seedpeer, monkeypatch):
    host = filled(net)
    monkeypatch.chdir(host.directory)
    with seedpeer.Peer({"wait": 60, "receive": "no"}) as peer:
        assert [value.key for value in peer.values("app/>")] == FOLDER[1:]
        peer.follow("web1>")
        assert peer.receive(60).key == "web1"
        host.put({"web2": "1", "web10": "1"})
        assert peer.receive(60).key == "web10"


def test_topics_take_no_prefix(net):
    host = single(net)
    host.fails(2, "whole last word", "--receive", "--topic", "app/>")
    host.fails(78, "whole last word", "--check", "--set", "hooks.message_topic=app/>")
    assert host.call("GET", "/v1/messages?topic=app/%3E")[0] == 400
    host.fails(2, "as in app/>", "--values", "app/*")


@pytest.mark.sanitize
def test_lists_and_deletions_hint_at_the_prefix(net):
    host = filled(net)
    for options, printed, hints in (
            (["--values", "app/", "db", "none", "web"], b"db = 1\n", ["app/>", "web>"]),
            (["--delete", "--matching", "app/"], b"0\n", ["app/>"]),
            (["--delete", "app/"], b"", ["app/>"]),
            (["--values", "app/"], b"", ["app/>"]),  # which now has a deletion mark
            (["--delete", "db"], b"", []),
            (["--delete", "--matching", "db1"], b"1\n", []),
            (["--values", "db"], b"", [])):
        done = host.succeeds(*options)
        assert (done.stdout, hinted(done.stderr.decode())) == (printed, hints), options
    host.fails(1, "'web>' selects", "--applied", "web")
    assert hinted(host.run("--applied", "app/").stderr.decode()) == ["app/>"]  # only a mark
    assert sorted(host.values()) == sorted(set(KEYS) - {"db", "db1"})


@pytest.mark.slow
@pytest.mark.skipif(SLOW > 1, reason="sanitizers need more memory")
def test_a_hint_does_not_fetch_the_folder(net):
    host = single(net)
    host.put({f"job/{i}": "x" * 30_000 for i in range(1000)})
    done = net.run(*host.prefix, "sh", "-c", f"ulimit -d 16000; exec '{PEER}' --values job/")
    assert (done.returncode, hinted(done.stderr.decode())) == (0, ["job/>"])


def test_a_follower_gets_the_hint_once(net):
    host = filled(net)
    follower = host.start([PEER, "--values", "--follow", "--json", "web", "app2/>"], "follower",
                          expect=None)
    for count, key in enumerate(["app2/b", "app2/c", "app2/d"], 1):
        wait_until(lambda: len(follower.lines()) == count, 30, "the follower prints")
        host.put({key: "1"})
    assert json.loads(follower.lines()[2])["key"] == "app2/c"
    assert hinted(follower.err()) == ["web>"]
    follower.kill()


def test_the_prompt_hints_only_on_a_terminal(net):
    host = filled(net)
    for command in "values", "delete":
        assert host.succeeds("--to", command, "app/").stdout == b""
        terminal = Terminal(net, [*host.prefix, PEER, "--to", command, "app/"], command)
        terminal.wait("'app/>' selects", 30)
        assert terminal.process.wait() == 0
        terminal.close()


@pytest.mark.slow
def test_the_hook_takes_prefixes_and_logs_each_hint_once(net):
    host = single(net, **WITH_HOOK, hooks__value_keys="app/ db web>")
    host.put({"db": "1", "db1": "1"})
    host.wait_runs("db 1")
    for i in range(3):
        host.put({f"app/{i}": "1", f"web{i}": "1"})
        host.wait_runs("db 1", *(f"web{n} 1" for n in range(i + 1)))
    assert hinted(host.process.synced_log()) == ["app/>"]
    host.reload(hooks__value_keys="app/1> web")
    host.process.wait_log("value_keys: .*'web>' selects", 30)
    host.wait_runs("db 1", "web0 1", "web1 1", "web2 1", "app/1 1")
    host.succeeds("--applied", "app/1>")
    assert host.ask("--to", "rerun", "app/>") == [{"keys": 1}]
