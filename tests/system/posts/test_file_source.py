"""`post --file` queues a whole, finished and synced file, or nothing."""

import os
import pty
import re
import select
import subprocess

import pytest
from deadlines import run_briefly
from file_posts import CONFIRM, MB, WAIT, hashes, shop_and_office
from net import PEER, wait_until

BAD_NAMES = ["a\nb", "\x1b[2J", "a\x7f", "a\x9b", "\udcff", ".profile", "-rf", "n" * 201]
OUTBOX = "/state/outbox/"


@pytest.mark.sanitize
def test_files_arrive_whole_and_their_sources_may_go(net):
    shop, office = shop_and_office(net)
    files = {f"{size}.pdf": os.urandom(size) for size in (0, 1, 61440, 61441, 131072, MB)}
    files.update({"März 4 ~%s.txt": b"a", "n" * 200: b"b"})
    office.down()
    for name, data in files.items():
        shop.post(f"./{name}", data)
        (shop.directory / name).unlink()
    shop.process.kill()
    assert shop.up().queues() == {"reports/": len(files)}
    office.up()
    shop.post("last", b"c", *CONFIRM)
    assert office.arrived() == hashes({**files, "last": b"c"})
    assert os.listdir(office.folder) == ["shop"]


@pytest.mark.sanitize
def test_what_is_not_one_regular_file_with_a_good_name_is_refused(net):
    shop, _ = shop_and_office(net)
    os.mkfifo(shop.directory / "fifo")
    for name in "-", "fifo", "in", "/dev/null":
        assert "regular file" in shop.post(name, None, status=1)
    assert "No such file" in shop.post("missing", None, status=1)
    for name in BAD_NAMES:
        said = shop.post(f"./{name}", b"x", status=1)
        assert "200 bytes" in said and said[:-1].isprintable()
    shop.post("a.pdf", b"x", "b.pdf", status=2)
    shop.post("a.pdf", b"x", "--file=a.pdf", status=2)
    assert (shop.queues(), shop.copies()) == ({}, {})


@pytest.mark.parametrize("size, later_ns", [(3, 10**9), (3, 1000), (4, 0), (2, 0)],
                         ids=["mtime", "mtime within a second", "longer", "shorter"])
def test_a_source_that_changes_during_the_copy_is_not_queued(net, size, later_ns):
    shop, office = shop_and_office(net, shims=True)
    source = shop.directory / "busy.db"
    with shop.fault("hold.write", OUTBOX, MB) as reached:
        poster = shop.start_post(source.name, bytes(3 * MB), expect=1)
        reached()
        before = source.stat().st_mtime_ns
        os.truncate(source, size * MB)
        os.utime(source, ns=(before, before + later_ns))
    assert poster.wait() == 1 and "changed" in poster.err()
    shop.post("next", b"x", *CONFIRM)
    assert office.arrived() == hashes({"next": b"x"})


@pytest.mark.slow
def test_a_killed_poster_holds_up_nobody_and_leaves_nothing(net):
    shop, office = shop_and_office(net, shims=True)
    with shop.fault("hold.write", OUTBOX, MB) as reached:
        poster = shop.start_post("half.db", bytes(3 * MB))
        reached()
        shop.post("small", b"x", *CONFIRM)
        poster.kill()
    wait_until(lambda: max(shop.copies().values()) >= MB)
    shop.clock.set(date=75, uptime=75)
    wait_until(lambda: max(shop.copies().values()) < MB, 40)
    assert office.arrived() == hashes({"small": b"x"})


def test_a_copy_that_cannot_be_synced_is_not_queued(net):
    shop, office = shop_and_office(net, shims=True)
    with shop.fault("fail.sync", OUTBOX):
        done = run_briefly(lambda *wait: shop.run(*shop.command("a", b"x"), *wait),
                           lambda _: shop.hits() > 0)
    assert done.returncode == 69
    shop.post("b", b"y", *CONFIRM)
    assert office.arrived() == hashes({"b": b"y"})


def test_a_poster_outlasts_a_kill_of_its_daemon(net):
    (shop, office), data = shop_and_office(net, shims=True), os.urandom(3 * MB)
    with shop.fault("hold.write", OUTBOX, MB) as reached:
        poster = shop.start_post("a", data, *CONFIRM)
        reached()
        shop.process.kill()
    shop.up()
    assert poster.wait(60) == 0
    assert office.arrived() == hashes({"a": data})


def test_a_file_that_still_waits_is_not_queued_again(net):
    shop, office = shop_and_office(net)
    office.down()
    for name, data in ("a", b"1"), ("a", b"1"), ("b", b"1"), ("b", b"2"):
        shop.post(name, data)
    assert "not confirmed" in run_briefly(
        lambda *wait: shop.run(*shop.command("a", b"1"), "--confirm", *wait),
        lambda done: done.returncode == 3).stderr.decode()
    assert shop.queues() == {"reports/": 3}
    shop.post("b", b"1")  # only the newest post with that name counts
    assert shop.queues() == {"reports/": 4}
    office.up()
    shop.post("a", b"1", *CONFIRM)
    assert "shop/a" in office.arrived()


def test_waiting_files_leave_a_fifth_of_the_disk_free(net):
    shop, office = shop_and_office(net)
    office.down()
    shop.down()
    shop.state = shop.up_on_tmpfs(20)
    shop.post("fits", bytes(12 * MB))
    run_briefly(lambda *wait: shop.run(*shop.command("more", bytes(5 * MB)), *wait),
                lambda done: done.returncode == 69 and b"room" in done.stderr)
    assert "even the empty disk" in shop.post("never", bytes(17 * MB), "--wait=1h", status=69)
    assert shop.queues() == {"reports/": 1} and sum(shop.copies().values()) == 12 * MB
    office.up()
    shop.post("next", b"x", *CONFIRM)
    wait_until(lambda: shop.copies() == {}, 40)  # on a larger disk, it would keep both


def test_only_a_terminal_gets_the_hint_and_the_progress_line(net):
    def post_stdin(data, stderr):
        (shop.directory / "input").write_bytes(data)
        with open(shop.directory / "input", "rb") as stdin:
            return subprocess.run([*shop.prefix, PEER, "post", "log", "--machine=office", WAIT],
                                  stdin=stdin, stderr=stderr, cwd=net.directory, check=True).stderr

    def shown():
        os.write(terminal, b"<end>")
        text = b""
        while not text.endswith(b"<end>"):
            assert select.select([screen], [], [], 60)[0]
            text += os.read(screen, 4096)
        return text

    shop, office = shop_and_office(net, shims=True)
    screen, terminal = pty.openpty()
    with open(screen), open(terminal):
        assert b"--file" not in post_stdin(b"a\0b\n", subprocess.PIPE)
        post_stdin(b"text\n", terminal)
        assert b"--file" not in shown()
        post_stdin(b"a\0b\n", terminal)
        assert shown().count(b"--file") == 1
        assert shop.queues() == {"log": 3}
        with office.fault("slow.write", ".partial-"):
            poster = shop.start(["sh", "-c", f'exec "$@" 2>{os.ttyname(terminal)}', "-", PEER,
                                 *shop.command("a", bytes(3 * MB)), *CONFIRM], "poster",
                                env={"TERM": "xterm"})
            wait_until(lambda: re.search(rb"transferring .* of 2\.9 MiB", shown()))
        assert poster.wait(60) == 0
