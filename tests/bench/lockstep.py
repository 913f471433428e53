"""The rows of `--only lockstep`: each message waits until the previous one is acknowledged.

Three daemons have a key, journals and the default log. A program calls `send` and `flush`, or
posts over one HTTP connection. The reference is libnats with a JetStream of three replicas,
without TLS and connected to the leader.
"""

import contextlib
import http.client
import os
import subprocess
import tempfile
import time
from functools import partial
from pathlib import Path

from clusters import NATS_SERVER, TOKEN, Daemons, JetStream
from durable import SIZE, require_disk
from library import build_client, package_flags, seedpeer_client
from network import Failed
from rows import Bar, Row


def flushes(cluster, given, count):
    """Returns messages a second. The client measures the time, and prints nanoseconds."""
    if isinstance(cluster, JetStream):
        command = [*build_client(given.out, "nats", *package_flags("libnats")), "", SIZE,
                   f"nats://127.0.0.1:{cluster.leader_port()}", "stream"]
    else:
        command = ["env", f"LD_LIBRARY_PATH={cluster.programs}/lib", *seedpeer_client(given),
                   "", SIZE, "host0.ini"]
    client = cluster.spawn(command, subprocess.PIPE, subprocess.PIPE)
    said, _ = client.communicate(f"steps {count} 1\n".encode(), timeout=120)
    if client.returncode != 0:
        raise Failed(f"the publisher failed: {cluster.errors.read_text()[-1000:]}")
    return count * 1e9 / int(said.split()[-1])


def posts(cluster, _, count):
    body = os.urandom(SIZE)
    headers = {"Authorization": f"Bearer {TOKEN}", "Connection": "keep-alive"}
    with contextlib.closing(http.client.HTTPConnection(cluster.web, timeout=30)) as connection:
        begin = time.monotonic()
        for _ in range(count):
            connection.request("POST", "/v1/messages", body, headers)
            response = connection.getresponse()
            answer = response.read()
            if response.status != 200:
                raise Failed(f"a POST was refused: {answer}")
        return count / (time.monotonic() - begin)


def start_clusters(stack, given, against, reference, **more):
    daemons = partial(Daemons, log_level="info", http=True)
    kinds = {"ours": partial(daemons, programs=given.bin.resolve())}
    if against:
        kinds["other"] = partial(daemons, programs=against.resolve())
    if NATS_SERVER and package_flags("libnats"):
        kinds["JetStream"] = partial(reference, yards=given.yards.resolve())
    clusters = {}
    for i, (name, create) in enumerate({**kinds, **more}.items()):
        directory = stack.enter_context(tempfile.TemporaryDirectory(dir=given.out))
        clusters[name] = create(Path(directory), given.base + 10 * i)
        stack.callback(clusters[name].close)
        clusters[name].start()
    return clusters


def alternate(load, clusters, given):
    results = {name: [] for name in clusters}
    for number in range(given.rounds):
        for name in reversed(clusters) if number % 2 else clusters:
            results[name].append(load(clusters[name], given, given.sizes.large))
    return results


def lockstep(given):
    """Returns the rows, and the figures of all rounds."""
    require_disk(given.out)
    with contextlib.ExitStack() as stack:
        clusters = start_clusters(stack, given, given.against, JetStream)
        flushed = alternate(flushes, clusters, given)
        clusters.pop("JetStream", None)
        posted = alternate(posts, clusters, given)
        for cluster in clusters.values():
            cluster.require_journals()
    reference = flushed.get("JetStream", [])
    return [Row("lockstep", f"send and flush / JetStream{'' if reference else ' (not installed)'}",
                "/s", None, bar=Bar("ratio", ">=", 1.7, 2.5) if reference else None,
                values=flushed["ours"], references=reference, others=flushed.get("other", [])),
            Row("lockstep", "one POST after the other", "/s", None, values=posted["ours"],
                others=posted.get("other", []))], {"flush": flushed, "post": posted}
