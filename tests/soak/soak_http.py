"""The HTTP API under load: scripts/soak.sh http. Needs npm and its registry."""

import collections
import contextlib
import http.client
import json
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from api_host import MESSAGES, ApiHost, examples, linked
from journal_host import JournalHost
from net import wait_until, within


def resident_mib(host):
    status = Path(f"/proc/{host.process.pid}/status").read_text()
    return int(re.search(r"VmRSS:\s+(\d+)", status)[1]) / 1024


def test_eventsource_gets_each_acknowledged_message_once_across_kills(net):
    subprocess.run(["npm", "install", "--prefix", net.directory, "eventsource@5"], check=True)
    host, _ = linked(net)
    reader = net.start(["node", "--input-type=module", "-e", examples("js")[1]], "node",
                       env=host.example_env)
    acknowledged = []

    def try_post(number):
        with contextlib.suppress(OSError, http.client.HTTPException, ValueError):
            return host.post(str(number), "?topic=deploy.web")["id"]

    def post(number):
        acknowledged.append(wait_until(lambda: try_post(number), 30))

    def catch_up():
        post(-1)
        last = acknowledged[-1].encode()
        wait_until(lambda: any(last in line for line in reader.lines()), 30)

    with ThreadPoolExecutor(8) as pool:
        for first in range(0, 10000, 2000):
            catch_up()
            posts = pool.map(post, range(first, first + 2000))
            wait_until(lambda: len(acknowledged) > first + 700, 60)
            host.process.kill()
            host.up()
            list(posts)
    catch_up()
    reader.kill()
    seen = collections.Counter(json.loads(line).get("id") for line in reader.lines())
    print(f"{len(acknowledged)} acknowledged, {sum(seen.values())} received")
    assert None not in seen and set(seen.values()) == {1} and set(acknowledged) <= set(seen)


def test_a_stalled_stream_affects_no_other(net):
    host, _ = linked(net, gossip__store_bytes="8M")
    memory, delays, health = [resident_mib(host)], [], []
    with contextlib.ExitStack() as stack:
        stalled = stack.enter_context(host.stream())
        streams = [stack.enter_context(host.stream("?topic=small")) for _ in range(299)]
        for _ in range(100):
            for _ in range(20):
                host.post(b"x" * 60000)
            start = time.monotonic()
            sent = host.post("text", "?topic=small")
            assert all(stream.next()["id"] == sent["id"] for stream in streams)
            delivered = time.monotonic()
            with within(1):
                assert host.is_healthy()
            health.append(time.monotonic() - delivered)
            delays.append(delivered - start)
            memory.append(resident_mib(host))
        for name, times in (("all streams", delays), ("healthz", health)):
            print(f"{name}: median {sorted(times)[50]:.4f} s, longest {max(times):.4f} s")
        print("MiB:", [round(size) for size in memory[::25]])
        assert memory[-1] - memory[25] < 16
        assert any("event" in stalled.next() for _ in range(2000))


def test_a_post_times_out_unpublished_while_an_idle_stream_stays_open(net):
    seed, = net.start_seeds(1)
    host, other = ApiHost(net, store__persist="no").up(), JournalHost(net, "other").up()
    host.wait_status(neighbors=1)
    host.post("linked")
    seed.kill()
    other.down()
    host.wait_status(neighbors=0)
    assert host.call("GET", "/v1/members")[1]["error"] == "no seed answers"
    with host.stream("?catch_up=no") as stream:
        before = host.cpu_ticks()
        assert host.call("POST", MESSAGES, "refused")[1]["code"] == "not_published"
        assert host.cpu_ticks() - before < 50
        net.seed(0)
        other.up()
        host.wait_status(neighbors=1)
        host.post("accepted")
        assert stream.next()["data"] == "accepted"


def test_every_request_of_a_burst_is_answered(net):
    host, _ = linked(net)
    script = """
        const request = { method: "POST", body: "x",
                          headers: { Authorization: `Bearer ${process.env.TOKEN}` } };
        await Promise.all(Array.from({ length: 1000 }, async () => {
          const response = await fetch(`${process.env.URL}/v1/messages`, request);
          console.log((await response.json()).code ?? "ok");
        }));"""
    done = net.run("node", "--input-type=module", "-e", script, env=host.example_env)
    codes = collections.Counter(done.stdout.decode().split())
    print(codes)
    assert codes["ok"] + codes["not_published"] == 1000, done.stderr
    assert host.status()["store_messages"] == codes["ok"] >= 512
