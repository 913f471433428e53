"""Input in the style of other tools: - and @FILE as values, and exports of Consul and etcd."""

import json
import shutil

import pytest
from value_host import base64_of, single

VALUES = {"app/": b"", "/app/nginx.conf": "grüß\n".encode(), "app/blob": bytes(range(256)) * 200}


def consul(values):
    return [{"key": key, "flags": 0, "value": base64_of(data)} for key, data in values.items()]


def etcd(values):
    """etcdctl omits an empty value."""
    return {"header": {"cluster_id": 14841639068965178418, "member_id": 10276657743932975437,
                       "revision": 9, "raft_term": 2},
            "kvs": [{"key": base64_of(key.encode()), "create_revision": 2, "mod_revision": 2,
                     "version": 1, **({"value": base64_of(data)} if data else {})}
                    for key, data in values.items()],
            "count": len(values)}


@pytest.mark.sanitize
def test_a_dash_is_refused_and_a_file_name_is_stored_with_a_warning(net):
    host = single(net)
    for operands, value, advice in ((["k", "@a.yml"], "@a.yml", "--file PATH"),
                                    (["--", "k", "@a.yml"], "@a.yml", None),
                                    (["k", "--", "-"], "-", None),
                                    (["@k", "@"], "@", None),
                                    (["k", "ann@a.yml"], "ann@a.yml", None),
                                    (["k", "--file", "-"], "input", None)):
        said = host.succeeds("--put", *operands, input=b"input").stderr.decode()
        assert advice in said if advice else "as typed" not in said, operands
        key = "@k" if "@k" in operands else "k"
        assert host.lookup([key]) == {key: value}
    for operands in ["k", "-"], ["k", "-", "--"], ["file~k", "-"]:
        host.fails(2, "--file -", "put", *operands, input=b"other")
    assert host.lookup(["k"]) == {"k": "input"} and host.rows("file~>") == []
    assert b"--file PATH" in host.succeeds("put", "file~k", "@a.yml").stderr


@pytest.mark.sanitize
def test_only_exports_are_taken_for_exports(net):
    host = single(net)
    large = {f"k{i}": bytes(60000) for i in range(20)}  # one line of over 1 MiB
    for document, reason in ((consul(large), "export of Consul"), (etcd(large), "export of etcd"),
                             ([{"key": "a", "value": "MQ=="}], "export of Consul"),
                             ([{"key": "a", "data": "1"}], "line 1:"),
                             ({"key": "a", "flags": 0, "value": "1"}, "line 1:")):
        for indent in None, 2:
            host.fails(1, reason, "--put", "--json",
                       input=json.dumps(document, indent=indent).encode())
    assert host.values() == {}


@pytest.mark.sanitize
def test_an_import_says_why_it_wrote_nothing(net):
    host = single(net)
    for key, data, shown in (("a,b", "", "a,b"), ("a\x1b[2J", "", r"a\x1b[2J"), ("n", 1, "n"),
                             ("k" * 999, "", "k" * 255 + "..."), ("big", "x" * 65537, "big")):
        lines = '{"key":"good","data":""}\n' + json.dumps({"key": key, "data": data})
        host.fails(1, f"the key '{shown}'", "--put", "--json", input=lines.encode())
    export = json.dumps(consul({"a": b"1"}), indent=2)
    for encoding in "utf-16", "utf-16-le", "utf-16-be":
        host.fails(1, "is UTF-16", "--put", "--json", input=export.encode(encoding))
    host.fails(1, "export of Consul", "--put", "--json", input=export.encode("utf-8-sig"))
    assert host.values() == {}
    for text, warns in (b"", True), (b" \r\n\n", True), (b'{"key":"a","data":""}', False):
        assert (b"is empty" in host.succeeds("--put", "--json", input=text).stderr) == warns


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("jq"), reason="jq is not installed")
@pytest.mark.parametrize("export", [json.dumps(consul(VALUES), indent="\t"),
                                    json.dumps(etcd(VALUES), separators=(",", ":"))],
                         ids=["consul", "etcd"])
def test_the_printed_command_imports_the_export(net, export):
    host = single(net)
    (host.directory / "FILE").write_text(export + "\n")
    refused = host.run("--put", "--json", input=export.encode() + b"\n")
    assert refused.returncode == 1 and host.values() == {}
    command = refused.stderr.decode().splitlines()[-1]
    done = net.run(*host.prefix, "sh", "-c", command, timeout=100)
    assert done.returncode == 0, done.stderr
    assert {key: host.succeeds("--get", key).stdout for key in host.values()} == VALUES
