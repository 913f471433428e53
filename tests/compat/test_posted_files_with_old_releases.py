"""A posted file waits while its sender or its collector runs a release that knows none."""

import os

from file_posts import CONFIRM, ReportHost, hashes
from machine_helpers import gather
from post_batches import collected
from relayed import start_seeds
from releases import only

WITH_ONLY_LINES = only("0.13.0", "0.14.0", "0.15.0")
LINES = {"queries__post/reports": "tee -a readings"}


def post_line(shop):
    done = shop.run("post", "reports", "21.5", "--machine=office", *CONFIRM)
    assert done.returncode == 0, done.stderr


@WITH_ONLY_LINES
def test_an_old_collector_gets_no_piece_until_its_upgrade(net, released):
    start_seeds(net)
    shop, office, data = ReportHost(net, "shop"), ReportHost(net, "office"), os.urandom(200_000)
    folder = office.settings["queries.post/reports"]
    office.set(**LINES)
    office.up(program=str(released / "bin/peer"))
    gather(net, shop, machines=2)
    shop.post("a", data)
    shop.wait_trouble("its release is too old to collect files")
    post_line(shop)
    assert collected(office) == ["21.5"] and shop.queues()["reports/"] == 1
    office.restart(**{"queries__post/reports": folder})
    shop.post("b", b"x", *CONFIRM)
    assert office.arrived() == hashes({"a": data, "b": b"x"})


@WITH_ONLY_LINES
def test_files_outlast_a_downgrade_of_their_sender(net, released):
    start_seeds(net)
    shop, office, data = ReportHost(net, "shop"), ReportHost(net, "office"), os.urandom(200_000)
    folder = office.settings["queries.post/reports"]
    office.set(**LINES)
    gather(net, shop, office)
    shop.post("a", data)
    shop.down()
    shop.up(program=str(released / "bin/peer"))
    assert "too old" in shop.post("refused", b"x", status=1)
    post_line(shop)
    assert collected(office) == ["21.5"] and shop.queues() == {"reports": 0}
    office.restart(**{"queries__post/reports": folder})
    shop.restart()
    shop.post("b", b"x", *CONFIRM)
    assert (office.arrived(), office.losses()) == (hashes({"a": data, "b": b"x"}), [])
