"""The examples till.py and office.py with an owner, a namesake, and a full table of values."""

import chain
import pytest
from chain import TillAndOffice
from machine_helpers import is_listed, machine, switch_off
from net import wait_until
from owners import OFFICE, entrust

pytestmark = pytest.mark.usefixtures("seedpeer")


@pytest.fixture
def shop(net):
    with chain.programs_end(net):
        yield TillAndOffice(net)


def start_namesake(net, queries):
    host = machine(net, "staging", peer__name="office")
    host.configure(queries)
    host.up()
    wait_until(lambda: is_listed(net, host.listen), 20)
    host.wait_status(values_complete=1)
    return host


def wait_for_value(host, key, data):
    wait_until(lambda: host.run("get", key).stdout == data, 60, f"{key} arrives")


def test_a_namesake_sets_no_owned_price_and_the_office_gets_all_sales(net, shop):
    entrust(shop.head)
    shop.start_office("office.PRICES['cake'] = '7'")
    shop.start_office(owner=OFFICE.name)
    wait_for_value(shop.host, f"{OFFICE.name}.price.cake", b"400")
    assert shop.head.run("get", "price.cake").stdout == b"400"
    shop.till.kill()
    shop.start_till(owner=OFFICE.name)

    staging = start_namesake(net, chain.OFFICE)
    switch_off(net, shop.head)
    chain.start_changed(staging, "office", "office.PRICES.update(tea='1', gin='1')")
    wait_for_value(shop.host, "price.gin", b"1")
    assert shop.sell() == "250"
    wait_until(lambda: chain.sales(staging.directory / "office.db"), 60)
    assert shop.sell() == "250"
    shop.till.prompt("gin", "^gin has no price", 30)

    switch_off(net, staging)
    shop.head.up()
    shop.sell()
    assert len(shop.wait_delivered()) == 3


def test_it_delivers_beside_a_namesake_without_a_program(net, shop):
    start_namesake(net, {})
    wait_until(lambda: shop.sell() and "several machines are named" in shop.till.err(), 60)
    chain.add_sales(shop.till_db, [("bun", 1)] * 300)
    shop.sell()
    assert "using the price list: cannot tell" in shop.till.err()
    shop.wait_delivered()


def test_a_namesake_gets_no_sale_while_the_program_of_the_office_is_stopped(net, shop):
    staging = start_namesake(net, chain.OFFICE)
    wait_until(lambda: shop.sell() and "several machines are named" in shop.till.err(), 60)
    shop.till.kill()
    shop.office.kill()
    chain.start_changed(staging, "office", "office.PRICES['tea'] = '1'; office.publish = print")
    wait_until((staging.directory / "price.sock").exists, 60)
    shop.start_till()
    assert shop.sell() == "250"
    wait_until(lambda: "no delivery: cannot tell" in shop.till.err(), 60)
    assert not chain.sales(staging.directory / "office.db")


def test_an_unrelated_variable_gets_only_a_warning(shop):
    for value in "", "Berlin":
        shop.start_office(owner=value)
        shop.till.kill()
        shop.start_till(owner=value)
        assert shop.sell() == "250"
        assert "prices are unprotected" in shop.office.err()
        assert "prices are unprotected" in shop.till.err()
    assert shop.head.run("get", "Berlin.price.tea").stdout == b""


def test_a_wrong_owner_stops_the_programs_before_they_change_anything(shop):
    def error(owner, *command):
        program = chain.start(shop.head, *command, ".", owner=owner, expect=None)
        assert program.wait(60) == 1
        return program.err()
    shop.head.run("put", "price.tea", "199", check=True)
    for owner in OFFICE.name[1:], OFFICE.name.replace("spk1", "spkl"):
        assert "is not an owner's name" in error(owner, "office")
        assert "is not an owner's name" in error(owner, "till", "shop-1")
    assert "has no secret" in error(OFFICE.name, "office")
    assert shop.head.run("get", "price.tea").stdout == b"199"


def test_the_office_starts_with_a_full_table_and_publishes_when_there_is_room(shop):
    for key in "abc":
        shop.head.run("put", key, "x" * 50_000, check=True)
    shop.head.reload(store__max_values="128K")
    shop.start_office("office.PRICES = {'bun': '90', 'tea': '250', 'cake': '410'}")
    assert "unpublished prices: 1; price.bun" in shop.office.err()
    wait_for_value(shop.host, "price.cake", b"410")
    shop.sell()
    shop.wait_delivered()
    shop.head.run("delete", "a", check=True)
    wait_for_value(shop.host, "price.bun", b"90")
