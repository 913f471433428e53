"""Daemons on ext4, XFS and btrfs, on devices that fail and fill. Run by `scripts/soak.sh disks`."""

import contextlib
import random
import shutil

import pytest
import real_disk
from file_fleet import contents
from hosts import run
from journal_host import bulk, numbered
from net import ms, wait_until
from value_disk_checks import some
from value_host import WITH_HOOK, Session, ValueHost

pytestmark = pytest.mark.slow
on_each_file_system = pytest.mark.parametrize("kind", real_disk.MKFS)
WARNING = "not on this machine's disk"
LARGE = 60 * 1024


@pytest.fixture(scope="module")
def namespace():
    if reason := real_disk.enter_namespace():
        pytest.skip(reason)


@pytest.fixture
def machine(namespace, net, kind):
    """machine(name) has its state on a new file system of the test's `kind`."""
    if reason := real_disk.why_not(kind):
        pytest.skip(reason)
    net.start_seeds(1)
    with contextlib.ExitStack() as cleanup:
        yield lambda name, **settings: real_disk.DiskHost(net, kind, cleanup, name=name, **settings)
        net.close()  # before the disks go; the fixture `net` reports its findings


def start(first, second):
    first.up()
    wait_until(lambda: first.listen in first.net.known(), 20, "the seed lists it")
    second.up()
    for host in first, second:
        host.wait_status(neighbors=1)


def end(host, how):
    if how == "killed":
        host.process.kill()
    else:
        host.down()


def check_reports(host, working, reason=""):
    """`status` and --doctor say the same about both files."""
    def says(field, subject):
        status = host.status()
        wrong = [finding["text"].lower() for finding in host.diagnosis(subject)
                 if finding["finding"] == "wrong"]
        if working:
            return (status[field], status[f"{field}_up"], wrong) == ("ok", 1, [])
        return (status[field] != "ok" and reason in status[field].lower()
                and status[f"{field}_up"] == 0 and any(reason in text for text in wrong))
    for field, subject in ("journal", "journal"), ("values_file", "values"):
        with contextlib.suppress(AssertionError):
            wait_until(lambda: says(field, subject), 20)
            continue
        pytest.fail(f"{field}: {host.status()[field]}; --doctor: {host.diagnosis(subject)}")


def confirm(host, key, data, wait=3):
    """Whether every machine gave a receipt for the write."""
    done = host.run("--put", key, data, "--confirm", "--all", "--wait", ms(1000 * wait))
    assert done.returncode in (0, 1, 69), done.stderr
    return done.returncode == 0


class Written:
    """The messages and values that must not be lost."""

    def __init__(self):
        self.lines, self.values = [], {}

    def add(self, host, prefix, count=10, despite_warning=False):
        """Writes small messages, messages for the block file, and values. Returns whether each of
        the three came with the warning."""
        warned = []
        for lines in numbered(f"{prefix}-small", 30), bulk(count, LARGE, f"{prefix}-large"):
            warned.append(WARNING in host.send(lines))
            if despite_warning or not warned[-1]:
                self.lines += lines
        values = {**some(f"{prefix}.small", 5), **some(f"{prefix}.large", count, LARGE)}
        warned.append(WARNING in host.put(values))
        if despite_warning or not warned[-1]:
            self.values.update(values)
        return warned

    def add_confirmed(self, host):
        if confirm(host, "confirmed", "yes"):
            self.values["confirmed"] = "yes"

    def missing(self, host):
        """Yields the names of those that the daemon lacks."""
        texts = set(host.texts())
        yield from (line.rstrip(".") for line in self.lines if line not in texts)
        listed = {row["key"]: row["data"] for row in host.ask("--values", "--wait", "0.1")}
        for key, data in self.values.items():  # an incomplete table cannot be listed
            if data != (listed.get(key) or host.run("--get", key, "--wait", "0.1").stdout.decode()):
                yield key

    def wait(self, host):
        with contextlib.suppress(AssertionError):
            wait_until(lambda: not any(self.missing(host)), 10)
            return
        assert list(self.missing(host)) == []

    def check_device(self, host):
        """Its daemon starts with an empty cache. No other one may be running."""
        host.device.drop_cache()
        self.wait(host.up())
        check_reports(host, working=True)
        host.down()


def start_on_failing_devices(hosts, written):
    """What is written here is synced. The next syncs are not yet due when the devices fail."""
    start(*hosts)
    assert written.add(hosts[0], "before") == [False] * 3
    written.wait(hosts[1])
    for host in hosts:
        host.down()
        host.set(store__sync="5s")
    start(*hosts)
    logs = [host.state / "values.db-wal" for host in hosts]
    wait_until(lambda: not any(log.stat().st_size for log in logs), 10, "values.db is synced")
    hosts[0].put({"first": "x"})  # the first write to an empty log is synced at once
    for host in hosts:
        host.device.fail()


@pytest.mark.parametrize("how", ["running", "stopped", "killed"])
@on_each_file_system
def test_a_failed_write_back_loses_nothing(machine, how):
    hosts, written = [machine("first"), machine("second")], Written()
    for host in hosts:
        host.device.protect_metadata()
    start_on_failing_devices(hosts, written)
    assert written.add(hosts[0], "cached", 4)[:2] == [False] * 2  # values have only a second
    written.add_confirmed(hosts[0])
    written.add(hosts[0], "more-than-the-files-hold", 40)
    for host in hosts:
        check_reports(host, working=False)
    if how == "running":
        written.add(hosts[1], "in-memory", despite_warning=True)
    else:
        for host in hosts:
            end(host, how)
    for host in hosts:
        host.device.repair()
        assert not host.device.has_given_up()
    if how != "running":
        start(*hosts)
    for host in hosts:
        written.wait(host)
        check_reports(host, working=True)
    for host in hosts:
        host.down()
    for host in hosts:
        written.check_device(host)


@on_each_file_system
def test_a_file_system_that_gives_up_keeps_what_was_synced_or_confirmed(machine):
    hosts, written = [machine("first"), machine("second")], Written()
    start_on_failing_devices(hosts, written)
    written.add_confirmed(hosts[0])
    Written().add(hosts[0], "never-synced")
    for host in hosts:
        wait_until(host.device.has_given_up, 10, "the file system gives up")
        host.device.repair()
    assert not confirm(hosts[0], "refused", "x")
    for host in hosts:
        check_reports(host, working=False)
        written.wait(host)
    for host in hosts:
        host.down()
    for host in hosts:
        written.check_device(host)


@on_each_file_system
def test_a_full_file_system(net, machine):
    host, other, written = machine("host"), ValueHost(net, name="other"), Written()
    start(host, other)
    assert written.add(host, "before") == [False] * 3
    assert confirm(other, "version", "1", wait=30)
    host.device.fill()
    written.add(other, "more-than-the-files-hold", 100)
    check_reports(host, working=False, reason="full")
    assert [confirm(writer, "version", "2") for writer in (host, other)] == [False, False]
    assert written.add(host, "during", despite_warning=True) == [True] * 3
    written.wait(other)
    check_reports(host, working=False, reason="full")
    host.down()
    written.wait(host.up())  # from the neighbor
    host.device.make_room()
    check_reports(host, working=True)
    assert written.add(host, "after") == [False] * 3
    assert confirm(other, "version", "3", wait=30)
    written.values["version"] = "3"
    other.down()
    host.down()
    written.check_device(host)


@pytest.mark.parametrize("options", [[], ["--confirm", "--all"]], ids=["plain", "confirmed"])
@on_each_file_system
def test_an_upload_survives_a_power_loss(machine, options):
    """Status 0 promises the content on both disks, and with --confirm the record too."""
    hosts, data = [machine("writer"), machine("other")], random.randbytes(3_000_000)
    start(*hosts)
    for host in hosts:
        host.wait_status(values_complete=1)
        host.device.sync()
    assert b"queued" not in hosts[0].succeeds("upload", "-", "app", *options, input=data).stderr
    for host in hosts:
        host.process.kill()
    for host in hosts:
        host.device.lose_power()
    for host in hosts:
        host.device.power_on()
        assert [path.read_bytes() == data for path in contents(host)] == [True], host.directory.name
        if options:
            assert host.up().succeeds("download", "app", "-").stdout == data
            host.down()


def delete(host, keys):
    with Session(host) as session:
        for key in keys:
            assert session.request(action="delete", keys=key, wait_ms=30000)["status"] == "ok"


@pytest.mark.parametrize("free", [20, 2], ids="{} MiB free".format)
@pytest.mark.parametrize("how", ["deleted while off", "exchanged while off", "shrunk locally"])
@on_each_file_system
def test_removing_30_mib_of_values_from_a_tight_disk(net, machine, figures, kind, how, free):
    host = machine("host", hooks__value_keys="version", **WITH_HOOK)
    other, old = ValueHost(net, name="other"), some("old", 512, LARGE)
    left = {"deleted while off": {}, "exchanged while off": some("new", 512, LARGE),
            "shrunk locally": dict.fromkeys(old, "tiny")}[how]
    start(host, other)
    other.put({**old, "version": "1"})
    host.wait_status(values=len(old) + 1)
    host.wait_runs("version 1")
    host.down()
    host.device.fill(leave=free)
    before = host.device.free()
    if how == "shrunk locally":
        host.up().wait_status(neighbors=1)
        host.put({**left, "version": "2"})
    else:
        other.put({**left, "version": "2"})
        delete(other, old)
        host.up()
    host.wait_runs("version 1", "version 2")
    host.wait_values({**left, "version": "2"})
    least = before / 2 if how == "exchanged while off" else before + 20
    # btrfs releases an extent only when the file has shrunk past all of it, which can take long.
    wait_until(lambda: host.device.free() > least, 90, f"{least:.0f} MiB are free")
    assert WARNING not in host.send(["after"])
    check_reports(host, working=True)
    figures(f"{kind}, 30 MiB {how}: {before:.0f} MiB free before, {host.device.free():.0f} after")
    other.down()
    host.down()
    host.device.drop_cache()
    host.up().expect(["after"])
    host.wait_values({**left, "version": "2"})


@on_each_file_system
def test_the_journal_keeps_its_bound(net, machine, figures, kind):
    """The rare batches of the second origin stay in the store, scattered over the block file."""
    store, chance = 16, random.Random(1)
    host = machine("host", gossip__store_bytes=f"{store}M")
    other = ValueHost(net, name="other", store__persist="no")
    empty, taken, rare = host.device.free(), [], bulk(60, 20000, "rare")
    start(host, other)
    for line in rare:
        host.send(bulk(chance.randrange(20, 120)))
        other.send([line])
        taken.append(empty - host.device.free())
    wait_until(lambda: set(rare) <= set(host.texts()), 20, "the store has all rare messages")
    host.wait_status(journal="ok", journal_failures=0)
    figures(f"{kind}: a store of {store} MiB takes at most {max(taken):.0f} MiB of disk")
    assert store / 2 < max(taken) < 2 * store + 32


@pytest.mark.parametrize("kind", ["btrfs"])
def test_doctor_reports_a_journal_that_is_copied_on_write(machine):
    def reported():
        findings = host.diagnosis("journal")
        assert findings
        return any("copy-on-write" in finding["text"] for finding in findings)
    host, lines = machine("host").up(), bulk(10)
    host.send(lines)
    assert not reported()
    host.down()
    original = host.state.rename(host.state.with_name("original"))
    host.state.mkdir(mode=0o700)
    run(["chattr", "-C", str(host.state)])
    for path in original.iterdir():
        shutil.copy(path, host.state)
    host.up().expect(lines)
    wait_until(reported, 10, "--doctor reports it")


@pytest.mark.parametrize("how", ["stopped", "killed"])
@on_each_file_system
def test_a_read_only_file_system_is_served(net, machine, how):
    host, other, written = machine("host"), ValueHost(net, name="other"), Written()
    start(host, other)
    written.add(other, "remote")
    written.wait(host)
    net.processes[0].kill()
    other.down()
    host.wait_status(neighbors=0)
    written.add(host, "local")
    end(host, how)
    if how == "killed":
        assert all((host.state / f"{name}.db-wal").exists() for name in ("messages", "values"))
    host.device.remount("ro")
    written.wait(host.up())
    check_reports(host, working=False, reason="read-only")
    host.fails(69, "not written", "--put", "refused", "x", "--wait", "1")
    host.device.remount("rw")
    check_reports(host, working=True)
    assert written.add(host, "after") == [False] * 3
    host.down()
    written.check_device(host)
    assert [path.name for path in host.state.glob("*.damaged-*")] == []
