"""[store] compress beside releases that do not know it."""

import sys

import pytest
from compression_helpers import keyed_machine, travels_compressed
from journal_host import bulk
from machine_helpers import as_input, is_listed
from net import PEER, wait_until
from post_batches import collected
from releases import only


@only("0.5.0", "0.13.0")
@pytest.mark.parametrize("old", [0, 1], ids=["acceptor", "dialer"])
def test_a_link_with_an_old_daemon_is_not_compressed(net, released, old):
    hosts = [keyed_machine(net, name, i != old) for i, name in enumerate(["office", "shop"])]
    for i, host in enumerate(hosts):
        host.up(program=str(released / "bin/peer") if i == old else PEER)
        wait_until(lambda host=host: is_listed(net, host.listen))
    assert not travels_compressed(*hosts) and not travels_compressed(*hosts[::-1])


@only("0.13.0")
@pytest.mark.parametrize("old", ["office", "shop"])
def test_posts_travel_to_and_from_an_old_daemon(net, released, old):
    office, shop = (
        keyed_machine(net, name, name != old, **{"queries__post/readings": "tee -a readings"}).up(
            program=str(released / "bin/peer") if name == old else PEER)
        for name in ("office", "shop"))
    shop.wait_status(machines=2)
    lines = bulk(200, 1000)
    done = shop.run("post", "readings", "--machine=office", "--confirm", "--wait=60",
                    input=as_input(lines))
    assert done.returncode == 0 and collected(office) == lines


@only("0.5.0", "0.13.0")
def test_an_old_library_stays_a_client_of_a_daemon_with_the_setting(net, released):
    host = keyed_machine(net, "shop", True).up()
    done = net.run(*host.prefix, sys.executable, "-uBc",
                   "import seedpeer, subprocess, sys\n"
                   "with seedpeer.Peer(): subprocess.run(sys.argv[1:])",
                   PEER, "to", "status", "--json", env={"PYTHONPATH": str(released / "bin/lib")})
    assert done.returncode == 0 and b'"clients":1' in done.stdout, done
