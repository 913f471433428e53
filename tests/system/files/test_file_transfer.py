"""How daemons fetch, serve, repair and remove the content of files (R29)."""

import contextlib
import os
import shutil
import signal
import time

import client
import pytest
from file_fleet import PIECE
from file_source import File, FileSource, ask, half_fetched, send, stored
from journal_host import overwrite
from net import PEER, holds, wait_until, within
from value_host import ValueHost, pair, single


@pytest.mark.sanitize
def test_a_reset_repeats_nothing(net):
    host, file, source = half_fetched(net, PIECE // 2)
    source.limit = float("inf")
    source.silent.reset()
    file.arrives(host)
    assert source.sent == file.size


@pytest.mark.sanitize
@pytest.mark.parametrize("damaged", [None, ".part", ".list"])
def test_a_kill_keeps_the_correct_pieces(net, damaged):
    host, file, _ = half_fetched(net)
    host.process.kill()
    part = file.path(host, ".part").read_bytes()
    good = [at for at in range(0, file.size, PIECE) if part[at:][:PIECE] == file.data[at:][:PIECE]]
    if damaged:
        overwrite(file.path(host, damaged), good.pop() if damaged == ".part" else 0, bytes(16))
    file.path(host).with_name("tmp-left").touch()
    source = FileSource(net, host.up(), file).announce(file)
    file.arrives(host)
    assert source.sent == file.size - len(good) * PIECE < file.size
    assert stored(host) == {file.id, file.id + ".list", file.id + ".key"}


@pytest.mark.slow
def test_a_frozen_source_gives_way(net):
    host, file, _ = half_fetched(net)
    FileSource(net, host, file)
    file.arrives(host, 40)


class StalledSource(FileSource):
    """It answers the dial, but holds Get File until `mend`, as a daemon with a stalled disk."""
    held = None

    def answer(self, link, got):
        if got.type == "Get File":
            self.held = link, got
        else:
            super().answer(link, got)

    def mend(self):
        super().answer(*self.held)


def test_a_stalled_source_holds_up_no_other_and_may_answer_late(net):
    host, common, rare = single(net, liveness__timeout="1h"), File(), File()
    stalled = StalledSource(net, host, common, rare).announce(common)
    wait_until(lambda: stalled.held)
    healthy = FileSource(net, host, common)
    common.arrives(host)
    stalled.announce(rare)
    wait_until(lambda: stalled.held[1]["file"] == rare.ref)
    first, healthy.asked = stalled.held, []
    wait_until(lambda: rare.ref in healthy.asked, what="the search goes on")
    assert stalled.held is first
    stalled.mend()
    rare.arrives(host)


@pytest.mark.sanitize
def test_a_stop_does_not_wait_for_a_transfer(net):
    host, file, _ = half_fetched(net, liveness__timeout="1h")
    with client.Conn(host.listen) as conn:
        assert ask(conn, "Get File", file=file.ref)["state"] == "fetching"
        send(conn, "Get File", file=file.ref, wait=True)
        with within(4):  # the daemon would answer after 5 s
            host.down()


@pytest.mark.sanitize
@pytest.mark.parametrize("wrong", ["data", "list"])
def test_wrong_bytes_from_a_neighbor_lead_to_the_writer(net, wrong):
    host, file, other = single(net), File(), File()
    other.ref = file.ref
    if wrong == "data":
        other.list = file.list
    FileSource(net, host, other).announce(file, writer=FileSource(net, None, file).fake.address)
    file.arrives(host)
    host.process.wait_log("wrong data for " + file.ref)


class DistantSource(FileSource):
    def answer(self, link, got):
        time.sleep(0.01)
        super().answer(link, got)


def test_a_faulty_neighbor_does_not_spoil_the_piece_of_the_writer(net):
    """Both are slow enough to be connected at the same time."""
    host, file, other = single(net), File(PIECE), File(PIECE)
    other.ref, other.list = file.ref, file.list
    neighbor, writer = DistantSource(net, host, other), DistantSource(net, None, file)
    neighbor.announce(file, writer=writer.fake.address)
    file.arrives(host)
    assert neighbor.sent >= PIECE and writer.sent == PIECE


@pytest.mark.sanitize
@pytest.mark.parametrize("suffix", ["", ".list"])
def test_a_holder_serves_no_damage_and_repairs_it(net, suffix):
    host, file = single(net), File()
    source = FileSource(net, host, file).announce(file)
    file.arrives(host)
    overwrite(file.path(host, suffix), 0, bytes(16))
    with client.Conn(host.listen) as conn:
        assert ask(conn, "Get File", file=file.ref)["state"] == "whole"
        with pytest.raises(client.Ended):
            ask(conn, "Get Part", offset=0, length=16, list=bool(suffix))
    file.arrives(host)
    assert file.path(host, ".list").read_bytes() == file.list
    assert source.sent == file.size + (0 if suffix else PIECE)


def test_a_start_notices_a_truncated_file(net):
    host, file = single(net), File()
    FileSource(net, host, file).announce(file)
    file.arrives(host)
    host.down()
    os.truncate(file.path(host), PIECE)
    host.up().wait_status(files_missing=1, files_bytes=file.size)


def test_the_repair_of_an_oversized_file_frees_its_excess_quota(net):
    host, file = single(net), File()
    FileSource(net, host, file).announce(file)
    file.arrives(host)
    host.down()
    os.truncate(file.path(host), 2 * file.size)
    host.up().wait_status(files_missing=0, files_bytes=file.size)
    file.arrives(host)


@pytest.mark.sanitize
def test_limits_of_a_source(net):
    host, file = single(net), File()
    FileSource(net, host, file).announce(file)
    file.arrives(host)
    with contextlib.ExitStack() as stack:
        conns = [stack.enter_context(client.Conn(host.listen)) for _ in range(17)]
        states = [ask(conn, "Get File", file=file.ref)["state"] for conn in conns]
        assert states == 16 * ["whole"] + ["busy"] and file.state(host) == "whole"
        other = File(5).put(host)
        with client.Conn(host.listen) as conn:
            assert ask(conn, "Get File", file=other.ref)["state"] == "whole"
        for offset, of_list in [(0, False), (file.size - 1, False), (PIECE - 1, False),
                                (2**33, False), (len(file.list) - 1, True)]:
            with pytest.raises(client.Ended):
                ask(conns.pop(), "Get Part", offset=offset, length=2, list=of_list)
        assert ask(conns[0], "Get Part", offset=file.size - 2, length=2)["length"] == 2
        with client.Conn(host.listen) as conn:
            assert ask(conn, "Get File", file=file.ref)["state"] == "whole"


def test_require_signed(net):
    net.set_key("A" * 43 + "=")
    net.start_seeds(1)
    a, b = (ValueHost(net, name=name, security__sign="yes", security__require_signed="yes").up()
            for name in "ab")
    file = File().put(a)
    file.arrives(b)
    with client.Conn(a.listen) as conn:
        assert "files" not in ask(conn, "Liveliness", nonce=1, files=True).fields
        with pytest.raises(client.Ended):
            ask(conn, "Get File", file=file.ref)


@pytest.mark.slow
def test_a_failed_sync_discards_the_part(net):
    net.start_seeds(1)
    host, file = ValueHost(net, faulty_disk=True), File()
    host.env["DISK_SHIM_FILE"] = file.id
    with host.up().disk("sync"):
        source = FileSource(net, host, file).announce(file)
        host.process.wait_log("cannot store")
    host.reload(store__files_quota="1G")  # that ends the pause
    file.arrives(host)
    assert source.sent == 2 * file.size


@pytest.mark.sanitize
def test_a_removal_makes_room_within_the_quota(net):
    host, first, second = single(net, store__files_quota="2M"), File(), File()
    source = FileSource(net, host, first, second).announce(first)
    first.arrives(host)
    source.announce(second)
    wait_until(lambda: second.state(host) == "no-room")
    assert second.ref not in source.asked
    source.announce(first, deleted=True)
    second.arrives(host)
    assert stored(host) == {second.id, second.id + ".list", second.id + ".key"}
    host.wait_status(files_bytes=second.size, files_missing=0)


@pytest.mark.slow
def test_a_tenth_of_the_disk_stays_free(net):
    net.start_seeds(1)
    host = ValueHost(net)
    disk = os.statvfs(host.up_on_tmpfs(20))
    large, small = (File(disk.f_bavail * disk.f_frsize - (mib << 20)) for mib in (1, 4))
    source = FileSource(net, host, large, small).announce(large)
    wait_until(lambda: large.state(host) == "no-room")
    source.announce(small)
    wait_until(lambda: small.state(host) == "whole")


@pytest.mark.slow
def test_unreferenced_content_is_evicted_only_if_that_helps(net):
    host, _ = pair(net, store__files_quota="2M")
    old, large, new = File(), File(3 << 20), File()
    host.down()
    old.plant(host)
    host.up().wait_status(values_complete=1)
    source = FileSource(net, host, new).announce(large)
    wait_until(lambda: large.state(host) == "no-room")
    assert stored(host) == {old.id}
    source.announce(new)
    new.arrives(host)
    assert old.id not in stored(host)


@pytest.mark.sanitize
def test_a_deletion_cancels_the_fetch(net):
    host, file, source = half_fetched(net, liveness__timeout="1h")
    source.announce(file, deleted=True)
    assert source.silent.wait_end()
    host.wait_status(files_bytes=0, files_missing=0)
    assert not stored(host)


def test_removal_awaits_the_sync_even_during_a_stop(net):
    host, file = single(net, faulty_disk=True), File()
    source = FileSource(net, host, file).announce(file)
    file.arrives(host)
    with host.disk("stall"):
        source.announce(file, deleted=True)
        host.process.send_signal(signal.SIGTERM)
        holds(file.path(host).exists, 0.3)
    assert host.process.wait() == 0 and not stored(host)


@contextlib.contextmanager
def rolled_back(host, pattern):
    """Restarts the daemon after the block, with these files as they were before it."""
    state, backup = host.journal.parent, host.directory / "backup"
    host.down()
    shutil.copytree(state, backup)
    host.up()
    yield
    host.down()
    for path in backup.glob(pattern):
        shutil.copy(path, state / path.relative_to(backup))
    host.up()


@pytest.mark.slow
@pytest.mark.sanitize
def test_a_start_completes_an_interrupted_removal(net):
    host, other = pair(net)
    file = File().put(other)
    with rolled_back(host, "files/*"):
        host.succeeds("delete", file.key, "--confirm")
        File().path(host, ".key").touch()
    wait_until(lambda: not stored(host))


@pytest.mark.slow
@pytest.mark.sanitize
def test_content_outlasts_its_lost_record_until_a_later_one(net):
    """Neither an older record of its key counts, nor a later one of a key that has shared it."""
    host, file = single(net), File()
    host.succeeds("upload", "-", file.key, input=b"older")
    with rolled_back(host, "values.db"):
        file.put(host)
        host.put({"file~twin": file.ref})
        host.succeeds("delete", "file~twin")
    host.succeeds("delete", "file~twin")
    holds(file.path(host).exists, 1)
    host.succeeds("delete", file.key)
    wait_until(lambda: not stored(host))


@pytest.mark.slow
def test_files_without_a_holder_delay_no_other(net):
    host, file, lost = single(net), File(), [File(16) for _ in range(50)]
    writer = FileSource(net, None, delay=2)
    source = FileSource(net, host, file).announce(*lost, writer=writer.fake.address)
    wait_until(lambda: writer.asked)
    source.announce(file)
    file.arrives(host)
    assert len(writer.asked) < len(lost) / 2


@pytest.mark.slow
def test_files_without_a_holder_cost_little_and_arrive_with_it(net):
    host, files = single(net), [File(16) for _ in range(100)]
    source = FileSource(net, host).announce(*files)
    wait_until(lambda: len(source.asked) >= 600, 60)
    holds(lambda: len(source.asked) < 660, 5)
    FileSource(net, host, *files)
    host.wait_status(files_missing=0)


@pytest.mark.slow
@pytest.mark.parametrize("limited", [0, 1], ids=["serving", "fetching"])
def test_files_rate_limits_all_transfers_together(net, limited):
    hosts = pair(net)
    hosts[limited].reload(store__files_rate="256K")
    began = time.monotonic()
    for file in [File(2 * PIECE).put(hosts[0]) for _ in range(2)]:
        file.arrives(hosts[1])
    assert time.monotonic() - began > 3


@pytest.mark.slow
@pytest.mark.parametrize("limited", [0, 1], ids=["serving", "fetching"])
def test_a_lowered_files_rate_does_not_stop_a_transfer(net, limited):
    writer, host = hosts = pair(net)
    host.reload(liveness__timeout="1h")
    hosts[limited].reload(store__files_rate="2M")

    def received():
        return host.status()["files_received_bytes"]

    (writer.directory / "large").write_bytes(os.urandom(64 * PIECE))
    upload = writer.start([PEER, "upload", "large"], "upload", expect=None)
    wait_until(lambda: received() > 8 * PIECE)
    hosts[limited].reload(store__files_rate="4K")
    for _ in range(8):
        before = received()
        wait_until(lambda: received() > before, 15)  # the source drops it after 30 s
    assert received() - before < PIECE
    hosts[limited].reload(store__files_rate="0")
    assert upload.wait() == 0


@pytest.mark.slow
def test_a_large_file_gets_a_turn_and_a_lost_one_times_out(net):
    host = single(net, store__files_rate="200K")
    small, large, lost = [File(40 * PIECE), File(40 * PIECE)], File(41 * PIECE), File(16)
    source = FileSource(net, host, *small, large).announce(*small)
    wait_until(lambda: source.sent > 3 * PIECE, 30)
    source.announce(large, lost)
    host.fails(69, "no machine is sending", "get", lost.key, "--wait=5")
    assert not large.path(host).exists()
    wait_until(lambda: large.path(host, ".list").exists())
    host.reload(store__files_rate="0")
    large.arrives(host)


def test_many_small_files(net, full):
    host, other = pair(net)
    files = [File(0)] + [File(100 + i) for i in range(1000 if full else 20)]
    host.down()
    for file in files:
        file.plant(host)
    host.up().put({file.key: file.ref for file in files})
    for file in files:
        file.arrives(other, 60)


@pytest.mark.slow
def test_a_relayed_writer(net):
    net.set_key("A" * 43 + "=")
    other = single(net)
    writer = ValueHost(net, name="writer", store__use_relay="yes").up()
    File().put(writer).arrives(other)
    file = File().put(writer)
    other.down()
    writer.down()
    writer.up()
    with contextlib.ExitStack() as stack:
        def state(**flags):
            conn = stack.enter_context(client.Conn(writer.listen))
            return ask(conn, "Get File", file=file.ref, **flags)["state"]

        assert state(wait=True) == "busy"
        assert [state(throttled=True), state(throttled=True)] == ["whole", "busy"]
        assert [state(), state(), state(lan=True)] == ["whole", "busy", "whole"]


@pytest.mark.slow
def test_a_relayed_writer_tries_a_second_taker_and_drops_it_if_it_is_no_faster(net):
    net.set_key("A" * 43 + "=")
    single(net, store__keep_files="none")
    writer = ValueHost(net, name="writer", store__use_relay="yes").up()
    file = File(64 * PIECE).put(writer)

    def take(conn, length):
        send(conn, "Get Part", offset=0, length=length)

    with contextlib.ExitStack() as stack:
        def admitted():
            conn = stack.enter_context(client.Conn(writer.listen))
            if ask(conn, "Get File", file=file.ref)["state"] == "whole":
                return conn
            conn.close()
            time.sleep(0.2)

        take(admitted(), PIECE)
        second = wait_until(admitted)
        assert not admitted()
        time.sleep(4)  # the trial
        take(second, 2048)
        with pytest.raises(client.Ended):
            second.recv()
        assert not any(admitted() for _ in range(3)), "the next trial has to wait"


@pytest.mark.parametrize("failing", ["tmp-", "files"], ids=["content", "folder"])
def test_an_upload_fails_unless_it_is_synced(net, failing):
    net.start_seeds(1)
    host, file = ValueHost(net, faulty_disk=True), File()
    host.env["DISK_SHIM_FILE"] = failing
    host.up()
    with host.disk("sync", 1):
        done = host.run("put", file.key, "--file", "/dev/stdin", input=file.data)
    assert done.returncode != 0 and b"Input/output error" in done.stderr, done.stderr
    assert host.rows("file~>") == []
    file.put(host).arrives(host)
