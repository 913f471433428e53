"""From one version of a folder to the next: interrupted copies, going back, and warnings."""

import os
import shutil
import time

import pytest
from folder_commands import (CHUNK, DOWNLOAD, SEGMENT, install, interrupt, make, publish, shown,
                             small_disk, traced)
from machine_helpers import NOBODY, needs_root
from net import PEER
from value_host import cut_off, pair, single

FILM, OTHER, PICTURE = os.urandom(10 * CHUNK + 1), os.urandom(10 * CHUNK), os.urandom(CHUNK + 1)


def private(host, pattern="*"):
    return sorted((host.directory / "www/.seedpeer-mirror").glob(pattern))


def switch(host, tree):
    publish(host, tree)
    assert install(host) == tree


def writes(host, tree):
    """Installs the tree, and returns the number of writes."""
    publish(host, tree)
    status, calls = traced(host)
    assert status == 0 and shown(host) == tree
    return calls.count("write")


def fail_at_the_film(host):
    done = host.net.run(*host.prefix, "sh", "-c", 'trap "" XFSZ; ulimit -f 1; exec "$@"', "-",
                        PEER, *DOWNLOAD, timeout=100)
    assert b"www/current/film: File too large" in done.stderr


def add_cache(folder, mode=0o755):
    cache = folder / "__pycache__"
    cache.mkdir()
    (cache / "a.pyc").touch()
    cache.chmod(mode)
    for path in cache / "a.pyc", cache:
        os.chown(path, NOBODY, NOBODY)


def test_later_versions_continue_an_interrupted_copy(net):
    host, first = single(net), {"b": b"first", "c": b"first"}
    switch(host, first)
    publish(host, {"a": PICTURE, "b": b"second", "c": None, "d": b"gone", "film": FILM})
    interrupt(host, 3 * CHUNK)
    publish(host, {"a": PICTURE, "b": b"third", "c": None, "e": PICTURE[::-1], "film": FILM})
    interrupt(host, 7 * CHUNK + 5)
    assert shown(host) == first
    assert writes(host, {**first, "a": PICTURE, "renamed": FILM}) == 4
    assert (host.directory / "www/current/renamed").stat().st_mode & 0o777 == 0o444
    assert len(private(host)) == 2


@pytest.mark.parametrize("left, expected", [
    (FILM[:2 * CHUNK] + bytes(CHUNK) + FILM[3 * CHUNK:], 9), (FILM + b"more", 1), (b"", 11),
    (None, 11)], ids=["hole", "longer", "empty", "link"])
def test_a_damaged_copy_is_corrected(net, left, expected):
    host = single(net)
    publish(host, {"film": FILM})
    interrupt(host, CHUNK)
    copy, = private(host, "copies/*")
    copy.unlink()
    if left is None:
        copy.symlink_to(host.directory / "config.ini")
    else:
        copy.write_bytes(left)
    assert writes(host, {"film": FILM}) == expected


def test_a_segment_is_synced_before_the_next_and_is_not_read_again(net):
    host, film = single(net), os.urandom(SEGMENT + 3 * CHUNK)
    publish(host, {"film": film})
    interrupt(host, SEGMENT)
    copy, = private(host, "copies/*")

    def spoil_the_segment():
        copy.chmod(0o644)
        with copy.open("r+b") as file:
            os.pwrite(file.fileno(), bytes(8), SEGMENT - 8)
    spoil_the_segment()
    assert traced(host, 7, "kill")[1][-4:] == ["write", "fsync", "write", "write"]
    assert copy.read_bytes() == film[:-CHUNK]
    spoil_the_segment()
    assert traced(host)[1].count("write") == 1


def test_a_finished_part_is_not_read_again(net):
    """Otherwise, many films would use up each run of a hook. Only reading finds this edit."""
    host = single(net)
    publish(host, {"a": PICTURE, "film": FILM})
    interrupt(host, 2 * CHUNK)
    part, = private(host, "draft/a")
    sealed = part.stat().st_mtime_ns
    part.chmod(0o644)
    part.write_bytes(PICTURE[::-1])
    part.chmod(0o444)
    os.utime(part, ns=(0, sealed))
    assert install(host) == {"a": PICTURE[::-1], "film": FILM}


def test_a_failure_after_a_dropped_draft_names_its_own_file(net):
    host = single(net)
    publish(host, {"film": FILM})
    interrupt(host, CHUNK)
    private(host, "draft")[0].chmod(0o555)
    publish(host, {"a": b"text", "film": FILM})
    fail_at_the_film(host)


def test_the_copies_of_a_withdrawn_version_are_freed(net):
    host = single(net)
    switch(host, {"a": b"first"})
    for film in FILM, OTHER:
        publish(host, {"a": PICTURE, "film": film})
        interrupt(host, 2 * CHUNK)
        assert [path.read_bytes() for path in private(host, "copies/*")] == [film[:2 * CHUNK]]
    switch(host, {"a": b"first"})
    assert len(private(host)) == 1


def test_a_disk_error_drops_unfinished_work_but_another_failure_keeps_it(net):
    host = single(net)
    publish(host, {"a": b"text", "film": FILM})
    interrupt(host, 5 * CHUNK)
    fail_at_the_film(host)
    assert [path.stat().st_size for path in private(host, "*/*")] == [5 * CHUNK, 4]
    assert traced(host, 4)[0] == 74 and private(host) == []


@needs_root
@pytest.mark.parametrize("tree, expected", [({"a": OTHER, "b": FILM + FILM}, 3),
                                            ({"c": 3 * FILM}, 31)], ids=["same", "other"])
def test_unfinished_work_takes_no_room_from_the_next_version(net, tree, expected):
    host = single(net)
    with small_disk(host, f"size={35 * CHUNK}"):
        publish(host, {"a": OTHER, "b": FILM + FILM})
        interrupt(host, 18 * CHUNK)
        assert writes(host, tree) == expected and len(private(host)) == 1


@needs_root
def test_a_refusal_after_a_dropped_draft_has_one_reason(net):
    host = single(net)
    with small_disk(host, f"size={15 * CHUNK}"):
        publish(host, {"film": FILM})
        interrupt(host, CHUNK)
        publish(host, {"film": FILM, "other": OTHER})
        done = host.run(*DOWNLOAD)
        assert done.returncode == 74 and done.stderr.count(b"not enough space") == 1
        assert private(host) == []


@needs_root
def test_going_back_needs_no_room(net):
    host, right = single(net), {"film": FILM, "page": b"right"}
    with small_disk(host, "size=2m"):
        switch(host, right)
        switch(host, {"film": OTHER, "page": b"wrong"})
        www = host.directory / "www"
        (www / "log").write_bytes(bytes(shutil.disk_usage(www).free))
        assert writes(host, right) == 0


def test_a_changed_file_is_later_than_the_one_that_it_replaces(net):
    host = single(net)
    right = {"film": FILM, "page": b"right", "logo": PICTURE}
    wrong = {**right, "film": OTHER, "page": b"wrong"}
    film, page, logo = (host.directory / "www/current" / name for name in right)

    def date(second, *paths):
        for path in paths:
            os.utime(path, ns=(0, second * 10**9 + path.stat().st_mtime_ns % 10**9))

    def seconds():
        return {path.stat().st_mtime_ns // 10**9 for path in (film, page)}
    began = int(time.time()) - 1
    switch(host, right)
    date(1000, film, page, logo)
    seal = film.stat().st_mtime_ns % 10**9
    switch(host, wrong)
    date(1000, film, page)
    assert writes(host, right) == 0 and min(seconds()) >= began
    assert film.stat().st_mtime_ns % 10**9 == seal
    future = began + 10**6  # as after the clock was set back
    date(future, film, page)
    for step, tree in enumerate([wrong, right, {**wrong, "new": b""}], 1):
        switch(host, tree)
        assert seconds() == {future + step}
    for path in film, page:
        path.chmod(0o644)
    assert install(host) == tree and seconds() == {future + 4}
    date(1000, film, page)
    switch(host, right)
    assert seconds() == {future + 2} and int(logo.stat().st_mtime) == 1000


@needs_root
@pytest.mark.parametrize("mode", [0o755, 0o700, 0o1777], ids=oct)
def test_the_cache_of_another_user_keeps_no_film_and_blocks_no_version(net, mode):
    host = single(net)
    host.prefix = ["setpriv", "--bounding-set=-fowner", "--inh-caps=-fowner", *host.prefix]
    trees = [{"film": PICTURE + bytes(i)} for i in range(4)]
    for tree in trees:
        switch(host, tree)
        add_cache(host.directory / "www/current", mode)
    for tree in trees[2], trees[0]:
        publish(host, tree)
        said = host.succeeds(*DOWNLOAD).stderr
        assert said.count(b"cannot remove an old") == said.count(b"another user has added") == 1
        assert shown(host)["film"] == tree["film"] and len(private(host, "*/film")) == 2
    publish(host, {"film": FILM})
    interrupt(host, CHUNK)
    add_cache(*private(host, "draft"), mode)
    assert b"another user" not in host.succeeds(*DOWNLOAD).stderr
    assert shown(host) == {"film": FILM}


def test_only_the_download_of_an_index_is_refused(net, seedpeer, monkeypatch):
    host, _ = pair(net)
    make(host, {}, "www")
    for page in b"1", b"2", b"\0seedpeer folder\n":
        assert "warning" not in publish(host, {"page": page}, "--confirm")
        assert host.succeeds(*DOWNLOAD).stderr == b""
    monkeypatch.chdir(host.directory)
    make(host, {"index": b"mine"}, "out")
    for words in ("download", "media", "out/index"), ("get", "file~media"):
        host.fails(1, "use download --mirror", *words)
    with seedpeer.Peer({"receive": "no"}) as peer, open("out/index", "r+b") as file:
        peer.fetch("file~media")
        with pytest.raises(IsADirectoryError):
            peer.get_file("file~media", file)
    assert (host.directory / "out/index").read_bytes() == b"mine"
    host.succeeds("upload", "site/page")
    assert host.succeeds("download", "page").stderr == b""


def test_an_offline_upload_of_a_folder_may_need_repeating(net):
    host, _ = cut_off(net)
    assert "repeat this upload" in publish(host, {"page": b"text"})
    assert b"repeat" not in host.succeeds("upload", "site/page").stderr


@needs_root
def test_only_a_hidden_home_gets_the_advice_about_the_sandbox(net):
    host = single(net)
    publish(host, {"page": b"text"})
    shutil.copy(PEER, host.directory / "program")  # the checkout may be in a home
    hidden, missing = b"ProtectHome=tmpfs", b"make the folder first"
    for mount, path, advice in [("-t tmpfs -o ro,mode=0 none /home", "/home/a/b", hidden),
                                ("-t tmpfs -o ro none /home", "/home/a/b", hidden),
                                ("-t tmpfs -o ro none /root", "/root/a", hidden),
                                ("-t tmpfs none /home", "/home/a/b", missing),
                                ("-t ramfs -o ro none /home", "/home/a/b", missing),
                                ("-t tmpfs -o mode=0 none /home", "/home", b"give the folder"),
                                ("-t tmpfs -o ro none /mnt", "/mnt", b"ReadWritePaths")]:
        command = ["unshare", "-m", "sh", "-c", f'mount {mount} && exec "$@"', "-", *host.prefix,
                   host.directory / "program", "download", "media", path]
        folder, file = net.run(*command, "--mirror"), net.run(*command)
        assert folder.returncode == file.returncode == 74 and advice in folder.stderr
        assert (hidden in file.stderr) == (advice == hidden)
