"""`doctor` says what a full disk lacks, and blames only what has filled it. The manual's remedy
for a full journal works."""

import errno
import itertools
import json
import re

import pytest
from file_fleet import put
from http_helpers import get
from machine_helpers import gather, machine
from net import wait_until
from value_host import ValueHost

pytestmark = pytest.mark.slow
MIB = 1 << 20


def office_and_shop(net):
    """Returns both machines, and the shop's disk of 40 MiB."""
    net.start_seeds(1)
    office, = gather(net, machine(net, "office", ValueHost, http__page="look"))
    shop = machine(net, "shop", ValueHost, hooks__value="true", hooks__value_keys="file~list")
    disk = shop.up_on_tmpfs(40, inodes=100)
    shop.wait_status(machines=2, values_complete=1)
    return office, shop, disk


def offer_file_without_room(office, shop):
    assert put(office, "list", bytes(3 * MIB))[0] == 0
    wait_until(lambda: "file~list (no room on the disk" in texts(shop, "files"), 30)


def texts(host, subject):
    return "\n".join(f"{f['text']}; {f.get('cure')}" for f in host.diagnosis(subject))


def about_disk(host):
    return "".join(line for line in texts(host, "state").splitlines() if "the disk of" in line)


def full_on_map(host):
    peers = json.loads(get(host.process, "/map?problems=1")[2]).get("peers", [])
    return [peer["name"] for peer in peers if peer.get("full_disk")]


def test_a_disk_that_another_program_has_filled_is_not_blamed_on_files_or_the_hook(net):
    office, shop, disk = office_and_shop(net)
    assert put(shop, "report", bytes(200_000))[0] == 0
    assert about_disk(shop) == ""
    (disk / "video").write_bytes(bytes(36 * MIB))
    offer_file_without_room(office, shop)
    shop.wait_status(values_failed=1)
    assert re.search(r"has [23]\.\d of 40 MiB free, and the network's files take 0\.2 MiB",
                     about_disk(shop))
    assert "space that files take" not in texts(shop, "files")
    assert [f["finding"] for f in shop.diagnosis("hook")] == ["wrong"]
    assert texts(shop, "hook").endswith("waits for 1 file that cannot be stored: file~list; "
                                        "it runs by itself once there is room")
    (disk / "video").unlink()
    wait_until(lambda: texts(shop, "hook") == "", 60)
    assert about_disk(shop) == ""


def test_a_nearly_full_disk_is_noted_before_a_file_lacks_room(net):
    _, shop, disk = office_and_shop(net)
    (disk / "video").write_bytes(bytes(37 * MIB))
    assert re.search(r"has 2\.\d of 40 MiB free", about_disk(shop))


def test_files_are_named_if_they_have_filled_the_disk(net):
    office, shop, _ = office_and_shop(net)
    assert put(shop, "video", bytes(34 * MIB))[0] == 0
    offer_file_without_room(office, shop)
    assert re.search(r"space that files take, 9\d% is from shop", texts(shop, "files"))
    assert "files take 34.0 MiB" in about_disk(shop)


def test_a_lack_of_inodes_is_called_that(net):
    office, shop, disk = office_and_shop(net)
    assert put(shop, "report", bytes(MIB))[0] == 0
    assert about_disk(shop) == ""
    with pytest.raises(OSError) as full:
        for i in itertools.count():
            (disk / f"session-{i}").touch()
    assert full.value.errno == errno.ENOSPC
    assert re.search(r"has run out of inodes, with 3\d\.\d of 40 MiB free", about_disk(shop))
    wait_until(lambda: "shop" in full_on_map(office), 30)
    offer_file_without_room(office, shop)
    assert "space that files take" not in texts(shop, "files")


def test_a_journal_that_has_filled_the_disk_shrinks_with_a_lower_limit_and_some_room(net):
    office, shop, disk = office_and_shop(net)
    (disk / "old.log").write_bytes(bytes(10 * MIB))
    office.send([f"{i:05}" * 1000 for i in range(8000)], wait=60)
    shop.wait_status(store_messages=8000, journal_up=0)
    shop.reload(gossip__store_bytes="4M")
    (disk / "old.log").unlink()

    def has_shrunk():
        office.send(["next"], wait=30)
        return sum(path.stat().st_size for path in disk.glob("messages.db*")) < 20 * MIB
    wait_until(has_shrunk, 60)
    shop.wait_status(journal="ok")
