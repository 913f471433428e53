"""Files travel compressed and as differences, and a replacement leaves a whole version (R29)."""

import os
import random
import struct
import subprocess
import time

import client
import pytest
from build_helpers import CC
from file_fleet import PIECE, content_id, contents, digest
from fixtures import preloaded
from journal_host import overwrite
from net import wait_until
from releases import only, released  # noqa: F401
from routers import shops
from test_file_transfer import File, Source, ask, half_fetched, send, stored
from value_host import pair, record, single, values_frame

MB = 1_000_000


def write(source, key, ref, version):
    source.link.send_bytes(values_frame(record(
        b"$file:" + digest(key.encode(), 16).hex().encode(), f" {key}{ref}".encode(), version)))


def replace_without_content(net, host, old, version=1 << 50):
    """Announces a new version of the file, which nobody has. Returns it and its source."""
    new, source = File(), Source(net, host)
    new.key = old.key
    write(source, old.key, f" {new.ref}", version)
    wait_until(new.path(host, ".part").exists)
    return new, source


@pytest.mark.sanitize
def test_the_old_content_stays_until_its_successor_is_whole(net):
    host = single(net)
    old = File().put(host)
    name = old.key.removeprefix("file~")
    replace_without_content(net, host, old)
    assert host.process.ends() == 0
    new, source = replace_without_content(net, host.up(), old, 1 << 51)
    done = host.run("download", name, "-", "--wait=1")
    assert done.returncode == 69 and b"download --previous" in done.stderr
    assert host.run("download", name, "-", "--previous").stdout == old.data
    source.files[new.ref] = new
    assert host.run("download", name, "-").stdout == new.data
    wait_until(lambda: contents(host) == [new.path(host)])
    done = host.run("download", name, "-", "--previous")
    assert (done.returncode, done.stdout) == (1, b"")


@pytest.mark.parametrize("whole", [False, True])
@pytest.mark.parametrize("end", ["deletion", "room"])
def test_a_deletion_or_a_lack_of_room_removes_the_old_content(net, whole, end):
    host = single(net, store__files_quota="3M")
    old = File().put(host)
    new, source = replace_without_content(net, host, old)
    if whole:
        source.files[new.ref] = new
        wait_until(lambda: not old.path(host).exists())
    host.wait_status(files_bytes=2 * old.size)
    if end == "room":
        other = File()
        Source(net, host, other).announce(other)
        other.arrives(host)
        assert not old.path(host).exists()
    else:
        write(source, old.key, "", 1 << 51)
        wait_until(lambda: not stored(host))
        host.wait_status(files_bytes=0)


@pytest.mark.slow
def test_a_lack_of_room_removes_a_replaced_part_before_the_whole_version(net):
    host = single(net, store__files_quota="4M")
    old = File().put(host)
    new, source = replace_without_content(net, host, old)
    source.limit, source.files[new.ref] = PIECE, new
    wait_until(lambda: source.silent)
    host.wait_status(files_received_bytes=source.sent + len(new.list))
    replace_without_content(net, host, old, 1 << 51)
    assert new.path(host, ".part").exists()
    File().put(host)
    assert old.path(host).exists() and not new.path(host, ".part").exists()


def test_a_base_gives_up_its_room_after_an_hour(net):
    host, uptime = single(net), net.directory / "uptime"
    uptime.write_bytes(bytes(24))
    host.env.update(preloaded("clock_shim", net.directory), CLOCK_SHIM=str(uptime))
    host.restart()
    old, new = File().put(host), File()
    new.key = old.key
    new.put(host)
    wait_until(lambda: not old.path(host).exists())
    host.wait_status(files_bytes=old.size + new.size)
    overwrite(uptime, 16, struct.pack("q", 3600))
    host.wait_status(files_bytes=new.size)


@pytest.mark.sanitize
@pytest.mark.parametrize("restart", [False, True])
def test_a_confirmed_deletion_has_erased_every_version(net, restart):
    host, files = single(net), [File(), File()]
    for file in files + files:
        file.key = files[0].key
        file.put(host)
    replace_without_content(net, host, files[1], int(time.time() * 1000) + 1)
    if restart:
        host.restart()
    assert host.succeeds("download", files[1].key, "-", "--previous").stdout == files[1].data
    host.succeeds("delete", files[1].key, "--confirm")
    assert not stored(host)
    host.wait_status(files_bytes=0)


@pytest.mark.sanitize
@pytest.mark.parametrize("wrong", [
    {"packed": 9}, {"packed": PIECE}, {"span": 1}, {"span": 4096, "from": 8 << 30},
    {"span": 4096, "from": 4 * PIECE}, {"span": 2 * PIECE, "packed": 1}, {"length": 1}], ids=str)
def test_a_malformed_part_ends_only_its_connection(net, wrong):
    host = single(net)
    new, source = replace_without_content(net, host, File().put(host))
    spoiled = []

    def answer(link, got):
        if "budget" in got.fields and not spoiled:
            spoiled.append(link)
            send(link, "Part", bytes(wrong.get("packed", 0)), **{"length": got["length"], **wrong})
        elif link not in spoiled:
            source.answer(link, got)
    source.fake.answer = answer
    source.files[new.ref] = new
    assert host.succeeds("download", new.key, "-").stdout == new.data and spoiled


@pytest.mark.sanitize
def test_old_content_stays_when_another_name_for_it_is_replaced(net):
    host = single(net)
    old = File().put(host)
    host.succeeds("upload", "-", "twin", input=old.data)
    replace_without_content(net, host, old)
    assert host.succeeds("download", old.key, "-", "--previous").stdout == old.data
    host.succeeds("put", "file~twin", "new", "--confirm")
    assert host.process.ends() == 0
    assert host.up().succeeds("download", old.key, "-", "--previous").stdout == old.data
    write(Source(net, host), old.key, "", 1 << 51)
    host.wait_status(files_bytes=len("new"))


@pytest.mark.sanitize
@pytest.mark.slow
def test_old_content_stays_when_it_is_saved_under_another_name(net):
    host = single(net)
    old = File().put(host)
    replace_without_content(net, host, old)
    for data in old.data, b"new":
        host.succeeds("upload", "-", "saved", "--confirm", input=data)
        assert host.succeeds("download", old.key, "-", "--previous").stdout == old.data


def test_old_content_that_another_name_has_is_the_base(net):
    host, bases = single(net), []
    old = File().put(host)
    host.succeeds("upload", "-", "twin", input=old.data)
    _, source = replace_without_content(net, host, old)

    def answer(link, got):
        if got.type == "Get File":
            bases.append(got.fields.get("base"))
        source.answer(link, got)
    source.fake.answer = answer
    assert wait_until(lambda: bases)[0] == old.ref


@pytest.mark.slow
@only("0.6.0")
def test_a_daemon_without_previous_versions_is_reported(net, released):  # noqa: F811
    host = single(net)
    host.down()
    host.prefix += ["sh", "-c", 'shift; exec "$0" "$@"', str(released / "bin/peer")]
    host.up(wait=False)
    del host.prefix[-4:]
    host.wait_status(journal="ok")
    host.succeeds("put", "file~price list", "text")
    host.fails(69, "too old for --previous", "download", "price list", "--previous", "--wait=5")


def build_library(path, code=""):
    subprocess.run([*CC, "-shared", "-fPIC", "-xc", "-", "-o", path], input=code.encode(),
                   check=True)
    return str(path)


def test_files_travel_both_ways_without_libzstd(net):
    hosts = pair(net)
    build_library(net.directory / "libzstd.so.1")
    hosts[0].env["LD_LIBRARY_PATH"] = str(net.directory)
    hosts[0].restart()
    for writer, reader in hosts, hosts[::-1]:
        data = os.urandom(PIECE).hex().encode()
        writer.succeeds("upload", "-", "hex", input=data)
        wait_until(lambda: reader.run("download", "hex", "-").stdout == data)
    with client.Conn(hosts[0].listen) as conn:
        ask(conn, "Get File", file=f"{len(data)} {content_id(data)}")
        assert "packed" not in ask(conn, "Get Part", offset=0, length=PIECE, budget=8192).fields


def test_a_resumed_part_is_not_allocated_again(net):
    """A nearly full XFS refuses that."""
    host, file, _ = half_fetched(net)
    host.down()
    host.env["ASAN_OPTIONS"] = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    host.env["LD_PRELOAD"] = build_library(
        net.directory / "full.so",
        "#include <errno.h>\nint fallocate(void) { errno = ENOSPC; return -1; }\n"
        "int fallocate64(void) { return fallocate(); }")
    Source(net, host.up(), file).announce(file)
    file.arrives(host)


def test_an_answer_keeps_its_budget(net):
    host, data = single(net), os.urandom(PIECE // 2).hex().encode()
    host.succeeds("put", "file~hex", "--file=-", input=data)
    with client.Conn(host.listen) as conn:
        ask(conn, "Get File", file=f"{PIECE} {content_id(data)}")
        part = ask(conn, "Get Part", offset=0, length=PIECE, budget=8192)
        assert 0 < part["packed"] <= 2 * 8192 and part["packed"] < part["length"] < PIECE


@pytest.fixture
def line(net):
    """Yields the network, a writer, and a machine on a line of 40 Mbit/s."""
    with shops(net, 0, 0) as (network, (writer, far, third), _):
        third.down()
        network.limit_line(far.number, "40mbit", "40mbit")
        yield network, writer, far


def cost(line, name, data):
    network, writer, far = line
    before = network.line_bytes(far.number)
    writer.prepare("upload", "-", name, input=data)
    assert far.holds(data)
    return network.line_bytes(far.number) - before


@pytest.mark.slow
@pytest.mark.hosts
@pytest.mark.sanitize
def test_only_what_is_new_crosses_the_line(line):
    text = "".join(f"item {random.randrange(100)} is in stock\n" for _ in range(200_000))
    assert cost(line, "text", text.encode()) < len(text) / 4
    data = os.urandom(4 * MB)
    assert cost(line, "app-9.bin", data) > len(data)
    data = b"header" + data[:MB] + bytes(2 * MB) + data[MB:] + bytes(MB)
    assert cost(line, "app-9.bin", data) < MB / 2
    assert cost(line, "app-10.bin", data[1:]) < MB / 2


@pytest.mark.slow
@pytest.mark.hosts
@pytest.mark.sanitize
def test_a_damaged_base_only_costs_bytes(line):
    data, far = os.urandom(MB), line[2]
    cost(line, "app", data)
    overwrite(far.state / "files" / content_id(data), 5000, bytes(100))
    assert cost(line, "app", b"new" + data) < 2 * MB
    assert "wrong data" not in far.process.synced_log()


@pytest.mark.slow
@pytest.mark.hosts
@pytest.mark.parametrize("size, rate", [(PIECE - 5000, "256kbit"), (4 * MB, "3mbit")])
def test_a_file_that_changes_faster_than_it_travels_arrives(line, size, rate):
    network, writer, far = line
    network.limit_line(far.number, rate, rate)
    data = os.urandom(size)
    for _ in range(15):
        data = b"one more line\n" + data
        (writer.directory / "prices").write_bytes(data)
        upload = writer.command("upload", "prices")
        time.sleep(3)
        upload.kill()
        if contents(far):
            return
    pytest.fail("no version has arrived")
