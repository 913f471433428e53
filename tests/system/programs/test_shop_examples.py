"""docs/examples/till.py and office.py, each on a machine with a daemon."""

import shutil

import chain
import pytest
from chain import TillAndOffice
from net import holds, wait_until

pytestmark = pytest.mark.usefixtures("seedpeer")


@pytest.fixture
def shop(net):
    with chain.programs_end(net):
        yield TillAndOffice(net)


def test_it_sells_offline_and_delivers_later(net, shop):
    shop.host.run("--put", "price.tea", "199", check=True)  # tells the list from the answer
    wait_until(lambda: shop.sell() == "250")
    for item in "coal", "no key":  # the courier may print between the two answers
        shop.till.prompt(item, f"^{item} has no price", 30)
    online = len(shop.wait_delivered())
    shop.office.kill()
    assert shop.sell() == "199"
    shop.seed.kill()
    shop.head.down()
    assert shop.sell("cake") == "400"
    queued = f"sale {online + 2} is queued on this machine"
    wait_until(lambda: queued in chain.said(shop.till), 60)
    assert f"sale {online + 1} is at the office" not in chain.said(shop.till)

    net.seed(0)
    shop.head.up()
    shop.start_office()
    assert len(shop.wait_delivered()) == online + 2
    shop.till.popen.stdin.close()
    assert shop.till.wait(60) == 0
    assert f"sale {online + 2} is at the office" in chain.said(shop.till)
    assert shop.head.status()["store_messages"] == 0


def test_restores_and_new_disks_lose_and_repeat_nothing(shop, tmp_path):
    shop.sell()
    shop.wait_delivered()
    chain.back_up(shop.till_db, tmp_path / "till.db")
    chain.back_up(shop.office_db, tmp_path / "office.db")
    chain.add_sales(shop.till_db, [("bun", 1)] * 20)
    shop.sell()
    shop.wait_delivered()

    shop.office.kill()
    chain.back_up(tmp_path / "office.db", shop.office_db)
    shop.start_office()
    shop.sell()
    earlier = shop.wait_delivered()
    assert len(earlier) == 23

    for backup in tmp_path / "till.db", tmp_path / "new disk":
        shop.till.kill()
        chain.back_up(backup, shop.till_db)
        shop.start_till()
        shop.sell("cake")
        earlier = shop.wait_delivered(*earlier)
    assert len(earlier) == 25

    (shop.host.directory / "second").mkdir()
    shop.start_till("second")
    shop.sell()
    second, = chain.sales(shop.host.directory / "second/till.db")
    shop.wait_delivered(second, *earlier)


def test_large_and_invalid_sales_block_no_others(shop):
    shop.sell()
    invalid = [("tea", "free"), (None, 1), (b"\xff", 1), ("x" * 70_000, 1)]
    chain.add_sales(shop.till_db, invalid + [("\N{TEACUP WITHOUT HANDLE}" * 1000, 1)] * 30)
    chain.add_sales(shop.till_db, [("bun", 1)] * 2000)
    shop.sell()
    wait_until(lambda: "sale 2036 is at the office" in chain.said(shop.till), 60)
    assert len(chain.sales(shop.office_db)) == 2032
    assert chain.sql(shop.office_db, "SELECT id FROM invalid ORDER BY id") == [
        (2,), (3,), (4,), (5,)]
    assert {line for line in chain.said(shop.till) if "invalid" in line} == {
        f"sale {number} is invalid" for number in range(2, 6)}
    assert "sale 5 of 'shop-1' is invalid" in shop.office.err()

    for data in "{", "[]", '{"shop": 1, "after": [1]}', '{"shop": 1, "after": 0, "sales": [1]}':
        assert b"failed" in shop.host.run("query", "sales", data, "--machine=office").stdout
    shop.sell()
    wait_until(lambda: "sale 2037 is at the office" in chain.said(shop.till), 60)


def test_a_truncated_answer_is_none(shop):
    (shop.head.directory / "long.sh").write_text('printf %s "$1"; printf "%70000s"')
    shop.head.reload(queries__price="sh long.sh 1",
                     queries__sales="""sh long.sh '{"stored": true, "invalid": []}'""")
    assert shop.sell() == "250"
    wait_until(lambda: "no delivery: failed" in shop.till.err(), 60)
    assert "at the office" not in shop.till.out().decode()


def test_a_wrong_answer_or_price_stops_neither_thread(shop):
    shop.head.reload(queries__sales="echo {}")
    shop.sell()
    wait_until(lambda: "no delivery: 'stored'" in shop.till.err(), 60)
    shop.host.run("--put", "price.bun", "2.50", check=True)
    shop.till.prompt("bun", "^bun has no price", 30)
    shop.head.reload(queries__sales=chain.OFFICE["queries.sales"])
    shop.sell()
    assert len(shop.wait_delivered()) == 2


def test_it_delivers_before_it_closes(shop):
    shop.sell()
    chain.add_sales(shop.till_db, [("bun", 1)] * 5000)
    shop.till.popen.stdin.close()
    assert shop.till.wait(60) == 0
    assert len(chain.sales(shop.office_db)) == 5001


def test_an_idle_till_notices_a_restored_office(shop):
    shop.till.kill()
    shop.till = chain.start_changed(shop.host, "till", "till.CHECK_SECONDS = 0.2", "'s', ")
    shop.sell()
    shop.wait_delivered()
    for _ in range(3):  # the sale itself may cause one more check
        chain.sql(shop.office_db, "DELETE FROM sales")
        shop.wait_delivered()


def test_a_short_reader_only_delays_a_sale(shop):
    shop.sell()
    with chain.reading(shop.till_db):
        shop.till.popen.stdin.write(b"cake\n")
        shop.till.popen.stdin.flush()
        holds(lambda: b"sold cake" not in shop.till.out(), 0.6)
    wait_until(lambda: b"sold cake" in shop.till.out())
    assert len(chain.sales(shop.till_db)) == 2 and "not yet in till.db" not in shop.till.err()


@pytest.mark.slow
def test_it_sells_while_its_database_is_read_and_a_plain_copy_is_whole(shop, tmp_path):
    def copied():
        return [item for item, in chain.sql(shutil.copy(shop.till_db, tmp_path / "copy.db"),
                                            "SELECT item FROM sales ORDER BY id")]
    shop.sell()
    assert copied() == ["tea"]
    with chain.reading(shop.till_db):
        shop.sell("cake")
        assert "not yet in till.db" in shop.till.err()
        shop.till.kill()
        shop.start_till()
        shop.sell()
    wait_until(lambda: "till.db has all sales again" in shop.till.err())
    assert copied() == ["tea", "cake", "tea"]
    shop.wait_delivered()

    with chain.reading(shop.till_db):
        shop.sell("cake")
        shop.till.popen.stdin.close()
    assert shop.till.wait(60) == 0
    assert copied() == ["tea", "cake", "tea", "cake"]
    assert chain.sales(shop.office_db) == chain.sales(shop.till_db)


@pytest.mark.slow
def test_sales_that_have_waited_are_delivered_without_another_sale(shop):
    shop.sell()
    shop.wait_delivered()
    with chain.reading(shop.till_db):
        shop.sell("cake")
        shop.till.kill()
        chain.sql(shop.office_db, "DELETE FROM sales")
        shop.start_till()
        wait_until(lambda: "sale 1 is at the office" in chain.said(shop.till), 60)
    wait_until(lambda: "sale 2 is at the office" in chain.said(shop.till), 60)


@pytest.mark.slow
def test_a_sale_waits_while_both_of_its_files_are_read(shop):
    shop.sell()
    with chain.reading(shop.till_db), chain.reading(f"{shop.till_db}-waiting", "waiting"):
        shop.till.popen.stdin.write(b"cake\n")
        shop.till.popen.stdin.flush()
        wait_until(lambda: shop.till.err().count("cannot store the sale") > 1, 60)
        assert b"sold cake" not in shop.till.out()
    shop.sell()
    wait_until(lambda: len(chain.sales(shop.office_db)) == 3, 60)
    assert chain.sales(shop.till_db) == chain.sales(shop.office_db)


@pytest.mark.slow
def test_a_backup_of_its_directory_may_have_a_sale_in_both_files(shop, tmp_path):
    waiting = f"{shop.till_db}-waiting"
    shop.sell()
    with chain.reading(shop.till_db):
        shop.sell("cake")
        shutil.copy(waiting, tmp_path / "waiting")
    wait_until(lambda: "till.db has all sales again" in shop.till.err())
    shop.till.kill()
    shutil.copy(tmp_path / "waiting", waiting)
    shop.start_till()
    shop.sell()
    assert len(chain.sales(shop.till_db)) == 3


@pytest.mark.slow
def test_it_stops_only_when_its_database_has_all_sales(shop):
    shop.sell()
    with chain.reading(shop.till_db):
        shop.sell("cake")
        shop.till.popen.terminate()
        wait_until(lambda: "stopping after the readers" in shop.till.err())
        shop.sell()
    assert shop.till.wait(60) == 0
    assert len(chain.sales(shop.till_db)) == 3


def test_the_office_tells_prices_while_a_sale_waits_for_a_reader(shop, tmp_path):
    shop.start_office("office.READER_SECONDS = 600")
    with chain.reading(shop.office_db):
        shop.sell()
        wait_until((shop.head.directory / "office.db-journal").exists, 60, "it tries to commit")
        shop.wait_for_the_office()
    sales = shop.wait_delivered()
    assert chain.sales(shutil.copy(shop.office_db, tmp_path / "copy.db")) == sales


def test_a_sale_that_the_office_could_not_commit_is_repeated(shop):
    shop.start_office("office.READER_SECONDS = 0")
    with chain.reading(shop.office_db):
        shop.sell()
        wait_until(lambda: "database is locked" in shop.office.err(), 60)
        assert "sale 1 is at the office" not in chain.said(shop.till)
    assert len(shop.wait_delivered()) == 1


def test_it_sells_what_the_office_has_a_price_for(shop):
    names = ["Latte", "green-tea", "SKU_12", "a.b:c/d@e+f=g", "x" * 249]
    shop.start_office(f"office.PRICES.update(dict.fromkeys({names}, '7'))")
    wait_until(lambda: shop.host.run("get", f"price.{names[-1]}").stdout == b"7")
    assert {shop.sell(name) for name in names} == {"7"}
    shop.wait_delivered()
    shop.office.kill()
    assert {shop.sell(name) for name in names} == {"7"}

    shop.till.popen.stdin.write(b"\n>\n*\na\0b\n\xff\n\x1b[2J\n" + b"x" * 70_000 + b"\n")
    shop.sell()
    assert shop.till.out().count(b" has no price") == 7 and b"\x1b" not in shop.till.out()

    shop.head.reload(queries__price="echo 9")  # another office may accept names that are no keys
    name = "caf\N{LATIN SMALL LETTER E WITH ACUTE} au lait"
    wait_until(lambda: shop.till.prompt(name, f"{name} (for 9|has no)", 30)[1] == "for 9", 60)


@pytest.mark.slow
def test_it_sells_at_the_last_price_while_its_daemon_is_stopped(shop):
    shop.sell()
    shop.host.down()
    assert shop.sell() == "250"
    shop.host.up()
    shop.sell()
    assert len(shop.wait_delivered()) == 3
