"""`deploy exclude`, `rekey`, `machines` and `refresh` in ordinary use."""

from exclusion import Site


def test_the_lost_machine_neither_reads_nor_writes(net):
    site = Site(net, "alpha", "lost", "shop")
    alpha, lost, shop = site.hosts
    site.exclude("lost").expect("0 applied excluded applied")
    assert alpha.key() == shop.key() != lost.key() == site.first_key
    site.assert_circle([alpha, shop], outside=[lost])
