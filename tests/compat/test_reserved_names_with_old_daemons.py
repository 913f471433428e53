"""A release that ignores the list proves its identity as a sender, but not as a collector."""

from machine_helpers import gather, machine
from post_batches import collected
from releases import only
from reserved import (CONFIRM, ask_price, line_of, new_office, post, reserve, start_keyed_seed,
                      wait_trouble)


@only("0.13.0")
def test_listed_machines_go_back_and_forth(net, released):
    start_keyed_seed(net)
    shop, office = gather(net, machine(net, "shop"), new_office(net))
    for host in (shop, office):
        reserve(host, line_of(shop) + line_of(office))
    shop.down()
    shop.up(program=str(released / "bin/peer"))
    post(shop, "a", *CONFIRM)
    assert shop.run("to", "reserved").returncode == 2 and not shop.diagnosis("names")

    shop.restart()
    office.down()
    office.up(program=str(released / "bin/peer"))
    post(shop, "b")
    wait_trouble(shop, "needs a current release")
    assert ask_price(shop) == (1, ["office refused"]) and collected(office) == ["a"]
    office.restart()
    post(shop, "c", *CONFIRM)
    assert collected(office) == list("abc")
