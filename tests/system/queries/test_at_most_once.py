"""A query that may have run is never repeated, and one that is reported as not run has not."""

import asyncio
import contextlib
import socket
import tempfile
from concurrent.futures import ThreadPoolExecutor

import client
import pytest
from api_host import ApiHost
from machine_helpers import gather, machine, switch_off, verdicts
from net import wait_until
from rollout_helpers import Command, began, fleet, hold

T = 60
ONE, SEVERAL = ["office"], ["office", "depot"]
NOTE = {"queries__sell": """sh -c 'echo "$(cat)" >>sold'"""}


def answer_with(verdict):
    return client.frame({"type": "Answer", "verdict": verdict})


def cut_short(link):
    link.send_bytes(answer_with("ok")[:-3])
    link.finish()


class FlakyAnswerer(client.FakePeer):
    """Answers each query with `ok`, except that `mishap(link)` replaces the next answer."""

    def __init__(self, net, name):
        super().__init__(net.host)
        self.verdict = "busy"
        self.offer = {"queries": True, "long_queries": True, "unique": True, "about": name,
                      **self.who}
        self.mishap = None
        self.runs = []  # the connection of each
        net.fakes.append(self)
        self.register(net.seeds[0], about=name)

    def answer(self, link, got):
        if got.type == "Liveliness" and "queries" in got.fields:
            reply = client.message("Liveliness Reply", nonce=got["nonce"], neighbors=0, **self.who)
            link.send_bytes(client.frame({**reply, **self.offer}))
        elif got.type == "Look":
            link.send("View", time=0, count=0, peers=[], **self.who)
        elif got.type == "Query":
            mishap, self.mishap = self.mishap, None
            self.runs.append(link)
            if mishap:
                mishap(link)
            else:
                link.send_bytes(answer_with("ok"))
        else:
            super().answer(link, got)


class AskingTill:
    """A machine, and its ways to ask. Each returns the result of the first machine, or None if
    the daemon gave no answer."""

    def __init__(self, host, seedpeer):
        self.host, self.seedpeer = host, seedpeer
        self.settings = {"wait": T, "receive": False}

    def command(self, names, *options):
        asked = Command(self.host, True, "query", "sell", "--json", f"--wait={T}", *options,
                        *(f"--machine={name}" for name in names))
        asked.end()
        return asked.rows()[names[0]]["result"]

    def batch(self, names):
        return self.command(names, "--batch=1")

    def library(self, names):
        with self.seedpeer.Peer(self.settings) as peer, contextlib.suppress(TimeoutError):
            return {m.name: m.result for m in peer.query("sell", machine=names).members}[names[0]]
        return None

    def asyncio(self, names):
        async def ask():
            async with await self.seedpeer.AsyncPeer.open(self.settings) as peer:
                return await peer.query("sell", machine=names)
        with contextlib.suppress(TimeoutError):
            return {m.name: m.result for m in asyncio.run(ask()).members}[names[0]]
        return None

    def http(self, names):
        path = f"/v1/queries?name=sell&wait={T}s" + "".join(f"&machine={name}" for name in names)
        members = self.host.call("POST", path)[1]["members"]
        return {m["name"]: m["result"] for m in members}[names[0]]


@pytest.fixture
def scene(net, seedpeer, monkeypatch):
    """A till, and two members that count their queries."""
    net.start_seeds(1, seed__period="10m", overlay__dial_timeout="30s")
    host, = gather(net, machine(net, "till", ApiHost, http__queries="yes"))
    monkeypatch.chdir(host.directory)
    return AskingTill(host, seedpeer), FlakyAnswerer(net, "office"), FlakyAnswerer(net, "depot")


def ways(*rows):
    return pytest.mark.parametrize("way, names", rows,
                                   ids=[f"{way}-{len(names)}" for way, names in rows])


@ways(("command", SEVERAL), ("batch", SEVERAL), ("library", ONE), ("library", SEVERAL),
      ("asyncio", ONE), ("http", ONE), ("http", SEVERAL))
def test_a_query_whose_answer_is_lost_runs_once(scene, way, names):
    till, office, depot = scene
    for mishap, result in [(lambda link: link.finish(), "disconnected"),
                           (cut_short, "disconnected"),
                           (lambda link: link.send_bytes(answer_with("timeout")), "timeout")]:
        office.mishap, office.runs, depot.runs = mishap, [], []
        assert getattr(till, way)(names) == result
        assert (len(office.runs), len(depot.runs)) == (1, len(names) - 1)


@ways(("library", ONE), ("http", ONE))
def test_a_kept_connection_that_ends_is_no_reason_to_repeat(scene, way, names):
    """It looks like one that the office had closed before the query."""
    def loses_on_kept_connection():
        office.runs = []
        assert ask(names) == "ok"
        office.mishap = lambda link: link.finish()
        assert (ask(names), len(office.runs)) == ("disconnected", 2)
        return office.runs[0] is office.runs[1]
    till, office, _ = scene
    ask = getattr(till, way)
    wait_until(loses_on_kept_connection)


@ways(("library", ONE), ("library", SEVERAL), ("asyncio", ONE))
def test_the_next_daemon_does_not_get_a_query_that_the_last_one_has_sent(scene, way, names):
    till, office, _ = scene
    for end in till.host.down, lambda: till.host.process.kill():
        office.mishap, office.runs = lambda link: None, []
        with ThreadPoolExecutor() as pool:
            asking = pool.submit(getattr(till, way), names)
            wait_until(lambda: office.runs)
            end()
            till.host.up()
            assert asking.result() in ("disconnected", None)
        assert len(office.runs) == 1


@pytest.mark.parametrize("options", [[], ["--batch=1"]], ids=["plain", "batch"])
def test_a_delegated_query_runs_once_although_its_daemon_restarts(net, options):
    till, office = fleet(net, till={}, office={})
    for runs, end in enumerate([till.down, lambda: till.process.kill()], 1):
        release = hold(office)
        asked = Command(till, False, "query", "q", "--machine=office", "--json", f"--wait={T}",
                        *options)
        wait_until(lambda runs=runs: len(began(office)) == runs)
        end()
        gather(net, till, machines=2)
        release()
        status, results = asked.end()
        assert status != 0 and results in ([], ["office disconnected"])
        assert len(began(office)) == runs


def test_a_program_that_gives_no_whole_answer_gets_the_query_once(net):
    with tempfile.TemporaryDirectory(dir="/tmp") as short, \
            socket.create_server(f"{short}/sell.sock", family=socket.AF_UNIX) as server:
        net.start_seeds(1)
        office, = gather(net, machine(net, "office", queries__sell=f"unix:{short}/sell.sock"))
        server.settimeout(T)
        for number, answer in enumerate([b"", b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\ncut",
                                         b"HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n"]):
            asked = Command(office, True, "query", "sell", f"sale {number}", "--json", "--wait=20")
            with server.accept()[0] as link:
                assert link.recv(1000).endswith(b"sale %d" % number)
                link.sendall(answer)
            assert asked.end() == (1, ["office failed"])
        server.setblocking(False)
        with pytest.raises(BlockingIOError):
            server.accept()


def test_a_member_that_is_too_old_or_has_restarted_is_sent_no_query(scene):
    till, office, _ = scene
    offer = office.offer
    for change, result in [({"long_queries": False}, "unsupported"),
                           ({"incarnation": office.incarnation + 1}, "restarted")]:
        office.offer = {**offer, **change}
        assert (till.command(SEVERAL), till.library(SEVERAL)) == (result, result)
        assert office.runs == []


def test_a_member_that_refuses_or_skips_runs_nothing(net):
    net.start_seeds(1)
    office, = gather(net, machine(net, "office", security__require_signed="yes", **NOTE))
    net.peer("--receive", wait=True,
             settings={"peer.name": "reader", "queries.sell": NOTE["queries__sell"]})
    done = machine(net, "till").run("query", "sell", "tea", "--json", f"--wait={T}")
    assert verdicts(done) == (1, ["office refused", "reader skipped"])
    assert not [*net.directory.rglob("sold")]


def test_a_query_is_not_stored_for_a_machine_that_returns(net):
    def sell(item):
        answer = till.call("POST", f"/v1/queries?name=sell&all=yes&wait={T}s", item)[1]
        return {m["name"]: m["result"] for m in answer["members"]}["office"]
    net.start_seeds(1)
    till, office = gather(net, machine(net, "till", ApiHost, http__queries="yes", **NOTE),
                          machine(net, "office", **NOTE))
    switch_off(net, office)
    assert sell("missed-sale") == "absent"
    gather(net, office, machines=2)
    assert sell("later-sale") == "ok"
    assert (office.directory / "sold").read_text() == "later-sale\n"
    for host in till, office:
        assert host.status()["store_messages"] == 0
        host.down()
        assert not [path for path in host.journal.parent.rglob("*")
                    if path.is_file() and b"-sale" in path.read_bytes()]
