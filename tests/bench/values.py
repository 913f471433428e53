"""The rows of `--only values`: gets, puts, followers, lists, and the catch-up of a new daemon.

Three daemons have a key, journals and the default log. The references are libnats with a bucket of
three replicas on disk and direct gets, and three members of etcd. Both have no TLS, and their
client is connected to the leader. A follower uses another daemon or server than the writer. The
catch-up has no reference: see catch_up.py.
"""

import contextlib
import subprocess
import time

import catch_up
from clusters import ETCD, Bucket, Etcd
from durable import SIZE, require_disk
from library import build_client, package_flags, seedpeer_flags
from lockstep import alternate, start_clusters
from network import Failed
from rows import Bar, Row

GETS_PER_PUT = 10  # so that both take a similar time
REFERENCES = {"JetStream": "NATS KV", "etcd": "etcd"}


def nanoseconds(action, cluster, given, count):
    """Runs clients/values.c, and returns the time that it has measured."""
    if isinstance(cluster, Bucket):
        command = build_client(given.out, "nats_store", *package_flags("libnats"), main="values")
        settings = [f"nats://127.0.0.1:{port}" for port in cluster.ports()[:2]]
    elif isinstance(cluster, Etcd):
        command = build_client(given.out, "etcd_store", main="values")
        settings = cluster.ports()[:2]
    else:
        command = ["env", f"LD_LIBRARY_PATH={cluster.programs}/lib",
                   *build_client(given.out, "seedpeer_store", *seedpeer_flags(given),
                                 main="values")]
        settings = ["host0.ini", "host1.ini"]
    client = cluster.spawn([*command, action, count, SIZE, *settings], stdout=subprocess.PIPE)
    said, _ = client.communicate(timeout=120)
    if client.returncode != 0:
        raise Failed(f"{action} failed: {cluster.errors.read_text()[-1000:]}")
    return int(said)


def gets(cluster, given, count):
    return GETS_PER_PUT * count * 1e9 / nanoseconds("gets", cluster, given, GETS_PER_PUT * count)


def puts(cluster, given, count):
    return count * 1e9 / nanoseconds("puts", cluster, given, count)


def follows(cluster, given, count):
    return nanoseconds("follow", cluster, given, count) / 1000


def lists(cluster, given, count):
    return nanoseconds("lists", cluster, given, count) / 1000


# The title, the unit, the function, and the bars by reference.
LOADS = (("one get after the other", "/s", gets, {"JetStream": Bar("ratio", ">=", 2.5, 5)}),
         ("one put after the other", "/s", puts, {"JetStream": Bar("ratio", ">=", 1.25, 1.7)}),
         ("from a put to a follower", "us", follows, {"JetStream": Bar("ratio", "<=", 0.6, 0.4)}),
         ("list 10 of {table:,}", "us", lists, {"etcd": Bar("ratio", "<=", 0.8, 0.5)}))


def has_values(programs):
    return b"--put" in subprocess.check_output([programs / "peer", "--help"])


def compare(given):
    """Returns the figures of all rounds, by load and cluster."""
    against = given.against if given.against and has_values(given.against) else None
    with contextlib.ExitStack() as stack:
        clusters = start_clusters(stack, given, against, Bucket, **({"etcd": Etcd} if ETCD else {}))
        results = {load.__name__: alternate(load, clusters, given)
                   for load in (gets, puts, follows)}
        table = catch_up.random_values(given.sizes.table)
        for cluster in clusters.values():
            cluster.load(table)
        time.sleep(given.sizes.quiet_seconds)  # while they replicate and save
        results["lists"] = alternate(lists, clusters, given)
        for name in clusters.keys() - REFERENCES.keys():
            clusters[name].require_value_files()
    return results


def row(title, unit, results, name, bar):
    reference = results.get(name, [])
    return Row("values", f"{title} / {REFERENCES[name]}{'' if reference else ' (not installed)'}",
               unit, None, bar=bar if reference else None, values=results["ours"],
               references=reference, others=results.get("other", []))


def values(given):
    """Returns the rows, and the figures of all rounds."""
    require_disk(given.out)
    results = compare(given)
    table = [row(title.format(table=given.sizes.table), unit, results[load.__name__], name,
                 bars.get(name)) for title, unit, load, bars in LOADS for name in REFERENCES]
    for count, seconds in given.sizes.catch_up:
        rounds = [catch_up.measure(given, count) for _ in range(given.rounds)]
        results[f"catch_up_{count}"] = rounds
        table += catch_up.table(count, seconds, rounds)
    return table, results
