"""[store] compress between daemons. tests/unit/io/test_packing.c has the records."""

import base64
import contextlib
import os
import signal

import pytest
from client import frame
from compression_helpers import keyed_machine, travels_compressed
from journal_host import bulk
from machine_helpers import as_input, gather, machine
from post_batches import collected
from proxy import Proxy


@pytest.mark.sanitize
@pytest.mark.parametrize("wants", ["acceptor", "dialer", "neither"])
def test_the_wish_of_one_side_covers_both_directions(net, wants):
    hosts = gather(net, *(keyed_machine(net, name, name == wants)
                          for name in ("acceptor", "dialer")))
    assert travels_compressed(*hosts) == travels_compressed(*hosts[::-1]) == (wants != "neither")


@pytest.mark.sanitize
@pytest.mark.parametrize("wants", ["office", "shop", "neither"])
def test_a_backlog_and_similar_single_posts_shrink(net, wants):
    def cost(lines):
        before = len(proxy.bytes())
        done = shop.run("post", "readings", "--machine=office", "--confirm", "--wait=60",
                        input=as_input(lines))
        assert done.returncode == 0 and collected(office)[-len(lines):] == lines
        return len(proxy.bytes()) - before

    office, shop = (keyed_machine(net, name, name == wants) for name in ("office", "shop"))
    with contextlib.closing(Proxy(net.host)) as proxy:
        proxy.target = office.listen
        office.set(peer__advertise=proxy.address, **{"queries__post/readings": "tee -a readings"})
        office.up()
        shop.up().wait_status(machines=2)
        reading = base64.b64encode(os.urandom(2000)).decode()
        assert (cost(bulk(400, 1000)) < 400_000) == (wants != "neither")
        assert any(cost([reading]) < 1000 for _ in range(5)) == (wants != "neither")


def test_a_change_needs_a_restart_and_then_covers_missed_messages(net):
    office, shop = gather(net, keyed_machine(net, "office"), keyed_machine(net, "shop"))
    shop.set(store__compress="yes")
    shop.process.send_signal(signal.SIGHUP)
    shop.process.wait_log("needs a restart: store.compress")
    shop.down()
    lines = bulk(20)
    office.run("send", "--wait=0.1", input="\n".join(lines).encode())
    office.wait_status(store_messages=len(lines))
    shop.up().expect(lines)
    assert shop.status()["bytes_in"] < len("".join(lines)) / 2


def test_the_record_of_the_peer_reply_may_be_compressed(net):
    """The announcement of many runs follows the reply in the same write."""
    office, = gather(net, keyed_machine(net, "office"))
    with net.fake() as fake:
        fake.link(office.listen).send_bytes(b"".join(
            frame(fake.next_message("a", origin=f"127.0.0.1:{port}", seq=1))
            for port in range(1, 201)))
        office.wait_status(store_messages=200)
    shop = keyed_machine(net, "shop", True).up()
    shop.process.wait_log("dialed, 1 neighbor now")
    shop.wait_status(store_messages=200)


def test_without_a_key_it_warns_and_works(net, seed):
    hosts = gather(net, *(machine(net, name, store__compress="yes") for name in "ab"))
    hosts[0].process.wait_log("compress has no effect: it needs")
    assert not travels_compressed(*hosts)
