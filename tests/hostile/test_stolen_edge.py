"""What a modified daemon can do with an edge's key, at a seed and at a full member."""

import base64
import contextlib
import json
import os
import sys
import threading

import client
import post_batches
import pytest
from edge_fleet import EdgeFleet, edge_address
from file_source import File, ask, send
from net import BIN, wait_until
from value_host import record, values_frame

THIEF = "shop9"
EDGE_MAX = 16


@pytest.fixture
def fleet(net):
    fleet = EdgeFleet(net)
    fleet.seed = fleet.seeds[0]
    fleet.sales = net.directory / "sales"
    fleet.alpha = fleet.server(**{
        "queries__post/sales": f"file:{fleet.sales}", "security__edge_queries": "who served",
        "queries__post/who": "sh -c 'echo $SEEDPEER_QUERY_EDGE >poster'",
        "queries__who": "sh -c 'echo \"[$SEEDPEER_QUERY_EDGE]\"'", "queries__reboot": "touch ran",
        "queries__served": f"unix:{net.directory}/served",
        "queries__ssh": f"connect:{net.seeds[0]}"})
    return fleet


def rejected(daemon, reason):
    return daemon.status()["rejected"][reason]


def call(fleet, name=THIEF, **more):
    conn = fleet.dial_as(name, fleet.alpha.listen)
    ask(conn, "Liveliness", nonce=1, queries=True, **more)
    return conn


def post(fleet, name, sender):
    conn = call(fleet, posts=True)
    conn.send_bytes(client.frame(post_batches.batch(5, 0, b"tea", name=name, sender=sender)))
    return post_batches.answer(conn)


def upload(fleet, name, file):
    fleet.alpha.succeeds("upload", "-", name, input=file.data)
    return file


def state(fleet, name, file, **how):
    with fleet.dial_as(name, fleet.alpha.listen) as conn:
        return ask(conn, "Get File", file=file.ref, **{"probe": True, **how})["state"]


@pytest.mark.sanitize
def test_refused_requests_end_the_connection_and_are_counted(fleet):
    other = {"address": edge_address("shop1"), "incarnation": 5}
    file = upload(fleet, "menu", File(10))
    at_seed = [("Register", {**other, "want": 0, "about": "shop1"}),
               ("Listen", {**other, "timeout_ms": 1000}), ("Connect", other),
               ("Get Peer List", {"want": 0, "after": 0, "forget": "alpha"})]
    at_door = [("Get Peer List", {"want": 5}), ("Look", {"applied": True})]
    for daemon, address, requests in [(fleet.seed, fleet.seed.address, at_seed),
                                      (fleet.alpha, fleet.alpha.listen, at_door)]:
        for kind, fields in requests:
            with fleet.dial_as(THIEF, address) as conn, pytest.raises(client.Ended):
                ask(conn, kind, **fields)
        wait_until(lambda: rejected(daemon, "edge") == len(requests))
    with fleet.dial_as(THIEF, fleet.alpha.listen) as conn, pytest.raises(client.Ended):
        assert ask(conn, "Get File", file=file.ref)["state"] == "whole"
        ask(conn, "Look", vitals=True)
    wait_until(lambda: rejected(fleet.alpha, "edge") == len(at_door) + 1)
    assert f"{edge_address(THIEF)} edge: Get Peer List" in fleet.alpha.process.synced_log()
    with client.Conn(fleet.seed.address) as full_member, pytest.raises(client.Ended):
        ask(full_member, "Listen", **other, timeout_ms=1000)


def test_messages_of_an_edge_do_not_count_even_after_its_bye(fleet):
    link = fleet.link_as(THIEF, fleet.alpha)
    first, last = (client.frame(link.owner.next_message("reboot")) for _ in range(2))
    link.send_bytes(first)
    link.ping()
    link.send_bytes(client.frame(client.message("Bye", reason="rotate")) + last)
    wait_until(lambda: rejected(fleet.alpha, "edge") == 2)
    fleet.alpha.send(["open"])
    assert fleet.alpha.texts() == ["open"]


def test_a_seed_checks_the_deaths_that_an_edge_reports_and_spreads_no_rumor(fleet):
    def changes():
        return client.request(fleet.seed.address, "Get Peer List", after=0)["changes"]

    def report(address, incarnation):
        with fleet.dial_as(THIEF, fleet.seed.address) as conn:
            return conn.ask("Death", address=address, incarnation=incarnation,
                            reason="reset")["verdict"]
    before = changes()
    assert report(f"{fleet.net.host}:9", 5) == "unknown"
    assert report(fleet.alpha.address, 0) == "verifying"
    fleet.seed.wait_log(f"kept {fleet.alpha.address}")
    assert changes() == before


@pytest.mark.sanitize
def test_handlers_get_the_proven_name_and_only_offered_queries_run(fleet):
    def who(**stated):
        with call(fleet) as conn:
            return base64.b64decode(ask(conn, "Query", name="who", within_ms=30000,
                                        **stated)["data"]).decode().strip()
    shop = fleet.edge("shop1")
    fleet.settle()
    assert b"[shop1]" in shop.succeeds("query", "who", "--machine", "alpha").stdout
    assert b"[]" in fleet.alpha.succeeds("query", "who", "--machine", "alpha").stdout
    assert who() == f"[{edge_address(THIEF)}]"
    with pytest.raises(client.Ended):
        who(caller="shop1")
    for remedy, *task in ("edge_queries", "query", "reboot"), ("full member", "connect", "ssh"):
        done = shop.run(*task, "--machine", "alpha", input=b"")
        assert done.returncode != 0 and remedy.encode() in done.stdout + done.stderr
    assert not (fleet.alpha.directory / "ran").exists()

    assert "only under its own name" in post(fleet, "sales", "shop1")
    assert not fleet.sales.exists()
    assert post(fleet, "who", THIEF) == (5, 1)
    assert (fleet.alpha.directory / "poster").read_text() == f"{THIEF}\n"
    assert rejected(fleet.alpha, "edge") == 4


def test_a_program_that_serves_a_query_gets_the_edges_name(fleet):
    shop = fleet.edge("shop1")
    fleet.settle()
    program = fleet.alpha.start([sys.executable, "-c", """
import seedpeer
with seedpeer.Peer(config="config.ini") as peer:
    peer.serve("served")
    while query := peer.receive():
        query.reply(f"[{query.edge}]")"""], "program", env={"PYTHONPATH": str(BIN / "lib")})
    wait_until((fleet.net.directory / "served").exists)
    for host, name in (shop, b"[shop1]"), (fleet.alpha, b"[None]"):
        assert name in host.succeeds("query", "served", "--machine", "alpha").stdout
    program.kill()


def test_an_edges_oldest_idle_call_makes_way_at_the_door(fleet):
    def kept_call():
        conn = stack.enter_context(call(fleet, keeps=True))
        assert ask(conn, "Query", name="ping", within_ms=30000)["verdict"] == "ok"
        return conn
    with contextlib.ExitStack() as stack:
        link = fleet.link_as(THIEF, fleet.alpha)
        calls = [kept_call() for _ in range(EDGE_MAX - 1)]
        fleet.alpha.process.wait_idle()  # a call becomes idle only after its answer
        before = rejected(fleet.alpha, "edge_limit")
        kept_call()
        assert rejected(fleet.alpha, "edge_limit") == before + 1
        assert calls[0].ends(5)
        assert ask(calls[1], "Query", name="ping", within_ms=30000)["verdict"] == "ok"
        link.ping()


class Tunnel(contextlib.ExitStack):
    """An edge's line at the seed. The edge accepts each call, and then neither reads nor writes."""

    def __init__(self, fleet):
        super().__init__()
        self.fleet = fleet
        self.line = self.dial(THIEF)
        assert ask(self.line, "Listen", address=edge_address(THIEF), incarnation=5,
                   timeout_ms=60000)["verdict"] == "ok"

    def dial(self, name):
        seed = self.fleet.seed.address
        return self.enter_context(self.fleet.dial_as(name, seed) if name else client.Conn(seed))

    def call(self, name):
        caller = self.dial(name)
        assert ask(caller, "Connect", address=edge_address(THIEF))["verdict"] == "ringing"
        send(self.dial(THIEF), "Accept", token=self.line.recv()["token"])
        while caller.recv()["verdict"] != "ok":
            pass
        return caller


def test_a_seed_counts_an_edges_relayed_calls_but_not_those_to_it(fleet):
    with Tunnel(fleet) as tunnel:
        for _ in range(EDGE_MAX + 1):
            tunnel.call(None)
        calls = [tunnel.call(THIEF) for _ in range(EDGE_MAX - 1)]
        assert rejected(fleet.seed, "edge_limit") == 0
        fleet.seed.wait_idle()
        assert tunnel.dial(THIEF).ask("Get Peer List")["count"] == 1
        assert calls[0].ends()
        assert ask(tunnel.line, "Liveliness", nonce=1)["verdict"] == "ok"


@pytest.mark.parametrize("stalled", [False, True])
def test_a_relayed_call_makes_way_at_once_even_if_its_callee_is_frozen(fleet, stalled):
    """A seed accepts nobody while several connections are leaving. By itself, a call would end
    only after 15 s of silence."""
    with Tunnel(fleet) as tunnel:
        oldest = tunnel.call(THIEF).sock
        oldest.settimeout(0.5)
        with contextlib.suppress(TimeoutError):
            for _ in range(1000 * stalled):
                oldest.sendall(bytes(65536))
        for _ in range(EDGE_MAX - 1):
            tunnel.call(THIEF)
        wait_until(lambda: fleet.seed.status()["relay_splices"] == EDGE_MAX - 1, 8)


@pytest.mark.sanitize
def test_private_content_goes_only_to_the_edges_of_its_keys(fleet):
    secret = upload(fleet, "seedpeer.edge.shop1.cert", File(3000))
    public = upload(fleet, "menu", File(3000))
    assert [state(fleet, name, secret) for name in ("shop1", THIEF)] == ["whole", "unknown"]
    assert secret.state(fleet.alpha) == "whole"
    with fleet.dial_as(THIEF, fleet.alpha.listen) as conn, pytest.raises(client.Ended):
        assert ask(conn, "Get File", file=public.ref)["state"] == "whole"
        batched = ask(conn, "Get File", file=secret.ref, next=True).fields
        assert batched["state"] == "unknown" and "pieces" not in batched
        conn.finish()
        conn.recv()
    with fleet.dial_as(THIEF, fleet.alpha.listen) as conn, pytest.raises(client.Ended):
        assert ask(conn, "Get File", file=secret.ref)["state"] == "unknown"
        ask(conn, "Get Part", offset=0, length=100)

    upload(fleet, "seedpeer.edge.shop2.cert", secret)
    assert [state(fleet, name, secret) for name in ("shop1", "shop2", THIEF)] == [
        "whole", "whole", "unknown"]
    upload(fleet, "leaflet", secret)
    assert state(fleet, THIEF, secret) == "whole"
    upload(fleet, "leaflet", public)
    upload(fleet, "seedpeer.edge.shop1.cert", public)
    assert [state(fleet, name, secret) for name in ("shop1", "shop2", THIEF)] == [
        "unknown", "whole", "unknown"]


def test_private_content_is_no_dictionary_for_another_edge(fleet):
    def has_base(name, base):
        with fleet.dial_as(name, fleet.alpha.listen) as conn:
            reply = ask(conn, "Get File", file=public.ref, base=base.ref, probe=True)
            return not reply.fields.get("sketches")
    public = upload(fleet, "menu", File(3000))
    old, new = (upload(fleet, "seedpeer.edge.shop1.cert", File(3000)) for _ in range(2))
    for base in old, new:
        assert has_base("shop1", base) and not has_base(THIEF, base)


def test_a_private_folder_reaches_only_its_edge(fleet):
    shop = fleet.edge("shop1")
    fleet.settle()
    part = File(300_000)
    (fleet.alpha.directory / "folder").mkdir()
    (fleet.alpha.directory / "folder" / "film").write_bytes(part.data)
    fleet.alpha.succeeds("upload", "--mirror", "folder", "seedpeer.edge.shop1")
    (shop.directory / "copy").mkdir()
    shop.succeeds("download", "--mirror", "seedpeer.edge.shop1", "copy")
    assert (shop.directory / "copy/current/film").read_bytes() == part.data
    rows = fleet.alpha.rows("file~>", "file~seedpeer.edge.shop1/>")
    assert len(rows) == 2
    for row in rows:
        part.ref = row["data"]
        assert [state(fleet, name, part) for name in ("shop1", THIEF)] == ["whole", "unknown"]


def test_an_edge_keeps_nobody_from_the_file_of_a_relayed_server(net):
    fleet = EdgeFleet(net)
    alpha = fleet.server(up=False, store__use_relay="yes").up()
    film = File().put(alpha)
    with fleet.dial_as(THIEF, alpha.listen) as thief, fleet.dial_as("shop1", alpha.listen) as shop:
        for conn in thief, shop:
            assert ask(conn, "Get File", file=film.ref)["state"] == "whole"


def test_an_edge_gets_two_files_at_a_time(fleet):
    film = upload(fleet, "film", File())
    with contextlib.ExitStack() as stack:
        for expected in "whole", "whole", "busy":
            conn = stack.enter_context(fleet.dial_as(THIEF, fleet.alpha.listen))
            assert ask(conn, "Get File", file=film.ref, probe=False)["state"] == expected


class Flood(contextlib.ExitStack):
    """An edge that opens connections, holds files and rewrites its report, in bounded bursts."""

    def __init__(self, fleet, file):
        super().__init__()
        self.fleet, self.file, self.rounds = fleet, file, 0
        self.over = threading.Event()
        self.link = fleet.link_as(THIEF, fleet.alpha)
        thread = threading.Thread(target=self.run)
        thread.start()
        self.callback(thread.join)
        self.callback(self.over.set)

    def open(self, stack, to, *request, **fields):
        with contextlib.suppress(client.Ended, OSError):
            conn = stack.enter_context(self.fleet.dial_as(THIEF, to))
            if request:
                send(conn, *request, **fields)

    def call_at_once(self):
        """On a busy machine, a round's calls end before the seed's limit is reached."""
        for _ in range(EDGE_MAX + 1):
            self.open(self, self.fleet.seed.address, "Connect", address=self.fleet.alpha.listen)

    def report(self):
        key = f"seedpeer.deploy.machine.{THIEF}".encode()
        for number in range(20 * self.rounds + 1, 20 * self.rounds + 21):
            self.link.send_bytes(values_frame(
                record(key, os.urandom(8000).hex().encode(), number), number=number))

    def run(self):
        alpha, seed = self.fleet.alpha.listen, self.fleet.seed.address
        with contextlib.ExitStack() as stack:
            while self.rounds < 6 and not self.over.is_set():
                for _ in range(8):
                    self.open(stack, alpha, "Get File", file=self.file.ref)
                    self.open(stack, alpha, "Liveliness", nonce=1, queries=True, keeps=True)
                    self.open(stack, alpha)
                    self.open(stack, seed, "Connect", address=alpha)
                self.report()
                self.rounds += 1
                self.over.wait(0.1)
            self.over.wait(120)


def test_other_edges_are_served_while_one_floods(fleet):
    alpha, shop = fleet.alpha, fleet.edge("shop1")
    fleet.settle()
    film = upload(fleet, "film", File())
    with Flood(fleet, film) as flood:
        wait_until(lambda: flood.rounds >= 5)
        flood.call_at_once()
        alpha.put({"tea": "260"})
        shop.wait_values({"tea": "260"})
        release = upload(fleet, "release", File())
        assert shop.succeeds("download", "release", "-").stdout == release.data
        shop.succeeds("post", "sales", "tea", "--machine", "alpha", "--confirm")
        late = fleet.edge("shop2")
        assert late.succeeds("download", "film", "-").stdout == film.data
        assert fleet.seed.status()["relay_splices"] <= EDGE_MAX + 2
    assert json.loads(fleet.sales.read_text())["machine"] == "shop1"
    assert alpha.lookup([f"seedpeer.deploy.machine.{THIEF}"])
    assert rejected(alpha, "edge_limit") > 0 and rejected(fleet.seed, "edge_limit") > 0
