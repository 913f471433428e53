"""What a deployment does to the files of a machine."""

import os
import re
import subprocess
from pathlib import Path

import procfs
import pytest
from deploy_fleet import SHORT_TIMEOUT, DeployFleet
from deploy_solo import Solo, folder, snapshot
from fixtures import preloaded
from local_host import OBEY_FILE_MODES
from machine_helpers import NOBODY, needs_root
from net import wait_until

pytestmark = pytest.mark.slow


@pytest.fixture
def solo(net):
    return Solo(net)


def attributes(path):
    stat = path.lstat()
    return stat.st_uid, stat.st_gid, stat.st_mode & 0o7777


def with_mount(source, at):
    """Returns a prefix that runs a command with its own bind mount."""
    return ["unshare", "-m" if os.geteuid() == 0 else "-rm", "sh", "-ec",
            f'mount --bind {source} {at}; exec "$@"', "-"]


def test_content_that_prepare_rejects_is_never_in_place(solo):
    target = solo.target("app", reload=solo.note("reload"),
                         prepare="grep -q good $NEW || { echo syntax error; false; }")
    solo.applies(target, "good")
    before = solo.app.stat().st_ctime_ns  # a rename would change it
    assert solo.fails(target, "bad") == "prepare: status 1: syntax error"
    for command in "rm $NEW", f"ln -sf {solo.key} $NEW":
        assert "no file or folder" in solo.fails(solo.target("app", prepare=command, mode=666), "1")
    assert attributes(solo.key)[2] == 0o600
    assert (solo.app.stat().st_ctime_ns, solo.notes()) == (before, "reload")


def test_an_error_has_the_end_of_any_output(solo):
    error = solo.fails(solo.target("app", prepare=r"seq 999; printf '\0\033[2Jend\n'; false"), "1")
    assert error.endswith("[2Jend") and error.isprintable() and "900" not in error


@pytest.mark.sanitize
def test_failed_health_restores_and_reloads(solo):
    reload = solo.note(f"$(cat {solo.app})")
    solo.applies(solo.target("app", reload=reload, health=solo.note("healthy")), "1")
    target = solo.target("app", reload=reload, health="false", timeout=SHORT_TIMEOUT)
    error = solo.fails(target, "2")
    assert (error, solo.notes()) == ("health: status 1; restored", "1 healthy 2 1 healthy")


def test_old_content_that_fails_health_is_not_reported_as_restored(solo):
    crashed = solo.work / "crashed"
    target = solo.target("app", reload=f"grep -q good {solo.app} || touch {crashed}",
                         health=f"test ! -e {crashed}", timeout=SHORT_TIMEOUT)
    solo.applies(target, "good")
    assert solo.fails(target, "bad").endswith("; NOT restored")
    assert solo.status().expect("1 failed")["a"]["error"].endswith("; NOT restored")


def test_a_failed_first_deployment_restores_what_preceded_it(solo):
    folder(solo.root, file="old")
    site = folder(solo.work / "site", bad="bad")
    for path, source in ((solo.root / "file", "bad"), (folder(solo.app, old="old"), site),
                         (solo.root / "none", "bad"), (solo.root / "new/parents/app", site)):
        target = solo.target("app", path=path, adopt="yes",
                             reload=f"{solo.note('reload')}; ! grep -rqs bad {path}")
        assert solo.fails(target, source) == "reload: status 1; restored"
    assert solo.notes().split() == ["reload"] * 8


def test_a_reload_that_hangs_is_killed(solo):
    solo.applies(solo.target("app", reload="true"), "1")
    target = solo.target("app", reload=f"sleep 99 & {solo.note('$!')}; wait", timeout=SHORT_TIMEOUT)
    assert solo.fails(target, "2") == "reload: timed out; restored"
    assert not procfs.link(int(solo.notes()), "exe")


def test_a_daemon_that_holds_the_output_of_reload_outlives_the_agent(solo):
    daemon = f"until test -e {solo.work}/go; do sleep 0.1; done; echo log; {solo.note('alive')}"
    solo.applies(solo.target("app", reload=f"timeout 99 sh -ec '{daemon}' &"), "1")
    solo.restart_agent()
    (solo.work / "go").touch()
    wait_until(lambda: solo.notes() == "alive")


@needs_root
def test_owner_and_mode_come_from_the_first_predecessor_or_the_target(solo):
    solo.app.write_text("old")
    os.chown(solo.app, 12, 34)
    solo.app.chmod(0o4440)
    for _ in range(2):
        assert solo.applies(solo.target("app"), "1")["changed"]
        assert attributes(solo.app) == (12, 34, 0o440)
        solo.app.chmod(0o666)
    assert solo.fails(solo.target("app", owner="no-such"), "2") == "path: unknown user 'no-such'"
    assert solo.fails(solo.target("app", owner="0:no-such"), "2") == "path: unknown group 'no-such'"
    target = solo.target("site", owner="nobody:56", mode=2750, prepare=f"ln -s {solo.key} $NEW/l")
    solo.applies(target, folder(solo.work / "site", page="1"))
    assert attributes(solo.root / "site") == (NOBODY, 56, 0o2750)
    assert attributes(solo.root / "site/page") == (NOBODY, 56, 0o644)
    assert attributes(solo.key) == (0, 0, 0o600)


def test_earlier_files_are_discarded_only_with_adopt(solo):
    folder(solo.app, other="old")
    folder(solo.root, file="old")
    site = folder(solo.work / "site", page="1")
    assert "is not a file" in solo.fails(solo.target("app", adopt="yes"), "1")
    assert "is not a folder" in solo.fails(solo.target("file", adopt="yes"), site)
    assert "adopt = yes" in solo.fails(solo.target("app"), site)
    solo.applies(solo.target("app", adopt="yes"), site)
    assert snapshot(solo.app) == snapshot(site)


def test_overlapping_targets_are_refused(solo):
    site = folder(solo.work / "site", page="1")
    solo.applies(solo.target("app"), site)
    (solo.root / "alias").symlink_to("app")
    for path in solo.app, solo.app / "inner", solo.root, solo.root / "alias/inner":
        error = solo.fails(solo.target("other", path=path, adopt="yes"), site)
        assert re.fullmatch(r"path: the targets other \(.*\) and app \(.*\) overlap", error)
    target = solo.target("other", path=solo.first.directory / "agent/app.state")
    assert "overlaps the agent's state" in solo.fails(target, "1")
    solo.applies(solo.target("app2"), site)


def test_links_are_replaced_and_not_followed(solo):
    outside = folder(solo.work / "outside", file="old")
    before, site = snapshot(outside), folder(solo.work / "site", page="1")
    for name, destination, source in ("file", outside / "file", "1"), ("app", outside, site):
        (solo.root / name).symlink_to(destination)
        solo.fails(solo.target(name, check="false"), source)
        (solo.root / f".seedpeer-{name}").symlink_to(outside)
        solo.applies(solo.target(name), source)
        assert not (solo.root / name).is_symlink()
    (solo.app / "link").symlink_to(outside)
    solo.applies(solo.target("app"), "--remove")
    assert (snapshot(outside), os.listdir(solo.root)) == (before, ["file"])


@pytest.mark.parametrize("path, mounted", [("app", "app"), ("app", "app/inner"),
                                           ("app", "app/file"), ("app/file", "app/file")])
def test_a_mount_point_fails_unchanged(solo, path, mounted):
    folder(folder(solo.app, file="old") / "inner", data="old")
    solo.restart_agent(prefix=with_mount(solo.root / mounted, solo.root / mounted))
    target = solo.target("app", path=solo.root / path, adopt="yes")
    source = folder(solo.work / "site", file="new") if path == "app" else "1"
    assert re.match("path: .* is a mount point", solo.fails(target, source))
    solo.applies(solo.target("other"), source)


def test_on_another_mount_the_old_content_is_hidden_at_its_top_and_survives_a_crash(solo):
    prefix, path = with_mount(solo.root, solo.root), solo.root / "certificates/app"
    solo.restart_agent(prefix=prefix)
    solo.applies(solo.target("app", path=path), "old")
    solo.first.stop_agent()
    target = solo.target("app", path=path, reload=f"grep old {path} || kill -KILL $PPID")
    solo.push(target, solo.source("new"), "--at-once").expect("1 no-agent")
    solo.first.start_agent(wait=False, expect=None)
    assert solo.first.agent.wait(60) == -9
    assert os.listdir(path.parent) == ["app"] and path.read_text() == "new"
    assert [file.read_text() for file in solo.root.glob(".seedpeer-app.*/app")] == ["old"]
    solo.withdraw()
    solo.first.start_agent()
    assert path.read_text() == "old" and not list(solo.root.rglob(".seedpeer-*"))


def test_the_old_packages_of_an_upgrade_stay_where_an_older_agent_finds_them(solo):
    """After a power cut in a downgrade, that agent must roll back."""
    text = (Path(__file__).parents[3] / "packaging/deploy/upgrade.target").read_text()
    path = Path(re.search("^path = (.*)", text, re.M)[1])
    top = solo.net.directory  # the state folder must be on the path's mount
    solo.restart_agent("--state", path.parent / solo.first.directory.relative_to(top) / "agent",
                       prefix=with_mount(top, path.parent))
    solo.applies(solo.target("upgrade", path=path), "old")
    look = f"grep old {path.parent}/.seedpeer-upgrade/{path.name}"
    solo.applies(solo.target("upgrade", path=path, reload=look, health=look), "new")


def test_the_cleanup_deletes_nothing_below_a_mount_point(solo):
    data = folder(solo.work / "data", file="kept")
    solo.restart_agent(prefix=with_mount(data, data))
    target = solo.target("app", prepare=f"mount --bind {data} $NEW; exit 7")
    outcome = solo.send(target, folder(solo.work / "site")).expect("1 failed")
    assert (outcome["a"]["error"], os.listdir(data)) == ("prepare: status 7", ["file"])


def test_a_file_system_that_cannot_swap_fails_unchanged(solo):
    solo.applies(solo.target("app"), "1")
    solo.restart_agent(env=preloaded("no_exchange_shim", solo.work))
    for name in "app", "new":
        assert solo.fails(solo.target(name), "2").startswith("path: the file system cannot swap")


@needs_root
@pytest.mark.parametrize("path", ["app", "app/file"])
def test_an_immutable_file_fails_unchanged(solo, path):
    target = solo.target("app", path=solo.root / path, adopt="yes")
    source = folder(solo.work / "site", file="new") if path == "app" else "1"
    file = folder(solo.app, file="old") / "file"
    if subprocess.run(["chattr", "+i", file], check=False).returncode != 0:
        pytest.skip("no immutable files here")
    try:
        assert re.match("path: .* is immutable", solo.fails(target, source))
    finally:
        subprocess.run(["chattr", "-R", "-i", solo.root], check=True)
    solo.applies(target, source)


def test_read_only_folders_do_not_block_an_agent_without_privileges(solo):
    solo.restart_agent(prefix=OBEY_FILE_MODES)
    target = solo.target("app", prepare="chmod 555 $NEW/inner")
    for version in "123":
        inner = folder(folder(solo.work / "site") / "inner", page=version)
        inner.chmod(0o755 if OBEY_FILE_MODES else 0o555)
        solo.applies(target, inner.parent)
        assert (solo.read("app/inner/page"), os.listdir(solo.root)) == ([version], ["app"])


def test_a_container_that_mounts_the_parent_sees_the_update(solo):
    target, view = solo.target("app"), folder(solo.work / "view")
    solo.applies(target, folder(solo.work / "site", page="1"))
    container = solo.net.start([*with_mount(solo.root, view), "sleep", "99"], "container")
    page = Path(f"/proc/{container.pid}/root{view}/app/page")
    wait_until(lambda: os.path.exists(page))
    solo.applies(target, folder(solo.work / "site", page="2"))
    assert page.read_text() == "2"
    container.kill()


def test_the_same_content_is_reloaded_only_for_a_reason(solo):
    up, broken = solo.work / "up", solo.work / "broken"

    def target(word):
        return solo.target("app", reload=f"test ! -e {broken}; touch {up}; {solo.note(word)}",
                           health=f"test -e {up}")
    first, again = solo.applies(target("a"), "1"), solo.applies(target("a"), "1")
    assert (again["changed"], again["since_ms"], solo.notes()) == (False, first["since_ms"], "a")
    assert solo.applies(target("b"), "1")["changed"]
    up.unlink()
    assert solo.applies(target("b"), "1")["changed"]
    broken.touch()
    assert solo.fails(target("b"), "2").endswith("; NOT restored")
    broken.unlink()
    assert solo.applies(target("b"), "1")["changed"]
    assert not solo.applies(target("b"), "1")["changed"]
    assert solo.notes() == "a b b b"


@pytest.mark.sanitize
def test_the_installed_tree_equals_the_source(solo):
    names = ["a b", "a-", "a.", "a0", "-rf", "...", "new\nline", "é", "\udcff", "%n", "x" * 255]
    site = folder(solo.work / "site", dropped="", **{name: ascii(name) for name in names})
    folder(folder(site / "a", run="#!/bin/sh") / "empty")
    (site / "a/run").chmod(0o700)
    for link, destination in {"a/up": "../a0", "down": "a/empty/", "dangling": "none"}.items():
        (site / link).symlink_to(destination)
    for _ in range(2):
        solo.applies(solo.target("app"), site)
        assert snapshot(solo.app) == snapshot(site)
        (site / "dropped").unlink(missing_ok=True)


def test_a_decrypted_secret_is_only_at_the_path(solo):
    key, sealed = solo.new_key("machine"), solo.work / "sealed"
    subprocess.run(["age", "-R", f"{key}.pub", "-o", sealed], input=b"plain secret", check=True)
    prepare = ('test "$(stat -c %a . $(dirname $NEW) | uniq)" = 700; '
               f"age -d -i {key} $NEW > plain; cp plain $NEW")

    def copies():
        return solo.net.run("grep", "-rl", "plain secret").stdout.split()
    error = solo.fails(solo.target("app", prepare=prepare, mode=600, check="pwd; false"), sealed)
    assert (error, copies()) == ("check: status 1: /; restored", [])
    target = solo.target("app", prepare=prepare, mode=600)
    solo.applies(target, sealed)
    assert not solo.applies(target, sealed)["changed"]
    assert (copies(), attributes(solo.app)[2]) == ([b"root/app"], 0o600)
    solo.restart_agent()
    solo.status().expect("0 applied")


@pytest.mark.hosts
def test_each_version_has_a_later_second_that_all_machines_share(net):
    fleet, times = DeployFleet(net, "a", "b"), []
    for version in "1234":
        site = folder(fleet.work / "site", page=version)
        fleet.push(fleet.target("app"), site).expect("0 applied applied")
        shared, = {(host.files / "app/page").stat().st_mtime for host in fleet.hosts}
        times.append(int(shared))
    assert times == sorted(set(times))


@pytest.mark.hosts
def test_only_the_machine_with_a_new_line_or_an_edit_is_reloaded(net):
    fleet = DeployFleet(net, "a", "b")
    target = fleet.target("app", prepare='sed -ni "s/^$MACHINE //p" $NEW; test -s $NEW',
                          reload=f"cat {fleet.root}/app >> {fleet.root}/loaded")

    def changed(text):
        outcome = fleet.push(target, fleet.source(text)).expect("0 applied applied")
        return [row["name"] for row in outcome.rows if row["changed"]]
    assert changed("a 1\nb 2\n") == ["a", "b"]
    assert changed("a 1\nb 3\n") == ["b"]
    path = fleet.first.files / "app"
    before = path.stat()
    path.write_text("9\n")
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    fleet.first.stop_agent()
    fleet.first.start_agent()
    fleet.wait_status("1 edited applied")
    assert fleet.read("app") == ["9\n", "3\n"]
    assert changed("a 1\nb 3\n") == ["a"]
    assert fleet.read("loaded") == ["1\n1\n", "2\n3\n"]
    fleet.status().expect("0 applied applied")
