"""--confirm and --applied for files."""

import contextlib
import hashlib
import os

import bad_days_fleet
import client
import hosts
import pytest
from deadlines import run_into_deadline
from file_fleet import contents, put
from local_host import KEY, OBEY_FILE_MODES
from machine_helpers import verdicts
from net import PEER, SLOW, Terminal
from rollout_helpers import Command, fleet
from value_host import as_import, record, single, value_link, values_frame


@pytest.mark.parametrize("has_key", [True, False], ids=["direct", "delegated"])
def test_a_receipt_stands_for_stored_and_for_erased_content(net, has_key):
    a, b, c = fleet(net, a={}, b={}, c={"store__keep_files": "none"})
    for data in b"first", b"second":
        (a.directory / "x").write_bytes(data)
        asked = Command(a, has_key, "put", "file~x", "--file=x", "--confirm", "--all", "--json")
        assert asked.end() == (0, ["a ok", "b ok", "c skipped"])
        assert {path.read_bytes() for path in contents(b)} == {b"first", data}
    asked = Command(a, has_key, "delete", "file~x", "--confirm", "--json")
    assert asked.end() == (0, ["a ok", "b ok", "c ok"])
    assert contents(a) + contents(b) + contents(c) == []


def test_a_view_confirms_a_deletion_only_after_the_erasure(net):
    host = single(net)
    for name in "abcde":
        assert put(host, name, name.encode())[0] == 0
    link = value_link(host)
    for left, key in zip(range(4, -1, -1), (f"file~{name}".encode() for name in "abcde")):
        stored = b"$file:" + hashlib.blake2b(key, digest_size=16).hexdigest().encode()
        look = {"type": "Look", "key": key.decode(), "version": 1 << 50, "id": "0" * 32}
        with client.Conn(address=host.listen, timeout=30 * SLOW) as asker:
            link.send_bytes(values_frame(record(stored, b" " + key, 1 << 50)))
            for _ in range(100_000):
                asker.send_bytes(client.frame(look))
                if asker.recv()["has_value"]:
                    break
            assert len(contents(host)) == left


@pytest.mark.slow
def test_every_file_of_an_import_counts(net):
    a, b, _ = fleet(net, a={}, b={"store__files_quota": "5"}, c={"store__keep_files": "file~x"})
    assert put(a, "x", b"fits")[0] == put(a, "y", b"too large")[0] == 0
    lines = as_import({"app.k": "1"}) + a.run("values", "--json", "file~>").stdout
    done = run_into_deadline(lambda *wait: a.run("put", "--json", "--confirm", *wait, input=lines),
                             lambda done: verdicts(done) == (1, ["a ok", "b no-room", "c skipped"]))
    assert b'"key":"file~y"' in done.stdout
    b.reload(store__files_quota="1M")
    done = a.run("put", "--json", "--confirm", input=lines)
    assert verdicts(done) == (0, ["a ok", "b ok", "c skipped"])


@pytest.mark.slow
@pytest.mark.hosts
@pytest.mark.parametrize("option", ["--confirm", "--applied"])
def test_progress_is_shown_and_extends_the_wait_also_without_the_key(net, option):
    if reason := hosts.why_not():
        pytest.skip(reason)
    with hosts.Hosts(len(bad_days_fleet.NAMES)) as network, contextlib.closing(net):
        writer, _, edge = machines = bad_days_fleet.create(net, network)[2:]
        edge.configure({"hooks.value_keys": "file~>"})
        for machine in machines:
            machine.up()
        bad_days_fleet.wait_linked(machines)
        network.limit_line(edge.number, "800kbit", "800kbit")
        (writer.directory / "x").write_bytes(os.urandom(int(1_200_000 * SLOW)))
        key = writer.key_file("unreadable", KEY, mode=0)["security.key_file"]
        argv = [*writer.prefix, f"SEEDPEER_SECURITY_KEY_FILE={key}", *OBEY_FILE_MODES, PEER,
                "put", "file~x", "--file=x", option, f"--wait={6 * SLOW}"]
        with contextlib.closing(Terminal(net, argv, "operator")) as terminal:
            terminal.wait(r"edge \w+, [5-9]\d%", 60)
            assert terminal.process.wait(60 * SLOW) == 0, terminal.read()
        assert len(contents(edge)) == 1
