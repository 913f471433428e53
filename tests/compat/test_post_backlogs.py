"""A backlog of posts between this version and a release."""

import pytest
from journal_host import bulk
from machine_helpers import as_input, machine
from post_batches import collected
from relayed import start_seeds
from releases import since

FAILS_ONCE = "echo >>calls; [ $(wc -l <calls) != 7 ] && cat >>readings"


@since("0.13.0")
@pytest.mark.parametrize("older", ["shop", "office"])
def test_posts_arrive_once_and_in_order_across_an_upgrade(net, released, older):
    def post(part):
        done = shop.run("post", "readings", "--machine=office", "--confirm", "--wait=60",
                        input=as_input(part))
        assert done.returncode == 0, done.stderr

    start_seeds(net)
    shop = machine(net, "shop")
    office = machine(net, "office", **{"queries__post/readings": "sh handler"})
    (office.directory / "handler").write_text(FAILS_ONCE)
    old, new = (shop, office) if older == "shop" else (office, shop)
    old.up(program=str(released / "bin/peer"))
    new.up()
    shop.wait_status(machines=2)
    lines = bulk(400, 3000)
    post(lines[:300])
    post(lines[300:301])
    old.restart()
    post(lines[301:])
    assert collected(office) == lines
