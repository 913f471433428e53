"""A daemon of 0.4.0 ignores the user of a write, and the map claims nothing about its values."""

from net import wait_until
from releases import only
from value_host import ValueHost, single


@only("0.4.0")
def test_new_commands_work_with_a_released_daemon(net, released):
    new = single(net, http__page="look")
    old = ValueHost(net, name="old").up(program=str(released / "bin" / "peer"))
    old.wait_status(neighbors=1, values_complete=1)
    old.put({"a.1": "1", "b": "2"})
    assert old.run("--to", "put", "a.2", "1").returncode == 0
    assert old.succeeds("--delete", "--matching", "a.*").stdout == b"2\n"
    assert old.succeeds("--get", "a.1", "--default", "7").stdout == b"7"
    new.wait_values({"b": "2"})
    [seen] = wait_until(lambda: [peer for peer in new.call("GET", "/map")[1].get("peers", ())
                                 if peer["a"] == old.listen and peer["up"]], what="the map has it")
    assert "values" not in seen
