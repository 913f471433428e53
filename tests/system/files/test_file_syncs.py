"""A fetched file is synced, and then its name. Small files do so side by side (R29)."""

import contextlib
import errno
import signal
from concurrent.futures import ThreadPoolExecutor

import client
import pytest
from file_source import BatchSource, File, all_arrive, ask, small_files, stored
from fixtures import preloaded
from journal_host import overwrite
from net import holds, wait_until
from value_host import ValueHost, answer_as_neighbor, single

CONTENT_SYNC = "before a fetched file's sync"
NAME_SYNC = "before the sync of a file's name"
SMALL = 64 * 1024
JOBS_MAX = 16
PLACES = 4  # of the scheduler, which syncs the files that come outside a batch

pytestmark = pytest.mark.sanitize


def offer(host, *files):
    return BatchSource(host.net, host, *files).announce(*files)


def renamed(host, files):
    return [file for file in files if file.path(host).exists()]


def await_bytes(host, files):
    host.wait_status(files_received_bytes=sum(file.size + len(file.list) for file in files))


@contextlib.contextmanager
def before_its_sync(host, file):
    """Yields the file's source while the file is complete, but not synced."""
    with host.held(CONTENT_SYNC) as reached:
        source = offer(host, file)
        reached()
        yield source


def test_a_file_is_not_renamed_before_its_content_is_synced(net):
    host, files = single(net), small_files(8)
    with host.held(CONTENT_SYNC) as reached:
        offer(host, *files)
        reached()
        await_bytes(host, files)
        assert {file.state(host) for file in files} == {"fetching"}
        assert not renamed(host, files) and "fetched" not in host.process.synced_log()
    all_arrive(files, host)
    assert host.process.synced_log().count("fetched") == len(files)


def test_a_file_is_not_handed_out_before_its_name_is_synced(net):
    host, file = single(net), File(9000)
    answer_as_neighbor(host)  # or a download would wait for the network's values
    host.wait_status(values_complete=1)
    with ThreadPoolExecutor() as pool:
        with host.held(NAME_SYNC) as reached:
            offer(host, file)
            reached()
            assert file.path(host).exists()
            state = pool.submit(file.state, host)
            download = pool.submit(host.run, "download", file.key, "-")
            holds(lambda: not state.done() and not download.done(), 1)
        assert state.result() == "whole"
        assert (download.result().returncode, download.result().stdout) == (0, file.data)


def traced_folder_syncs(net, **env):
    """Returns a daemon, and a function that lists the entries of its folder at each sync."""
    host = single(net)
    File().put(host)  # creates the folder
    trace = host.directory / "syncs"
    host.env = {**preloaded("sync_shim", host.directory), "SYNC_TRACE": str(trace), **env}
    host.restart()
    return host, lambda: [line.split("\t") for line in trace.read_text().splitlines()
                          if "/files\t" in line]


def sync_together(host, files):
    """Offers the files, and holds the folder's first sync until all of them wait for it."""
    with contextlib.ExitStack() as content:
        content.enter_context(host.held(CONTENT_SYNC))
        offer(host, *files)
        await_bytes(host, files)
        with host.held(NAME_SYNC) as reached:
            content.close()
            reached()
            holds(host.process.running, 1)  # the others sync their content meanwhile


def test_files_share_the_sync_of_the_folder(net):
    (host, syncs), files = traced_folder_syncs(net), small_files(8)
    before = len(syncs())
    sync_together(host, files)
    all_arrive(files, host)
    assert len(syncs()) - before < len(files)  # two, unless some content is synced late
    assert {file.id for file in files} <= set(syncs()[-1])


def test_a_failed_sync_of_the_folder_discards_all_its_files(net):
    (host, _), files = traced_folder_syncs(net, SYNC_ERRNO=str(errno.EIO)), small_files(8)
    sync_together(host, files)
    for file in files:
        host.process.wait_log(f"cannot store .*{file.id}")
    wait_until(lambda: not renamed(host, files))
    assert "fetched" not in host.process.synced_log()


def test_a_failed_rename_spares_the_other_files(net):
    host, (blocked, *others) = single(net), small_files(8)
    File().put(host)  # creates the folder
    blocked.path(host).mkdir()
    sync_together(host, [blocked, *others])
    host.process.wait_log(f"cannot store .*{blocked.id}")
    wait_until(lambda: {file.state(host) for file in others} == {"whole"})
    assert f"fetched {blocked.ref}" not in host.process.synced_log()


def with_stalled_sync(net, file):
    """Returns a daemon, and the path whose removal lets the sync of this file go on."""
    net.start_seeds(1)
    host = ValueHost(net, faulty_disk=True)
    host.env["DISK_SHIM_FILE"] = file.id
    File().put(host.up())  # creates the folder
    stall = file.path(host, ".part.stall")
    stall.touch()
    return host, stall


def damage(host, file):
    """Spoils a finished partial file, and lets the daemon notice that."""
    overwrite(file.path(host, ".part"), 0, bytes(16))
    with client.Conn(host.listen) as conn, pytest.raises(client.Ended):
        ask(conn, "Get File", file=file.ref)
        ask(conn, "Get Part", offset=0, length=16)
    host.process.wait_log("is damaged")


def test_the_sync_of_the_folder_skips_a_file_whose_own_sync_is_running(net):
    files = *others, slow = small_files(8)
    host, stall = with_stalled_sync(net, slow)
    sync_together(host, files)
    wait_until(lambda: {file.state(host) for file in others} == {"whole"})
    assert renamed(host, files) == others
    stall.unlink()
    all_arrive(files, host)


@pytest.mark.parametrize("fault", ["damage", "failed sync"])
def test_the_sync_of_the_folder_skips_a_faulty_file(net, fault):
    files = *others, bad = small_files(8)
    host, stall = with_stalled_sync(net, bad)
    with contextlib.ExitStack() as content, contextlib.ExitStack() as disk:
        content.enter_context(host.held(CONTENT_SYNC))
        source = offer(host, *files)
        await_bytes(host, files)
        source.files = {}
        if fault == "damage":
            damage(host, bad)
        else:
            disk.enter_context(host.disk("sync", 1))
        with host.held(NAME_SYNC) as reached:
            content.close()
            reached()
            holds(host.process.running, 0.5)  # the others queue up for the next sync
            stall.unlink()
            holds(host.process.running, 0.5)  # and the faulty file behind them
        wait_until(lambda: {file.state(host) for file in others} == {"whole"})
        holds(lambda: renamed(host, files) == others, 0.5)
    assert f"fetched {bad.ref}" not in host.process.synced_log()


def test_a_file_uploaded_during_its_sync_stays(net):
    host, file = single(net), File(9000)
    with before_its_sync(host, file):
        host.succeeds("put", "file~same", "--file=-", input=file.data)
    host.down()
    assert stored(host) == {file.id + suffix for suffix in ("", ".list", ".key")}
    assert file.path(host).read_bytes() == file.data


def test_a_file_deleted_during_its_sync_leaves_nothing(net):
    host, file = single(net), File(9000)
    with before_its_sync(host, file) as source:
        source.announce(file, deleted=True)
        wait_until(lambda: file.state(host) == "unknown")
    wait_until(lambda: not stored(host))
    host.wait_status(files_bytes=0, files_missing=0)


@pytest.mark.slow
@pytest.mark.parametrize("size, least, most", [(SMALL, 10, JOBS_MAX + PLACES),
                                               (SMALL + 1, 1, 1 + PLACES)], ids=["small", "large"])
def test_only_a_limited_number_of_small_files_are_synced_side_by_side(net, size, least, most):
    host, files = single(net), [File(size) for _ in range(3 * JOBS_MAX)]

    def received():
        return host.status()["files_received_bytes"] // size

    with host.held(CONTENT_SYNC):
        offer(host, *files)
        wait_until(lambda: received() >= least)
        holds(lambda: received() <= most, 3)
    all_arrive(files, host)


def test_files_that_are_being_synced_leave_the_turn_to_another(net):
    host, files, large = single(net), small_files(10), File()
    with host.held(CONTENT_SYNC):
        source = offer(host, *files)
        await_bytes(host, files)
        source.files[large.ref] = large
        source.announce(large)
        await_bytes(host, [*files, large])
    all_arrive([*files, large], host)


def test_a_stop_waits_for_the_running_syncs(net):
    host, files = single(net), small_files(8)
    with host.held(CONTENT_SYNC) as reached:
        offer(host, *files)
        reached()
        await_bytes(host, files)
        host.process.send_signal(signal.SIGTERM)
        holds(host.process.running, 1)
    assert host.process.wait() == 0
    assert renamed(host, files)
    all_arrive(files, host.up())  # it has no source any more
