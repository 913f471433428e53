"""Releases without folders pass them on, but their receipts do not cover the parts."""

import pytest
from file_fleet import contents, put
from folder_index import index_of, publish
from net import wait_until
from releases import only
from value_host import ValueHost


@pytest.mark.slow
@only("0.6.0", "0.11.0")
def test_a_released_daemon_passes_a_folder_on_without_a_receipt(net, released):
    net.start_seeds(1)
    old = ValueHost(net, name="old", peer__name="old", hooks__value="/bin/true",
                    hooks__value_keys="file~m").up(program=str(released / "bin" / "peer"))
    new = ValueHost(net, peer__name="new").up()
    new.wait_status(neighbors=1)
    parts = [b"a" * 70000, b"b" * 70000]
    index = index_of(parts)
    assert publish(new, "m", parts, "--confirm") == (1, ["new ok", "old unsupported"])
    assert put(new, "m", index, "--applied") == (1, ["new no-hook", "old unsupported"])
    wait_until(lambda: len(contents(old)) == 3, 30, "the release has all content")
    assert b"queued" in new.succeeds("upload", "-", "m", input=index).stderr
    new.down()
    third = ValueHost(net, name="third").up()
    assert third.succeeds("download", "m", "-").stdout == index
    assert {path.read_bytes() for path in contents(third)} == {index, *parts}


@pytest.mark.slow
@only("0.12.0", "0.12.0")
def test_parts_with_which_a_release_has_filled_the_quota_make_way(net, released):
    net.start_seeds(1)
    program = str(released / "bin" / "peer")
    writer = ValueHost(net, name="writer", peer__name="writer").up(program=program)
    parts = [bytes([i]) * 10_000 for i in range(8)]
    assert publish(writer, "m", parts)[0] == 0
    board = ValueHost(net, peer__name="board", store__files_quota="58000").up(program=program)
    wait_until(lambda: len(contents(board)) == 6, 30, "the quota is full")
    board.down()
    board.up().wait_status(neighbors=1)
    assert put(writer, "tool", bytes(25_000), "--confirm") == (0, ["board ok", "writer ok"])
    assert len(contents(board)) == 5
