"""An edge refuses messages, writes and uploads at each of its interfaces, and names `post`."""

import contextlib
import json
import sys
from subprocess import PIPE

import client
import pytest
from edge_fleet import EdgeFleet, edge_address
from local_host import connect
from net import BIN, wait_until

WITH_LIBRARY = {"PYTHONPATH": str(BIN / "lib")}
# Runs each line of its input, and prints "ok", or the error's name and text.
PROGRAM = """
import errno, seedpeer, sys
with seedpeer.Peer(config="config.ini") as peer:
    for line in sys.stdin:
        try:
            eval(line)
            print("ok", flush=True)
        except OSError as e:
            print(errno.errorcode[e.errno], e.strerror, flush=True)
"""


class Program(contextlib.AbstractContextManager):
    def __init__(self, host):
        self.process = host.start([sys.executable, "-c", PROGRAM], "program", stdin=PIPE,
                                  env=WITH_LIBRARY)

    def __exit__(self, *_):
        self.process.kill()

    def call(self, code):
        count = len(self.process.lines())
        self.process.say(f"{code}\n")
        wait_until(lambda: len(self.process.lines()) > count)
        return self.process.lines()[-1].decode()

    def is_refused(self, code):
        result = self.call(code)
        return result.startswith("EPERM") and "post" in result


class OlderClient(client.Conn):
    def __init__(self, host):
        self.timeout, self.held, self.sock = client.TIMEOUT, b"", connect(host.socket)


def refusals(host):
    return host.status()["rejected"]["read_only"]


def write_key(host, line):
    (host.directory / "key").write_text(f"{line}\n")


@pytest.fixture
def fleet(net):
    fleet = EdgeFleet(net)
    fleet.alpha, fleet.shop = fleet.server(), fleet.edge(http__page="talk")
    fleet.settle()
    return fleet


def assert_nothing_was_written(fleet):
    for host in fleet.shop, fleet.alpha:
        status = host.status()
        assert (status["store_messages"], status["unacknowledged"]) == (0, 0)
        assert status["rejected"]["edge"] == 0
        assert host.values() == {}
    assert not list(fleet.shop.directory.glob("state/files/*"))


@pytest.mark.sanitize
def test_commands_fail_and_the_daemon_counts_each(fleet):
    shop = fleet.shop
    (shop.directory / "folder").mkdir()
    (shop.directory / "folder" / "menu").write_text("tea")
    tasks = [("send", "hello"), ("send", "hello", "--confirm"), ("send", "hello", "--receive"),
             ("trace", "hello"), ("put", "tea", "1"), ("delete", "tea"),
             ("upload", "folder/menu", "menu"), ("upload", "--mirror", "folder", "menus")]
    for count, task in enumerate(tasks, 1):
        shop.fails(1, "post", *task)
        wait_until(lambda: refusals(shop) == count, what=f"the daemon counts {task}")
    said = shop.run("to", "send", "hello")
    assert said.returncode == 1 and b"post" in said.stdout + said.stderr
    shop.process.wait_log("read_only: a program has sent a message.*use post")
    assert_nothing_was_written(fleet)


def test_http_answers_403(fleet):
    shop = fleet.shop
    for method, path in [("POST", "/v1/messages"), ("POST", "/v1/messages?sender=till&number=1"),
                         ("PUT", "/v1/values/tea")]:
        status, answer = shop.call(method, path, b"1")
        assert status == 403 and "post" in json.dumps(answer), path
    with shop.request("POST", "/say", b"1", {"Content-Type": "application/octet-stream"}) as page:
        assert page.status == 403 and b"post" in page.read()
    assert refusals(shop) == 4
    assert_nothing_was_written(fleet)


def test_the_library_fails_with_eperm(fleet):
    with Program(fleet.shop) as program:
        for count, code in enumerate(['peer.send("a")', 'peer.publish("a")', 'peer.put("tea", "1")',
                                      'peer.put_file("file~menu", open("config.ini"))'], 1):
            assert program.is_refused(code), program.process.lines()
            wait_until(lambda: refusals(fleet.shop) == count)
        assert program.call("peer.flush()") == "ok"
    assert_nothing_was_written(fleet)


def test_the_library_never_takes_a_private_key_of_another_machine_for_a_missing_one(fleet):
    other = "seedpeer.edge.shop2.pin"
    with Program(fleet.shop) as program:
        for error, code in [("EACCES", f'peer.get("{other}")'),
                            ("EACCES", f'peer.values("tea", "{other}")'),
                            ("EIO", f'peer.fetch("file~{other}")')]:
            result = program.call(code)
            assert result.startswith(error) and "private to another machine" in result, code
        assert program.call('peer.get("seedpeer.edge.shop1.pin")') == "ok"
        assert program.call('peer.values("seedpeer.edge.*.pin")') == "ok"


def test_the_message_of_an_older_client_is_not_acknowledged(fleet):
    with OlderClient(fleet.shop) as local:
        local.send_bytes(client.frame({"type": "Follow", "seeds": fleet.net.seeds[0],
                                       "max_data": 100}))
        assert local.recv()["edge"]
        local.send("Message", origin="127.0.0.1:1", incarnation=1, seq=1, time=1, data="a")
        wait_until(lambda: refusals(fleet.shop) == 1)
        assert local.ask("Liveliness", nonce=1).type == "Liveliness Reply"
    fleet.shop.wait_clients(0)
    assert_nothing_was_written(fleet)


def test_questions_for_full_members_say_where_to_ask(fleet):
    fleet.alpha.put({"tea": "1"})
    fleet.alpha.send(["hello"])
    fleet.shop.wait_values({"tea": "1"})
    fleet.shop.expect(["hello"])
    for task in [("applied",), ("applied", "tea"), ("forget", "shop1"), ("forget", "nobody"),
                 (f"--trace={fleet.shop.stored()[0]['id']}",)]:
        done = fleet.shop.run(*task)
        assert done.returncode == 1 and b"full member" in done.stdout + done.stderr, task
    assert fleet.shop.call("GET", "/v1/receipts?key=tea")[0] == 403
    assert fleet.alpha.status()["rejected"]["edge"] == 0


def test_programs_never_join_beside_the_daemon(net):
    fleet = EdgeFleet(net)
    fleet.server()
    shop = fleet.edge(up=False)
    shop.fails(69, "this machine is an edge", "receive", "--wait", "0.2")
    shop.fails(78, "must use its daemon", "receive", "--listen", f"{net.host}:0")
    assert edge_address("shop1") not in net.known()


def test_running_programs_hear_of_each_change_of_role(net):
    fleet = EdgeFleet(net)
    alpha, shop = fleet.server(), fleet.server("shop1")
    fleet.settle()
    with Program(shop) as idle, Program(shop) as caught:
        for program in idle, caught:
            assert program.call('peer.send("before"), peer.flush()') == "ok"
        # This message is in the program's backlog when the daemon returns as an edge.
        shop.down()
        assert caught.call('peer.send("between")') == "ok"
        write_key(shop, fleet.edge_key("shop1").line)
        shop.up()
        assert caught.is_refused("peer.flush()")
        shop.wait_clients(2)
        for process in shop.process, idle.process:  # or the greeting may still be on its way
            process.wait_idle()
        assert idle.is_refused('peer.send("refused")')
        assert alpha.texts() == ["before"] * 2

        write_key(shop, fleet.key)
        shop.reload()
        wait_until(lambda: caught.call('peer.send("after"), peer.flush()') == "ok")
        alpha.expect(["before", "before", "between", "after"])


def test_queued_messages_outlast_a_conversion_and_go_out_when_it_is_undone(net):
    fleet = EdgeFleet(net)
    alpha, shop = fleet.server(), fleet.server("shop1")
    fleet.settle()
    fleet.seeds[0].kill()
    alpha.down()
    shop.wait_status(neighbors=0)
    assert shop.post(b"queued")["queued"]

    write_key(shop, fleet.edge_key("shop1").line)
    shop.restart()
    net.seed(0)
    alpha.up().send(["later"])
    shop.expect(["queued", "later"])
    assert shop.status()["unacknowledged"] == 1
    assert alpha.status()["rejected"]["edge"] == 0

    write_key(shop, fleet.key)
    shop.restart()
    alpha.expect(["queued", "later"])
    shop.wait_status(unacknowledged=0)
