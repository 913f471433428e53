"""Owned keys behind, after and before a release that knows no signatures."""

import json
import sys
from pathlib import Path

from deadlines import run_into_deadline
from journal_host import QUEUED
from local_host import KEY
from net import PEER, wait_until
from owners import CATALOG, GIN, JAM, OFFICE, TEA, entrust, stored_name
from releases import only
from value_host import WITH_HOOK, ValueHost, single

UPLOAD = """import os, seedpeer, sys
with seedpeer.Peer({"wait": 60}) as peer:
    try:
        peer.put_file(sys.argv[1], open(os.pipe()[0], "rb"))  # it never ends
    except PermissionError as error:
        print(error)
"""


def old_host(net, released, name, **options):
    host = ValueHost(net, name=name, peer__name=name, **options)
    host.up(program=str(released / "bin/peer"))
    wait_until(lambda: host.listen in net.known(), what="the seed lists it")
    return host


def new_host(net, name):
    host = ValueHost(net, name=name, peer__name=name).up()
    wait_until(lambda: host.status()["neighbors"] and host.status()["values_complete"])
    return host


def check_unknown(host, *command):
    done = run_into_deadline(lambda *wait: host.run(*command, *wait),
                             lambda done: b"without its owner's signature" in done.stderr)
    assert (done.returncode, done.stdout) == (69, b"")


def notes(host):
    return " ".join(found["text"] for found in host.diagnosis("values"))


@only("0.10.0")
def test_behind_a_released_daemon_a_key_is_unknown_until_its_signature_arrives(net, released):
    net.start_seeds(1)
    old, office = old_host(net, released, "old"), new_host(net, "office")
    entrust(office)
    office.succeeds("put", TEA, "3", "--confirm")
    office.down()
    old.put({GIN: "0"})
    till = new_host(net, "till")
    till.wait_status(unknown_values=2)
    check_unknown(till, "get", TEA)
    till.fails(1, "no such value", "get", JAM)
    assert till.succeeds("get", JAM, "--default", "9").stdout == b"9"
    listed = till.succeeds("values", f"{OFFICE.name}.>")
    assert listed.stdout == b"" and b"may be stale" in listed.stderr
    assert till.succeeds("values", "app.>").stderr == b""
    assert "refused unsigned writes of 2 owned keys" in notes(till)
    old.down()
    till.restart()
    check_unknown(till, "get", TEA, "--default", "9")
    office.up()
    till.wait_status(unknown_values=0)
    assert till.values() == {TEA: "3"} and "unsigned" not in notes(till)
    wait_until(lambda: not till.journal.with_name("values.unknown").exists())
    old.up(program=str(released / "bin/peer")).put({GIN: "1", "last": "1"})
    till.wait_values({TEA: "3", "last": "1"})
    till.fails(1, "no such value", "get", GIN, "--wait", "60")


@only("0.10.0")
def test_a_released_neighbor_acknowledges_only_ordinary_writes(net, released):
    net.start_seeds(1)
    old, office = old_host(net, released, "old"), new_host(net, "office")
    entrust(office)
    assert QUEUED in office.put({TEA: "3"})
    wait_until(lambda: office.put({"open": "1"}) == "", what="the neighbor acknowledges in time")
    old.wait_values({TEA: "3", "open": "1"})
    new_host(net, "till")
    wait_until(lambda: office.put({TEA: "4"}) == "", what="the till acknowledges in time")


@only("0.10.0")
def test_a_released_library_is_refused_before_it_copies(net, released):
    done = net.run(*single(net).prefix, sys.executable, "-B", "-c", UPLOAD, f"file~{CATALOG}",
                   env={"PYTHONPATH": str(released / "bin/lib")})
    assert f"not written: only its owner may change file~{CATALOG}".encode() in done.stdout, done


@only("0.10.0")
def test_an_upgrade_drops_unsigned_rows_and_keeps_its_own_writes(net, released):
    net.start_seeds(1)
    till, office = old_host(net, released, "till", **WITH_HOOK), old_host(net, released, "office")
    office.wait_status(neighbors=1, values_complete=1)
    office.succeeds("upload", "-", CATALOG, "--confirm", input=b"unsigned")
    assert till.succeeds("download", CATALOG, "-").stdout == b"unsigned"
    for key, data in (TEA, "3"), (JAM, "4"), ("open", "1"):
        office.succeeds("put", key, data, "--applied")
    for host in till, office:
        host.down()

    dropped, rows = office.journal.with_name("values.dropped"), "SELECT count(*) FROM records"
    before = office.query(rows)
    dropped.mkdir()
    office.up().process.wait_log("values.dropped: .*keeping values in memory")
    office.down()
    assert office.query(rows) == before
    office.up().process.wait_log("values.dropped: ")
    dropped.rmdir()
    office.wait_status(values_file="ok")
    office.process.wait_log("dropped 3 owned keys(.*\n)+.*3 of them may exist nowhere else")
    office.restart()
    assert sorted(json.loads(line)["key"] for line in dropped.read_text().splitlines()) == [
        f"file~{CATALOG}", JAM, TEA]
    assert dropped.stat().st_mode & 0o777 == 0o600 and "state/values.dropped" in notes(office)
    check_unknown(office, "get", TEA)
    entrust(office)
    office.succeeds("put", "--json", input=dropped.read_bytes())
    assert office.succeeds("download", CATALOG, "-").stdout == b"unsigned"
    office.succeeds("delete", JAM)
    office.succeeds("upload", "-", CATALOG, input=b"signed")

    till.up().wait_values({TEA: "3", "open": "1"})
    wait_until(lambda: f"{JAM} deleted" in till.runs())
    assert till.runs().count("open 1") == 1
    assert till.succeeds("download", CATALOG, "-").stdout == b"signed"
    for _ in range(2):
        till.fails(1, "previous", "download", CATALOG, "-", "--previous")
        till.restart()
    assert till.set_aside() == office.set_aside() == []
    assert not till.journal.with_name("values.dropped").exists()


@only("0.10.0")
def test_an_upgrade_keeps_the_keys_that_only_look_owned(net, released):
    net.start_seeds(1)
    till, office = old_host(net, released, "till"), old_host(net, released, "office")
    word, number = "seedpeer.owner.customerservices.a", "seedpeer.owner.0123456789abcdef.a"
    office.put({word: "1", number: "2"})
    till.wait_values({word: "1", number: "2"})
    till.down()
    till.up(program=PEER).wait_values({word: "1", number: "2"})
    till.succeeds("put", number, "3")
    entrust(till)
    till.fails(1, "only its owner", "put", number, "4")
    till.succeeds("put", word, "5")


@only("0.10.0")
def test_each_upgrade_of_a_lone_machine_without_a_name_adds_to_its_dropped_writes(net, released):
    host = single(net, peer__name="")
    for key in TEA, GIN:
        host.down()
        host.up(program=str(released / "bin/peer")).put({key: "3"})
        host.down()
        host.up(program=PEER).process.wait_log("1 of them may exist nowhere else")
    lines = host.journal.with_name("values.dropped").read_text().splitlines()
    assert [json.loads(line)["key"] for line in lines] == [TEA, GIN]
    host.wait_status(unknown_values=0)


@only("0.10.0")
def test_signatures_survive_a_downgrade_that_rewrites_their_rows(net, released):
    host = single(net, **WITH_HOOK)
    secrets = entrust(host)
    host.succeeds("put", TEA, "3", "--applied")
    secrets.unlink()
    host.down()
    host.up(program=str(released / "bin/peer"))
    wait_until(lambda: host.ask("to", "rerun"))
    host.wait_runs(f"{TEA} 3", f"{TEA} 3")
    host.down()
    host.up(program=PEER)
    new_host(net, "till").wait_values({TEA: "3"})
    assert host.status()["unknown_values"] == 0 and host.set_aside() == []


@only("0.10.0")
def test_a_file_returns_whose_row_a_machine_has_replaced(net, released):
    net.start_seeds(1)
    host, other = old_host(net, released, "host"), new_host(net, "other")
    other.succeeds("upload", "-", "report", "--confirm", input=b"content")
    host.down()
    name = stored_name("report")
    rows = f"SELECT count(*) FROM records WHERE key = '${name}' AND instr(record, 'report')"
    assert host.query(rows) == 1
    host.set(peer__name=name)
    host.up(program=str(released / "bin/peer"))
    wait_until(lambda: name in str(host.ask("members", "--all")) and host.status()["neighbors"])
    host.succeeds("put", "later", "1", "--confirm")
    host.down()
    assert host.query(rows) == 0
    host.set(peer__name="host")
    host.up()
    wait_until(lambda: host.ask("files"), what="the neighbor supplies the file")
    other.down()
    host.restart()
    assert [row["name"] for row in host.ask("files")] == ["report"]
    host.down()
    assert host.query(rows) == 1 and host.set_aside() == []


def test_stored_signatures_and_doubts_open(net):
    net.set_up(1)
    net.set_key(KEY)
    host = ValueHost(net, peer__network="frozen")
    host.journal.parent.mkdir(mode=0o700)
    for name in "values_v1.sql", "values_v1_sealed.sql":
        host.sql(Path(__file__).with_name(name).read_text())
    host.journal.with_name("values.unknown").write_text(f"{GIN}\n")
    check_unknown(host.up(), "get", GIN)
    net.seed(0)
    assert new_host(net, "till").rows(f"{OFFICE.name}.>") == [
        {"key": f"{OFFICE.name}.price.tea", "data": "250", "version": 1798257000000,
         "writer": "alpha"}]
