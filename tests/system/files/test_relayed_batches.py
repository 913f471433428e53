"""Small files share one connection to and from a relayed machine (R29).

A stall may rightly cause another dial, so each test repeats its attempt until one is clean.
"""

import os
import re
import subprocess

import pytest
from file_source import File, publish
from late import stretch
from machine_helpers import machine
from net import wait_until
from relayed import start_seeds
from routers import shops
from value_host import ValueHost

pytestmark = pytest.mark.slow

PART_BYTES = 66_000  # a folder packs smaller files into one part


def batch_connections(host):
    """The local addresses of the connections that have received more than four files."""
    listing = subprocess.check_output([*host.prefix, "ss", "-HOtni", "state", "established"],
                                      cwd=host.net.directory, text=True)
    received = re.findall(r"^\d+ +\d+ +(\S+) .* bytes_received:(\d+)", listing, re.M)
    return {address for address, count in received if int(count) > 4 * PART_BYTES}


@pytest.mark.hosts
def test_a_machine_alone_in_its_lan_keeps_its_batches(net):
    """Counts batches, not dials, because a slow download rightly dials for single files too.

    The machine's role in its LAN shows here only by chance, so test_batching.c checks that.
    """
    def batches():
        for i in range(64):  # more than a batch holds at once
            (source / str(i)).write_bytes(os.urandom(PART_BYTES))
        assert server.run("upload", "--mirror", str(source), "m", "--confirm").returncode == 0
        download, seen = shop.command("download", "--mirror", "m", str(copy)), set()
        wait_until(lambda: seen.update(batch_connections(shop)) or not download.running(),
                   30 * stretch(), "the download ends")
        assert download.wait() == 0
        return len(seen)

    source, copy = net.directory / "source", net.directory / "copy"
    source.mkdir()
    copy.mkdir()
    with shops(net, 1, 1) as (_, (server, *others), (shop,)):
        for other in others:  # a second source would get its own batch
            other.down()
        shop.configure({"store.keep_files": "none", "store.files_rate": "1M"})
        shop.up()
        wait_until(lambda: server.run("query", "ping", "--machine", shop.name).returncode == 0)
        assert any(batches() == 1 for _ in range(4))


def test_a_relayed_writer_is_dialed_once_for_its_small_files(net):
    seed, = start_seeds(net)
    server = machine(net, "server", ValueHost, store__use_relay="no").up()
    shop = machine(net, "shop", ValueHost, store__use_relay="yes", store__files_rate="400K").up()

    def most_connections():
        files, counts = [File(200_000) for _ in range(4)], []
        publish(shop, files)
        wait_until(lambda: counts.append(seed.status()["relay_splices"])
                   or all(file.path(server).exists() for file in files), 30)
        return max(counts)
    assert any(most_connections() == 1 for _ in range(4))
