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

from api_host import examples, linked
from net import wait_until


def resident_mib(host):
    status = Path(f"/proc/{host.process.pid}/status").read_text()
    return int(re.search(r"VmRSS:\s+(\d+)", status)[1]) / 1024


def test_eventsource_gets_each_acknowledged_message_once_across_kills(net):
    subprocess.run(["npm", "install", "--prefix", net.directory, "eventsource@3"], check=True)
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
            assert host.is_healthy()
            health.append(time.monotonic() - delivered)
            delays.append(delivered - start)
            memory.append(resident_mib(host))
        for name, times in (("all streams", delays), ("healthz", health)):
            print(f"{name}: median {sorted(times)[50]:.4f} s, longest {max(times):.4f} s")
        print("MiB:", [round(size) for size in memory[::25]])
        assert memory[-1] - memory[25] < 16 and max(health) < 1
        assert any("event" in stalled.next() for _ in range(2000))
