"""A program's calls to one named machine: without a census, on a kept connection (R32)."""

import asyncio
import base64
import contextlib
import signal
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import client
import pytest
from machine_helpers import claims_unique, gather, machine, ping, switch_off
from net import PEER, holds, wait_until, within
from proxy import Proxy
from shifted_clock import movable_clock

T = 60
KEPT_MAX = 512
SELL = {"queries__sell": """sh -c 'echo "$(cat)" >>sold; echo $SEEDPEER_QUERY_FROM'"""}
PAST_FRESHNESS = 0.05  # seconds after which an answer no longer proves that the office is alive


@pytest.fixture
def open_peer(seedpeer, monkeypatch):
    def open_on(host):
        monkeypatch.chdir(host.directory)
        return stack.enter_context(seedpeer.Peer({"wait": T, "receive": False}))
    with contextlib.ExitStack() as stack:
        yield open_on


def sell(peer, item="tea", **how):
    return [m.result for m in peer.query("sell", item, machine="office", **how).members]


def sold(host):
    path = host.directory / "sold"
    return path.read_text().split() if path.exists() else []


def reuses_connection(peer):
    """The answer is the asker's address, with the port of its connection."""
    first, second = (peer.query("sell", machine="office").members for _ in range(2))
    return len(first) == 1 and first[0].result == "ok" and first == second


def office_and_till(net, **settings):
    seed, = net.start_seeds(1, **settings)
    return seed, *gather(net, machine(net, "office", **SELL), machine(net, "till"))


def new_key(net):
    return net.run(PEER, "--genkey").stdout.decode().strip()


def test_queries_and_receipts_need_no_seed(net, open_peer):
    seed, office, till = office_and_till(net)
    seed.kill()
    till.restart()
    peer = open_peer(till)
    wait_until(lambda: reuses_connection(peer))
    sent = peer.publish("sale")
    assert peer.confirm(sent, machine="office").summary == "1 of 1 member confirmed"
    peer.put("price", "250")
    assert peer.confirm("price", machine="office")
    refused = peer.query("sell", "tagged", machine="office", tag="role=web")
    assert not refused and "no seed answers" in refused.summary and sold(office) == []
    till.down()
    office.down()


def test_each_machine_has_its_own_connection(net, open_peer):
    def sources():
        return [m.data for name in ("office", "depot")
                for m in peer.query("sell", machine=name).members if m.result == "ok"]
    net.start_seeds(1)
    till, *_ = gather(net, *(machine(net, name, **SELL) for name in ("till", "office", "depot")))
    peer = open_peer(till)
    wait_until(lambda: len(first := sources()) == 2 and first == sources())


def test_a_receipt_waits_for_the_message_and_follows_a_restart(net, open_peer, seedpeer):
    _, office, till = office_and_till(net)
    peer = open_peer(till)
    first = peer.publish("one")
    assert peer.confirm(first, machine="office")
    second = seedpeer.Sent(first.origin, first.incarnation, first.seq + 1, False, False)
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(peer.confirm, second, machine="office")
        office.restart()
        assert not waiting.done()
        assert peer.publish("two").seq == second.seq
        assert waiting.result()


def test_a_frozen_office_is_unreachable_and_runs_nothing(net, open_peer):
    _, office, till = office_and_till(net, overlay__dial_timeout="500ms", liveness__timeout="10m")
    peer = open_peer(till)
    wait_until(lambda: sell(peer) == ["ok"])
    time.sleep(PAST_FRESHNESS)
    office.process.send_signal(signal.SIGSTOP)
    assert sell(peer, "cake") == ["unreachable"]
    office.process.send_signal(signal.SIGCONT)
    wait_until(lambda: sell(peer, "bun") == ["ok"])
    assert sold(office) == ["tea", "bun"]


def test_a_stopped_office_is_absent_although_its_address_is_silent(net, open_peer):
    _, office, till = office_and_till(net, overlay__dial_timeout="10m")
    peer = open_peer(till)
    assert sell(peer) == ["ok"]
    switch_off(net, office)
    with socket.create_server(client.split_address(office.listen)), within(T / 2):
        results = peer.query("sell", machine="office", timeout=10 * T)
    assert results.summary == "0 of 1 member succeeded; absent: office"
    assert [(m.address, m.result) for m in results.members] == [(office.listen, "absent")]


def test_the_seed_says_nothing_of_others_unless_the_name_has_another_address(net, open_peer):
    net.start_seeds(1, seed__period="10m")
    office, till = machine(net, "office", **SELL), machine(net, "till")
    with contextlib.closing(Proxy(net.host)) as proxy:
        proxy.target, config = net.seeds[0], till.directory / "config.ini"
        config.write_text(config.read_text().replace(proxy.target, proxy.address))
        gather(net, office, till)
        net.peer(settings={"peer.name": "bystander"}, wait=True)
        assert ping(till, "--machine", "office") == (0, ["office ok"])
        switch_off(net, office)
        assert ping(till, "--machine", "office") == (1, ["office absent"])
        peer = open_peer(till)
        assert sell(peer) == ["absent"] and b"bystander" not in proxy.bytes()
        net.peer(settings={"peer.name": "office"}, wait=True)
        assert peer.query("ping", machine="office").members and b"bystander" in proxy.bytes()
    page = client.request(net.seeds[0], "Get Peer List", after=0, name="till")
    assert [m[3] for m in page["members"]] == ["till"] and "machines" not in page.fields


def test_the_error_for_other_tags_can_suggest_any_member(net):
    net.start_seeds(1)
    office, till = gather(net, machine(net, "office", peer__tags="role=web"), machine(net, "till"))
    switch_off(net, office)
    net.peer(settings={"peer.name": "office"}, port=office.port, wait=True)
    net.peer(settings={"peer.name": "Office"}, wait=True)
    done = till.run("query", "ping", "--machine", "office", "--tag", "role=web")
    assert done.returncode != 0 and b"did you mean Office?" in done.stderr


@pytest.mark.parametrize("stranger", [{"peer__name": "depot"}, {"peer__network": "other"}])
def test_a_stranger_at_its_address_runs_nothing(net, open_peer, stranger):
    _, office, till = office_and_till(net, peer__network="chain")
    switch_off(net, office)
    office.set(peer__state_dir="", **stranger)
    office.up()
    assert sell(open_peer(till)) == ["absent"] and sold(office) == []


def test_an_office_is_found_after_a_stranger_has_taken_its_address(net, open_peer):
    _, office, till = office_and_till(net)
    switch_off(net, office)
    office.set(peer__state_dir="", peer__name="depot")
    moved = machine(net, "moved", peer__name="office", **SELL)
    moved.set(peer__state_dir="")
    office.up()
    moved.up()
    wait_until(lambda: moved.listen in net.known())
    assert sell(open_peer(till)) == ["ok"] and (sold(office), sold(moved)) == ([], ["tea"])


def test_a_call_ends_in_time_although_nobody_answers(net, open_peer):
    def ends_in_time():
        # The library waits one second longer, and a busy daemon may get the call too late.
        with contextlib.suppress(TimeoutError, BlockingIOError):
            return not peer.query("sell", machine="office", timeout=0.1)
    seed, office, till = office_and_till(net, overlay__dial_timeout="10m", liveness__timeout="10m")
    peer = open_peer(till)
    for process in seed, office.process:
        process.send_signal(signal.SIGSTOP)
    wait_until(ends_in_time)


@pytest.mark.parametrize("state_dir", ["", "state"])
def test_a_clone_is_found_and_so_is_its_end(net, open_peer, state_dir):
    """With a state_dir the clone takes over the record, which stays wrong after its end."""
    _, office, till = office_and_till(net, seed__period="500ms")
    peer = open_peer(till)
    clone = machine(net, "clone", peer__name="office", **SELL)
    clone.set(peer__state_dir=state_dir)
    clone.up()
    wait_until(lambda: sell(peer, "") == ["ok", "ok"])
    assert sell(peer, "cake") == ["ok", "ok"] and sold(office) == sold(clone) == ["cake"]
    switch_off(net, clone)
    wait_until(lambda: reuses_connection(peer))


def test_the_seed_tells_the_office_of_a_clone_without_a_record(net, open_peer):
    _, _, till = office_and_till(net, seed__period="10m")
    peer = open_peer(till)
    wait_until(lambda: reuses_connection(peer))
    net.peer(settings={"peer.name": "office"})
    wait_until(lambda: sorted(sell(peer)) == ["no-handler", "ok"])


def test_a_waiting_query_ends_with_its_caller_and_with_its_daemon(net, seedpeer, open_peer):
    async def cancel():
        async with await seedpeer.AsyncPeer.open({"wait": 10 * T, "receive": False}) as asker:
            asking = asyncio.ensure_future(asker.query("hang", "one", machine="office"))
            await asyncio.to_thread(wait_until, lambda: sold(office) == ["one"])
            asking.cancel()
            await asyncio.to_thread(office.process.wait_log, "hang: timeout")
    _, office, till = office_and_till(net)
    office.reload(queries__hang="""sh -c 'echo "$(cat)" >>sold; exec sleep 600'""")
    peer = open_peer(till)
    asyncio.run(cancel())
    with ThreadPoolExecutor() as pool:
        asking = pool.submit(peer.query, "hang", "two", machine="office", timeout=10 * T)
        wait_until(lambda: sold(office) == ["one", "two"])
        till.down()
        assert [m.result for m in asking.result().members] == ["disconnected"]


def test_a_change_of_keys_ends_the_askers_connection(net, open_peer):
    """Otherwise the last step of a rotation would interrupt a query."""
    def source():
        return peer.query("sell", machine="office").members[0].data
    old, new = new_key(net), new_key(net)
    net.set_key(old, new)
    _, _, till = office_and_till(net)
    peer = open_peer(till)
    before = source()
    net.set_key(new, old)
    till.process.send_signal(signal.SIGHUP)
    wait_until(lambda: till.process.log_text().count("loaded, primary first") == 2)
    assert source() != before


# --- the asker, with an office that follows a script

class ScriptedOffice(client.FakePeer):
    """Each Query takes the next step: an Answer's fields, or None to close the connection."""

    def __init__(self, net):
        super().__init__(net.host)
        self.steps, self.heard, self.unique = [], [], True
        self.verdict = "busy"
        net.fakes.append(self)
        self.register(net.seeds[0], about="office")

    def answer(self, link, got):
        if got.type in ("Query", "Look") or "queries" in got.fields:
            self.heard.append(got.type)
            self.link, self.last = link, got
        if got.type == "Liveliness":
            reply = client.message("Liveliness Reply", nonce=got["nonce"], neighbors=0, **self.who)
            offer = {"unique": True, "about": "office"} if self.unique else {}
            link.send_bytes(client.frame({**reply, "queries": True, "long_queries": True, **offer}))
        elif got.type == "Look":
            link.send("View", time=0, count=0, peers=[], **self.who)
        elif got.type != "Query":
            super().answer(link, got)
        elif step := self.steps.pop(0) if self.steps else {"verdict": "ok"}:
            link.send_bytes(client.frame({"type": "Answer", **step}))
        else:
            link.finish()


@pytest.fixture
def scripted(net, open_peer):
    """An office, and a program that has asked it once, and so knows its address."""
    net.start_seeds(1, seed__period="10m")
    peer = open_peer(gather(net, machine(net, "till"))[0])
    office = ScriptedOffice(net)
    assert sell(peer) == ["ok"]
    office.heard.clear()
    return office, peer


@pytest.mark.parametrize("steps, result, queries", [
    ([None], "disconnected", 1),
    ([{"verdict": "busy"}], "busy", 1),
    ([{"verdict": "failed", "status": 1}], "failed", 1),
    ([{"verdict": "timeout"}], "timeout", 1),
    ([{"verdict": "expired"}], "ok", 2),
    ([{"verdict": "expired"}, None], "disconnected", 2),
    ([{"verdict": "expired"}] * 3, "expired", 2)])
def test_only_a_query_that_has_not_run_is_repeated(scripted, steps, result, queries):
    office, peer = scripted
    assert sell(peer) == ["ok"]
    office.steps, office.heard = list(steps), []
    assert sell(peer) == [result] and office.heard.count("Query") == queries


def test_only_a_short_and_recent_answer_proves_that_the_office_is_alive(scripted):
    def frames_after(data, pause=0):
        office.steps = [{"verdict": "ok", "data": base64.b64encode(data).decode()}]
        assert sell(peer) == ["ok"]
        office.heard.clear()
        time.sleep(pause)
        assert sell(peer) == ["ok"]
        return office.heard
    office, peer = scripted
    wait_until(lambda: frames_after(b"250") == ["Query"])
    wait_until(lambda: frames_after(b"250", PAST_FRESHNESS) == ["Look", "Query"])
    for _ in range(5):
        assert frames_after(bytes(9000)) != ["Query"]


def test_a_query_that_came_too_late_leaves_its_connection_for_the_next(scripted):
    """Otherwise a timeout of less than four round trips would never be enough."""
    def frames_after_expiry():
        office.steps = [{"verdict": "expired"}] * 2
        assert sell(peer) == ["expired"]
        office.heard.clear()
        assert sell(peer) == ["ok"]
        return office.heard
    office, peer = scripted
    wait_until(lambda: frames_after_expiry() == ["Look", "Query"], 10)


def test_the_office_gets_no_more_time_than_the_caller_has(scripted):
    office, peer = scripted
    assert sell(peer, timeout=T) == ["ok"]
    assert office.last["within_ms"] <= (T + PAST_FRESHNESS) * 1000


def test_all_finds_a_namesake_of_which_the_office_does_not_know(net, scripted):
    _, peer = scripted
    ScriptedOffice(net)
    assert sell(peer, all=True) == ["ok", "ok"]


def test_an_older_office_is_asked_once_the_seeds_confirm_it(net, scripted):
    office, peer = scripted
    office.unique = False
    assert sell(peer) == ["ok"] and office.heard == ["Liveliness", "Query"]
    assert office.link.wait_end()
    ScriptedOffice(net)
    wait_until(lambda: sell(peer) == ["ok", "ok"])


def test_the_asker_closes_an_idle_connection(net, open_peer):
    net.start_seeds(1, seed__period="10m")
    till = machine(net, "till")
    skip = movable_clock(till)
    peer = open_peer(*gather(net, till))
    office = ScriptedOffice(net)
    assert sell(peer) + sell(peer) == ["ok", "ok"]
    link = office.link
    till.process.wait_idle()
    skip(75)
    assert link.wait_end()


# --- the office, with an asker that writes the frames itself

def send(conn, kind, **fields):
    conn.send_bytes(client.frame({"type": kind, **fields}))
    return conn.recv()


def verdict(conn, within_ms=T * 1000):
    return send(conn, "Query", name="ping", within_ms=within_ms)["verdict"]


@contextlib.contextmanager
def kept(office):
    with client.Conn(office.listen) as conn:
        offer = send(conn, "Liveliness", nonce=1, queries=True, keeps=True)
        assert (offer["unique"], offer["about"]) == (True, "office")
        assert verdict(conn) == "ok"
        yield conn


def says_farewell(conn):
    return conn.recv().fields == {"type": "Answer", "verdict": "expired"} and conn.ends()


def lone_office(net, **settings):
    net.start_seeds(1, **settings)
    return gather(net, machine(net, "office"))[0]


def test_the_office_counts_a_deadline_from_its_last_reply(net):
    def is_in_time_after(request):
        with kept(office) as conn:
            time.sleep(0.3)
            request(conn)
            return verdict(conn, within_ms=300) == "ok"
    office = lone_office(net)
    assert not is_in_time_after(lambda conn: None)
    wait_until(lambda: is_in_time_after(verdict))
    wait_until(lambda: is_in_time_after(lambda conn: conn.ask("Look")))


def test_kept_connections_take_no_place_and_end_with_a_proof(net):
    office = lone_office(net, peer__max_connections=16)
    with contextlib.ExitStack() as stack:
        conns = [stack.enter_context(kept(office)) for _ in range(20)]
        conns[0].send("Peer Request", neighbors=0, **net.fake().who)
        with pytest.raises(client.Ended):
            conns[0].recv()
        office.down()
        assert all(map(says_farewell, conns[1:]))


def test_a_closed_connection_frees_its_place(net):
    office = lone_office(net)
    for _ in range(KEPT_MAX + 1):
        with kept(office) as conn:
            assert verdict(conn) == "ok"


def test_a_pipeline_is_never_unique(net):
    """It has the name of its machine, whose daemon may start at any time."""
    net.start_seeds(1)
    machine(net, "office").pipeline("--receive")
    address, = wait_until(net.known)
    assert not claims_unique(address)


def test_a_namesake_is_forgotten_with_the_seed_that_has_listed_it(net):
    seed, = net.start_seeds(1, seed__period="500ms")
    office, = gather(net, machine(net, "office"))
    net.fake().register(net.seeds[0], about="office role=copy")
    wait_until(lambda: not claims_unique(office.listen))
    seed.kill()
    wait_until(lambda: claims_unique(office.listen))


def test_a_restarted_seed_with_an_incomplete_list_does_not_rule_out_a_namesake(net):
    seed, = net.start_seeds(1, seed__period="500ms")
    office, = gather(net, machine(net, "office"))
    net.fake().register(net.seeds[0], about="office role=copy")
    wait_until(lambda: not claims_unique(office.listen))
    seed.kill()
    net.seed(0, settings={"seed.period": "10m"})  # Its list is incomplete for one period.
    wait_until(lambda: office.listen in net.known() and not claims_unique(office.listen))
    holds(lambda: not claims_unique(office.listen), 1.5)


def test_a_namesake_that_has_gone_is_forgotten_once_the_list_is_complete(net):
    seed, = net.start_seeds(1, seed__period="500ms")
    office, = gather(net, machine(net, "office"))
    net.fake().register(net.seeds[0], about="office role=copy")
    wait_until(lambda: not claims_unique(office.listen))
    seed.kill()
    net.seed(0)
    wait_until(lambda: office.listen in net.known())
    wait_until(lambda: claims_unique(office.listen))


def test_an_office_that_is_short_of_descriptors_keeps_no_connection(net):
    net.start_seeds(1)
    office = machine(net, "office")
    office.prefix[:0] = ["prlimit", "--nofile=48"]
    with kept(office.up()) as conn, within(8):
        assert says_farewell(conn)


@pytest.mark.slow
def test_the_office_closes_an_idle_connection(net):
    with kept(lone_office(net)) as conn:
        assert says_farewell(conn)


@pytest.mark.slow
def test_with_a_key_the_office_keeps_an_idle_connection_for_150_s(net):
    net.set_key(new_key(net))
    net.start_seeds(1, seed__period="10m")
    office = machine(net, "office")
    skip = movable_clock(office)
    with kept(*gather(net, office)) as conn:
        office.process.wait_idle()
        skip(11)
        with pytest.raises(TimeoutError):
            conn.recv(0.5)
        skip(140)
        assert says_farewell(conn)


def test_a_namesake_ends_a_busy_connection(net):
    office = lone_office(net, seed__period="500ms")
    with kept(office) as conn:
        net.fake().register(net.seeds[0], about="office role=copy")
        wait_until(lambda: verdict(conn) == "expired")


def test_a_revoked_key_ends_a_kept_connection(net):
    old, new = new_key(net), new_key(net)
    net.set_key(old, new)
    office = lone_office(net)
    with kept(office) as conn:
        net.set_key(new)
        office.process.send_signal(signal.SIGHUP)
        with pytest.raises(client.Ended):
            conn.recv()
