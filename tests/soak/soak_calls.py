"""A program's queries to one machine (R32): 300 tills beside restarts, and the cost on a line."""

import collections
import contextlib
import json
import random
import socketserver
import statistics
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import bad_days_fleet
import pytest
from api_host import ApiHost
from local_host import KEY
from machine_helpers import machine
from net import BIN, PEER, wait_until

pytestmark = pytest.mark.slow
TILLS, RESTARTS, TIMEOUT = 300, 10, 5
MAY_HAVE_RUN = {"timeout", "disconnected"}


@contextlib.contextmanager
def office_program(ran):
    """Yields the socket of a program that counts each query, and echoes it."""
    class Echo(socketserver.StreamRequestHandler):
        def handle(self):
            head = b"".join(iter(lambda: self.rfile.readline().strip(), b""))
            if head and (sale := self.rfile.read(8)):
                ran.append(sale.decode())
                with contextlib.suppress(OSError):
                    self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + sale)

    class Server(socketserver.ThreadingUnixStreamServer):
        request_queue_size, daemon_threads = TILLS, True

    with tempfile.TemporaryDirectory(dir="/tmp") as path, Server(f"{path}/sell", Echo) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server.server_address
        server.shutdown()


def sell_until(done, number, till, results):
    """Asks in bursts, with pauses that end kept connections, or only their freshness."""
    chance, count = random.Random(number), 0
    while not done.wait(chance.choice([0, 0, 1, 4, 8, 16])):
        count += 1
        sale, began = f"{number:03}-{count:04}", time.monotonic()
        status, answer = till.call(
            "POST", f"/v1/queries?name=sell&machine=office&wait={TIMEOUT}s", sale)
        assert status == 200 and len(answer["members"]) <= 1, answer
        member, = answer["members"] or [{"result": "not asked"}]
        assert member["result"] != "ok" or member["data"] == sale
        results[sale] = member["result"], time.monotonic() - began


@pytest.mark.parametrize("relay", ["no", "yes"])
def test_300_tills_ask_an_office_that_restarts(net, figures, relay):
    def wait_successes(count):
        def successes():
            return sum(result == "ok" for result, _ in list(results.values()))
        goal = successes() + count
        wait_until(lambda: successes() >= goal, 120)
    ran, results, done = [], {}, threading.Event()
    net.set_key(KEY)
    net.start_seeds(3)
    with office_program(ran) as path, ThreadPoolExecutor(TILLS) as pool:
        office = machine(net, "office", queries__sell=f"unix:{path}", store__use_relay=relay).up()
        tills = [machine(net, f"till{i}", ApiHost, http__queries="yes").up() for i in range(TILLS)]
        for till in tills:
            wait_until(lambda: till.status().get("machines") == TILLS + 1, 120)
        selling = [pool.submit(sell_until, done, *till, results) for till in enumerate(tills)]
        try:
            for restart in range(RESTARTS):
                wait_successes(TILLS)
                (office.process.kill if restart % 2 else office.down)()
                office.up()
            wait_successes(TILLS)
        finally:
            done.set()
        for future in selling:
            future.result()
    runs, longest = collections.Counter(ran), max(seconds for _, seconds in results.values())
    figures(f"{collections.Counter(result for result, _ in results.values()).most_common()}; "
            f"the longest took {longest:.1f} s")
    assert max(runs.values()) == 1 and longest < TIMEOUT + 1
    assert [(sale, result) for sale, (result, _) in results.items()
            if result not in MAY_HAVE_RUN and (result == "ok") != (sale in runs)] == []


ASKER = """import json, sys, time, seedpeer
def line():
    fields = next(l for l in open("/proc/net/dev") if "wire:" in l).split(":")[1].split()
    return int(fields[0]) + int(fields[8])
costs = []
with seedpeer.Peer({"receive": False}) as peer:
    for pause in map(float, sys.argv[1:]):
        time.sleep(pause)
        began, before = time.monotonic(), line()
        assert peer.query("price", "tea", machine="alpha", timeout=10)
        costs.append((time.monotonic() - began, line() - before))
print(json.dumps(costs))
"""


@contextlib.contextmanager
def shop_of_chain(net):
    """Yields the servers, of which alpha knows the prices, and a shop behind a router."""
    names = [*bad_days_fleet.NAMES[:bad_days_fleet.SEEDS], "shop"]
    with bad_days_fleet.network(net, names) as hosts:
        *servers, shop = bad_days_fleet.create(net, hosts, names)
        servers[0].configure({"queries.price": "/bin/echo 250"})
        shop.put_behind_router()
        for host in *servers, shop:
            host.up()
        bad_days_fleet.wait_linked([*servers, shop])
        yield servers, shop


def ask_after(shop, *pauses):
    """Returns the seconds and the bytes of a query after each pause."""
    asker = shop.start([sys.executable, "-c", ASKER, *map(str, pauses)], "asker",
                       env={"PYTHONPATH": str(BIN / "lib")})
    assert asker.wait(sum(pauses) + 60) == 0, asker.err()
    return json.loads(asker.out())


@pytest.mark.hosts
@pytest.mark.parametrize("round_trip_ms", [150, 650])
def test_round_trips(net, figures, round_trip_ms):
    with shop_of_chain(net) as (_, shop):
        shop.down()
        shop.set_distance(round_trip_ms, 0)
        shop.up()
        shop_is_linked = {"neighbors": 3, "values_complete": 1}.items()
        wait_until(lambda: shop_is_linked <= shop.status().items(), 60)
        costs = ask_after(shop, *[6, 0, 3] * 3)
    rounds = [statistics.median(seconds for seconds, _ in costs[i::3]) * 1000 / round_trip_ms
              for i in range(3)]
    figures("round trips after 6 s, at once, and after 3 s: {:.2f}, {:.2f}, {:.2f}".format(*rounds))
    assert list(map(round, rounds)) == [4, 1, 2]


@pytest.mark.hosts
def test_bytes_of_a_price_check_among_276_members(net, figures):
    with shop_of_chain(net) as (servers, shop):
        for i in range(272):
            server = servers[1 + i % 2]
            server.start([PEER, "-c", str(net.config), *net.options({"peer.name": f"other{i}"}),
                          "-l", f"0.0.0.0:{6000 + i}", "--log-dir", "logs"], "other")
        wait_until(lambda: len(shop.ask("members")) == 276, 120)
        sizes = [size for _, size in ask_after(shop, 60, 60, 60)]
    figures(f"bytes on the shop's line: {sizes}")
    assert statistics.median(sizes) <= 3000
