"""Messages with a time to live."""

import asyncio
import json
import re
import subprocess
from pathlib import Path

import pytest
from api_host import MESSAGES, linked
from build_helpers import CC
from journal_host import numbered, pair, single
from net import BIN, SLOW, passed, wait_until
from ttl_helpers import HOUR_MS, read, send


HOOK = """read -r word
echo "${word:-$SEEDPEER_EVENT}" >>ran
while [ -e "hold.$word" ]; do sleep 0.02; done
"""
WITH_HOOK = {"hooks__message": "sh hook", "hooks__lost": "sh hook", "hooks__resume": "yes"}

SENDER = r"""
#include <errno.h>
#include <seedpeer.h>
#include <sys/uio.h>
#define CHECK(c) if (!(c)) return __LINE__
int main(void)
{
    struct iovec v[] = { { "v1", 2 }, { "v2", 2 }, { "try", 3 } };
    seedpeer *p = seedpeer_new();

    CHECK(seedpeer_load(p, "config.ini") == 0 && seedpeer_start(p) == 0);
    CHECK(seedpeer_send_ttl(p, NULL, "zero", 4, 0) == -EINVAL);
    CHECK(seedpeer_send_ttl(p, NULL, "long", 4, 3651 * 86400000LL) == -EINVAL);
    CHECK(seedpeer_send_ttl(p, NULL, "one", 3, 3600000) == 0);
    CHECK(seedpeer_sendv_ttl(p, NULL, v, 2, 3600001) == 2);
    CHECK(seedpeer_try_sendv_ttl(p, NULL, v + 2, 1, 3600002) == 1);
    CHECK(seedpeer_send(p, NULL, "none", 4) == 0);
    CHECK(seedpeer_flush(p, 30000) == 0);
    seedpeer_free(p);
    return 0;
}
"""


def with_hook(host):
    (host.directory / "hook").write_text(HOOK)
    (host.directory / "ran").touch()
    return host


def wait_runs(host, *words):
    ran = host.directory / "ran"
    wait_until(lambda: words[-1] in ran.read_text().split(), what=f"the hook runs for {words}")
    assert ran.read_text().split() == list(words)


@pytest.mark.sanitize
@pytest.mark.slow
def test_a_returning_machine_stores_stale_commands_but_does_not_run_them(net):
    late, other, _ = pair(net, **WITH_HOOK)
    with_hook(late)
    send(other, "--ttl", "1h", "first")
    wait_runs(late, "first")
    assert read(late, 1, "--since-last") == [("first", HOUR_MS)]
    late.down()
    send(other, "--ttl", "1ms", *numbered("reboot", 15))
    send(other, "--ttl", "1h", "fresh")
    other.restart()
    late.up()
    wait_runs(late, "first", "fresh")
    late.wait_status(store_messages=17, expired=15)
    warnings = [line for line in late.process.synced_log().splitlines() if "its TTL ended" in line]
    assert len(warnings) == 10 and "no more are logged" in warnings[-1]
    assert read(late, 1, "--since-last") == [("fresh", HOUR_MS)]
    for route in [], ["--set", "control.clients=no", "-l", f"{net.host}:0"]:
        assert read(other, 2, *route) == [("first", HOUR_MS), ("fresh", HOUR_MS)]
    assert other.run("--send", "--ttl", "1ms", "--confirm", "--expect", "2", "x").returncode == 0


@pytest.mark.sanitize
def test_a_message_expires_in_the_queue_of_a_hook(net):
    host = with_hook(single(net, **WITH_HOOK))
    hold = host.directory / "hold.slow"
    hold.touch()
    send(host, "slow")
    wait_runs(host, "slow")
    send(host, "--ttl", "700ms", "stale")
    send(host, "last")
    wait_until(passed(0.7))
    hold.unlink()
    wait_runs(host, "slow", "last")
    host.wait_status(expired=1)


def test_the_clock_of_the_consumer_decides(net, clock):
    host = single(net)
    send(host, "--ttl", "1h", "hour")
    send(host, "--ttl", "2d", "days")
    for ahead, expected in (3500, b"hour\n"), (3700, b"days\n"):
        clock(ahead)
        assert host.run("--receive", "--count", "1", env=clock.env).stdout == expected


@pytest.mark.sanitize
def test_json_lines_and_options(net):
    host = single(net)
    fields = [{"ttl": "2h"}, {"ttl": 7200}, {"ttl_ms": 2 * HOUR_MS}, {"ttl": None}, {},
              {"ttl": 0}, {"ttl": -1}, {"ttl": "soon"}, {"ttl": "3651d"}, {"ttl_ms": [1]}]
    text = "".join(json.dumps({"data": "x", **more}) + "\n" for more in fields)
    done = host.run("--send", "--json", "--ttl", "1h", input=text.encode())
    assert (done.returncode, done.stderr.count(b"TTL")) == (1, 5)
    send(host, "--ttl", "3650d", "--set", "control.clients=no", "-l", f"{net.host}:0", "member")
    assert sorted(read(host, 6)) == [("member", 3650 * 24 * HOUR_MS), *[("x", HOUR_MS)] * 2,
                                     *[("x", 2 * HOUR_MS)] * 3]
    for options in ("--ttl 1h", "--receive --ttl 1h", "--put k v --ttl 1h", "--send --ttl 0 x",
                    "--send --ttl 3651d x", "--send --ttl soon x", "--send --trace --ttl 1h x"):
        assert host.run(*options.split()).returncode == 2, options


@pytest.mark.sanitize
def test_http(net):
    host, _ = linked(net)
    for bad in "0", "soon", "3651d", "":
        assert host.call("POST", f"{MESSAGES}?ttl={bad}", "bad")[0] == 400
    with host.stream() as stream:
        host.post("first")
        assert stream.next()["data"] == "first"
    host.post("stale", "?ttl=1ms")
    host.post("fresh", "?ttl=1h&topic=a.b")
    wait_until(passed(0.01))
    with host.stream(last_id=stream.last_id) as stream:
        event = stream.next()
    assert (event["data"], event["topic"], event["ttl_ms"]) == ("fresh", "a.b", HOUR_MS)
    with host.request("GET", "/metrics") as response:
        assert re.search(rb"_messages_expired_total [1-9]", response.read())


@pytest.mark.skipif(SLOW > 1, reason="a sanitized library needs a sanitized program")
def test_c(net):
    host = single(net)
    include, program = Path(__file__).parents[3] / "include", host.directory / "sender"
    subprocess.run([*CC, "-Wall", "-Werror", f"-I{include}", "-o", program,
                    "-xc", "-", "-xnone", BIN / "lib/libseedpeer.so.0", f"-Wl,-rpath,{BIN}/lib"],
                   input=SENDER.encode(), check=True)
    assert net.run(*host.prefix, program, timeout=60).returncode == 0
    assert read(host, 5) == [("one", HOUR_MS), ("v1", HOUR_MS + 1), ("v2", HOUR_MS + 1),
                             ("try", HOUR_MS + 2), ("none", None)]


def test_python(net, seedpeer, monkeypatch):
    async def send_async():
        async with await seedpeer.AsyncPeer.open({"wait": 60}) as peer:
            await peer.send("async", ttl=3600.5)
            await peer.send_many(["async many"], ttl=7200)

    host = single(net)
    monkeypatch.chdir(host.directory)
    with seedpeer.Peer({"wait": 60}) as peer:
        for bad in 0, -1, 3651 * 86400, float("nan"):
            with pytest.raises(ValueError, match="ttl"):
                peer.send("bad", ttl=bad)
        peer.send("stale", ttl=0.001)
        peer.send("one", ttl=3600)
        peer.send_many(["many"], ttl=7200)
    asyncio.run(send_async())
    expected = [("one", HOUR_MS), ("many", 2 * HOUR_MS), ("async", HOUR_MS + 500),
                ("async many", 2 * HOUR_MS)]
    assert read(host, 4) == expected
    with seedpeer.Peer({"wait": 60}) as peer:
        assert [peer.receive(60).data.decode() for _ in expected] == [text for text, _ in expected]
