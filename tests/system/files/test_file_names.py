"""Names of files that are no valid keys, and the warnings of upload."""

import pytest
from value_host import pair, single

NAMES = ["a b.pdf", "a  b", "1%3a2~rc.deb", "отчёт.txt", ".profile", "\x1b[2J\n", "\udcff", "$(id)"]


@pytest.mark.slow
def test_names_reach_downloads_lists_patterns_and_deletions(net):
    a, b = pair(net)
    for i, name in enumerate(NAMES):
        (a.directory / name).write_text(str(i))
        a.succeeds("upload", name, "--confirm")
        b.succeeds("download", name)
        assert (b.directory / name).read_text() == str(i)
    shown = sorted([*NAMES[:5], r"\x1b[2J\n", r"\xff", "$(id)"])
    assert sorted(row["name"] for row in b.ask("files")) == shown
    table = b.succeeds("files").stdout.decode().splitlines()[1:]
    assert sorted(line.rsplit(None, 6)[0] for line in table) == shown
    assert len(set(map(len, table))) == 1
    assert len(b.ask("files", "a >", "от>")) == 3
    b.succeeds("delete", "--matching", "file~a >")
    for name in NAMES[2:]:
        b.succeeds("delete", f"file~{name}")
    assert b.ask("files") == []


@pytest.mark.slow
def test_no_name_leaves_the_directory_of_a_download_or_hook(net):
    host = single(net, hooks__value="sh -c 'printenv SEEDPEER_FILE_NAME >>names'",
                  hooks__value_keys="file~>")
    for name in "../x", "a/../../x", "..", "a *", "é" * 70:
        done = host.run("upload", "-", name, input=b"x")
        assert done.returncode == 2 and b"a file's name" in done.stderr
    names = ["+=2E2E2F=x", "+=2E2E=/y", "d/a b"]
    (host.directory / "out").mkdir()
    for name in names:
        host.succeeds("upload", "-", name, "--applied", input=b"x")
        host.succeeds("download", name, "out")
    assert {path.name for path in host.directory.glob("out/*")} == {names[0], "y", "a b"}
    assert (host.directory / "names").read_text().splitlines() == names
    host.succeeds("applied", "file~d/a b", "file~d/a >")
    host.fails(1, r"no key matches file~a \x1b", "applied", "file~a \x1b")


@pytest.mark.slow
def test_upload_warns_of_a_second_file(net):
    host, _ = pair(net)
    for name in "a", "b\x1b":
        (host.directory / name).touch()
    warning = host.succeeds("upload", "a", "b\x1b").stderr
    assert rb"'a' is now stored under the name 'b\x1b'" in warning
    for operands in ["a"], ["./a", "a"], ["a", "c"], ["a", "state"], ["-", "a"]:
        assert b"warning" not in host.succeeds("upload", *operands, input=b"x").stderr


def test_the_library_encodes_names(net, seedpeer, monkeypatch):
    monkeypatch.chdir(single(net).directory)
    with seedpeer.Peer({"receive": "no"}) as peer, open("a", "w+b") as file:
        peer.put_file("file~é 1", file)
        peer.get_file("file~é 1", file)
        assert [seedpeer.file_name(value.key) for value in peer.values("file~>")] == ["é 1"]
        peer.delete("file~é 1")
        assert peer.values("file~>") == [] and seedpeer.file_name("a") is None
