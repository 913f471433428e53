"""A queue of files: its commands, its copies, and transfers that are interrupted."""

import os
import re
import shutil
import time

import procfs
import pytest
from file_posts import CONFIRM, MB, WAIT, hashes, sha256, shop_and_office
from net import SLOW, holds, wait_until

PARTIAL = ".partial-"


def bytes_written(host):
    return int(re.search(r"wchar: (\d+)", procfs.read(host.process.pid, "io"))[1])


@pytest.mark.sanitize
def test_files_are_shown_and_moved_whole_but_never_among_lines(net):
    shop, office = shop_and_office(net)
    files = {"a.pdf": os.urandom(200_000), "b.pdf": b"b"}
    for name, data in files.items():
        shop.post(name, data, to="typo")
    assert shop.run("post", "lines", "x", "--machine=office", WAIT).returncode == 0
    assert shop.queues() == {"typo/": 2, "lines": 1}
    assert [post["data"] for post in shop.ask("to", "posts", "show", "typo/", "office")] == [
        f"{len(data)} {sha256(data)} {name}" for name, data in files.items()]
    for words in "show typo office", "drop typo office", "move typo office other office":
        done = shop.run("to", "posts", *words.split())
        assert done.returncode != 0 and b"add a /" in done.stdout + done.stderr, words
    for words in "move typo/ office reports office", "move lines office reports/ office":
        assert shop.change(words) != 0, words
    done = shop.run("to", "posts", "skip", "lines", "office")
    assert done.returncode != 0 and b"only a queue of files" in done.stdout + done.stderr
    assert shop.queues() == {"typo/": 2, "lines": 1}
    assert shop.change("move typo/ office reports/ office") == 0
    shop.post("c.pdf", b"c", *CONFIRM)
    assert (office.arrived(), office.losses()) == (hashes({**files, "c.pdf": b"c"}), [])


def test_queues_of_files_count_among_the_sixteen(net):
    shop, _ = shop_and_office(net)
    for n in range(15):
        assert shop.run("post", f"n{n}", "x", "--machine=office", WAIT).returncode == 0
    shop.post("a", b"x", to="n0")
    assert "at most 16" in shop.post("a", b"x", status=1)
    assert b"at most 16" in shop.run("post", "n15", "x", "--machine=office").stderr


@pytest.mark.sanitize
def test_a_drop_frees_the_disk_fails_the_confirmation_and_leaves_a_gap(net):
    shop, office = shop_and_office(net)
    office.down()
    poster = shop.start_post("a", bytes(MB), *CONFIRM, expect=3)
    shop.wait_status(posts_waiting=1)
    assert shop.change("drop reports/ office") == 0
    assert poster.wait() == 3 and shop.copies() == {}
    office.up()
    shop.post("b", b"x", *CONFIRM)
    assert (office.arrived(), office.losses()) == (hashes({"b": b"x"}), ["gap before shop/b"])
    office.process.wait_log("gap.* (shop/)?b")


def test_a_skip_gives_up_only_the_first_file(net):
    shop, office = shop_and_office(net, shims=True)
    with shop.fault("fail.pread", "/state/outbox/", MB) as reached:
        poster = shop.start_post("bad", bytes(MB), *CONFIRM, expect=3)
        reached()
        shop.post("good", b"x")
        shop.wait_status(post_queues_failing=1)
        assert shop.change("skip reports/ office") == 0
        assert poster.wait(60) == 3
        shop.wait_status(posts_waiting=0)
    assert (office.arrived(), office.losses()) == (hashes({"good": b"x"}), ["lacks shop/bad"])
    assert shop.change("skip reports/ office") == 1


@pytest.mark.root  # only root may read the counters of a daemon
@pytest.mark.parametrize("killed", ["shop", "office"])
def test_a_transfer_resumes_after_a_kill(net, killed):
    (shop, office), data = shop_and_office(net, shims=True), os.urandom(6 * MB)
    victim = shop if killed == "shop" else office
    with office.fault("hold.write", PARTIAL, 5 * MB) as reached:
        poster = shop.start_post("a", data, *CONFIRM)
        reached()
        assert office.arrived() == {} and poster.running()
        victim.process.kill()
        before = bytes_written(office) if victim is shop else 0
    victim.up()
    assert poster.wait(90) == 0
    assert office.arrived() == hashes({"a": data})
    assert bytes_written(office) - before < 3 * MB


@pytest.mark.root  # only root may read the counters of a daemon
def test_a_damaged_copy_is_not_sent_again_if_its_loss_cannot_be_recorded(net):
    shop, office = shop_and_office(net)
    office.down()
    shop.post("a", bytes(2 * MB))
    copy, = shop.copies()
    copy.write_bytes(b"?" * 2 * MB)
    obstacle = copy.with_suffix(".lost")
    obstacle.mkdir()
    office.up()
    shop.process.wait_log("Is a directory", 40)
    obstacle.rmdir()
    wait_until(lambda: office.losses() == ["lacks shop/a"], 40)
    assert bytes_written(office) < 3 * MB


@pytest.mark.slow
def test_the_wait_counts_only_time_without_progress(net):
    shop, office = shop_and_office(net, shims=True)
    with office.fault("slow.write", PARTIAL):
        began = time.monotonic()
        shop.post("a", bytes(int(7 * SLOW * MB)), "--confirm", f"--wait={8 * SLOW:.0f}")
    assert time.monotonic() - began > 8 * SLOW


def test_a_line_passes_a_file_that_is_stuck(net):
    shop, office = shop_and_office(net, shims=True)
    office.reload(**{"queries__post/log": "tee -a readings"})
    with office.fault("hold.write", PARTIAL, MB) as reached:
        shop.post("a", bytes(2 * MB))
        reached()
        assert shop.run("post", "log", "x", "--machine=office", *CONFIRM).returncode == 0
        assert shop.queues() == {"reports/": 1, "log": 0}


@pytest.mark.slow
def test_a_whole_file_is_sent_again_only_after_growing_pauses(net):
    def let_pass(seconds):
        shop.clock.skip(seconds)
        shop.post("later", b"%d" % seconds)  # wakes the queue's thread

    shop, office = shop_and_office(net, shims=True)
    with office.fault("fail.sync", PARTIAL):
        shop.post("a", bytes(MB))
        wait_until(lambda: office.hits() == 2, 60)
        shop.wait_status(post_queues_failing=1)
        holds(lambda: office.hits() == 2, 3)
        let_pass(12)
        wait_until(lambda: office.hits() == 3, 60)
        let_pass(30)
        holds(lambda: office.hits() == 3, 3)
        assert office.arrived() == {} and shop.status()["post_queues_failing"] == 1
    let_pass(45)
    wait_until(lambda: "shop/a" in office.arrived(), 60)


def test_another_network_sets_the_copies_aside_with_their_queue(net):
    shop, office = shop_and_office(net, peer__network="first")
    office.down()
    shop.post("a", b"private" * 1000)
    shop.restart(peer__network="another")
    assert shop.queues() == {}
    shop.post("b", b"x")
    assert shop.change("drop reports/ office") == 0
    kept = [str(path.relative_to(shop.state)) for path in shop.state.rglob("*")
            if path.is_file() and path.read_bytes() == b"private" * 1000]
    assert len(kept) == 1 and "foreign" in kept[0]


@pytest.mark.sanitize
@pytest.mark.parametrize("repair", ["finished", "killed"])
def test_a_copy_whose_post_is_damaged_is_set_aside(net, repair):
    shop, office = shop_and_office(net)
    office.down()
    files = {f"{letter}.tar": os.urandom(1000) for letter in "abc"}
    for name, data in files.items():
        shop.post(name, data)
    shop.down()
    queue, = shop.state.glob("posts,*queue.db")
    queue.write_bytes(queue.read_bytes().replace(b" c.tar", b" x.tar"))
    # With these names taken, the repaired file is complete, but cannot be installed.
    obstacles = [queue.with_suffix(f".db.damaged-{n}") for n in (1, 2, 3) if repair == "killed"]
    for folder in obstacles:
        folder.mkdir()
    shop.up().process.wait_log(r"its content is in \S+queue.db.damaged-1.outbox/3")
    if repair == "killed":
        wait_until(queue.with_suffix(".db.ready").exists)
        shop.process.kill()
        for folder in obstacles:
            folder.rmdir()
        shop.up()
    wait_until(lambda: len(shop.copies()) == 2)
    rescued, = shop.state.glob("*.outbox/*")
    assert rescued.read_bytes() == files.pop("c.tar")
    office.up()
    shop.wait_status(posts_waiting=0)
    assert office.arrived() == hashes(files)


def test_a_restored_sender_does_not_take_a_skipped_post_for_a_new_one(net):
    shop, office = shop_and_office(net)
    office.down()
    shop.post("a", b"data")
    shop.down()
    snapshot = shutil.copytree(shop.state, shop.directory / "snapshot")
    assert shop.up().change("skip reports/ office") == 0
    office.up()
    shop.wait_status(posts_waiting=0)
    for host in office, shop:
        host.down()
    shutil.rmtree(shop.state)
    snapshot.rename(shop.state)
    post = shop.up().start_post("a", None, *CONFIRM)
    shop.wait_status(posts_waiting=2)
    office.up()
    assert post.wait(90) == 0 and office.arrived() == hashes({"a": b"data"})


def test_a_line_for_a_restored_collector_brings_its_kept_files_back_too(net):
    shop, office = shop_and_office(net)
    office.reload(**{"queries__post/log": "tee -a readings"})
    shop.post("a", b"data", *CONFIRM)
    office.down()
    for path in office.folder / "shop/a", *office.state.glob("collected.db*"):
        path.unlink()
    office.up()
    assert shop.run("post", "log", "x", "--machine=office", *CONFIRM).returncode == 0
    wait_until(lambda: office.arrived() == hashes({"a": b"data"}), 60)
