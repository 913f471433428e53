"""A daemon with a full store and full values, under the limit that systemd's MemoryMax sets.
Run by `scripts/soak.sh memory`; LIMIT=MIB tries another limit."""

import contextlib
import os
import re
from pathlib import Path

import pytest
from local_host import KEY
from net import wait_until
from value_host import ValueHost, as_import

pytestmark = [pytest.mark.slow, pytest.mark.root]
SMALL = {"gossip__store_bytes": "16M", "store__max_values": "16M", "store__max_deleted": "16M"}


@contextlib.contextmanager
def cgroup(mib):
    """A control group without swap: below ours in version 1, and beside ours in version 2."""
    table = Path("/proc/self/cgroup").read_text()
    if own := re.search(r"^\d+:memory:(.*)", table, re.M):
        parent = Path(f"/sys/fs/cgroup/memory{own[1]}")
        limits = {"memory.limit_in_bytes": mib << 20, "memory.swappiness": 0}
    else:
        parent = Path(f"/sys/fs/cgroup{re.search(r'^0::(.*)', table, re.M)[1]}").parent
        limits = {"memory.max": mib << 20, "memory.swap.max": 0}
    group = parent / f"seedpeer-test-{os.getpid()}"
    group.mkdir()
    try:
        for name, value in limits.items():
            (group / name).write_text(str(value))
        yield group
    finally:
        wait_until(lambda: not (group / "cgroup.procs").read_text(), what="the group is empty")
        group.rmdir()


def start_in(group, host):
    enter = ["sh", "-ec", f'echo $$ >{group}/cgroup.procs; exec "$@"', "sh"]
    host.prefix[:0] = enter
    host.up()
    del host.prefix[:len(enter)]


def peak_mib(host):
    status = Path(f"/proc/{host.process.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) >> 10


def fill(host, size):
    """Publishes until the store has been replaced twice, and writes until the table is full."""
    count = 2 * (16 if "gossip.store_bytes" in host.settings else 64) * 2**20 // (size + 100)
    host.send(str(i).ljust(size, ".") for i in range(count))
    batch = (4 << 20) // (size + 100)
    for first in range(0, 10**7, batch):
        values = {f"k.{i}": str(i).ljust(size, ".") for i in range(first, first + batch)}
        if host.run("--put", "--json", input=as_import(values)).returncode != 0:
            break
    status = host.status()
    assert status["max_values_percent"] > 90 and status["store_messages"] < count


def await_equal(host, other):
    def is_equal():
        assert host.process.running() and other.process.running(), "a daemon was killed"
        ours, theirs = host.status(), other.status()
        return ours and theirs and ours["values"] == theirs["values"] and \
            ours["store_messages"] > 0.9 * theirs["store_messages"]
    wait_until(is_equal, 120, "both have the same")


@pytest.mark.parametrize("size", [100, 60000])
@pytest.mark.parametrize("settings,mib", [({}, 160), (SMALL, 64)], ids=["default", "small"])
def test_a_full_daemon_stays_below_its_limit(net, figures, settings, mib, size):
    net.set_key(KEY)
    net.start_seeds(1)
    office, shop, new = (ValueHost(net, name=name, peer__name=name, **settings)
                         for name in ("office", "shop", "new"))
    office.up()
    with cgroup(int(os.environ.get("LIMIT", mib))) as group:
        try:
            start_in(group, shop)
            shop.wait_status(neighbors=1)
            fill(office, size)
            await_equal(shop, office)
            peaks = [peak_mib(shop)]
            office.down()
            shop.process.kill()
            start_in(group, shop)
            await_equal(new.up(), shop)
            assert shop.run("values", "--json").returncode == 0
            assert shop.run("receive", "--wait=1").returncode == 0
            peaks.append(peak_mib(shop))
            assert shop.process.running()
        finally:
            shop.process.kill()
    figures(f"{settings or 'defaults'}, {size} bytes each: {peaks[0]} MiB resident while it fills, "
            f"{peaks[1]} MiB after a crash, when it fills a new machine")
