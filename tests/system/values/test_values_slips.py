"""Likely slips get a warning, and still succeed."""

import pytest
from value_host import single

pytestmark = pytest.mark.slow
OWNER = "seedpeer.owner.spk1-v6ps2j3sga1cxg2ckpd4"
OPEN = "every member can change "


def test_a_key_that_only_looks_owned(net):
    host = single(net)
    for key in f"{OWNER}/price", OWNER, f"a.{OWNER}.b", OWNER.replace("spk1", "spk") + ".a":
        assert OPEN + key in host.succeeds("put", key, "1").stderr.decode()
    assert OPEN in host.succeeds("upload", "-", f"{OWNER}/menu", input=b"1").stderr.decode()
    assert host.put({"a": "1", f"{OWNER}/a": "1", f"{OWNER}/b": "1"}).count(OPEN) == 1
    assert OPEN not in host.succeeds("delete", "--matching", f"{OWNER}/>").stderr.decode()
    secret = host.journal.with_name("owner.key")
    secret.touch(0o600)
    secret.write_bytes(host.run("genkey").stdout)
    owner = host.run("to", "owner").stdout.decode().strip()
    assert OPEN not in host.put({f"{owner}.a/b": "1", "seedpeer.owner.name": "1"})
    host.down()
    assert host.process.log_text().count(OPEN) == 1


def test_a_pattern_that_deletes_keys_of_deployments(net):
    host, boots = single(net), "seedpeer.deploy.boots.a"
    host.put(dict.fromkeys([boots, "b", "seedpeer.deploy.release.a.1"], "1"))
    host.succeeds("upload", "-", "seedpeer.deploy.content.a.1", input=b"1")
    assert b"deployments" not in host.succeeds("delete", "--matching", boots).stderr
    done = host.succeeds("delete", "--matching", ">", "file~>")
    assert done.stdout == b"3\n" and b"deleted 2 keys of deployments" in done.stderr
