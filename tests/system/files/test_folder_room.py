"""A folder that cannot fit takes no room from other files (R29)."""

import os
import shutil
import time

import pytest
from file_fleet import put
from file_source import File, FileSource, file_of, send, stored
from folder_index import index_of, part_name
from net import wait_until
from value_host import ValueHost, pair, single, values_frame

PART = 10_000
RELEASE = "file~seedpeer.deploy.content.tool.1"


class Folder:
    def __init__(self, count, name="m", first=0, padding=0):
        self.parts = [file_of(f"file~{part_name(name, first + i)}", os.urandom(PART))
                      for i in range(count)]
        self.index = file_of(f"file~{name}", index_of([part.data for part in self.parts])
                             + bytes(padding))
        self.files = [*self.parts, self.index]

    def held(self, host):
        return [part for part in self.parts if part.path(host).exists()]


class Holder(FileSource):
    """It notes probes, and leaves them unanswered while `waiting` is a list."""

    def __init__(self, net, host, *files):
        self.probed, self.waiting, self.folder = [], None, {}
        self.served, self.denial = set(), "no-room"
        super().__init__(net, host, *files)
        if host:
            self.link.send_bytes(values_frame(round=1))  # or a download would wait for values

    def answer(self, link, got):
        if got.type == "Get Part":
            self.served.add(link.file)
        if not got.fields.get("probe"):
            super().answer(link, got)
        elif self.waiting is not None:
            self.waiting.append(link)
        else:
            self.probed.append(got["file"])
            send(link, "File", state="whole" if got["file"] in self.files else self.denial,
                 **self.folder)

    def offer(self, *files):
        self.files.update({file.ref: file for file in files})
        return self.announce(*files)


def reaches(host, file, state):
    wait_until(lambda: file.state(host) == state, what=f"the file is {state}")


def small(net, **settings):
    return single(net, store__files_quota="58000", liveness__timeout="1h", **settings)


def filled(net, writer="fake", **settings):
    """Returns a machine with five of eight parts, and labels as earlier releases wrote them."""
    host, folder = small(net, **settings), Folder(8)
    writer = writer or host.listen
    host.down()
    for file in *folder.parts[:5], folder.index:
        file.plant(host)
        file.path(host, ".key").write_text(f"1 {file.key}\nreplaced 0\n")
    holder = Holder(net, host.up(), *folder.files).announce(*folder.files, writer=writer)
    reaches(host, folder.index, "no-room")
    # A part keeps its room while it is verified, and others would be evicted in its place.
    for part in folder.parts[:5]:
        reaches(host, part, "whole")
    return host, folder, holder


@pytest.mark.sanitize
@pytest.mark.parametrize("padding", [0, 15_000])
def test_parts_use_idle_room_and_are_not_fetched_again_after_making_way(net, padding):
    host, folder, other = small(net), Folder(8, padding=padding), File(35_000)
    holder = Holder(net, host).offer(*folder.files)
    reaches(host, folder.index, "no-room")
    wait_until(lambda: "fetching" not in {file.state(host) for file in folder.files})
    assert not holder.probed
    holder.served.clear()
    holder.offer(other)
    other.arrives(host)
    edited = file_of(f"file~{part_name('m', 8)}", b"a new part")
    holder.offer(edited)
    edited.arrives(host)
    assert holder.served == {other, edited}
    host.reload(store__files_quota="1M")
    reaches(host, folder.index, "whole")


def test_a_large_index_arrives_beside_an_unlisted_part_that_does_not_fit(net):
    host, folder = small(net), Folder(2, padding=20_000)
    Holder(net, host).offer(file_of(f"file~{part_name('m', 8)}", bytes(60_000)), *folder.files)
    reaches(host, folder.index, "whole")


@pytest.mark.hosts
@pytest.mark.slow
@pytest.mark.parametrize("key, size, copies", [
    ("file~other", 1_000_000, None), (RELEASE, 600_000, None),
    ("file~other", 4_000_000, 0), (RELEASE, None, 2), (RELEASE, 2_500_000, 2)])
def test_parts_on_a_full_disk_make_way_only_for_what_lacks_room(net, key, size, copies):
    net.start_seeds(1)
    host = ValueHost(net)
    disk = host.up_on_tmpfs(12)
    parts = [file_of(f"file~{part_name('m', i)}", os.urandom(size))
             for i, size in enumerate([1_000_000] * 10 + [9_000_000])]
    index = file_of("file~m", index_of([part.data for part in parts]))
    holder = Holder(net, host).offer(*parts[:10])
    host.wait_status(files_bytes=10_000_000, files_missing=0)
    holder.offer(parts[10], index)
    reaches(host, index, "no-room")
    host.wait_status(files_bytes=10_000_000 + len(index.data))
    size = size or shutil.disk_usage(disk).free // 3 - 20_000  # its copies only just fit
    holder.offer(other := file_of(key, os.urandom(size)))
    reaches(host, other, "whole")
    if copies is None:  # it fits, and the disk's reserve takes the copies of a release
        assert not holder.probed
    else:
        assert 200_000 < shutil.disk_usage(disk).free - copies * size < 2_700_000
    assert index.state(host) == "no-room"


@pytest.mark.hosts
@pytest.mark.slow
def test_a_release_arrives_without_room_for_its_copies_if_no_part_can_go(net):
    net.start_seeds(1)
    host = ValueHost(net)
    host.up_on_tmpfs(12)
    first, refused, last = (file_of(f"file~{part_name('m', i)}", bytes(size))
                            for i, size in enumerate([6_000_000, 7_000_000, 2_000_000]))
    holder = Holder(net, host)
    for file, state in ((first, "whole"), (refused, "no-room"), (last, "whole"),
                        (file_of(f"{RELEASE}0", bytes(12_000_000)), "no-room")):
        holder.offer(file)
        reaches(host, file, state)
    assert not holder.probed
    holder.files = {}
    holder.offer(other := file_of(RELEASE, bytes(1_800_000)))
    reaches(host, other, "whole")
    assert holder.probed and first.state(host) == "whole"


def inside(host):
    return ["nsenter", "-m", "-t", str(host.process.pid), "env", "-C", host.net.directory]


def screen_with_a_full_disk(net):
    """Returns a machine with a folder of 3 MB, 7 MB of surplus parts, and under 3 MB free.
    Its commands see that disk as ../small."""
    net.start_seeds(1)
    host = ValueHost(net)
    host.set(liveness__timeout="1h")
    disk = host.up_on_tmpfs(12)
    clip = file_of(f"file~{part_name('own', 0)}", os.urandom(3_000_000))
    own = file_of("file~own", index_of([clip.data]))
    parts = [file_of(f"file~{part_name('m', i)}", os.urandom(size))
             for i, size in enumerate([1_000_000] * 7 + [12_000_000])]
    holder = Holder(net, host).offer(clip, own, *parts[:7])
    host.wait_status(files_bytes=10_000_000 + len(own.data), files_missing=0)
    holder.offer(parts[7])
    reaches(host, parts[7], "no-room")
    (disk / "www").mkdir()
    host.prefix[:0] = inside(host)
    return host, disk, holder, clip


@pytest.mark.hosts
@pytest.mark.slow
def test_parts_make_way_for_the_installation_of_a_folder(net):
    host, disk, _, clip = screen_with_a_full_disk(net)
    host.succeeds("download", "--mirror", "own", "../small/www", "--wait=60")
    assert (disk / "www/current/000000").read_bytes() == clip.data
    assert host.status()["files_bytes"] > 7_000_000


@pytest.mark.hosts
@pytest.mark.slow
def test_parts_make_way_only_for_a_download_that_then_fits(net):
    host, disk, holder, clip = screen_with_a_full_disk(net)
    host.fails(1, "it is a folder", "download", "own", "../small/index")
    host.succeeds("download", clip.key[5:], "elsewhere")
    assert not holder.probed
    host.succeeds("download", clip.key[5:], "../small/clip", "--wait=60")
    assert (disk / "clip").read_bytes() == clip.data
    holder.probed.clear()
    with open(disk / "clip", "r+b") as overwritten:
        host.succeeds("download", clip.key[5:], "-", stdout=overwritten)
    assert not holder.probed


@pytest.mark.hosts
@pytest.mark.slow
def test_no_part_goes_for_another_disk_or_for_too_little_room(net):
    host, _, holder, clip = screen_with_a_full_disk(net)
    (net.directory / "stick").mkdir()
    net.run(*inside(host), "sh", "-c",
            "mount -t tmpfs -o size=4m tmpfs stick && fallocate -l 2M stick/other")
    done = host.run("download", clip.key[5:], "../stick/clip")
    assert b"No space left" in done.stderr
    holder.offer(large := file_of("file~large", index_of([clip.data] * 3)))
    reaches(host, large, "whole")
    assert b"not enough space" in host.run("download", "--mirror", "large", "../small/www").stderr
    assert not holder.probed


@pytest.mark.hosts
@pytest.mark.slow
def test_the_wait_for_room_ends_although_no_holder_answers(net):
    host, _, holder, _ = screen_with_a_full_disk(net)
    holder.waiting = []
    done = host.run("download", "--mirror", "own", "../small/www", "--wait=3")
    assert b"not enough space" in done.stderr
    wait_until(lambda: holder.waiting)


@pytest.mark.slow
def test_an_upload_that_waits_for_room_in_vain_names_the_quota(net):
    host, _, holder = filled(net)
    holder.waiting = []
    done = host.run("upload", "-", "other", input=bytes(25_000))
    assert done.returncode != 0 and b"files_quota" in done.stderr


def test_a_part_that_a_user_asks_for_is_fetched(net):
    host, folder, _ = filled(net)
    done = host.run("download", "m", "-")
    assert done.returncode == 1 and b"files_quota" in done.stderr
    assert host.succeeds("download", part_name("m", 6), "-").stdout == folder.parts[6].data


def test_content_counts_once_and_is_fetched_for_a_key_outside_the_folder(net):
    (host, large, holder), twins = filled(net), Folder(3, "twins")
    copies = [file_of(f"file~{part_name('twins', 3 + i)}", twins.parts[0].data) for i in range(5)]
    plain = file_of("file~plain", large.parts[6].data)
    holder.offer(*twins.files, *copies, plain)
    reaches(host, twins.index, "whole")
    plain.arrives(host)


@pytest.mark.sanitize
@pytest.mark.parametrize("keep", ["file~>", "file~m file~other"])
def test_a_file_takes_the_room_that_it_needs_and_nothing_is_fetched_again(net, keep):
    host, folder, holder = filled(net, store__keep_files=keep)
    other = file_of("file~other", os.urandom(25_000))
    holder.offer(other)
    other.arrives(host)
    kept = folder.held(host)
    assert len(kept) == 3 and [part.state(host) for part in kept] == ["whole"] * 3
    assert {name[:64] for name in stored(host)} == {f.id for f in (*kept, other, folder.index)}
    assert len(holder.probed) == 3 and folder.index.state(host) == "no-room"
    holder.announce(other, deleted=True)
    host.wait_status(files_bytes=3 * PART + len(folder.index.data))
    assert put(host, "local", bytes(55_000))[0] == 0
    assert holder.served == {other} and not folder.held(host)
    host.reload(store__files_quota="1M")
    reaches(host, folder.index, "whole")
    assert "dropped 20000 bytes" in host.process.log_text()


def test_a_folder_that_fits_takes_the_room_after_one_question(net):
    host, folder, holder = filled(net)
    holder.folder = {"folders": True, "folder_held": 9 * PART}
    other = Folder(4, "other")
    holder.offer(*other.files)
    reaches(host, other.index, "whole")
    assert holder.probed == [folder.index.ref] and len(folder.held(host)) == 1


def test_one_of_two_folders_arrives_if_both_do_not_fit(net):
    host, folders = small(net), [Folder(4, "a"), Folder(4, "b")]
    holder = Holder(net, host).offer(*sum(zip(*(folder.files for folder in folders)), ()))
    wait_until(lambda: {folder.index.state(host) for folder in folders} == {"whole", "no-room"})
    assert holder.sent < 8 * PART


@pytest.mark.sanitize
def test_the_last_copy_stays_until_another_machine_has_it(net):
    host, folder, holder = filled(net)
    holder.denial = "fetching"  # as a machine answers that is about to drop its own copy
    holder.files, other = {folder.parts[2].ref: folder.parts[2]}, File(25_000)
    holder.offer(other)
    reaches(host, other, "no-room")
    assert folder.held(host) == folder.parts[:2] + folder.parts[3:5]
    Holder(net, host, *folder.files)
    wait_until(lambda: host.run("download", other.key[5:], "-").stdout == other.data)


def test_an_unnamed_writer_that_is_no_neighbor_confirms_the_copy(net):
    writer, other = Holder(net, None), File(25_000)
    host, folder, holder = filled(net, writer.fake.address)
    writer.files, holder.files = holder.files, {}
    holder.offer(other)
    other.arrives(host)
    assert len(folder.held(host)) == 3


@pytest.mark.slow
def test_many_last_copies_do_not_hide_a_part_that_can_go(net):
    host, other = small(net), File(25_000)
    parts = [file_of(f"file~{part_name('m', i)}", os.urandom(size))
             for i, size in enumerate([100] * 20 + [40_000, 50_000])]
    holder = Holder(net, host).offer(*parts[:21])
    host.wait_status(files_bytes=42_000, files_missing=0)
    holder.files = {parts[20].ref: parts[20]}
    holder.offer(parts[21], other)
    other.arrives(host, 30)
    assert all(part.path(host).exists() for part in parts[:20])


@pytest.mark.sanitize
def test_a_stop_does_not_wait_for_an_answer_and_drops_nothing(net):
    host, folder, holder = filled(net)
    holder.waiting = []
    holder.offer(File(25_000))
    wait_until(lambda: holder.waiting)
    host.down()
    assert folder.held(host) == folder.parts[:5]


@pytest.mark.sanitize
def test_a_part_is_no_copy_while_it_is_offered_and_a_download_saves_it(net):
    host, folder, holder = filled(net)
    holder.waiting, other = [], File(55_000)
    holder.offer(other)
    wait_until(lambda: holder.waiting)
    assert [part.state(host) for part in folder.parts[:5]] == ["fetching"] * 5
    host.succeeds("download", part_name("m", 1), "-")
    send(holder.waiting[0], "File", state="whole", folders=True, folder_held=9 * PART)
    reaches(host, other, "no-room")
    wait_until(lambda: folder.held(host) == folder.parts[1:2])
    assert not holder.served


def test_downloads_uploads_and_shared_content_stay_after_a_restart(net):
    host, folder, holder = filled(net)
    holder.offer(file_of("file~plain", folder.parts[2].data))
    host.succeeds("download", part_name("m", 0), "-")
    host.put({folder.parts[1].key: folder.parts[1].ref})
    host.down()
    large, other = File(35_000), File(25_000)
    holder = Holder(net, host.up(), *folder.files).offer(large)
    reaches(host, large, "no-room")
    assert not holder.probed
    holder.offer(other)
    other.arrives(host)
    assert folder.held(host) == folder.parts[:3]


@pytest.mark.parametrize("how", [{"store__keep_files": "none"}, {"writer": None},
                                 {"writer": "me", "peer__name": "me"}], ids=str)
def test_downloads_and_uploads_of_an_earlier_release_stay(net, how):
    host, folder, _ = filled(net, **how)
    assert host.run("upload", "-", "other", input=bytes(25_000)).returncode == 1
    assert folder.held(host) == folder.parts[:5]


def test_a_whole_folder_stays_and_its_next_version_waits_for_the_deletions(net):
    host, old, new, other = small(net), Folder(5), Folder(5, first=5), File(25_000)
    holder = Holder(net, host, *new.files).offer(*old.files)
    reaches(host, old.index, "whole")
    holder.offer(*new.parts, other)
    reaches(host, other, "no-room")
    holder.announce(other, deleted=True)
    assert old.index.state(host) == "whole" and not holder.probed
    host.run("upload", "-", "m", "--wait=0", input=new.index.data)
    reaches(host, new.index, "no-room")
    assert not new.held(host)
    holder.announce(*old.parts, deleted=True)
    reaches(host, new.index, "whole")


def test_a_daemon_vouches_for_the_parts_of_its_folder(net):
    host, writer = pair(net, store__files_quota="58000", peer__name="small")
    folder = Folder(8)
    for file in folder.parts[:5]:
        file.put(writer).arrives(host)
    for file in folder.files[5:]:
        writer.run("upload", "-", file.key[5:], "--wait=1", input=file.data)
    assert put(writer, "other", bytes(50_000), "--confirm")[0] == 0
    assert "\npinned 1\n" in folder.parts[0].path(writer, ".key").read_text()
    assert not folder.held(host)


@pytest.mark.sanitize
def test_a_folder_is_deleted_while_its_parts_are_offered(net):
    host, folder, holder = filled(net)
    holder.waiting, other = [], File(55_000)
    holder.offer(other)
    wait_until(lambda: holder.waiting)
    holder.announce(*folder.files, deleted=True)
    other.arrives(host)
    wait_until(lambda: all(name.startswith(other.id) for name in stored(host)))
    assert host.process.ends() == 0


def test_a_second_file_waits_for_the_same_question(net):
    host, _, holder = filled(net)
    holder.waiting, others = [], [File(20_000), File(21_000)]
    for other in others:
        holder.offer(other, tiny := File(10))
        tiny.arrives(host)
        wait_until(lambda: holder.waiting)
    assert len(holder.waiting) == 1


@pytest.mark.slow
def test_a_machine_without_a_copy_is_asked_again_after_a_pause(net):
    host, folder, holder = filled(net)
    holder.files, other = {}, File(25_000)
    holder.offer(other)
    reaches(host, other, "no-room")
    holder.files.update({file.ref: file for file in folder.files})
    other.arrives(host, 40)


def test_refused_parts_cost_no_processor_time(net):
    def rests():
        before = host.cpu_ticks()
        time.sleep(0.5)
        return host.cpu_ticks() == before

    host, other = small(net), File(55_000)
    parts = [file_of(f"file~{part_name('m', i)}", os.urandom(500)) for i in range(200)]
    holder = Holder(net, host).offer(*parts)
    host.wait_status(files_bytes=58_000)
    holder.offer(other)
    other.arrives(host)
    wait_until(rests)
