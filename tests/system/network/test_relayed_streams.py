"""Streams of `connect` to a shop behind a real router."""

import pytest
from net import wait_until
from routers import shops
from services import ListedService, open_stream

pytestmark = [pytest.mark.slow, pytest.mark.hosts]


@pytest.mark.timed(reason="queries and posts have only their default timeouts")
def test_queries_and_posts_succeed_beside_15_streams_on_a_full_line(net):
    """The router can queue 8 s, and the streams have more than that to send."""
    with shops(net, 1, 1) as (network, (office, *_), (shop,)):
        with network.inside(-1):
            service = ListedService()
        office.down()
        office.configure({"queries.post/sales": "tee -a sales"})
        shop.configure({"peer.name": "shop", "queries.tty": service.entry})
        for host in office, shop:
            host.up()
        wait_until(shop.is_relayed, 30, "the shop is relayed")
        wait_until(lambda: office.run("query", "ping", "--machine=shop").returncode == 0, 60)
        with service:
            streams = [open_stream(office, service) for _ in range(15)]
            try:
                network.limit_line(shop.number, "1mbit", "1mbit", queue=1_000_000)
                fill_and_ask(office, shop, streams)
            finally:
                for command, _ in streams:
                    command.kill()


def fill_and_ask(office, shop, streams):
    offered = {}
    for command, sock in streams:
        sock.setblocking(False)
        offered[command] = sock.send(bytes(1 << 20))
    wait_until(lambda: sum(len(command.out()) for command in offered) > 400_000, 30)
    for asker, line in [(office, "query echo x --machine=shop"),
                        (shop, f"post sales 1 --machine={office.name} --confirm"),
                        (shop, f"query echo x --machine={office.name}")]:
        done = asker.run(*line.split())
        assert done.returncode == 0, done.stdout + done.stderr
    for command, size in offered.items():
        assert command.running() and 1 < len(command.out()) < size
