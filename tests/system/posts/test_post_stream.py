"""A queue's kept connection, and its batches in flight."""

import base64
import errno
import resource
import signal
import time

import client
import noise
import pytest
import relayed
from fixtures import preloaded
from journal_host import bulk
from machine_helpers import as_input, claims_unique, gather, machine, switch_off
from net import wait_until
from post_batches import MAY_WAIT, OLDEST, batch, collected, post_id
from post_stream import FakeOffice, answer_until_ahead, open_stream, read_answer, read_batch, send
from shifted_clock import movable_clock

BACKLOG = bulk(400, 7000)
CONFIRM = ["--confirm", "--wait=60"]
QUEUE = "posts,readings,office,queue.db"
HANDLER = """echo "$SEEDPEER_QUERY_FROM" >>calls; call=$(wc -l <calls)
while [ -e gate$call ]; do sleep 0.02; done
[ ! -e fail$call ] && cat >>readings"""


def new_office(net, *flags, **settings):
    """With the flags gateN and failN, the handler's Nth call waits or fails."""
    office = machine(net, "office", **{"queries__post/readings": "sh handler"}, **settings)
    (office.directory / "handler").write_text(HANDLER)
    for name in ("calls", *flags):
        (office.directory / name).touch()
    return office


def calls(office):
    """The sender's address in each call of the handler."""
    return (office.directory / "calls").read_text().split()


def post(shop, lines, *options):
    done = shop.run("post", "readings", "--machine=office", "--wait=60", *options,
                    input=as_input(lines), env=shop.env)
    assert done.returncode == 0, done.stderr


# --- the collector ---


@pytest.mark.sanitize
def test_a_batch_sent_ahead_counts_only_behind_a_handled_one(net):
    def answers(*batches):
        with open_stream(office) as conn:
            send(conn, *batches)
            return [read_answer(conn) for _ in batches]

    net.start_seeds(1)
    office, = gather(net, new_office(net, "fail4"))
    first = batch(7, 0, b"a", after_run=0)
    assert answers(first, batch(7, 1, b"b")) == [(7, 1), (7, 2)]
    clones = batch(7, 1, b"x").replace(post_id(7, 2), post_id(7, 99))
    assert answers(clones, batch(7, 2, b"y")) == [(7, 2), "closed"]
    after_gap = [batch(7, 9, b"z" * 30000, flags=OLDEST)] * 20  # unread, they would cause a reset
    assert answers(batch(7, 2, b"c"), batch(7, 3, b"d"), *after_gap)[:3] == [
        (7, 3), "failed", "closed"]
    assert collected(office) == list("abc")


@pytest.mark.sanitize
def test_a_handler_that_turns_slow_causes_a_ping(net):
    net.start_seeds(1)
    office, = gather(net, new_office(net, "gate2"))
    with open_stream(office) as conn:
        send(conn, batch(1, 0, b"a"), batch(1, 1, b"b"))
        assert read_answer(conn) == (1, 1)
        assert conn.recv()["type"] == "Ping"
        (office.directory / "gate2").unlink()
        assert read_answer(conn) == (1, 2)


def test_an_early_repeat_shows_no_hang(net):
    def repeat():
        with open_stream(office) as conn:
            send(conn, batch(1, 0, b"a"))
            return read_answer(conn)

    net.start_seeds(1)
    office = new_office(net, "gate1")
    skip = movable_clock(office)
    with open_stream(office.up()) as first:
        send(first, batch(1, 0, b"a"))
        wait_until(lambda: calls(office))
        resource.prlimit(office.process.pid, resource.RLIMIT_NOFILE, (56, 56))  # none may wait
        skip(35)
        assert repeat() == "busy"
        skip(25)
        assert repeat() == "timeout"
    (office.directory / "gate1").unlink()


def test_an_idle_connection_lasts_until_a_namesake_appears(net):
    relayed.start_seeds(net)
    office = new_office(net)
    skip = movable_clock(office)
    gather(net, office)
    with open_stream(office) as conn:
        send(conn, batch(1, 0, b"a"))
        assert read_answer(conn) == (1, 1)
        wait_until(office.status)
        skip(11)
        with pytest.raises(TimeoutError):
            conn.recv(2.5)
        with relayed.tell(office.process, "Liveliness", nonce=1, namesake=True) as seed:
            seed.recv()
        send(conn, batch(1, 1, b"b"))
        assert read_answer(conn) == "expired"
    assert collected(office) == ["a"]


# --- the sender ---


@pytest.fixture
def backlog(net):
    """A shop that has just started with a backlog, and its fake collector."""
    net.start_seeds(1)
    shop, office = gather(net, machine(net, "shop", faulty_disk=True), machine(net, "office"))
    shop.env["DISK_SHIM_FILE"] = QUEUE
    switch_off(net, office)
    post(shop, BACKLOG)
    shop.down()
    shop.process.log_path.unlink()
    with FakeOffice(office.listen) as fake:
        yield shop.up(), fake


@pytest.fixture
def full_line(net, request):
    """Like `backlog`, but TCP seems to see 150 ms of queueing. A parameter replaces the posts."""
    net.start_seeds(1)
    shop, office = gather(net, machine(net, "shop"), machine(net, "office"))
    switch_off(net, office)
    post(shop, getattr(request, "param", BACKLOG))
    shop.down()
    shop.env = {**preloaded("distance_shim", shop.directory), "ROUND_TRIP_MS": "150"}
    with FakeOffice(office.listen) as fake:
        fake.greeting_delay = 0.05
        yield shop.up(), fake


def test_a_backlog_on_a_full_line_sends_ahead_before_its_batches_are_full(full_line):
    _, office = full_line
    assert len(answer_until_ahead(office.accept()).marks) < 64 * 1024 // len(BACKLOG[0])


def test_a_later_backlog_does_not_take_queueing_for_distance(full_line):
    shop, office = full_line
    answer_until_ahead(office.accept())
    office.greeting_delay = 1
    done = shop.run("post", "sales", "--machine=office", input=as_input(bulk(400, 200)))
    assert done.returncode == 0
    conn = office.accept()
    batches = [read_batch(conn)]
    for _ in range(4):  # the invariants then also see a delay that the window ignores
        time.sleep(office.greeting_delay)
        send(conn, batches[-1].marks[-1])
        batches.append(read_batch(conn))
    assert len(batches[1].marks) < len(batches[0].marks) / 2


@pytest.mark.slow
@pytest.mark.parametrize("full_line", [bulk(800, 1000)], indirect=True, ids=["small"])
def test_a_lone_backlog_dials_again_and_repeats_nothing_after_its_route_has_grown(full_line):
    """The invariants check that its own round trip excludes the delay that its window ignores."""
    shop, office = full_line
    conn, answered = office.accept(), 0
    earlier = shop.process.synced_log()
    with pytest.raises(client.Ended):
        for _ in range(30):
            batch = read_batch(conn)
            assert batch.after == answered
            time.sleep(1)  # the window then falls below 2 KiB, and ignores the delay
            send(conn, batch.marks[-1])
            answered += len(batch.marks)
    assert read_batch(office.accept()).after == answered
    assert shop.process.synced_log().count("waits for") == earlier.count("waits for")


def test_a_backlog_arrives_whole_after_a_namesake_ends_its_connection(net):
    """The invariants check that it then offers no round trip, despite an ignored delay."""
    net.start_seeds(1)
    shop, office = machine(net, "shop"), new_office(net, "gate5")
    (office.directory / "handler").write_text(f"sleep 0.5; {HANDLER}")
    shop.env = {**preloaded("distance_shim", shop.directory), "ROUND_TRIP_MS": "150"}
    gather(net, shop, office)
    lines = bulk(200, 200)
    post(shop, lines)
    wait_until(lambda: len(calls(office)) == 5, 30)
    net.peer("--receive", settings={"peer.name": "office"}, wait=True)
    wait_until(lambda: not claims_unique(office.listen))
    (office.directory / "gate5").unlink()
    post(shop, ["last"], "--confirm")
    assert collected(office) == [*lines, "last"]


@pytest.mark.sanitize
def test_a_backlog_continues_quietly_after_a_reset_or_a_partial_mark(backlog):
    shop, office = backlog
    conn = office.accept()
    unanswered = answer_until_ahead(conn)
    conn.reset()
    conn = office.accept()
    repeated = answer_until_ahead(conn)
    assert repeated.after >= unanswered.after
    send(conn, repeated.marks[0], read_batch(conn).marks[-1])  # the second does not count
    conn, handled = office.accept(), repeated.after + 1
    while handled < len(BACKLOG):
        got = read_batch(conn)
        assert got.after == handled and not got.flags & MAY_WAIT
        send(conn, got.marks[-1])
        handled += len(got.marks)
    shop.wait_status(posts_waiting=0)
    post(shop, ["a router has forgotten the connection"])
    assert read_batch(office.accept()).after == handled
    shop.down()
    assert "waits for" not in shop.process.log_text()


@pytest.mark.sanitize
@pytest.mark.parametrize("answer, trouble", [
    ({"type": "Answer", "verdict": "failed", "stderr": base64.b64encode(b"why").decode()}, "why"),
    (b"\1a short mark", "its answer is malformed")])
def test_the_last_answer_before_a_reset_gives_the_reason(backlog, answer, trouble):
    shop, office = backlog
    conn = office.accept()
    handled = answer_until_ahead(conn)
    send(conn, handled.marks[-1], answer)
    conn.reset()
    retry = read_batch(office.accept())
    assert (retry.after, len(retry.marks)) == (handled.after + len(handled.marks), 1)
    shop.process.wait_log(f"waits for office: .*{trouble}")


def test_after_a_ping_a_batch_is_not_repeated_before_its_timeout(net):
    net.start_seeds(1)
    shop = machine(net, "shop")
    skip = movable_clock(shop)
    shop, office = gather(net, shop, machine(net, "office"))
    switch_off(net, office)
    post(shop, BACKLOG[:2])
    shop.down()
    shop.process.log_path.unlink()
    with FakeOffice(office.listen) as fake:
        shop.up()
        conn = fake.accept()
        send(conn, read_batch(conn).marks[-1])
        read_batch(conn)
        fake.refuses = True
        send(conn, {"type": "Ping", "n": 0})
        for seconds in 0, 30:  # the first pause lets it read the Ping
            skip(seconds)
            with pytest.raises(TimeoutError):
                conn.recv(0.5)
        wait_until(lambda: skip(20) or "waits for" in shop.process.log_text())
        assert "waits for office: timeout" in shop.process.log_text()


def test_marks_for_a_lost_file_confirm_nothing_in_the_next(backlog):
    shop, office = backlog
    conn = office.accept()
    flying = answer_until_ahead(conn), read_batch(conn)
    with shop.disk("errno", errno.ENOSPC):  # the next call opens the file again
        assert shop.run("post", "readings", "x", "--machine=office", "--wait=0").returncode == 69
        for path in shop.journal.parent.glob(f"{QUEUE}*"):
            path.unlink()
    post(shop, range(500))
    send(conn, *(got.marks[-1] for got in flying))
    assert read_batch(office.accept()).after == 0
    assert shop.status()["posts_waiting"] == 500


# --- both ---


@pytest.mark.sanitize
def test_a_backlog_keeps_its_order_through_failures_and_damage(net):
    net.start_seeds(1)
    shop, office = gather(net, machine(net, "shop"), new_office(net, "fail9", "fail20"))
    office.down()
    post(shop, BACKLOG)
    shop.down()
    path = shop.journal.with_name(QUEUE)
    path.write_bytes(path.read_bytes().replace(b"bulk350", b"bulk???"))
    office.up()
    shop.up()
    # A --confirm that begins before the end of the repair rightly reports the damage.
    shop.process.wait_log("was damaged", 60)
    shop.wait_status(posts_waiting=0)
    post(shop, [], *CONFIRM)
    assert path.with_name(f"{QUEUE}.damaged-1").exists()
    posts = dict(zip(collected(office, "id"), zip(collected(office),
                                                  collected(office, "after_gap"))))
    assert [data for data, _ in posts.values()] == BACKLOG[:350] + BACKLOG[351:]
    assert [data for data, gap in posts.values() if gap] == [BACKLOG[351]]


@pytest.mark.parametrize("excluded", ["shop", "office"])
def test_the_removal_of_a_key_ends_a_backlog(net, excluded):
    def rekey(host):
        for keys in (old, new), (new,):
            net.set_key(*keys)
            host.reload()
            wait_until(host.status)

    old, new = noise.make_key(), noise.make_key()
    net.set_up(1)
    net.set_key(old)
    seed = net.seed(0)
    shop, office = gather(net, machine(net, "shop"), new_office(net, "gate1", "gate6"))
    first, last = (office, shop) if excluded == "shop" else (shop, office)
    post(shop, BACKLOG)
    (office.directory / "gate1").unlink()
    wait_until(lambda: len(calls(office)) == 6)
    rekey(first)
    (office.directory / "gate6").unlink()
    shop.wait_status(post_queues_failing=1)
    assert len(calls(office)) == 6
    rekey(last)
    seed.send_signal(signal.SIGHUP)
    post(shop, [], *CONFIRM)
    assert collected(office) == BACKLOG


def test_a_backlog_leaves_its_connection_when_a_rotation_begins(net):
    old = noise.make_key()
    net.set_up(1)
    net.set_key(old)
    net.seed(0)
    shop, office = gather(net, machine(net, "shop"), new_office(net, "gate1", "gate4"))
    post(shop, BACKLOG)
    (office.directory / "gate1").unlink()
    wait_until(lambda: len(calls(office)) == 4)
    net.set_key(old, noise.make_key())
    shop.reload()
    (office.directory / "gate4").unlink()
    post(shop, [], *CONFIRM)
    assert collected(office) == BACKLOG and calls(office)[3] != calls(office)[-1]


def test_an_idle_connection_takes_only_spare_room_in_a_relay(net):
    def outlasts_a_pause():
        post(shop, ["a"], *CONFIRM)
        skip(6)
        post(shop, ["b"], *CONFIRM)
        return len(set(calls(office)[-2:])) == 1

    seed, = relayed.start_seeds(net, seed__max_relayed=1)  # 8 calls
    shop = machine(net, "shop")
    skip = movable_clock(shop)
    gather(net, shop)
    office = new_office(net, store__use_relay="yes", liveness__handshake="10m").up()
    shop.wait_status(machines=2)
    wait_until(outlasts_a_pause, 60)
    address = office.status()["address"]
    with relayed.tell(seed, "Connect", address=address), \
            relayed.tell(seed, "Connect", address=address):
        shop.restart()
        assert not outlasts_a_pause()
