"""A daemon that knows no times of lines still takes them from this version's `post`."""

import time

import procfs
from machine_helpers import machine
from net import wait_until
from post_batches import collected
from relayed import start_seeds
from releases import since


@since("0.13.0")
def test_a_pipe_outlasts_the_upgrade_of_its_daemon(net, released):
    start_seeds(net)
    office = machine(net, "office", **{"queries__post/readings": "tee -a readings"}).up()
    shop = machine(net, "shop").up(program=str(released / "bin/peer"))
    shop.wait_status(machines=2, values_complete=1)
    mistaken = shop.run("post", "readings", "--machine=ofice", input=b"x\n")
    assert mistaken.returncode == 1 and b"no machine is named ofice" in mistaken.stderr
    pipe = shop.pipeline("post", "readings", "--machine=office", "--confirm", "--wait=60")
    pipe.say("a\nb\n")
    wait_until(lambda: collected(office) == ["a", "b"])
    wait_until(lambda: "arrivals" not in procfs.thread_names(pipe.pid), what="the call has ended")
    shop.down()
    pipe.say("c\n")
    wait_until(lambda: "arrivals" in procfs.thread_names(pipe.pid), what="it waits for a daemon")
    upgraded_ms = time.time() * 1000
    shop.up()
    pipe.popen.stdin.close()
    assert (pipe.wait(), pipe.err()) == (0, "")
    assert collected(office) == ["a", "b", "c"]
    first, second, third = collected(office, "time_ms")
    assert first == second < third < upgraded_ms + 2
