"""A daemon of 0.6.0 in a network that has more file names than it can hold."""

import time

import pytest
from net import PEER, wait_until
from releases import only
from value_host import ValueHost, pair

NAMES = 100000


@pytest.mark.slow
@only("0.6.0")
def test_it_goes_quiet_still_shares_changes_and_is_complete_once_upgraded(net, released):
    def is_quiet():
        before = old.status()["bytes_in"]
        time.sleep(5)
        return old.status()["bytes_in"] - before < 50000
    host, other = pair(net)
    old = ValueHost(net, name="old").up(program=str(released / "bin" / "peer"))
    host.put({"gone": "1"})
    old.wait_values({"gone": "1"})
    host.succeeds("--put", "--json", input=b"".join(
        b'{"key":"file~reports/shop-001/day-%06d.csv","deleted":true}\n' % i for i in range(NAMES)))
    wait_until(lambda: not old.status()["values_complete"], 60, "it refuses records")
    wait_until(is_quiet, 90, "the traffic pauses")
    values = {"large": "x" * 9000, "small": "1"}
    host.succeeds("--delete", "gone")
    host.put(values)
    wait_until(lambda: old.run("--get", "small").returncode == 0, 30, "the changes arrive")
    assert old.lookup(values) == values and old.status()["values"] == 2
    old.succeeds("--put", "own", "1")
    wait_until(lambda: "own" in host.values(), 30, "its write arrives")
    old.down()
    old.up(program=PEER).wait_status(values_complete=1, values_bytes=host.status()["values_bytes"])
    for machine in host, other, old:
        machine.wait_values({**values, "own": "1"})
