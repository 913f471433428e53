"""Small files share one connection to and from a relayed machine (R29).

A stall may rightly cause another dial, so each test repeats its attempt until one is clean.
"""

import os
import re
from pathlib import Path

import pytest
from file_source import File, publish
from machine_helpers import machine
from net import wait_until
from relayed import start_seeds
from routers import all_answer, shops
from value_host import ValueHost

pytestmark = pytest.mark.slow


def dials(host):
    """Excludes the periodic requests to seeds, which a slow download is likely to meet."""
    lines = Path(f"/proc/{host.process.pid}/net/snmp").read_text().splitlines()
    counters = dict(zip(*(line.split() for line in lines if line.startswith("Tcp:"))))
    to_seeds = re.findall(r"out (Register|Get Peer List) ", host.process.log_text())
    return int(counters["ActiveOpens"]) - len(to_seeds)


@pytest.mark.hosts
def test_a_machine_alone_in_its_lan_keeps_its_batches(net):
    def later_dials():
        for i in range(100):
            (source / str(i)).write_bytes(os.urandom(66_000))
        assert servers[0].run("upload", "--mirror", str(source), "m", "--confirm").returncode == 0
        begun = shop.status()["files_received_bytes"] + 5 * 66_000
        download = shop.command("download", "m", "index")
        wait_until(lambda: shop.status()["files_received_bytes"] > begun, 30)
        before = dials(shop)
        assert download.wait(30) == 0
        return dials(shop) - before

    source = net.directory / "source"
    source.mkdir()
    with shops(net, 1, 1) as (_, servers, (shop,)):
        shop.configure({"store.keep_files": "none", "store.files_rate": "4M"})
        shop.up()
        wait_until(lambda: all_answer(servers[0], 4), 30, "all answer")
        assert any(later_dials() == 0 for _ in range(4))


def test_a_relayed_writer_is_dialed_once_for_its_small_files(net):
    seed, = start_seeds(net)
    server = machine(net, "server", ValueHost, peer__relay="no").up()
    shop = machine(net, "shop", ValueHost, peer__relay="yes", store__files_rate="400K").up()

    def most_connections():
        files, counts = [File(200_000) for _ in range(4)], []
        publish(shop, files)
        wait_until(lambda: counts.append(seed.status()["relay_splices"])
                   or all(file.path(server).exists() for file in files), 30)
        return max(counts)
    assert any(most_connections() == 1 for _ in range(4))
