"""The queues and marks of posts that each release has stored open in this version."""

import os

from file_posts import CONFIRM, ReportHost, hashes
from machine_helpers import gather, machine
from net import wait_until
from post_batches import collected
from relayed import start_seeds
from releases import since
from sinks import rejected


@since("0.13.0")
def test_a_queue_continues_behind_the_mark_of_its_collector(net, released):
    def post(*words):
        done = shop.run("post", "readings", "--machine=office", *words)
        assert done.returncode == 0, done.stderr

    start_seeds(net)
    shop, office = gather(
        net, machine(net, "shop").install(released),
        machine(net, "office", **{"queries__post/readings": "tee -a readings"}).install(released))
    post("a", *CONFIRM)
    office.down()
    post("b", "c")
    shop.install().restart()
    office.install().up()
    post("d", *CONFIRM)
    assert collected(office) == list("abcd")
    assert b"after_gap" not in (office.directory / "readings").read_bytes()


@since("0.14.0")
def test_rejected_posts_can_be_moved_back(net, released):
    net.start_seeds(1)
    office = machine(net, "office", hooks__post_retry_for="1m",
                     **{"queries__post/readings": "sh handler"})
    handler = office.directory / "handler"
    handler.write_text("exit 65")
    shop, _ = gather(net, machine(net, "shop").install(released), office.install(released))
    shop.run("post", "readings", "--machine=office", "oops")
    wait_until(lambda: rejected(office) == 1, 60)
    handler.write_text("cat >>readings")
    office.install().restart()
    assert rejected(office) == 1
    assert office.run("to", "posts", "move", "readings", "@rejected", "readings",
                      "office").returncode == 0
    wait_until(lambda: collected(office) == ["oops"], 60)


@since("0.16.0")
def test_a_queued_file_arrives(net, released):
    start_seeds(net)
    shop, office = gather(net, *(ReportHost(net, name).install(released)
                                 for name in ("shop", "office")))
    files = {"a": b"arrived", "b": os.urandom(200_000), "c": b"x"}
    shop.post("a", files["a"], *CONFIRM)
    office.down()
    shop.post("b", files["b"])
    shop.install().restart()
    office.install().up()
    shop.post("c", files["c"], *CONFIRM)
    assert (office.arrived(), office.losses()) == (hashes(files), [])
