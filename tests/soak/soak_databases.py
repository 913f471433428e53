"""Backlogs through the recipes of docs/databases.md. With -s, the tests of rates print them."""

import time

import pytest
from machine_helpers import as_input, gather, machine
from net import wait_until
from sinks import RECIPES, postgres, rejected, retry_rejected, web_server

pytestmark = pytest.mark.slow
POST = ["post", "readings", "--machine=office"]
STATEMENT = "INSERT INTO t SELECT id, (data::jsonb->>'n')::{} FROM posts ON CONFLICT DO NOTHING"


@pytest.fixture
def database(net):
    (net.directory / "sql").write_text(STATEMENT.format("int, data::jsonb"))
    with postgres() as server:
        server.sql("CREATE TABLE t (id uuid PRIMARY KEY, n bigint, data jsonb)")
        server.handler = f"to-postgres '{server.uri}' ../sql"
        yield server


def rows(database):
    return int(database.sql("SELECT count(*) FROM t"))


def fleet(net, handler, senders=1):
    net.start_seeds(1)
    office = machine(net, "office", hooks__post_retry_for="1m",
                     **{"queries__post/readings": f"./{handler}"})
    for recipe in RECIPES.iterdir():
        (office.directory / recipe.name).symlink_to(recipe)
    return gather(net, office, *(machine(net, f"shop{n}") for n in range(senders)))


def reading(n):
    return f'{{"n":{n},"text":"'.ljust(254, "x") + '"}'


def test_bad_posts_in_a_backlog_while_each_part_is_killed(net, database):
    def await_backlog(count):
        wait_until(lambda: shop.status().get("posts_waiting", count + 1) <= count, 400)

    office, shop = fleet(net, database.handler)
    lines = (f'{{"n":{n + 2**40 * (n % 10000 == 5000)}}}' for n in range(200000))
    office.down()
    assert shop.run(*POST, input=as_input(lines)).returncode == 0
    office.up()
    await_backlog(150000)
    database.crash()
    database.start()
    for host, count in (shop, 100000), (office, 50000):
        await_backlog(count)
        host.process.kill()
        host.up()
    await_backlog(0)
    assert (rows(database), rejected(office)) == (199980, 20)
    (net.directory / "sql").write_text(STATEMENT.format("bigint, data::jsonb"))
    retry_rejected(office)
    office.wait_status(posts_waiting=0)
    assert database.sql("SELECT count(*), count(DISTINCT n) FROM t") == "200000|200000"


def time_backlog(net, handler, count):
    _, shop = fleet(net, handler)
    lines, began = as_input(map(reading, range(count))), time.monotonic()
    assert shop.run(*POST, "--confirm", "--wait=300", input=lines).returncode == 0
    print(f"\n{handler.split()[0]}: {count / (time.monotonic() - began):.0f} posts a second")


def test_rate_of_to_postgres(net, database):
    time_backlog(net, database.handler, 20000)
    assert rows(database) == 20000


def test_rate_of_to_url_each(net):
    with web_server() as server:
        time_backlog(net, f"to-url each {server.url}", 8000)
        assert len(server.requests) == 8000


def test_rate_of_30_machines_leaves_no_backlog(net, database):
    _, *shops = fleet(net, database.handler, 30)
    pipes, backlogs = [shop.pipeline(*POST) for shop in shops], []
    began = time.monotonic()
    for second in range(1, 33):
        for pipe in pipes:
            pipe.say(reading(second) + "\n")
        time.sleep(max(0, began + second - time.monotonic()))
        if second % 4 == 0:
            backlogs.append(30 * second - rows(database))
    print(f"\nposts on their way, every 4 s: {backlogs}")
    for pipe in pipes:
        pipe.popen.stdin.close()
    assert [pipe.wait() for pipe in pipes] == [0] * 30
    assert min(backlogs[-2:]) <= 30 * 6  # a pipe gathers for 1 s, and a queue for 4 s
