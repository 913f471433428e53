"""Handlers below /var/spool/seedpeer, where the daemon's group can create links. The daemon runs
in a mount namespace, in which a folder of the test is /var/spool."""

import os
import subprocess

import pytest
from journal_host import JournalHost
from net import wait_until
from post_batches import deliver

SPOOL = "/var/spool/seedpeer"
REFUSED = f"links are not allowed below {SPOOL}"
OWN = b"the daemon's own\n"


class SpoolingOffice(JournalHost):
    """The file `own/file` stands for the daemon's state, logs and key."""

    def __init__(self, net):
        net.start_seeds(1)
        super().__init__(net, peer__name="office")
        self.spool, self.own = self.directory / "spool/seedpeer", self.directory / "own"
        self.spool.mkdir(parents=True)
        self.spool.chmod(0o2770)
        self.guard = self.spool.with_suffix(".guarded")
        self.guard.touch()
        self.own.mkdir()
        (self.own / "file").write_bytes(OWN)

    def collect(self, handler):
        mounts = ["unshare", "-m" if os.getuid() == 0 else "-rm", "sh", "-c",
                  'mount --bind "$0" /var/spool && exec "$@"', str(self.spool.parent)]
        if subprocess.run([*mounts, "true"], check=False).returncode != 0:
            pytest.skip("cannot mount here")
        self.set(**{"queries__post/readings": f"'{handler}'"})
        self.prefix[:0] = mounts
        self.up()
        del self.prefix[:len(mounts)]

    def is_unharmed(self):
        return os.listdir(self.own) == ["file"] and (self.own / "file").read_bytes() == OWN


@pytest.fixture
def office(net):
    return SpoolingOffice(net)


@pytest.mark.sanitize
@pytest.mark.parametrize("spelling", [SPOOL, "/var//spool/./seedpeer/", "{}/absolute",
                                      "{}/relative", "/proc/self/cwd/spool/seedpeer"])
def test_posts_wait_while_a_link_is_in_the_place_of_the_file_or_its_folder(office, spelling):
    folder, file = office.spool / "shops", office.spool / "shops/file"
    (office.directory / "absolute").symlink_to(SPOOL)
    (office.directory / "relative").symlink_to("own/../absolute")
    office.collect(f"file:{spelling.format(office.directory)}/shops/file")
    folder.symlink_to(office.own)
    assert REFUSED in deliver(office, 1, 0, b"a")
    folder.unlink()
    folder.mkdir()
    for link, target in (os.symlink, "file"), (os.symlink, "new"), (os.link, "file"):
        link(office.own / target, file)
        assert REFUSED in deliver(office, 1, 0, b"a"), (link, target)
        file.unlink()
    assert deliver(office, 1, 0, b"a") == (1, 1)
    assert b'"data":"a"' in file.read_bytes() and office.is_unharmed()


def test_a_link_from_elsewhere_leads_to_a_file_there_but_no_further(office):
    (office.directory / "old").symlink_to(f"{SPOOL}/file")
    office.collect(f"file:{office.directory}/old")
    assert deliver(office, 1, 0, b"a") == (1, 1)
    assert b'"data":"a"' in (office.spool / "file").read_bytes()
    (office.spool / "file").unlink()
    (office.spool / "file").symlink_to(office.own / "file")
    assert REFUSED in deliver(office, 1, 1, b"b") and office.is_unharmed()


@pytest.mark.parametrize("place", ["elsewhere", "in a spool that is not the package's"])
def test_other_links_are_followed(office, place):
    """The path has a linked folder and a symbolic link, and ends at a hard link."""
    if place == "elsewhere":
        folder = path = office.directory / "spool/seedpeer-2"
        folder.mkdir()
        folder.chmod(0o2770)
    else:
        folder, path = office.spool, SPOOL
        office.guard.unlink()
    (folder / "here").symlink_to(".")
    (folder / "soft").symlink_to("hard")
    os.link(office.own / "file", folder / "hard")
    office.collect(f"file:{path}/here/soft")
    assert deliver(office, 1, 0, b"a") == (1, 1)
    assert b'"data":"a"' in (office.own / "file").read_bytes()


def test_a_circle_of_links_is_an_error(office):
    (office.directory / "circle").symlink_to("circle")
    office.collect(f"file:{office.directory}/circle/file")
    assert "symbolic link" in deliver(office, 1, 0, b"a").lower()


def test_posts_wait_while_the_folder_is_missing(office):
    office.spool.rmdir()
    office.collect(f"file:{SPOOL}/file")
    assert "No such file or directory" in deliver(office, 1, 0, b"a")
    office.spool.mkdir()
    assert deliver(office, 1, 0, b"a") == (1, 1)


def test_files_wait_while_a_link_is_in_the_place_of_their_folder(office):
    def post(*options):
        return office.run("post", "readings", "--file", "config.ini", "--machine", "office",
                          *options)

    folder = office.spool / "backups"
    folder.symlink_to(office.own)
    office.collect(f"folder:{SPOOL}/backups")
    assert post().returncode == 0
    wait_until(lambda: REFUSED in str(office.ask("to", "posts")), 30)
    folder.unlink()
    folder.mkdir()
    assert post("--confirm").returncode == 0
    assert os.listdir(folder / "office") == ["config.ini"] and office.is_unharmed()
