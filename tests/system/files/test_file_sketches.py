"""Only the changes travel, although no source has the requester's version (R29)."""

import contextlib
import ctypes
import functools
import os
import random
import resource
import time
from pathlib import Path

import client
import pytest
from file_fleet import PIECE, content_id, piece_list
from file_source import File, FileSource, ask, send
from file_versions import MB, limited_line, write
from fixtures import preloaded
from journal_host import overwrite
from net import DEADLINE, wait_until
from value_host import base64_of, single

pytestmark = pytest.mark.sanitize
CHANGE = 20_000  # the most that one change may cost
OLD = random.Random(1).randbytes(4 * PIECE + 5000)
NEW = OLD[:300_000] + b"inserted" + OLD[300_000:]


@functools.cache
def sketch_of(data):
    """Follows protocol.md."""
    xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
    xxh3.argtypes, xxh3.restype = [ctypes.c_char_p, ctypes.c_size_t], ctypes.c_uint64
    sketch, start, rolling = b"", 0, 0
    for end, byte in enumerate(data, 1):
        rolling, n = (2 * rolling + byte * 0x9e3779b1) & 0xffffffff, end - start
        if (n >= 2048 and rolling >= 0xffe00000) or n == 16384 or end == len(data):
            sketch += (xxh3(data[start:end], n) >> 16 << 16 | n).to_bytes(8, "big")
            start, rolling = end, 0
    return sketch


def version(data, key="file~app"):
    file = File(0)
    file.key, file.data, file.size = key, data, len(data)
    file.list, file.id = piece_list(data), content_id(data)
    file.ref = f"{file.size} {file.id}"
    return file


class Sketcher(FileSource):
    """A source that has no base. It is silent after `most` sketches."""

    def __init__(self, net, host, most=float("inf")):
        self.most, self.sketches, self.transfers, self.version = most, [], [], 1 << 50
        super().__init__(net, host)

    def offer(self, file):
        self.files[file.ref] = file
        self.version += 1
        write(self, file.key, f" {file.ref}", self.version)
        return file

    def reply(self, data):
        return sketch_of(data), len(data)

    def answer(self, link, got):
        if got.type == "Get File" and got["file"] in self.files:
            link.file = self.files[got["file"]]
            self.transfers.append(link)
            send(link, "File", state="whole", sketches=True)
        elif "sketch" not in got.fields:
            super().answer(link, got)
        elif len(self.sketches) >= self.most or link is self.silent:
            self.silent = link
        else:
            self.sketches.append(got)
            sketch, length = self.reply(link.file.data[got["offset"]:][:got["length"]])
            send(link, "Part", sketch, length=length, packed=len(sketch))


def holder(net, data=OLD):
    host = single(net, liveness__timeout="1h")
    version(data).put(host)
    return host, Sketcher(net, host)


def open_content(host):
    targets = []
    for fd in Path(f"/proc/{host.process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            targets.append(os.readlink(fd))
    return [target for target in targets if "/state/files/" in target]


def test_a_source_offers_sketches_unless_both_have_the_whole_base(net):
    host, file = single(net), version(OLD[:PIECE + 90_000] + bytes(50_000))
    file.put(host)
    for fields, offered in [({}, None), ({"base": file.ref}, None), ({"base": File(9).ref}, True),
                            ({"base": file.ref, "summary": base64_of(bytes(128))}, True)]:
        with client.Conn(host.listen) as conn:
            assert ask(conn, "Get File", file=file.ref, **fields).fields.get("sketches") == offered
    with client.Conn(host.listen) as conn:
        ask(conn, "Get File", file=file.ref)
        for offset, length in (0, PIECE), (PIECE, 140_000), (2048, 9000), (7, 1):
            part = ask(conn, "Get Part", offset=offset, length=length, sketch=True)
            sketch = conn._take(part["packed"], time.monotonic() + DEADLINE)
            assert (part["length"], sketch) == (length, sketch_of(file.data[offset:][:length]))
        send(conn, "Get Part", offset=PIECE, length=140_001, sketch=True)
        assert conn.ends()


@pytest.mark.parametrize("key", ["file~app-1", "file~app-7"])
def test_only_the_chunks_around_a_change_travel(net, key):
    host = single(net)
    version(OLD, "file~app-1").put(host)
    source = Sketcher(net, host)
    new = source.offer(version(NEW, key))
    new.arrives(host)
    assert 0 < source.sent < CHANGE
    assert {got["offset"] for got in source.sketches} == set(range(0, new.size, PIECE))
    assert source.sketches[0]["budget"] == 2048
    host.wait_status(files_received_bytes=new.size + len(new.list))


@pytest.mark.root  # a daemon with a key hides its descriptors from its own user
def test_the_base_is_closed_after_the_transfer(net):
    host, source = holder(net)
    source.offer(version(NEW)).arrives(host)
    assert source.sketches
    wait_until(lambda: not open_content(host), what="the base is closed")


def test_a_source_that_is_still_fetching_offers_sketches_only_once(net):
    class Fetching(Sketcher):
        def answer(self, link, got):
            if got.type == "Get File" and not self.sketches:
                send(link, "File", state="fetching", pieces=base64_of(b"\x01"), sketches=True)
                link.file = self.files[got["file"]]
            elif got.type == "Get File" and "base" not in got.fields:
                FileSource.answer(self, link, got)
            else:
                super().answer(link, got)

    host = single(net)
    version(OLD).put(host)
    source = Fetching(net, host)
    source.offer(version(NEW)).arrives(host)
    assert source.sent < CHANGE


def test_a_source_that_offers_no_sketches_is_asked_for_none(net):
    host, new = single(net), version(NEW)
    version(OLD).put(host)
    write(FileSource(net, host, new), new.key, f" {new.ref}", 1 << 50)
    new.arrives(host)
    assert "wrong data" not in host.process.synced_log()


def test_a_failed_copy_is_blamed_on_the_disk(net):
    host, source = holder(net)
    source.most = 0
    new = source.offer(version(NEW[:4 * PIECE]))
    wait_until(lambda: source.silent)
    resource.prlimit(host.process.pid, resource.RLIMIT_FSIZE, (new.size - PIECE // 2,) * 2)
    source.most = float("inf")
    source.silent.reset()
    wait_until(lambda: "cannot store" in host.process.synced_log())
    assert "wrong data" not in host.process.synced_log() and not new.path(host).exists()


def test_a_small_file_travels_whole(net):
    host, source = holder(net)
    source.offer(version(OLD[:30_000])).arrives(host)
    assert not source.sketches


@pytest.mark.parametrize("reply, wrong", [
    (lambda data: (b"", len(data)), True),
    (lambda data: (sketch_of(data)[:-8], len(data)), True),
    (lambda data: (b"\xff" * PIECE, len(data)), True),
    (lambda data: (sketch_of(data[:2048]), 2048), True),
    (lambda data: (sketch_of(OLD[9:][:len(data)]), len(data)), True),
    (lambda data: (sketch_of(bytes(len(data))), len(data)), False)],
    ids=["empty", "incomplete", "huge", "shortened", "other-chunks", "unknown-chunks"])
def test_a_false_sketch_only_costs_bytes(net, reply, wrong):
    host, source = holder(net)
    source.reply = reply
    source.offer(version(NEW)).arrives(host)
    assert 0 < len(source.sketches) <= 5 * len(source.transfers) and source.sent >= len(NEW)
    assert ("wrong data" in host.process.synced_log()) == wrong


def test_a_malformed_sketch_fills_no_block(net):
    host, source = holder(net)
    source.reply = lambda data: (sketch_of(data)[:-8], len(data))
    new = source.offer(version(NEW))
    new.arrives(host)
    assert host.status()["files_received_bytes"] == new.size + len(new.list)


def test_a_damaged_base_costs_only_its_damage(net):
    host, source = holder(net)
    overwrite(version(OLD).path(host), 100_000, bytes(100))
    os.truncate(version(OLD).path(host), len(OLD) - 100)
    source.offer(version(NEW)).arrives(host)
    assert source.sent < 3 * CHANGE and "wrong data" not in host.process.synced_log()


@pytest.mark.parametrize("event", ["reset", "kill", "version"])
def test_an_interruption_does_not_make_the_rest_travel(net, event):
    host, source = holder(net)
    source.most = 2
    new = source.offer(version(NEW))
    wait_until(lambda: source.silent and host.status()["files_received_bytes"] > PIECE / 2)
    source.most = float("inf")
    if event == "reset":
        source.silent.reset()
    elif event == "kill":
        host.process.kill()
        source = Sketcher(net, host.up())
        source.offer(new)
    else:
        new = source.offer(version(NEW + b"more"))
    new.arrives(host)
    assert source.sent < 3 * CHANGE


def test_an_incomplete_first_version_is_a_base(net):
    host = single(net)
    source = Sketcher(net, host)
    source.limit = 3 * PIECE
    old = source.offer(version(OLD))
    wait_until(lambda: source.silent)
    host.wait_status(files_received_bytes=source.sent + len(old.list))
    source.limit = float("inf")
    source.offer(version(NEW)).arrives(host)
    assert source.sent < len(NEW) + PIECE / 2


def test_a_better_base_gets_its_own_index(net):
    host = single(net, liveness__timeout="1h")
    version(bytes(PIECE), "file~app-1").put(host)
    source = Sketcher(net, host, most=0)
    new = source.offer(version(NEW, "file~app-21"))
    wait_until(lambda: source.silent)
    version(OLD, "file~app-20").put(host)
    source.most = float("inf")
    source.silent.reset()
    new.arrives(host)
    assert source.sent < CHANGE


def with_slow_disk(net):
    host = single(net)
    host.env.update(preloaded("read_shim", net.directory))
    host.restart()
    return host, host.directory / "read.slow"


def test_several_sources_share_the_index(net):
    """The first version shows a fast uplink, so that all are asked at once."""
    host, slow = with_slow_disk(net)
    sources, new = [Sketcher(net, host) for _ in range(3)], version(NEW)
    for source in sources:
        source.files[new.ref] = new
    sources[0].offer(version(OLD)).arrives(host)
    before = sources[0].sent
    slow.write_bytes(bytes(50))
    sources[0].offer(new).arrives(host)
    assert sum(source.sent for source in sources) - before < 2 * CHANGE


@pytest.mark.slow
@pytest.mark.parametrize("stops", [False, True])
def test_a_slow_disk_shows_progress_and_holds_no_place_at_the_source(net, stops):
    def progress():
        with client.Conn(host.listen) as conn:
            return ask(conn, "Get File", file=new.ref, probe=True).fields.get("received", 0)

    host, slow = with_slow_disk(net)
    version(bytes(200 * PIECE) + OLD).put(host)
    source = Sketcher(net, host)
    slow.write_bytes(bytes(400))
    new = source.offer(version(NEW))
    wait_until(lambda: source.transfers and source.transfers[0].over, what="it leaves the source")
    before = progress()
    wait_until(lambda: progress() > before + 1, what="indexing counts as progress")
    assert len(source.transfers) == 1 and not source.sketches
    if stops:
        assert host.process.ends() == 0
    else:
        slow.unlink()
        new.arrives(host)
        assert source.sent < CHANGE


@pytest.fixture
def line(net):
    with limited_line(net) as parts:
        yield parts


@pytest.mark.slow
@pytest.mark.hosts
def test_a_machine_that_missed_five_versions_of_a_folder_gets_the_changes(line):
    """The thumbnails lie in the index, and the film is a part."""
    network, writer, far = line
    site, film = writer.directory / "site", os.urandom(2 * MB)
    site.mkdir()
    for number in range(100):
        (site / f"thumb{number}").write_bytes(os.urandom(20_000))
    for edit in range(6):
        (site / "news").write_text("line\n" * edit)
        (site / "film").write_bytes(film := b"new" + film)
        writer.prepare("upload", "--mirror", str(site), "site", *["--confirm"] * (edit == 0))
        if edit == 0:
            far.down()
    before = network.line_bytes(far.number)
    far.up()
    wait_until(lambda: far.holds(film) and far.status()["files_missing"] == 0, 30)
    assert network.line_bytes(far.number) - before < MB / 4
