"""The till and the office in packaging/retired, which users' units may still run."""

import chain
import pytest
from build_helpers import ROOT
from journal_host import JournalHost
from net import wait_until

pytestmark = pytest.mark.usefixtures("seedpeer")


def start(host, name, *arguments):
    return chain.start(host, name, *arguments, ".", folder=ROOT / "packaging/retired")


def sql(host, name, statement):
    return chain.sql(host.directory / f"{name}.db", statement)


def sell(till, item):
    """Returns the price, and where the sale is."""
    return till.prompt(item, rf"^sold {item} for (\d+) cents\nsale \d+ is (.*)\n").groups()


def test_every_sale_reaches_the_office_once(net):
    seed, = net.start_seeds(1)
    head = JournalHost(net, "office", peer__name="office",
                       queries__price="unix:/proc/self/cwd/price.sock").up()
    shop = JournalHost(net, "shop", peer__name="shop").up()
    office = start(head, "office")
    wait_until(lambda: shop.run("--get", "price.cake").stdout == b"400")
    shop.run("--put", "price.tea", "199", check=True)  # tells the list from the office's answer
    till = start(shop, "till", "shop-1")
    wait_until(lambda: sell(till, "tea") == ("250", "at the office"))
    till.prompt("coal\nno key", "^coal has no price\nno key has no price")
    shop.run("--send", "--topic", "sales.shop-1", "not JSON", check=True)

    office.kill()
    assert sell(till, "tea")[0] == "199"
    seed.kill()
    head.down()
    shop.wait_status(neighbors=0)
    assert sell(till, "cake") == ("400", "queued on this machine")

    till.kill()
    sql(shop, "till", "INSERT INTO sales (item, cents) VALUES ('stored, but not published', 1)")
    net.seed(0)
    head.up()
    shop.restart()
    office, till = start(head, "office"), start(shop, "till", "shop-1")
    query = "SELECT id, item, cents FROM sales ORDER BY id"
    wait_until(lambda: sql(head, "office", query) == sql(shop, "till", query))
    office.kill()
    till.popen.stdin.close()
    assert till.wait() == 0
