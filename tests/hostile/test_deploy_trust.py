"""What the agent refuses to take from the network, from a signer, and from other users."""

import contextlib
import hashlib
import os
import re
import socket
import tempfile
import time
from pathlib import Path

import pytest
from deploy_solo import Release, Solo, entry, folder, public, snapshot
from machine_helpers import NOBODY, needs_root
from net import SLOW, Net, wait_until
from procfs import children, descriptors

pytestmark = pytest.mark.slow
ONE, TWO, TOP = entry("f", ".", "1"), entry("f", ".", "2"), entry("d", ".")


@pytest.fixture
def solo(net):
    return Solo(net)


def process_status(pid, field):
    return re.search(f"^{field}:(.*)", Path(f"/proc/{pid}/status").read_text(), re.M)[1].split()


@pytest.mark.sanitize
def test_only_what_a_listed_key_has_signed_is_run(net):
    solo = Solo(net, peer__tags="role=web")
    target = solo.target("app", prepare=solo.note("ran"))
    solo.applies(target, "1")
    assert solo.fails(target, "2", key=solo.new_key("eve")).startswith("signature:")
    assert solo.fails(Release(target, TWO, solo.key, namespace="git")).startswith("signature:")
    for_others = solo.target("db", tags="role=db", prepare=solo.note("ran"))
    for signed, old, new in [(for_others, "role=db", "role=web"), (target, "= app", "= other"),
                             (target, "echo ran", "echo edited"), (target, "U1NIU0lH", "!"),
                             (target, r"(?<=serial = )\d+", str(time.time_ns() // 1000))]:
        release = Release(signed, TWO, solo.key)
        release.text = re.sub(old, new, release.text)
        assert solo.fails(release).startswith("signature:"), new
    unsigned = Release(target, TWO, solo.key)
    unsigned.text = unsigned.text.partition("-----BEGIN")[0]
    solo.offer(unsigned)
    assert solo.wait_error(unsigned).startswith("signature:")
    assert sorted(os.listdir(solo.first.directory / "agent")) == ["app.state", "mark"]
    extended = Release(target, TWO, solo.key)
    extended.text += f"reload = {solo.note('appended')}\n"
    solo.offer(extended)
    solo.wait_status("0 applied", "app")
    assert (solo.read("app"), solo.notes()) == (["2"], "ran ran")


@pytest.mark.parametrize("later, left", [("2", "2"), ("--remove", None)])
def test_an_older_or_misnamed_release_is_ignored(solo, later, left):
    older = Release(solo.target("app", prepare=solo.note("ran")), ONE, solo.key)
    solo.applies(solo.target("app"), "0")
    solo.applies(solo.target("app"), later)
    misnamed = Release(solo.target("app", prepare=solo.note("ran")), ONE, solo.key)
    solo.first.stop_agent()
    solo.offer(misnamed)  # its content stays under the right name
    misnamed.name = "other"
    solo.withdraw()
    results = solo.first.stored("result")
    solo.offer(older)
    solo.offer(misnamed)
    solo.first.start_agent()
    solo.applies(solo.target("a-later-one"), "1")
    assert (solo.read("app"), solo.notes()) == ([left], "")
    assert solo.first.stored("result")["app.a"] == results["app.a"]


def test_a_limited_key_changes_only_the_content_of_its_target(solo):
    ci, target = solo.new_key("ci"), solo.target("app")
    line = f"app/{hashlib.sha256(target.read_bytes()).hexdigest()} {public(ci)}"
    assert solo.first.deploy("setup", "-", input=line.encode()).returncode == 0
    assert solo.applies(target, "1", key=ci)["signer"] == "ci"
    for other in (solo.target("app", reload="true"), solo.target("copy", path=solo.app),
                  solo.target("signers", path=solo.signers)):
        assert solo.fails(other, f"* {public(ci)}", key=ci).startswith("signature:")
    assert solo.signers.read_text() == line


@pytest.mark.sanitize
def test_content_must_be_what_was_signed(solo):
    target = solo.target("app", prepare=solo.note("ran"))
    for content in TWO, ONE[:-1], ONE + b"x":
        release = Release(target, ONE, solo.key)
        release.content = content
        solo.offer(release)
        assert solo.wait_error(release).startswith("content:")
    solo.applies(Release(target, ONE, solo.key))
    assert solo.notes() == "ran"


def test_large_content_is_verified_to_its_last_byte_in_bounded_memory(solo):
    release = Release(solo.target("app"), entry("f", ".", "x" * (32 << 20)), solo.key)
    release.content = release.content[:-1] + b"y"
    solo.offer(release)
    assert solo.wait_error(release) == "content: the data is not what was signed"
    assert int(process_status(solo.first.agent.pid, "VmHWM")[0]) < 16 << 10
    assert not solo.app.exists()


@pytest.mark.sanitize
def test_signed_content_stays_inside_its_path_and_gets_no_special_mode(solo):
    target, inner = solo.target("app"), TOP + entry("d", "a")
    for content in [
            TOP + entry("f", "../../out"), TOP + entry("f", solo.root / "out"),
            TOP + entry("d", ".."), entry("f", "x"), entry("l", ".", "x"), TOP + entry("c", "x"),
            TOP + entry("l", "l", ".."), TOP + entry("l", "l", str(solo.root)),
            TOP + entry("l", "l", "a\0b"), TOP + entry("l", "l", "a" * 2000),
            inner + entry("l", "a/up", "..") + entry("l", "l", "a/up/.."),
            inner + entry("l", "l", "a") + entry("f", "l/x"), TOP + entry("f", "x") * 2,
            TOP + entry("l", "l", "x") + entry("f", "l"), TOP + entry("f", "x" * 2000),
            TOP + b"f 644", ONE[:-1]]:
        assert solo.fails(Release(target, content, solo.key)).startswith("content:"), content
    content = TOP + entry("d", "d", mode="7777") + entry("f", "f", mode="7777")
    solo.applies(Release(target, content, solo.key))
    assert {mode & 0o7777 for mode, _ in snapshot(solo.app).values()} == {0o755}


def test_a_serial_from_the_future_blocks_nothing(solo):
    target = solo.target("app")
    next_year = int(time.time() + 365 * 86400) * 10**6
    assert solo.fails(Release(target, ONE, solo.key, next_year)).startswith("clock:")
    assert not solo.first.stored("release") and not solo.first.stored("content")
    huge = Release(target, ONE, solo.key, 2**64 - 1)
    solo.offer(huge)
    assert solo.wait_error(huge).startswith("clock:")
    solo.applies(target, "2")
    assert solo.read("app") == ["2"]


def test_a_machine_whose_clock_says_1970_installs(solo, clock):
    clock(1000 - time.time())
    solo.restart_agent(env=clock.env)
    assert solo.applies(solo.target("app"), "1")["since_ms"] < 86400000


def test_tags_must_be_in_the_configuration_file(net):
    solo = Solo(net, peer__tags="role=db")
    target = solo.target("app", tags="role=db")
    solo.applies(target, "1")
    solo.first.set(peer__tags="role=web")  # the running daemon keeps its tags
    assert solo.fails(target, "2").startswith("tags:")


def test_keys_are_added_and_revoked_through_the_target_signers(solo):
    bob, target = solo.new_key("bob"), solo.target("signers", path=solo.signers)
    solo.applies(solo.target("app"), "1")
    early = Release(solo.target("early"), ONE, bob)
    solo.offer(early)
    assert solo.wait_error(early).startswith("signature:")
    solo.applies(target, f"* {public(solo.key)}* {public(bob)}")
    assert solo.wait_status("0 applied", "early")["a"]["signer"] == "bob"

    solo.first.stop_agent()
    revoked = [Release(solo.target(name), TWO, solo.key) for name in ("app", "zone")]
    without_comment = public(bob).removesuffix(" bob\n")
    for release in *revoked, Release(target, entry("f", ".", f"* {without_comment}"), bob):
        solo.offer(release)
    solo.first.start_agent()
    assert all(solo.wait_error(release).startswith("signature:") for release in revoked)
    assert solo.read("app") + solo.read("zone") == ["1", None]
    fingerprint = solo.net.run("ssh-keygen", "-lf", bob).stdout.decode().split()[1]
    assert solo.applies(solo.target("app"), "3", key=bob)["signer"] == fingerprint


def test_no_release_locks_out_its_own_signer(solo):
    config = solo.first.directory / "config.ini"
    keys, settings = solo.signers.read_text(), config.read_text()
    solo.applies(solo.target("signers", path=solo.signers), keys)
    for path, source, mode in [
            (solo.signers, f"* {public(solo.new_key('bob'))}", 644), (solo.signers, "", 644),
            (solo.signers, public(solo.key), 644), (solo.signers, "--remove", 644),
            (solo.signers, keys, 666), (config, settings, 666), (config, "[peer", 644),
            (config, settings.replace("name = a", ""), 644)]:
        error = solo.fails(solo.target(path.stem, path=path, mode=mode), source)
        assert re.fullmatch("(signature|agent): .*; restored", error)
        assert (solo.signers.read_text(), config.read_text()) == (keys, settings)
    solo.applies(solo.target("app"), "1")


@pytest.fixture(params=["group", "others", pytest.param("owner", marks=needs_root)])
def exposed(request):
    """Within exposed(path), another user can change the path."""
    @contextlib.contextmanager
    def expose(path):
        before = path.stat()
        if request.param == "owner":
            os.chown(path, NOBODY, -1)
        else:
            path.chmod(before.st_mode | (0o020 if request.param == "group" else 0o002))
        yield
        os.chown(path, before.st_uid, -1)
        path.chmod(before.st_mode)
    return expose


def test_files_and_parents_that_another_user_can_change_are_not_trusted(solo, exposed):
    keys, real = folder(solo.work / "keys"), folder(folder(solo.work / "above") / "real")
    solo.signers.symlink_to(solo.signers.rename(keys / "signers"))
    (solo.root / "link").symlink_to(f"../{solo.work.name}/above/real")
    target = solo.target("app", path=solo.root / "link/app", prepare=solo.note("ran"))
    for path, step in [(keys / "signers", "signature"), (keys, "signature"),
                       (solo.first.directory / "config.ini", "agent"),
                       (solo.root, "path"), (real, "path"), (real.parent, "path")]:
        with exposed(path):
            assert re.match(f"{step}: .*/{path.name} (belongs|is writ)", solo.fails(target, "1"))
    solo.applies(target, "1")
    assert (solo.notes(), os.listdir(real)) == ("ran", ["app"])


def test_state_that_another_user_can_change_is_not_trusted(solo, exposed):
    solo.applies(solo.target("app"), "1")
    with exposed(solo.first.directory / "agent/app.state"):
        solo.restart_agent()
        assert re.match("agent: .*app.state", solo.fails(solo.target("app"), "2"))
    solo.restart_agent()
    solo.applies(solo.target("app"), "2")
    state = folder(solo.work / "state")
    for path in state, solo.work:
        with exposed(path):
            done = solo.first.deploy("agent", "--state", state)
            assert done.returncode == 1 and str(path) in done.stderr.decode()


def test_a_sticky_folder_protects_only_our_own_folders(solo):
    solo.root.chmod(0o1777)
    assert "is writable" in solo.fails(solo.target("app"), "1")
    solo.applies(solo.target("app", path=solo.root / "own/app"), "1")
    (solo.root / "loop").symlink_to("loop")
    target = solo.target("other", path=solo.root / "loop/app")
    assert "cannot follow" in solo.fails(target, "1")
    if os.geteuid() == 0:
        os.lchown(solo.root / "loop", NOBODY, -1)
        assert "another user" in solo.fails(target, "1")


@pytest.mark.parametrize("kind", ["path", "abstract"])
def test_steps_inherit_no_descriptor_signal_mask_or_notification_socket(solo, kind):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        name = "@" * (kind == "abstract") + str(solo.work / "n")
        manager.bind(re.sub("^@", "\0", name))
        manager.settimeout(30 * SLOW)
        solo.restart_agent(prefix=["sh", "-c", 'umask 0; exec "$@"', "-"],
                           env={"NOTIFY_SOCKET": name})
        assert manager.recv(99) == b"READY=1"
    check = solo.note("$MACHINE $NEW $NOTIFY_SOCKET $(umask) $(ls /proc/self/fd)")
    reload = f"exec grep SigBlk /proc/self/status >> {solo.work}/notes"
    solo.applies(solo.target("app", prepare="true", check=check, reload=reload), "1")
    assert solo.notes() == f"a 0022 0 1 2 3 SigBlk: {0:016}"


@pytest.fixture
def open_net():
    """A network in a folder that other users can enter."""
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        os.chmod(name, 0o755)
        net = Net("127.0.0.1", Path(name))
        yield net
        assert not net.close()


@needs_root
def test_courier_and_messenger_keep_nothing_of_root(open_net):
    run = folder(open_net.directory / "run")
    os.chown(run, 0, NOBODY)
    run.chmod(0o2750)
    solo = Solo(open_net)
    solo.first.socket = run / solo.first.socket.name
    solo.first.restart(control__directory=run)
    solo.restart_agent("--user", "nobody", prefix=[
        "setpriv", "--groups=0", "sh", "-c", 'exec "$@" <$0 3<$0 9<$0', solo.key])
    solo.applies(solo.target("app", check=solo.note("$(id -u)")), "1")
    solo.run("true").expect("0 ok")
    _keeper, courier, responder = children(solo.first.agent.pid)
    unprivileged = courier, children(responder)[0]
    assert solo.notes() == "0"
    for pid in unprivileged:
        assert os.getsid(pid) == pid and process_status(pid, "NoNewPrivs") == ["1"]
        for field in "Uid", "Gid", "Groups":
            assert set(process_status(pid, field)) == {str(NOBODY)}
        assert str(solo.key) not in descriptors(pid).values()
    solo.first.agent.kill()
    wait_until(lambda: not any(os.path.exists(f"/proc/{pid}/exe") for pid in unprivileged),
               what="they end too")
    done = solo.first.deploy("agent", "--state", "agent", "--user", "no-such")
    assert done.returncode == 1 and b"unknown user" in done.stderr
