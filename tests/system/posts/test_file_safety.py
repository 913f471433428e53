"""Rare steps on which the safety of a posted file depends."""

import os

from file_posts import CONFIRM, MB, ReportHost, contents, hashes, sha256, shop_and_office
from fixtures import preloaded
from post_batches import LOST, answer, file_post, offer, piece

OUTBOX = "/state/outbox/"


def lone_office(net):
    net.start_seeds(1)
    return ReportHost(net, "office", shims=True).up()


def trace_syncs(host, start=None):
    """Restarts the daemon. Returns a function that gives each (folder, entry) synced since."""
    trace = host.directory / "synced"
    host.env = {**preloaded("sync_shim", host.directory), "SYNC_TRACE": str(trace)}
    (start or host.restart)()
    return lambda: {(path, name) for path, *names in
                    (line.split("\t") for line in trace.read_text().splitlines()) for name in names}


def way_to_first_copy(shop, queue):
    return {(str(shop.state), "outbox"), (str(shop.state / "outbox"), queue),
            (str(shop.state / "outbox" / queue), "1")}


def test_the_name_of_a_copy_is_synced_before_status_0(net):
    shop, office = shop_and_office(net)
    office.down()
    synced = trace_syncs(shop)
    shop.post("a", b"x")
    assert way_to_first_copy(shop, "reports,office") <= synced()


def test_a_move_syncs_the_new_names_of_the_copies(net):
    shop, _ = shop_and_office(net)
    shop.post("a", b"x", to="typo")
    synced = trace_syncs(shop)
    assert shop.change("move typo/ office other/ office") == 0
    assert way_to_first_copy(shop, "other,office") <= synced()


def test_a_missing_copy_does_not_hold_up_a_move(net):
    shop, office = shop_and_office(net)
    shop.post("a", b"x", to="typo")
    os.unlink(*shop.copies())
    shop.post("b", b"y", to="typo")
    assert shop.change("move typo/ office reports/ office") == 0
    shop.wait_status(posts_waiting=0)
    assert (office.arrived(), office.losses()) == (hashes({"b": b"y"}), ["lacks shop/a"])


def test_the_name_of_a_rescued_copy_is_synced(net):
    shop, _ = shop_and_office(net)
    shop.post("a", b"x", to="typo")
    shop.down()
    queue, = shop.state.glob("posts,*queue.db")
    queue.write_bytes(b"?" * 4096)
    synced = trace_syncs(shop, shop.up)
    shop.process.wait_log("its content is in")
    assert (f"{queue}.damaged-1.outbox", "1") in synced()


def test_a_copy_that_has_lost_its_start_is_not_queued(net):
    shop, _ = shop_and_office(net, shims=True)
    with shop.fault("hold.write", OUTBOX, MB) as reached:
        poster = shop.start_post("a", os.urandom(3 * MB), expect=69)
        reached()
        os.unlink(*shop.copies())
    assert poster.wait(60) == 69 and shop.copies() == {}


def test_a_copy_that_has_lost_its_end_is_not_queued(net):
    shop, _ = shop_and_office(net, shims=True)
    with shop.fault("hold.sync", OUTBOX) as reached:
        poster = shop.start_post("a", b"xy", expect=69)
        reached()
        os.truncate(*shop.copies(), 1)
    assert poster.wait(60) == 69 and shop.status()["posts_waiting"] == 0


def test_posting_a_waiting_file_again_repairs_its_copy(net):
    shop, office = shop_and_office(net)
    office.down()
    shop.post("a", b"good")
    copy, = shop.copies()
    copy.write_bytes(b"evil")
    shop.post("a", b"good")
    office.up()
    shop.post("b", b"x", *CONFIRM)
    assert (office.arrived(), office.losses()) == (hashes({"a": b"good", "b": b"x"}), [])


def test_a_file_that_is_there_already_is_confirmed_only_after_its_sync(net):
    office, post = lone_office(net), file_post(b"a", b"x")
    (office.folder / "shop").mkdir()
    (office.folder / "shop/a").write_bytes(b"x")
    with office.fault("fail.sync", "/in/"):
        assert answer(offer(office, piece(1, post, b"x"))) != (1, 1)
    assert answer(offer(office, piece(2, post, b"x"))) == (2, 1)


def test_a_name_that_is_taken_at_the_last_moment_is_not_replaced(net):
    office, post = lone_office(net), file_post(b"a", b"xy")
    second = office.folder / f"shop/a~{sha256(b'xy')[:12]}"
    assert answer(offer(office, piece(1, post, b"x"))) == (1, 0, 1)
    (office.folder / "shop/a").write_bytes(b"ab")
    with office.fault("hold.pread", "/in/shop/a") as reached:
        conn = offer(office, piece(1, post, b"y", 1))
        reached()
        second.write_bytes(b"a rival's")
    assert answer(conn) != (1, 1) and second.read_bytes() == b"a rival's"


def test_a_file_that_has_begun_still_leaves_the_reserve(net):
    net.start_seeds(1)
    office, post = ReportHost(net, "office"), file_post(b"a", b"xy")
    office.set(**{"queries__post/reports": f"'folder:{net.directory}/small/in'"})
    disk = office.up_on_tmpfs(20)
    (disk / "in").mkdir()
    assert answer(offer(office, piece(1, post, b"x"))) == (1, 0, 1)
    (disk / "filler").write_bytes(bytes(17 * MB))
    assert "room" in answer(offer(office, piece(1, post, b"y", 1)))
    assert contents(disk / "in") == {}
    assert answer(offer(office, piece(1, post, b"", flags=LOST))) == (1, 1)  # this frees room
    assert sorted(os.listdir(disk / "in")) == [".lost", "shop"]
