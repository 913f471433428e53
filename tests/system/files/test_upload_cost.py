"""An upload costs the daemon neither a second reading nor a scan of all files for each file."""

import re
import struct
import time

import procfs
import pytest
from folder_commands import CHUNK, make
from journal_host import overwrite
from net import wait_until
from value_host import Session, single

PARTS = 80


def wakeups(host):
    """The scheduler reads once from its eventfd each time it is woken, and scans all files."""
    pid = host.process.popen.pid
    tid, = (tid for tid, name in procfs.threads(pid, "comm").items() if name == "files\n")
    return int(re.search(r"syscr: (\d+)", procfs.read(pid, f"task/{tid}/io"))[1])


def stored(host):
    return set((host.directory / "state/files").glob("?" * 64))


@pytest.mark.root  # to see the counters of a daemon with a key
def test_the_scheduler_is_not_woken_for_each_part_of_a_folder(net):
    """Under a second name, the parts have new records, and are all verified."""
    host = single(net)
    make(host, {f"{i}.jpg": bytes([i]) * (CHUNK + 1) for i in range(PARTS)})
    host.succeeds("upload", "--mirror", "site", "first")
    assert wakeups(host) < PARTS / 5
    before = wakeups(host)
    host.succeeds("upload", "--mirror", "site", "second")
    (host.directory / "www").mkdir()
    host.succeeds("download", "--mirror", "second", "www")
    assert wakeups(host) - before < PARTS / 5
    parts = {path for path in stored(host) if path.stat().st_size == CHUNK + 1}
    assert len(parts) == PARTS
    for path in parts:
        overwrite(path, 0, b"damage")
    host.run("upload", "--mirror", "site", "third")
    wait_until(lambda: not stored(host) & parts, 30, "all damage is found")


def store(session, host, key, data):
    """Copies content to the daemon, and returns its file and its reference."""
    before = stored(host)
    assert session.request(action="store", keys=key, size=len(data))["status"] == "ok"
    session.send_bytes(struct.pack("!I", len(data)) + data + bytes(4))
    assert session.recv()["status"] == "ok"
    path, = stored(host) - before
    return path, f"{len(data)} {path.name}"


def test_content_is_trusted_only_while_its_upload_holds_it(net):
    """Damage shows whether the daemon reads the content again. Smaller files are read first."""
    host = single(net)
    with Session(host) as session:
        released, reference = store(session, host, "file~released", b"y" * 2000)
        session.put("file~released", reference)
    with Session(host) as session:
        held, held_reference = store(session, host, "file~held", b"x" * 1000)
        for path in held, released:
            overwrite(path, 0, b"damage")
        time.sleep(1.1)  # the upload of a large folder takes a while
        session.put("file~held", held_reference)
        session.put("file~again", reference)
    wait_until(lambda: not released.exists(), 30, "the damage is found")
    assert held.exists()
