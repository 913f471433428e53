"""A release takes away nothing that is in use, and a failed one leaves nothing behind."""

import contextlib
import os
import shutil
import signal
import sqlite3
import stat
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest
import real_disk
from deploy_fleet import SHORT_TIMEOUT
from deploy_solo import Release, Solo, entry, folder
from hosts import run
from machine_helpers import needs_root
from net import PEER, wait_until

pytestmark = pytest.mark.slow


def unique_name():
    return f"app-{os.getpid()}"


@pytest.fixture
def solo(net):
    return Solo(net)


def names(root):
    return sorted(str(path.relative_to(root)) for path in root.rglob("*") if path.is_file())


@contextlib.contextmanager
def database(path, *rows):
    """Keeps a database open, with these rows only in its log."""
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as db:
        db.executescript("pragma journal_mode = wal; create table if not exists t (n)")
        db.executemany("insert into t values (?)", zip(rows))
        yield db


def rows_of(source, copy):
    """Returns what a crash would leave of the folder's database."""
    with database(shutil.copytree(source, copy) / "db") as db:
        return [n for n, in db.execute("select n from t")]


def mounted_target(solo, **settings):
    """An agent examines the mounts of all processes, and recognizes replaced content by the name
    of its target. The agents of other tests must not take these mounts for their own."""
    return solo.target(unique_name(), path=solo.app, **settings)


@contextlib.contextmanager
def container(solo, source, view):
    process = solo.net.start(["unshare", "-m", "sh", "-ec", f"mount --bind {source} {view}; "
                              "echo mounted; exec sleep 99"], "container")
    wait_until(process.out)
    yield Path(f"/proc/{process.pid}/root{view}")
    process.kill()


@pytest.mark.hosts
@pytest.mark.sanitize
@pytest.mark.parametrize("part", ["", "page"])
def test_a_mount_of_the_old_content_fails_the_release(solo, part):
    site, view = folder(solo.work / "site", page="1"), folder(solo.work / "a view", page="")
    target = mounted_target(solo, timeout=1)
    solo.applies(target, site)
    with container(solo, solo.app / part, f"'{view / part}'"):
        for source in folder(site, page="2"), "--remove":
            error = solo.fails(target, source)
            assert "restart its container" in error and f"mount {solo.root}/ instead" in error
            assert error.endswith("; restored")
    solo.applies(target, site)


@pytest.mark.hosts
@pytest.mark.parametrize("work", ["true", "touch log"])
def test_a_container_that_keeps_the_failed_content_is_not_restored(solo, work):
    site, view = folder(solo.work / "site", page="1"), folder(solo.work / "view")
    solo.applies(mounted_target(solo, reload="true", timeout=SHORT_TIMEOUT), site)
    start = (f"cd {solo.app}; {work}; cd /; "
             f"unshare -m sh -c 'mount --bind {solo.app} {view}; echo $$ >{view}.pid; "
             f"exec sleep 99' & until [ -s {view}.pid ]; do sleep 0.05; done; false")
    error = solo.send(mounted_target(solo, reload=start), folder(site, page="2"))["a"]["error"]
    os.kill(int(view.with_suffix(".pid").read_text()), signal.SIGKILL)
    assert "restart its container" in error and error.endswith("; NOT restored")


@needs_root
def test_a_process_in_a_chroot_hides_no_mount_of_its_namespace(solo):
    site, view = folder(solo.work / "site", page="1"), folder(solo.work / "view")
    solo.applies(mounted_target(solo), site)
    script = f"import os\nif os.fork(): os.chroot('{site}'); print(1, flush=True)\nos.read(0, 1)"
    jail = solo.net.start(["unshare", "-m", "sh", "-ec", f'mount --bind {solo.app} {view}; '
                           'exec "$0" -c "$1"', sys.executable, script], "jail",
                          stdin=subprocess.PIPE)
    wait_until(jail.out)
    assert "mounted" in solo.fails(mounted_target(solo, timeout=1), folder(site, page="2"))
    jail.popen.stdin.close()
    assert jail.wait(30) == 0


@pytest.mark.hosts
def test_harmless_mounts_do_not(solo):
    site, view = folder(solo.work / "site", page="1"), folder(solo.work / "view")
    solo.applies(mounted_target(solo), site)
    namesake = folder(folder(solo.work / f".seedpeer-{unique_name()}") / "app")
    with container(solo, solo.app, solo.app), container(solo, namesake, view):
        solo.applies(mounted_target(solo, timeout=1), folder(site, page="2"))
    with container(solo, solo.app, view) as seen:
        solo.applies(mounted_target(solo, keep="data", timeout=1), folder(site, page="3"))
        assert (seen / "page").read_text() == "3"


@pytest.mark.parametrize("shape", ["folder", "kept", "file"])
def test_steps_that_search_the_parent_find_no_replaced_file(solo, shape):
    """update-ca-certificates searches like this, and would go on trusting a removed CA."""
    def source(text):
        return text if shape == "file" else folder(solo.work / text, **{f"{text}.crt": text})

    def loaded():
        return [(solo.work / step).read_text().strip() for step in ("reload", "health")]

    search = f"find -L {solo.root} -type f -exec cat {{}} + >{solo.work}/"
    target = solo.target("app", reload=f"{search}reload; ! grep bad {solo.work}/reload",
                         health=f"{search}health", **{"keep": "data"} if shape == "kept" else {})
    for text in "old", "new":
        solo.applies(target, source(text))
        assert loaded() == [text] * 2
    assert solo.fails(target, source("bad")).endswith("; restored")
    assert loaded() == ["new"] * 2
    solo.applies(target, "--remove")
    assert loaded()[0] == "" and not list(solo.first.directory.rglob(".seedpeer-app*"))


def test_a_failed_removal_restores_the_parent_that_its_reload_has_deleted(solo):
    path = folder(solo.root / "conf.d") / "app"
    target = solo.target("app", path=path, reload=f"! rmdir {path.parent}")
    solo.applies(target, "1")
    assert solo.fails(target, "--remove").endswith("; restored")


@pytest.mark.sanitize
def test_the_side_files_of_a_kept_database_stay_and_no_others_come(solo):
    site, target = folder(solo.work / "site", page="1"), solo.target("app", keep="db")
    solo.applies(target, site)
    with database(solo.app / "db", 1):
        solo.applies(target, folder(site, page="2"))
        assert rows_of(solo.app, solo.work / "first") == [1]
    with database(site / "db", 7):  # the developer's copy
        solo.applies(target, site)
        assert not solo.applies(target, site)["changed"]
    assert rows_of(solo.app, solo.work / "second") == [1]


def test_a_folder_or_text_with_the_name_of_a_side_file_is_code(solo):
    site, target = folder(solo.work / "site"), solo.target("app", keep="trade")
    solo.applies(target, folder(site, trade="rows"))
    for text in "12":
        folder(site / "trade-journal", code=text)
        solo.applies(target, folder(site, **{"trade-wal": text}))
        assert solo.read("app/trade-journal/code") == solo.read("app/trade-wal") == [text]


@pytest.mark.sanitize
@pytest.mark.parametrize("first", [True, False])
def test_a_failed_release_takes_back_only_its_own_kept_files(solo, first):
    site = folder(solo.work / "site", page="1")
    if not first:
        solo.applies(solo.target("app"), site)
    folder(site, settings="typo", db="rows")
    folder(site / "data", sample="typo")
    folder(folder(site / "uploads") / "new")
    keep = "settings data uploads db"
    check = f"cd {solo.app}; echo 1 | tee data/log uploads/photo; touch db-wal; false"
    failed = solo.send(solo.target("app", keep=keep, check=check), site)["a"]
    assert failed["error"].endswith("; restored")
    assert names(solo.app) == ["page"] * (not first) + ["uploads/photo"]
    assert {"db", "db-wal", "data/log"} <= set(names(Path(failed["aside"], "app")))
    solo.applies(solo.target("app", keep=keep), folder(site, settings="good"))
    assert solo.read("app/settings") + solo.read("app/data/sample") == ["good", "typo"]
    solo.fails(solo.target("app", keep=keep, check="false"), site)


def test_retries_keep_the_first_and_the_latest_leftovers(solo):
    check = f"{solo.note('try')}; cp {solo.work}/notes {solo.app}/log; false"
    solo.offer(Release(solo.target("app", check=check), entry("d", "."), solo.key))
    wait_until(lambda: solo.notes().count("try") >= 4, 40, "it is retried")
    solo.first.stop_agent()
    logs = (solo.first.directory / "agent").rglob("log")
    assert sorted(len(log.read_text().split()) for log in logs) == [1, solo.notes().count("try")]


def test_an_inspection_does_not_age_the_files_that_were_moved_aside(solo):
    site = folder(solo.work / "site", page="1")
    solo.applies(solo.target("app"), site)
    folder(solo.app, db="rows")
    hours = Path(solo.applies(solo.target("app"), site)["aside"], ".seedpeer-hours")
    for _ in range(3):  # the agent inspects for each run of the daemon
        solo.first.restart()
        solo.first.wait_agent(solo.first)
    assert hours.stat().st_size == 0


def test_files_are_moved_aside_within_their_subvolume(net):
    if reason := real_disk.enter_namespace() or real_disk.why_not("btrfs"):
        pytest.skip(reason)
    with contextlib.ExitStack() as cleanup:
        solo, disk = Solo(net), real_disk.Disk("btrfs", net.directory, cleanup)
        run(["btrfs", "subvolume", "create", str(disk.path / "srv")])
        solo.restart_agent("--state", disk.path / "state")
        path, site = disk.path / "srv/www/app", folder(solo.work / "site", page="1")
        solo.applies(solo.target("app", path=path), site)
        folder(path, db="rows")
        aside = Path(solo.applies(solo.target("app", path=path), site)["aside"])
        assert list(disk.path.rglob(".seedpeer.aside")) == [disk.path / "srv/.seedpeer.aside"]
        assert (aside / "app/db").read_text() == "rows"
        (aside / ".seedpeer-hours").write_bytes(bytes(721))
        solo.restart_agent("--state", disk.path / "state")
        assert not aside.exists()
        solo.first.stop_agent()


def test_the_setuid_and_setgid_bits_of_prepare_stay(solo):
    site = folder(solo.work / "site", a="", b="")
    (site / "a").chmod(0o4755)
    (site / "b").chmod(0o2755)
    pushed = solo.push(solo.target("app"), site).expect("0 applied")
    assert "setgid bit of a (in the source)" in pushed.stderr
    assert pushed.stderr.count("setgid") == 1
    pushed = solo.push(solo.target("app", prepare="chmod 4755 $NEW/a; chmod 2755 $NEW/b"), site)
    assert "setuid" not in pushed.expect("0 applied").stderr
    folder(solo.root, one="", two="")
    (solo.root / "two").chmod(0o4750)
    solo.applies(solo.target("one", prepare="chmod u+s $NEW"), "1")
    solo.applies(solo.target("two"), "1")
    assert [stat.S_IMODE((solo.root / name).stat().st_mode)
            for name in ("app/a", "app/b", "one", "two")] == [0o4755, 0o2755, 0o4644, 0o750]


@needs_root
def test_tar_brings_the_owners_of_an_archive_only_to_a_job(solo):
    def built(info):
        info.uid, info.gid, info.uname, info.gname = 1001, 1001, "", ""
        info.mode = 0o4755
        return info
    site = folder(solo.work / "site", unpack='tar -xf "$1/a.tar" -C "$2"')
    with tarfile.open(site / "a.tar", "w") as archive:
        archive.add(site / "unpack", "file", filter=built)
    solo.applies(solo.target("app", owner="12:34", prepare="sh $NEW/unpack $NEW $NEW"), site)
    folder(solo.work, unpack='tar -xf "$NEW"; mv file "$NEW"')
    pushed = solo.push(solo.target("one", prepare=f"sh {solo.work}/unpack"), site / "a.tar")
    assert "setgid bit of one (a)" in pushed.expect("0 applied").stderr
    assert stat.S_IMODE((solo.root / "one").stat().st_mode) == 0o755
    assert "one: dropped a setuid" in solo.first.agent.err()
    assert "setuid" not in solo.send(solo.target("one"), "2").expect("0 applied").stderr
    for name, more, mode in ("plain", "", 0o755), ("asked", "; chmod 4755 $NEW", 0o4755):
        target = solo.target(name, prepare=f"tar -xf $NEW; mv file $NEW{more}")
        pushed = solo.push(target, site / "a.tar").expect("0 applied")
        assert ("setuid" in pushed.stderr) == (mode == 0o755)
        assert stat.S_IMODE((solo.root / name).stat().st_mode) == mode
    solo.applies(solo.target("job", prepare=f"sh $NEW {site} {solo.work}"), site / "unpack")
    assert [path.stat().st_uid for path in (solo.app / "file", solo.root / "one",
                                            solo.work / "file")] == [12, 0, 1001]


@pytest.mark.parametrize("below", ["", "my etc"])
def test_a_target_may_own_the_folder_of_the_agents_keys(net, below):
    net.set_key(net.run(PEER, "genkey").stdout.decode().strip())
    solo = Solo(net)
    etc, source = folder(folder(solo.app) / below), folder(solo.work / "source")
    for name in "config.ini", "signers":
        shutil.copy(solo.first.directory / name, etc)
        shutil.copy(solo.first.directory / name, folder(source / below))
    options = "-c", etc / "config.ini"
    solo.restart_agent(*options)
    wait_until((etc / "known-machines").exists, 30, "the agent has created its files")
    own = {name: (etc / name).stat().st_ino for name in ("machine-key", "notice.lock")}
    folder(source / below, hook="1", **{"machine-key": "that of another machine"})
    target = solo.target("app", adopt="yes", reload=solo.note("reload"))
    assert not list(Path(solo.applies(target, source)["aside"]).rglob("machine-key*"))
    assert solo.send(solo.target("app", check="false"), source)["a"]["error"].endswith("; restored")
    solo.restart_agent(*options)
    solo.applies(solo.target("app", adopt="yes", reload=solo.note("reload")), source)
    solo.status().expect("0 applied")
    assert solo.notes() == "reload"
    assert own == {name: (etc / name).stat().st_ino for name in own}
    subprocess.run(["ssh-keygen", "-yf", etc / "machine-key"], check=True, capture_output=True)
    assert "hook" in os.listdir(etc)
