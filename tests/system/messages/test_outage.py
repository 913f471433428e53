"""What publishers are told while a neighbor answers, but no seed can be reached."""

from journal_host import QUEUED
from net import wait_until
from value_host import ValueHost, single


def test_messages_stay_queued_until_a_machine_outside_has_them(net, names):
    single(net, name="inside")
    host = ValueHost(net)
    host.env.update(names)
    host.up().wait_status(neighbors=1, values_complete=1)
    working = net.config.read_text()
    net.config.write_text(working.replace(net.seeds[0], "later.test:1"))
    host.reload()
    wait_until(lambda: host.process.log_text().count("does not answer") >= 2)
    assert QUEUED in host.send(["first"])
    assert host.post("second")["queued"]
    assert QUEUED in host.put({"key": "value"})
    host.restart()
    host.wait_status(neighbors=1)
    assert QUEUED in host.send(["third"])
    assert host.status()["unacknowledged"] == 3
    net.config.write_text(working)
    host.reload()
    ValueHost(net, name="outside").up()
    host.wait_status(unacknowledged=0)
    wait_until(lambda: host.send(["fourth"]) == "")  # the neighbor has only 1 s
