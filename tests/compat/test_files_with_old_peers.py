"""Releases without files store and relay their records, and never show them.
Later ones exchange the content too."""

import os

import pytest
from file_fleet import content_id, contents, put
from net import wait_until
from releases import only, since
from value_host import WITH_HOOK, ValueHost, value_link


@pytest.mark.slow
@only("0.4.0", "0.5.0")
def test_a_released_daemon_relays_and_stores_files_without_showing_them(net, released):
    net.start_seeds(1)
    program = str(released / "bin" / "peer")
    old = ValueHost(net, name="old", peer__name="old", **WITH_HOOK).up(program=program)
    new = ValueHost(net, peer__name="new").up()
    new.wait_status(neighbors=1)
    assert put(new, "x", b"data", "--confirm") == (1, ["new ok", "old unsupported"])
    assert put(new, "gone", b"", "--applied") == (1, ["new no-hook", "old unsupported"])
    new.succeeds("--delete", "file~gone")
    reference = new.rows("file~>")[0]["data"]
    new.put({f"file~{i:0250}": reference for i in range(500)})  # a large write
    new.succeeds("--put", "a", "1", "--confirm")
    files, size = new.rows("file~>"), new.status()["values_bytes"]
    old.wait_status(values=1, values_bytes=size)
    old.wait_runs("a 1")
    for host in old, new:
        assert b"file" not in net.run(*host.prefix, program, "--members", "--all").stdout
        assert len(net.run(*host.prefix, program, "--values", ">").stdout.splitlines()) == 1
        for options in ["--get", "file~x"], ["--values", "file~>"], ["--delete", "file~x"]:
            assert net.run(*host.prefix, program, *options).returncode != 0
    new.down()
    third = ValueHost(net, name="third").up()
    wait_until(lambda: third.rows("file~>") == files, 30, "the release relays them")
    old.wait_status(values_bytes=third.status()["values_bytes"])
    assert value_link(old).sums["sums"] == value_link(third).sums["sums"]
    third.down()
    old.down()
    assert old.up().rows("file~>") == files
    old.down()
    new.up(program=program).wait_status(values=1, values_bytes=size)
    new.down()
    assert new.up().succeeds("--get", "file~x").stdout == b"data"
    assert old.set_aside() == new.set_aside() == []


@pytest.mark.slow
@since("0.6.0")
def test_files_travel_to_and_from_a_released_daemon(net, released):
    net.start_seeds(1)
    old = ValueHost(net, name="old", peer__name="old").up(program=str(released / "bin" / "peer"))
    new = ValueHost(net, peer__name="new").up()
    new.wait_status(neighbors=1)
    for name, writer, reader in ("x", old, new), ("y", new, old):
        data = name.encode() * 3000000
        assert put(writer, name, data, "--confirm") == (0, ["new ok", "old ok"])
        assert reader.succeeds("--get", f"file~{name}").stdout == data


@pytest.mark.slow
@only("0.12.0")
@pytest.mark.parametrize("old_one", ["writer", "reader"])
def test_a_file_arrives_after_five_missed_versions_without_sketches(net, released, old_one):
    def holds_version(host, data):
        return content_id(data) in [path.name for path in contents(host)]

    net.start_seeds(1)
    how = {"writer": {}, "reader": {}, old_one: {"program": str(released / "bin" / "peer")}}
    writer, reader = (ValueHost(net, name=name).up(**how[name]) for name in ("writer", "reader"))
    data = first = os.urandom(1500000)
    writer.succeeds("upload", "-", "x", input=data)
    wait_until(lambda: holds_version(reader, data), 30, "the first version arrives")
    reader.down()
    for _ in range(5):
        data = b"new" + data
        writer.succeeds("upload", "-", "x", input=data)
    wait_until(lambda: not holds_version(writer, first), 30, "the first version is removed")
    reader.up(**how["reader"])
    wait_until(lambda: holds_version(reader, data), 30, "the last version arrives")
    assert reader.succeeds("download", "x", "-").stdout == data
    assert "wrong data" not in reader.process.synced_log()
