"""A download over a file keeps its ACL and group, also in the sandbox of a hook."""

import os
import struct
import subprocess

import pytest
from net import PEER
from value_host import single

pytestmark = pytest.mark.slow
ACCESS, DEFAULT = "system.posix_acl_access", "system.posix_acl_default"


def set_acl(path, name, user, group=0):
    """Lets the owner and that user read and write, and gives the group these rights."""
    return write_acl(path, name, (1, 6, -1), (2, 6, user), (4, group, -1), (16, 6, -1), (32, 0, -1))


def write_acl(path, name, *entries):
    """An entry is a tag, rights and an ID."""
    acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)
    try:
        os.setxattr(path, name, acl)
    except OSError:
        pytest.skip("cannot set this ACL here")
    return acl


@pytest.fixture
def machine(net):
    machine = single(net)
    machine.succeeds("upload", "-", "key", input=b"new")
    return machine


def test_a_file_keeps_its_acl_and_one_without_inherits(machine):
    folder = machine.directory / "keys"
    folder.mkdir()
    for name in "with", "without":
        (folder / name).touch()
        (folder / name).chmod(0o660)
    acl = set_acl(folder / "with", ACCESS, os.getuid())
    default = set_acl(folder, DEFAULT, os.getuid(), group=4)
    for name in "with", "without", "new":
        assert b"ACL" not in machine.succeeds("download", "key", folder / name).stderr
        assert (folder / name).read_text() == "new"
    assert os.getxattr(folder / "with", ACCESS) == acl
    assert os.getxattr(folder / "without", ACCESS) == default
    assert os.getxattr(folder / "new", ACCESS) == default


def enter_sandbox(machine):
    """Like PrivateUsers=yes, this user namespace cannot name other users or groups."""
    if subprocess.run(["unshare", "-c", "true"], check=False).returncode != 0:
        pytest.skip("needs a user namespace")
    machine.prefix[:0] = ["unshare", "-c"]


def test_the_group_gains_nothing_if_the_acl_cannot_be_copied(machine):
    enter_sandbox(machine)
    path = machine.directory / "key"
    for group, mode in (0, 0o600), (5, 0o640):
        path.write_text("old")
        set_acl(path, ACCESS, 33, group)
        assert b"cannot copy the ACL" in machine.succeeds("download", "key", path).stderr
        assert (path.read_text(), path.stat().st_mode & 0o777) == ("new", mode)


def test_the_default_acl_stands_in_unless_it_changes_the_group_or_lifts_a_denial(machine):
    enter_sandbox(machine)
    path = machine.directory / "keys/key"
    path.parent.mkdir()
    default = set_acl(path.parent, DEFAULT, 33, group=4)
    for user, group, acls, warning in ((6, 4, [default], b""), (4, 4, [default], b"that of"),
                                       (6, 0, [], b"none"), (6, 6, [], b"none"),
                                       (0, 4, [], b"none")):
        path.write_text("old")
        write_acl(path, ACCESS, (1, 6, -1), (2, user, 33), (4, group, -1), (16, 6, -1), (32, 0, -1))
        said = machine.succeeds("download", "key", path).stderr
        assert warning in said and bool(said) == bool(warning)
        assert [os.getxattr(path, name) for name in os.listxattr(path) if name == ACCESS] == acls
        assert path.stat().st_mode & 0o777 == (0o660 if acls else 0o600 | group << 3)


def test_the_group_gains_nothing_by_an_entry_under_its_name(machine):
    enter_sandbox(machine)
    path = machine.directory / "keys/key"
    path.parent.mkdir()
    default = write_acl(path.parent, DEFAULT, (1, 6, -1), (2, 6, 33), (4, 0, -1),
                        (8, 4, os.getgid()), (16, 6, -1), (32, 0, -1))
    path.touch()
    machine.succeeds("download", "key", path)
    assert os.getxattr(path, ACCESS) == default
    path.write_text("old")
    set_acl(path, ACCESS, 33)
    machine.succeeds("download", "key", path)
    assert path.stat().st_mode & 0o777 == 0o600


@pytest.mark.root
def test_a_group_that_loses_access_causes_a_warning(machine):
    """The machine's commands lack the capability to choose any group."""
    path = machine.directory / "keys/key"
    path.parent.mkdir()

    def warns(mode):
        path.unlink(missing_ok=True)
        (machine.directory / "old").touch()
        (machine.directory / "old").rename(path).chmod(mode)
        os.chown(path, -1, 33)
        return b"setgid" in machine.succeeds("download", "key", path).stderr

    assert [warns(mode) for mode in (0o640, 0o664, 0o644, 0o600)] == [True, True, False, False]
    machine.prefix[:0] = ["setpriv", "--groups=33"]
    assert not warns(0o640) and path.stat().st_gid == 33
    del machine.prefix[:2]
    for group in 33, 34:
        write_acl(path.parent, DEFAULT,
                  (1, 7, -1), (4, 0, -1), (8, 4, group), (16, 7, -1), (32, 0, -1))
        assert warns(0o640) == (group != 33)
    os.chown(path.parent, -1, 33)
    path.parent.chmod(0o2750)
    assert not warns(0o640)


@pytest.mark.root
@pytest.mark.parametrize("access", ["acl", "setgid"])
def test_a_service_reads_every_version_that_a_sandboxed_hook_writes(machine, access):
    www, source = machine.directory / "www", machine.directory / "source"
    www.mkdir(0o750)
    (source / "deep").mkdir(parents=True)
    if access == "acl":
        for name in ACCESS, DEFAULT:
            write_acl(www, name, (1, 7, -1), (2, 5, 33), (4, 0, -1), (16, 5, -1), (32, 0, -1))
    else:
        os.chown(www, -1, 33)
        www.chmod(0o2750)
    (machine.directory / "install").write_text(f"""umask 027; exec 2>>said
        case $SEEDPEER_FILE_NAME in
        cert) {PEER} download cert www/cert ;;
        site) {PEER} download --mirror site www ;;
        esac""")
    enter_sandbox(machine)
    machine.restart(hooks__value="sh install", hooks__value_keys="file~cert file~site")
    for version in b"1", b"2", b"3", b"4":
        (source / "deep/page").write_bytes(version)
        machine.succeeds("upload", "-", "cert", "--applied", input=version)
        machine.succeeds("upload", "--mirror", source, "site", "--applied")
        assert subprocess.check_output(["cat", "cert", "current/deep/page"], cwd=www,
                                       user=33, group=33, extra_groups=[]) == version * 2
    assert "warning" not in (machine.directory / "said").read_text()
