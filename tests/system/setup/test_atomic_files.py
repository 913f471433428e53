"""The files of `init`, `join` and `download` survive a power loss, and replace nothing else."""

import errno
import os

import pytest
from fixtures import preloaded
from local_host import OBEY_FILE_MODES
from net import PEER, free_port
from value_host import single


@pytest.fixture(scope="module")
def shim(tmp_path_factory):
    return preloaded("sync_shim", tmp_path_factory.mktemp("shim"))


def synced(trace):
    """Returns the entries of each folder at its last sync."""
    rows = [line.split("\t") for line in trace.read_text().splitlines()]
    return {folder: set(names) - {".", ".."} for folder, *names in rows}


def set_up(net, home, env, *words):
    def address():
        return f"127.0.0.1:{free_port('127.0.0.1')}"
    return net.run(PEER, "-c", home / "config.ini", "-l", address(),
                   *(words or ("init", address())), env={"XDG_STATE_HOME": str(home), **env})


def test_init_and_join_sync_their_folder_and_its_new_parents(net, shim):
    trace, first, second = (net.directory.resolve() / name for name in ("trace", "a/etc", "b/etc"))
    for home, words, names in (first, (), {"join"}), (second, ("join", first / "join"), set()):
        assert set_up(net, home, shim | {"SYNC_TRACE": str(trace)}, *words).returncode == 0
        seen = synced(trace)
        assert seen[str(home)] == {"key", "config.ini", *names}
        assert "etc" in seen[str(home.parent)] and home.parent.name in seen[str(trace.parent)]


def test_init_reports_a_folder_that_fails_to_sync(net, shim):
    done = set_up(net, net.directory / "etc", shim | {"SYNC_ERRNO": str(errno.EIO)})
    assert done.returncode == 1 and b"key: Input/output error" in done.stderr


def test_init_keeps_a_key_that_appears_meanwhile(net, shim):
    home = net.directory / "etc"
    done = set_up(net, home, shim | {"SYNC_RIVAL": str(home / "key")})
    assert done.returncode == 1 and b"key: File exists" in done.stderr
    assert os.listdir(home) == ["key"] and os.readlink(home / "key") == "rival"


def test_a_download_syncs_its_folder_where_it_can(net, shim):
    def download(path, prefix=(), **env):
        return net.run(*prefix, *host.prefix, PEER, "download", "note", path,
                       env=shim | {name: str(value) for name, value in env.items()})

    host = single(net)
    host.succeeds("upload", "-", "note", input=b"text")
    out, trace = host.directory.resolve() / "out", net.directory / "trace"
    out.mkdir()
    for path, names in ("out", {"note"}), ("out/copy", {"note", "copy"}):
        assert download(path, SYNC_TRACE=trace).returncode == 0
        assert synced(trace) == {str(out): names}
    assert b"Input/output error" in download("out/copy", SYNC_ERRNO=errno.EIO).stderr
    assert download("out/unsupported", SYNC_ERRNO=errno.EINVAL).returncode == 0
    (out / "note").unlink()
    assert b"it exists" in download("out", SYNC_RIVAL=out / "note").stderr
    (out / "note").unlink()
    out.chmod(0o300)
    done = download("out", OBEY_FILE_MODES)
    out.chmod(0o700)
    assert done.returncode == 0, done.stderr
    assert {path.name: path.read_text() for path in out.iterdir()} == dict.fromkeys(
        ("note", "copy", "unsupported"), "text")
