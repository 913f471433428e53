"""Files and the value hook, --doctor, HTTP, the prompt and the configuration."""

import pytest
from file_fleet import HOOKED, contents, put
from machine_helpers import verdicts
from net import PEER, wait_until
from rollout_helpers import began, fleet, wait_began
from value_host import Session, base64_of, single


def test_a_hook_gets_verified_content_and_only_if_it_names_files(net):
    a, b, c = fleet(net, a={"hooks__value_keys": ""}, b=HOOKED,
                    c={**HOOKED, "hooks__value_batch": "yes"})
    assert put(a, "x", b"good", "--applied") == (0, ["a no-hook", "b applied", "c applied"])
    assert (began(a), began(b)) == ([], ["file~x=good"])
    assert f'"data":"4 {contents(a)[0].name}"' in " ".join(began(c))
    contents(b)[0].write_bytes(b"evil")
    assert b.ask("--to", "rerun") == [{"keys": 1}]
    assert a.run("applied", "--wait=1m").returncode == 0
    assert began(b) == ["file~x=good"] * 2


def test_applied_names_the_key_of_a_file_that_is_given_by_its_name(net):
    host = single(net)
    assert put(host, "list.csv", b"1")[0] == 0
    host.fails(1, "peer: no key matches list.csv\n"
               "peer: a file has this name; its key is 'file~list.csv'\n", "applied", "list.csv")
    assert host.run("applied", "other").stderr == b"peer: no key matches other\n"


@pytest.mark.slow
def test_a_hook_fails_without_room_or_journal_and_recovers(net):
    a, b, c = fleet(net, a={}, b={**HOOKED, "store__files_quota": "1"}, c=HOOKED)
    c.restart(peer__state_dir="")
    assert put(a, "x", b"data")[0] == 0
    for host in b, c:
        host.wait_status(values_failed=1)
    done = a.run("applied", "--json")
    assert verdicts(done) == (1, ["a applied", "b failed", "c failed"])
    assert b"files_quota" in done.stdout and b"state_dir" in done.stdout
    assert "file~x (no room" in str(b.diagnosis("files"))
    assert a.run("put", "app.k", "1", "--applied").returncode == 0
    b.reload(store__files_quota="1M")
    wait_began(b, "file~x=data")
    b.wait_status(values_failed=0)
    assert b.diagnosis("files") == []
    wait_until(lambda: c.process.log_text().count("value cannot run") > 1, what="a retry")


@pytest.mark.slow
def test_a_file_without_a_source_waits_and_is_a_problem_after_a_minute(net, clock):
    a, b = fleet(net, a={}, b={"store__keep_files": "none"})
    b.env = clock.env
    b.restart()
    a.wait_status(neighbors=1)
    assert put(a, "x", b"data", "--confirm")[0] == 0
    a.down()
    b.reload(**HOOKED)
    assert b.run("put", "app.k", "1").returncode == 0
    wait_began(b, "app.k=1")
    assert verdicts(b.run("applied", "file~x", "--machine=b", "--json")) == (1, ["b waiting"])
    wait_until(lambda: list(b.directory.glob("state/files/*.part")), what="the download begins")
    assert b.diagnosis("files") == []
    clock(0, uptime=60)
    wait_until(lambda: "file~x (no progress" in str(b.diagnosis("files")))


def test_http_and_the_prompt_list_and_delete_files_but_refuse_content(net):
    host = single(net)
    assert put(host, "x", b"data")[0] == 0
    reference = host.rows("file~>")[0]["data"]
    for method, body in ("GET", None), ("PUT", reference):
        status, answer = host.call(method, "/v1/values/file~x", body)
        assert status == 400 and "peer download" in str(answer)
    for command in "get file~x", f"put file~y {reference}":
        done = host.run("--to", str(host.port), *command.split())
        assert done.returncode != 0 and b"peer download" in done.stdout + done.stderr
    with Session(host) as session:
        reply = session.request(action="put", keys="file~y", data=base64_of(bytes(65536)))
        assert reply["status"] == "invalid"
    for query, count in ("", 0), ("?key=%3E", 0), ("?key=f%3E", 0), ("?key=file~%3E", 1):
        assert len(host.call("GET", "/v1/values" + query)[1]["values"]) == count
    assert host.ask("--to", "values") == [] and host.status()["values"] == 0
    assert host.call("DELETE", "/v1/values/file~x")[0] == 200
    assert host.rows("file~>") == []


@pytest.mark.parametrize("patterns", [">", "file~a b", "none file~a", "file~a..b"])
def test_keep_files_takes_only_patterns_of_files(net, patterns):
    net.set_up(1)
    done = net.run(PEER, "check", "--set", f"store.keep_files={patterns}")
    assert done.returncode != 0 and b"keep_files" in done.stderr
