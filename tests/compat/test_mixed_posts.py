"""Posts between the latest release and this version."""

import errno
import os
import time

import procfs
import pytest
from compression_helpers import keyed_machine
from file_posts import CONFIRM, ReportHost, hashes
from journal_host import bulk
from machine_helpers import as_input, gather, machine
from net import PEER, wait_until
from post_batches import collected
from relayed import start_seeds
from releases import only, peer_of
from reserved import line_of, new_office, post, reserve, start_keyed_seed

FAILS_ONCE = "echo >>calls; [ $(wc -l <calls) != 7 ] && cat >>readings"
HANDLER = {"queries__post/readings": "tee -a readings"}
WITH_LARGE = ["a", "x" * 100_000, "b"]


@pytest.mark.parametrize("older", ["shop", "office"])
def test_posts_arrive_once_and_in_order_across_an_upgrade(net, released, older):
    def post_all(part):
        done = shop.run("post", "readings", "--machine=office", "--confirm", "--wait=60",
                        input=as_input(part))
        assert done.returncode == 0, done.stderr

    start_seeds(net)
    shop = machine(net, "shop")
    office = machine(net, "office", **{"queries__post/readings": "sh handler"})
    (office.directory / "handler").write_text(FAILS_ONCE)
    old, new = (shop, office) if older == "shop" else (office, shop)
    old.up(program=peer_of(released))
    new.up()
    shop.wait_status(machines=2)
    lines = bulk(400, 3000)
    post_all(lines[:300])
    post_all(lines[300:301])
    old.restart()
    post_all(lines[301:])
    assert collected(office) == lines


@pytest.mark.parametrize("old", ["office", "shop"])
def test_compressed_posts_travel_to_and_from_an_old_daemon(net, released, old):
    office, shop = (
        keyed_machine(net, name, True, **{"queries__post/readings": "tee -a readings"}).up(
            program=peer_of(released) if name == old else PEER)
        for name in ("office", "shop"))
    shop.wait_status(machines=2)
    lines = bulk(200, 1000)
    done = shop.run("post", "readings", "--machine=office", "--confirm", "--wait=60",
                    input=as_input(lines))
    assert done.returncode == 0 and collected(office) == lines


def test_a_pipe_outlasts_the_upgrade_of_its_daemon(net, released):
    start_seeds(net)
    office = machine(net, "office", **{"queries__post/readings": "tee -a readings"}).up()
    shop = machine(net, "shop").up(program=peer_of(released))
    shop.wait_status(machines=2, values_complete=1)
    mistaken = shop.run("post", "readings", "--machine=ofice", input=b"x\n")
    assert mistaken.returncode == 1 and b"no machine is named ofice" in mistaken.stderr
    pipe = shop.pipeline("post", "readings", "--machine=office", "--confirm", "--wait=60")
    pipe.say("a\nb\n")
    wait_until(lambda: collected(office) == ["a", "b"])
    wait_until(lambda: "arrivals" not in procfs.thread_names(pipe.pid), what="the call has ended")
    shop.down()
    pipe.say("c\n")
    wait_until(lambda: "arrivals" in procfs.thread_names(pipe.pid), what="it waits for a daemon")
    upgraded_ms = time.time() * 1000
    shop.up()
    pipe.popen.stdin.close()
    assert (pipe.wait(), pipe.err()) == (0, "")
    assert collected(office) == ["a", "b", "c"]
    first, second, third = collected(office, "time_ms")
    assert first == second < third < upgraded_ms + 2


@pytest.mark.parametrize("old", ["shop", "office"])
def test_a_posted_file_arrives(net, released, old):
    start_seeds(net)
    shop, office = gather(net, *(ReportHost(net, name).install(name == old and released)
                                 for name in ("shop", "office")))
    data = os.urandom(200_000)
    shop.post("a", data, *CONFIRM)
    assert (office.arrived(), office.losses()) == (hashes({"a": data}), [])


@only("0.16.0")
def test_a_program_posts_what_an_old_daemon_can_take(net, released, seedpeer, monkeypatch):
    start_seeds(net)
    shop, office = gather(net, ReportHost(net, "shop").install(released),
                          ReportHost(net, "office", **{"queries__post/readings": "tee readings"}))
    data = os.urandom(200_000)
    monkeypatch.chdir(shop.directory)
    (shop.directory / "a").write_bytes(data)
    with seedpeer.Peer({"receive": False, "wait": 60}) as peer:
        peer.post_file("reports", "a", machine="office", confirm=True)
        for size in 32769, 16 << 20:
            with pytest.raises(OSError, match="daemon is older than this program") as refusal:
                peer.post("readings", bytes(size), machine="office")
            assert refusal.value.errno == errno.ENOTSUP
        peer.post("readings", "21.5", machine="office", confirm=True)
    assert (office.arrived(), collected(office)) == (hashes({"a": data}), ["21.5"])


@only("0.16.0")
def test_a_large_post_waits_for_the_upgrade_of_its_collector(net, released):
    start_seeds(net)
    shop, office = gather(net, machine(net, "shop"),
                          machine(net, "office", **HANDLER).install(released))
    assert shop.run("post", "readings", "--machine=office", *WITH_LARGE).returncode == 0
    wait_until(lambda: shop.ask("to", "posts")[0]["trouble"] ==
               "its release is too old to collect a post over 32 KiB", 60)
    assert collected(office) == ["a"]
    office.install().restart()
    assert shop.run("post", "readings", "--machine=office", *CONFIRM, input=b"").returncode == 0
    assert collected(office) == WITH_LARGE


@only("0.16.0")
@pytest.mark.parametrize("size", [40_000, 7 << 20, 17 << 20], ids=["post", "call", "gap"])
def test_a_long_line_waits_for_the_upgrade_of_its_daemon(net, released, size):
    start_seeds(net)
    shop, office = gather(net, machine(net, "shop").install(released),
                          machine(net, "office", **HANDLER))
    line, fits = "x" * size, size <= 16 << 20
    pipe = shop.install().pipeline("post", "readings", "--machine=office", expect=int(not fits))
    done = shop.run("post", "readings", "--machine=office", "--wait=1", input=as_input([line]))
    assert done.returncode == 69 and b"daemon is older" in done.stderr
    pipe.say(f"{line}\n")
    shop.restart()
    pipe.say("next\n")
    pipe.popen.stdin.close()
    assert pipe.wait(60) == int(not fits)
    assert shop.run("post", "readings", "--machine=office", *CONFIRM, input=b"").returncode == 0
    assert collected(office) == [line] * fits + ["next"]


@only("0.16.0")
@pytest.mark.parametrize("damaged", [False, True])
def test_a_rolled_back_sender_takes_no_label_or_part_for_a_post(net, released, damaged):
    start_seeds(net)
    shop, office = gather(net, machine(net, "shop"), machine(net, "office", **HANDLER))
    office.down()
    assert shop.run("post", "readings", "--machine=office", *WITH_LARGE).returncode == 0
    shop.down()
    office.up()
    if damaged:
        with shop.journal.with_name("posts,readings,office,queue.db").open("r+b") as file:
            file.write(b"no database")
    shop.install(released).up()
    if not damaged:
        wait_until(lambda: "newer release" in shop.ask("to", "posts")[0]["trouble"])
        shop.install().restart()
    assert shop.run("post", "readings", "--machine=office", *CONFIRM, input=b"").returncode == 0
    assert collected(office) == (["a", "b"] if damaged else WITH_LARGE)


def test_machines_with_reserved_names_prove_them_to_each_other(net, released):
    start_keyed_seed(net)
    shop, office = gather(net, machine(net, "shop"), new_office(net))
    for host in shop, office:
        reserve(host, line_of(shop) + line_of(office))
    for host, data in (shop, "a"), (office, "b"):
        host.install(released).restart()
        post(shop, data, *CONFIRM)
        host.install().restart()
    assert collected(office) == ["a", "b"]
