"""A fetched file is synced, and then its name. Small files do so side by side (R29)."""

import errno
import signal

import client
import pytest
from file_source import BatchSource, File, all_arrive, ask, small_files
from fixtures import preloaded
from journal_host import overwrite
from net import holds, wait_until
from value_host import single

CONTENT_SYNC = "before a fetched file's sync"
NAME_SYNC = "before the sync of a fetched file's name"
SMALL = 64 * 1024
JOBS_MAX = 16
PLACES = 4  # of the scheduler, which syncs the files that come outside a batch

pytestmark = pytest.mark.sanitize


def offer(host, *files):
    return BatchSource(host.net, host, *files).announce(*files)


def renamed(host, files):
    return [file for file in files if file.path(host).exists()]


@pytest.mark.parametrize("point", [CONTENT_SYNC, NAME_SYNC], ids=["content", "name"])
def test_a_file_is_whole_only_after_both_syncs(net, point):
    host, files = single(net), small_files(8)
    with host.held(point) as reached:
        offer(host, *files)
        reached()
        host.wait_status(files_received_bytes=sum(file.size + len(file.list) for file in files))
        expected = files if point == NAME_SYNC else []
        wait_until(lambda: renamed(host, files) == expected)
        assert {file.state(host) for file in files} == {"fetching"}
        assert "fetched" not in host.process.synced_log()
        assert renamed(host, files) == expected
    for file in files:
        file.becomes_whole(host)
    assert host.process.synced_log().count("fetched") == len(files)


def test_a_failed_sync_of_the_folder_discards_the_files(net):
    host, files = single(net), small_files(8)
    File().put(host)  # creates the folder
    host.env = {**preloaded("sync_shim", host.directory), "SYNC_ERRNO": str(errno.EIO)}
    host.restart()
    offer(host, *files)
    for file in files:
        host.process.wait_log(f"cannot store .*{file.id}")
    wait_until(lambda: not renamed(host, files))
    assert "fetched" not in host.process.synced_log()


def test_a_neighbor_gets_a_piece_between_the_rename_and_the_end(net):
    host, file = single(net), File(9000)
    with host.held(NAME_SYNC) as reached, client.Conn(host.listen) as conn:
        offer(host, file)
        reached()
        assert ask(conn, "Get File", file=file.ref)["state"] == "fetching"
        assert ask(conn, "Get Part", offset=0, length=file.size)["length"] == file.size
        while len(conn.held) < file.size:
            conn.held += conn.sock.recv(file.size) or pytest.fail("the piece is cut short")
        assert conn.held == file.data


def test_a_file_found_damaged_during_the_sync_of_its_name_loses_that_name(net):
    host, file = single(net), File(9000)
    with host.held(NAME_SYNC) as reached, client.Conn(host.listen) as conn:
        source = offer(host, file)
        reached()
        source.files = {}
        overwrite(file.path(host), 0, bytes(16))
        ask(conn, "Get File", file=file.ref)
        with pytest.raises(client.Ended):
            ask(conn, "Get Part", offset=0, length=16)
        host.process.wait_log("is damaged")
    wait_until(lambda: not file.path(host).exists())
    assert file.path(host, ".part").read_bytes()[16:] == file.data[16:]
    assert file.state(host) == "fetching" and "fetched" not in host.process.synced_log()
    BatchSource(net, host, file)
    all_arrive([file], host)


def test_a_file_uploaded_during_the_sync_of_its_name_keeps_that_name(net):
    host, file = single(net), File(9000)
    with host.held(NAME_SYNC) as reached:
        offer(host, file)
        reached()
        host.succeeds("put", "file~same", "--file=-", input=file.data)
    host.down()
    assert file.path(host).read_bytes() == file.data


@pytest.mark.slow
@pytest.mark.parametrize("size, least, most", [(SMALL, 10, JOBS_MAX + PLACES),
                                               (SMALL + 1, 1, 1 + PLACES)], ids=["small", "large"])
def test_only_a_limited_number_of_small_files_are_synced_side_by_side(net, size, least, most):
    host, files = single(net), [File(size) for _ in range(3 * JOBS_MAX)]
    with host.held(NAME_SYNC):
        offer(host, *files)
        wait_until(lambda: len(renamed(host, files)) >= least)
        holds(lambda: len(renamed(host, files)) <= most, 3)
    all_arrive(files, host)


def test_files_that_are_being_synced_leave_the_turn_to_another(net):
    host, files, large = single(net), small_files(10), File()
    with host.held(NAME_SYNC):
        source = offer(host, *files)
        wait_until(lambda: renamed(host, files) == files)
        source.files[large.ref] = large
        source.announce(large)
        wait_until(large.path(host).exists)
    all_arrive([*files, large], host)


@pytest.mark.parametrize("point", [CONTENT_SYNC, NAME_SYNC], ids=["content", "name"])
def test_a_stop_waits_for_the_running_syncs(net, point):
    host, files = single(net), small_files(8)
    with host.held(point) as reached:
        offer(host, *files)
        reached()
        host.wait_status(files_received_bytes=sum(file.size + len(file.list) for file in files))
        host.process.send_signal(signal.SIGTERM)
        holds(host.process.running, 1)
    assert host.process.wait() == 0
    assert renamed(host, files)
    all_arrive(files, host.up())  # it has no source any more
