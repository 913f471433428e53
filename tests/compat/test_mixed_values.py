"""Daemons of the latest release and of this version share values, owned keys, files and folders."""

import os

import pytest
from file_fleet import content_id, contents, put
from folder_commands import CHUNK, UPLOAD, install, make
from machine_helpers import gather, machine, verdicts
from net import PEER, wait_until
from owners import CATALOG, JAM, TEA, entrust
from releases import peer_of
from value_host import ValueHost


@pytest.fixture(params=["writer", "reader"], ids="old-{}".format)
def hosts(net, released, request):
    """A writer and a reader, of which one runs the release."""
    net.start_seeds(1)
    return gather(net, *(machine(net, name, ValueHost).install(name == request.param and released)
                         for name in ("writer", "reader")))


def test_a_released_daemon_shares_values_and_its_file_with_this_version(net, released):
    net.start_seeds(1)
    program = peer_of(released)
    old, new = ValueHost(net, name="old").up(program=program), ValueHost(net).up()
    new.wait_status(neighbors=1)
    old.put({"a": "1", "gone": "x"})
    new.wait_values({"a": "1", "gone": "x"})
    for options in ["--put", "b", "2"], ["--delete", "gone"]:
        done = net.run(*new.prefix, program, *options)
        assert done.returncode == 0, done.stderr
    old.wait_values({"a": "1", "b": "2"})
    old.down()
    new.down()
    for host, successor in (old, PEER), (new, program):  # each alone, so only its file counts
        assert host.up(program=successor).lookup("ab") == {"a": "1", "b": "2"}
        host.down()
        assert host.set_aside() == []


def test_tables_that_have_drifted_apart_are_merged(hosts):
    """So many records are compared by cells, and offered in chunks."""
    writer, reader = hosts
    values = {f"setting.{i}": "x" * 100 for i in range(5000)}
    writer.put({**values, "gone": "1"})
    reader.wait_values({**values, "gone": "1"})
    reader.down()
    changes = {f"setting.{i}": "changed" for i in range(0, 5000, 50)}
    writer.put(changes)
    writer.succeeds("delete", "gone")
    writer.down()
    reader.up().put({"own": "1"})
    writer.up()
    for host in hosts:
        host.wait_values({**values, **changes, "own": "1"})


def test_owned_keys_arrive_with_their_signatures(hosts):
    writer, reader = hosts
    entrust(writer)
    writer.succeeds("put", TEA, "3", "--confirm", "--expect=2")
    reader.down()
    writer.put({JAM: "4"})
    writer.succeeds("upload", "-", CATALOG, input=b"signed")
    reader.up().wait_values({TEA: "3", JAM: "4"})
    assert reader.succeeds("download", CATALOG, "-").stdout == b"signed"
    assert reader.status()["unknown_values"] == 0
    reader.fails(1, "only its owner", "put", TEA, "0")


def test_files_travel_to_and_from_a_released_daemon(net, released):
    net.start_seeds(1)
    old = ValueHost(net, name="old", peer__name="old").up(program=peer_of(released))
    new = ValueHost(net, peer__name="new").up()
    new.wait_status(neighbors=1)
    for name, writer, reader in ("x", old, new), ("y", new, old):
        data = name.encode() * 3000000
        assert put(writer, name, data, "--confirm") == (0, ["new ok", "old ok"])
        assert reader.succeeds("--get", f"file~{name}").stdout == data


def test_a_file_arrives_after_five_missed_versions(hosts):
    def holds_version(host, data):
        return content_id(data) in [path.name for path in contents(host)]

    writer, reader = hosts
    data = first = os.urandom(1500000)
    writer.succeeds("upload", "-", "x", input=data)
    wait_until(lambda: holds_version(reader, data), 30, "the first version arrives")
    reader.down()
    for _ in range(5):
        data = b"new" + data
        writer.succeeds("upload", "-", "x", input=data)
    wait_until(lambda: not holds_version(writer, first), 30, "the first version is removed")
    reader.up()
    wait_until(lambda: holds_version(reader, data), 30, "the last version arrives")
    assert reader.succeeds("download", "x", "-").stdout == data
    assert "wrong data" not in reader.process.synced_log()


def test_a_folder_is_confirmed_and_installed(hosts):
    writer, reader = hosts
    tree = {"a": b"text", "film": os.urandom(3 * CHUNK)}
    make(writer, tree)
    done = writer.succeeds(*UPLOAD, "--confirm", "--json")
    assert verdicts(done) == (0, ["reader ok", "writer ok"])
    writer.down()
    assert install(reader) == tree
