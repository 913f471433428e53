"""The files and folders that each release has stored open in this version."""

import itertools
import os
import re

from file_fleet import content_id, contents, put
from folder_commands import CHUNK, DOWNLOAD, interrupt, publish, shown
from folder_index import publish as publish_parts
from net import PEER, wait_until
from releases import BRIDGE, build_release, only, peer_of, since
from value_host import ValueHost, single

DAY = 86400


@since("0.6.0")
def test_a_file_opens(net, released):
    net.start_seeds(1)
    host, data = ValueHost(net).install(released).up(), os.urandom(700_000)
    assert put(host, "x", data)[0] == 0
    host.install().restart()
    assert host.succeeds("download", "x", "-").stdout == data and host.set_aside() == []


@only("0.4.0", "0.5.0")
def test_the_records_of_files_open_that_a_release_without_files_has_stored(net, released):
    net.start_seeds(1)
    old = ValueHost(net, name="old").install(released).up()
    wait_until(net.known)
    writer = ValueHost(net, name="writer").install(build_release(BRIDGE)).up()
    writer.wait_status(neighbors=1)
    for name in "x", "gone":
        assert put(writer, name, b"data")[0] == 0
    writer.succeeds("delete", "file~gone")
    files = writer.rows("file~>")
    old.wait_status(values_bytes=writer.status()["values_bytes"])
    writer.down()
    old.install().restart()
    assert old.rows("file~>") == files and len(files) == 1 and old.set_aside() == []
    writer.install().up()
    assert old.succeeds("download", "x", "-").stdout == b"data"


@since("0.7.0")
def test_an_encoded_name_means_the_same_file(net, released):
    host, name = single(net), "price list é.pdf"
    done = net.run(*host.prefix, peer_of(released), "upload", "-", name, input=b"data")
    assert done.returncode == 0, done.stderr
    assert [row["name"] for row in host.ask("files")] == [name]
    host.succeeds("download", name)
    assert (host.directory / name).read_bytes() == b"data"


@since("0.8.0")
def test_a_replaced_version_keeps_its_age(net, released, clock):
    net.start_seeds(1)
    host = ValueHost(net).up(program=peer_of(released))
    for data in b"first", b"second":
        host.succeeds("upload", "-", "name", input=data)
    wait_until(lambda: any(re.search(r"\nreplaced [1-9]", path.read_text())
                           for path in host.directory.glob("state/files/*.key")))
    host.down()
    host.env |= clock.env
    clock(6 * DAY)
    assert host.up().succeeds("download", "name", "-", "--previous").stdout == b"first"
    clock(8 * DAY)
    wait_until(lambda: [path.name for path in contents(host)] == [content_id(b"second")])


@only("0.12.0")
def test_parts_with_which_a_release_has_filled_the_quota_make_way(net, released):
    net.start_seeds(1)
    program = peer_of(released)
    writer = ValueHost(net, name="writer", peer__name="writer").up(program=program)
    parts = [bytes([i]) * 10_000 for i in range(8)]
    assert publish_parts(writer, "m", parts)[0] == 0
    board = ValueHost(net, peer__name="board", store__files_quota="58000").up(program=program)
    wait_until(lambda: len(contents(board)) == 6, 30, "the quota is full")
    board.down()
    board.up().wait_status(neighbors=1)
    assert put(writer, "tool", bytes(25_000), "--confirm") == (0, ["board ok", "writer ok"])
    assert len(contents(board)) == 5


@since("0.12.0")
def test_each_completes_and_undoes_the_work_of_the_other_in_a_mirror(net, released):
    def switch(program, tree):
        publish(host, tree)
        assert net.run(*host.prefix, program, *DOWNLOAD, timeout=100).returncode == 0
        assert shown(host) == tree
        assert len(os.listdir(host.directory / "www/.seedpeer-mirror")) <= 2
        return (host.directory / "www/current/film").stat().st_ino
    host = single(net)
    for first, second in itertools.permutations([PEER, released / "bin/peer"]):
        for change in {}, {"a": b"later"}:
            tree = {"a": b"text", "film": os.urandom(3 * CHUNK)}
            publish(host, tree)
            interrupt(host, CHUNK, first)
            inode = switch(second, {**tree, **change})
            switch(second, {"film": b"wrong"})
            assert switch(first, {**tree, **change}) == inode
