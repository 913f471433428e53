"""A download over a file keeps its ACL."""

import os
import struct
import subprocess

import pytest
from value_host import single

pytestmark = pytest.mark.slow
ACCESS, DEFAULT = "system.posix_acl_access", "system.posix_acl_default"


def set_acl(path, name, user, group=0):
    """Lets the owner and that user read and write, and gives the group these rights."""
    entries = [(1, 6, -1), (2, 6, user), (4, group, -1), (16, 6, -1), (32, 0, -1)]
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


def test_the_group_gains_nothing_if_the_acl_cannot_be_copied(machine):
    """A user namespace cannot set an ACL that names a user outside it."""
    if subprocess.run(["unshare", "-c", "true"], check=False).returncode != 0:
        pytest.skip("needs a user namespace")
    machine.prefix[:0] = ["unshare", "-c"]
    path = machine.directory / "key"
    for group, mode in (0, 0o600), (5, 0o640):
        path.write_text("old")
        set_acl(path, ACCESS, 33, group)
        assert b"cannot copy the ACL" in machine.succeeds("download", "key", path).stderr
        assert (path.read_text(), path.stat().st_mode & 0o777) == ("new", mode)
