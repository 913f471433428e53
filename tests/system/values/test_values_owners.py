"""Only the owner of a key can change it."""

import errno
import json
import os
import re

import pytest
from deadlines import run_into_deadline
from local_host import KEY
from net import wait_until
from owners import CATALOG, GIN, JAM, OFFICE, RIVAL, TEA, entrust, stored_name
from value_host import (
    WITH_HOOK,
    ValueHost,
    as_import,
    cut_off,
    pair,
    record,
    single,
    sums_frame,
    value_link,
    values_frame,
)


def refusal(key):
    return f"not written: only its owner may change {key}; this machine has no secret for it"


def test_only_the_owner_writes_and_everybody_reads(net):
    till, office = pair(net, **WITH_HOOK)
    entrust(office)
    receipts = office.succeeds("put", TEA, "3", "--applied", "--json").stdout
    assert b'"result":"applied"' in receipts
    office.succeeds("upload", "-", CATALOG, "--confirm", input=b"genuine")
    for key, *command in ((TEA, "put", TEA, "0"), (TEA, "delete", TEA), (GIN, "put", GIN, "0"),
                          (f"file~{CATALOG}", "delete", f"file~{CATALOG}"),
                          (f"file~{CATALOG}", "upload", "config.ini", CATALOG)):
        till.fails(1, refusal(key), *command)
    done = till.run("to", "put", TEA, "0")
    assert done.returncode == 1 and refusal(TEA).encode() in done.stdout + done.stderr
    mistyped = f"{OFFICE.name[:-1]}.tea"
    office.fails(1, refusal(mistyped), "put", mistyped, "0")
    till.put({"seedpeer.owner.email": "open"})
    office.succeeds("delete", TEA, "--applied")
    till.wait_runs(f"{TEA} 3", "seedpeer.owner.email open", f"{TEA} deleted")
    till.restart()
    assert till.succeeds("download", CATALOG, "-").stdout == b"genuine"
    till.fails(1, "no such value", "get", TEA)


def test_the_library_and_http_write_only_with_the_secret(net, seedpeer, monkeypatch):
    host = single(net)
    monkeypatch.chdir(host.directory)
    path = f"/v1/values/{JAM}"
    reader, writer = os.pipe()  # it never ends, so an upload has to be refused without it
    with seedpeer.Peer({"wait": 60}) as peer, open(reader, "rb") as endless, open(writer, "wb"):
        secrets = entrust(host)
        peer.put(TEA, "3")
        assert host.call("PUT", path, b"4")[0] == 200
        secrets.unlink()
        for write in (lambda: peer.put(TEA, "0"), lambda: peer.delete(TEA),
                      lambda: peer.put_file(f"file~{CATALOG}", endless)):
            with pytest.raises(OSError, match="not written: only its owner") as failure:
                write()
            assert failure.value.errno == errno.EPERM
        for request in ("PUT", path, b"0"), ("DELETE", path):
            status, answer = host.call(*request)
            assert status == 403 and refusal(JAM) in str(answer)
        assert [(value.key, value.data) for value in peer.values()] == [(JAM, b"4"), (TEA, b"3")]
    with host.request("GET", path) as response:
        assert response.read() == b"4"
    assert not list(host.directory.glob("state/files/*"))


def test_an_export_moves_to_a_new_owner(net):
    till, office = pair(net)
    entrust(office, RIVAL.line, OFFICE.line)
    office.put({TEA: "3"})
    office.succeeds("upload", "-", CATALOG, "--confirm", input=b"genuine")
    export = till.succeeds("values", "--json", f"{OFFICE.name}.>", f"file~{OFFICE.name}.>").stdout
    copy = export.replace(OFFICE.name.encode(), RIVAL.name.encode())
    till.fails(1, "only its owner may change", "put", "--json", input=copy)
    office.succeeds("put", "--json", "--confirm", input=copy)
    assert till.values() == {TEA: "3", f"{RIVAL.name}.tea": "3"}
    assert till.succeeds("download", f"{RIVAL.name}.catalog", "-").stdout == b"genuine"


def test_a_write_of_several_parts_is_refused_before_the_first(net):
    """Its parts have 512 KiB, and the owned keys are in the last one."""
    host = single(net)
    values = {**{f"app.{i:0240}": "" for i in range(2500)}, TEA: "3", f"{RIVAL.name}.tea": "4"}
    entrust(host, RIVAL.line)
    host.fails(1, refusal(TEA), "put", "--json", input=as_import(values))
    assert host.status()["values"] == 0
    entrust(host, RIVAL.line, OFFICE.line)
    host.put(values)
    entrust(host, OFFICE.line)
    host.fails(1, refusal(f"{RIVAL.name}.tea"), "delete", "--matching", ">")
    assert host.status()["values"] == len(values)


def test_to_owner_and_doctor_report_the_secrets(net):
    def check_unusable(reason):
        for options in [], ["--json"]:
            done = host.run("to", "owner", *options)
            assert done.returncode == 1 and reason in (done.stdout + done.stderr).decode()
        assert reason in json.loads(done.stdout)["error"]
        return findings()

    def findings():
        return [(found["finding"], found["text"]) for found in host.diagnosis("owner")]
    net.set_up(1)
    net.set_key(KEY)
    net.seed(0)
    host = ValueHost(net).up()
    assert check_unusable("no owner's secret: ") == []
    path, names = entrust(host, OFFICE.line, "# next", RIVAL.line), [OFFICE.name, RIVAL.name]
    assert host.run("to", "owner").stdout.decode().splitlines() == names
    assert names[0] == "seedpeer.owner.spk1-v6ps2j3sga1cxg2ckpd4"
    assert host.ask("to", "owner") == [{"owner": name} for name in names]
    assert findings() == [("ok", f"daemon {host.port} signs for {name}") for name in names]
    for lines, mode, reason in (([OFFICE.line, KEY], 0o600, "the key of the network"),
                                (["garbage"], 0o600, "owner.key"), ([], 0o644, "owner.key")):
        entrust(host, *lines)
        path.chmod(mode)
        (result, text), = check_unusable(reason)
        assert result == "wrong" and reason in text
        host.fails(1, reason, "put", TEA, "3")


def test_forged_records_are_counted_and_logged_at_a_bounded_rate(net):
    host, count = single(net, **WITH_HOOK), 500
    host.put({"first": "1"})
    genuine, forged = record(TEA.encode(), b"3"), record(TEA.encode(), b"0", version=2)
    link = value_link(host)
    link.send_bytes(values_frame(
        genuine + OFFICE.seal(genuine), forged + OFFICE.seal(genuine), forged + RIVAL.seal(forged),
        *(record(f"{GIN}.{i}".encode(), b"0") for i in range(count)), record(b"last", b"1"),
        round=1))
    host.wait_runs("first 1", f"{TEA} 3", "last 1")
    status = host.status()
    assert (status["rejected"]["unsigned"], status["rejected"]["forged"]) == (count, 2)
    lines = re.findall(r" reject .*", host.process.synced_log())
    assert len(lines) < count / 10
    assert any(f"{TEA} with an invalid signature" in line for line in lines)
    assert any(f"{GIN}.0 without its owner's signature" in line for line in lines)
    done = run_into_deadline(lambda *wait: host.run("get", f"{GIN}.0", *wait),
                             lambda done: b"signature" in done.stderr)
    assert done.returncode == 69
    assert host.run("to", "get", TEA).stdout.endswith(b"owner's keys\n3\n")


def test_a_machine_with_the_stored_name_of_a_file_does_not_erase_it(net):
    host, name = single(net), stored_name("report")
    host.succeeds("upload", "-", "report", input=b"content")
    value_link(host).send_bytes(values_frame(
        record(f"${name}".encode(), version=2**50, deleted=1), record(b"last", b"1"), round=1))
    host.wait_values({"last": "1"})
    host.restart(peer__name=name)
    host.put({"last": "2"})
    assert host.run("forget", name).returncode != 0
    host.restart(peer__name="host")
    assert host.succeeds("download", "report", "-").stdout == b"content"


def test_a_deletion_runs_if_the_row_of_its_key_was_damaged(net):
    host, other = pair(net, **WITH_HOOK)
    other.succeeds("put", "a", "1", "--applied")
    wait_until(lambda: host.status()["values_waiting"] == 0)
    host.down()
    other.succeeds("delete", "a")
    host.sql("UPDATE records SET checksum = checksum + 1 WHERE key = 'a'")
    host.up().wait_runs("a 1", "a deleted")


def test_a_received_signature_is_stored(net):
    host, genuine = single(net), record(TEA.encode(), b"3", version=2)
    value_link(host).send_bytes(values_frame(
        genuine + OFFICE.seal(genuine), record(TEA.encode(), b"older"), round=1))
    host.wait_values({TEA: "3"})
    host.down()
    assert host.query(f"SELECT record FROM records WHERE key = '{TEA}'") == (
        genuine + OFFICE.seal(genuine))


def test_a_record_that_loses_is_not_verified(net):
    host = single(net)
    entrust(host)
    host.put({TEA: "3"})
    value_link(host).send_bytes(values_frame(record(TEA.encode()), record(b"last", b"1"), round=1))
    host.wait_values({TEA: "3", "last": "1"})
    assert host.status()["rejected"]["unsigned"] == 0


def test_doubts_are_saved_as_they_come_and_go(net):
    def refuse(number, key, *saved):
        link.send_bytes(values_frame(record(key.encode()), number=number))
        wait_until(lambda: path.exists() and path.read_text().split() == list(saved))
    host, _ = cut_off(net)
    path, link = host.journal.with_name("values.unknown"), value_link(host)
    refuse(1, TEA, TEA)
    refuse(2, GIN, TEA, GIN)
    entrust(host)
    host.put({TEA: "3"})
    assert host.succeeds("get", TEA).stderr == b""
    link.send_bytes(sums_frame(complete=True) + values_frame(number=3, round=1))
    wait_until(lambda: not path.exists())
    link.close()
    host.wait_status(neighbors=0)
    link = value_link(host)
    refuse(1, JAM, JAM)


def test_many_keys_of_one_owner_do_not_hide_the_next_from_the_first_part(net):
    host, (first, second) = single(net), sorted((OFFICE, RIVAL), key=lambda owner: owner.name)
    entrust(host, first.line)
    values = {f"{first.name}.{second.name}.{i}": "x" * 60000 for i in range(12)}
    host.fails(1, refusal(f"{second.name}.tea"), "put", "--json",
               input=as_import({**values, f"{second.name}.tea": "3"}))
    assert host.status()["values"] == 0
