"""values.db under every fault of the disk, and kills. Run by `scripts/soak.sh values`."""

import os
import random

import pytest
from journal_host import overwrite
from net import wait_until
from value_disk_checks import (PAGE, check_cleared_file, check_failing_call, check_hook_order,
                               check_other_network, check_report, crash_during_writes, some)
from value_host import WITH_HOOK, cut_off, pair, single

pytestmark = pytest.mark.slow


def alone(net, **options):
    return single(net, **options), None


@pytest.mark.parametrize("setup, rounds", [(alone, 100), (pair, 70), (cut_off, 30)])
def test_kills(net, figures, setup, rounds):
    host, other = setup(net, log__level="warn", **WITH_HOOK)
    final, writes = crash_during_writes(host, rounds, lambda: host.process.kill())
    if setup is cut_off:
        net.seed(0)
        other.up()
    if other:
        other.wait_values(host.values())
    figures(f"{rounds} kills, {setup.__name__}: {writes} acknowledged writes, 0 lost; "
            f"{check_hook_order(host, final)} runs of the hook, in order")


@pytest.mark.parametrize("setup, sync", [(alone, "always"), (alone, "1s"), (cut_off, "1s")])
def test_power_losses(net, figures, setup, sync):
    """A single machine may lose the writes of the last `sync`, but its hook has not seen them."""
    host, _ = setup(net, faulty_disk=True, store__sync=sync, log__level="warn", **WITH_HOOK)
    chance, undone, loses = random.Random(1), [], (setup, sync) == (alone, "1s")

    def crash():
        share = chance.choice([0, 0, 0.5, 0.9])
        undone.append(host.lose_power(lambda: chance.random() < share))
    with host.disk("volatile"):
        final, writes = crash_during_writes(host, 20, crash, loses)
    figures(f"20 power losses, {setup.__name__}, sync = {sync}: {sum(undone)} disk writes undone, "
            f"{writes} acknowledged writes{'' if loses else ', 0 lost'}; "
            f"{check_hook_order(host, final)} runs of the hook, in order")


@pytest.mark.parametrize("size", [10, 30000], ids=["small", "large"])
@pytest.mark.parametrize("running", [False, True], ids=["at the start", "while running"])
@pytest.mark.parametrize("lasting", [False, True], ids=["once", "for a while"])
@pytest.mark.parametrize("call", ["read", "write", "sync", "truncate", "rename"])
def test_each_failing_call(net, call, lasting, running, size):
    check_failing_call(net, call, lasting, running, size)


@pytest.mark.parametrize("failing", [False, True], ids=["open", "closed"])
@pytest.mark.parametrize("name", ["values.db", "values.db-wal"])
@pytest.mark.parametrize("harm", [os.unlink, lambda path: os.truncate(path, 0)],
                         ids=["removed", "truncated"])
def test_a_file_that_is_cleared_away_is_written_again(net, harm, name, failing):
    check_cleared_file(net, harm, name, failing)


@pytest.mark.parametrize("keyed, change, reason", [
    (True, {"security__key_file": ""}, "written with a key"),
    (False, "seeds", "other seeds"),
    (True, "seeds", None)])
def test_another_network(net, keyed, change, reason):
    check_other_network(net, keyed, change, reason)


def test_each_bad_page_costs_only_its_rows(net, figures):
    host, values, chance = single(net), some("v", 12, 900), random.Random(1)
    host.put(values)
    host.down()
    intact = host.journal.read_bytes()
    for offset in range(0, len(intact), PAGE):
        host.journal.write_bytes(intact)
        page = intact[offset:offset + PAGE]
        spared = {(key, data) for key, data in values.items() if data.encode() not in page}
        overwrite(host.journal, offset, chance.choice([bytes(PAGE), chance.randbytes(PAGE)]))
        host.up().put({"after": "x"})
        host.down()
        kept = host.up().values()
        assert kept.pop("after") and spared <= kept.items() <= values.items(), f"page at {offset}"
        check_report(host, working=True)
        host.down()
    figures(f"{len(intact) // PAGE} pages damaged in turn: no row of another page lost")


@pytest.mark.parametrize("offset", [0, 40 * PAGE], ids=["header", "middle"])
def test_a_bad_block_in_the_log_costs_no_later_rows(net, offset):
    host, values = single(net), some("v", 90, 3000)
    log = host.journal.with_name("values.db-wal")
    while not log.exists() or log.stat().st_size < 80 * PAGE:  # it is emptied every second
        if not host.process.running():
            host.up()
        for part in range(3):
            host.put(dict(list(values.items())[part::3]))
        host.put({"last": "x"})
        host.process.kill()
    overwrite(log, offset)
    kept = host.up().values()
    assert kept.pop("last") and kept.items() <= values.items() and len(kept) >= len(values) - 5


def test_lost_rows_are_no_miss_and_are_fetched_again(net):
    host, other = cut_off(net)
    host.put({"a": "first", "b": "second"})
    seed = net.seed(0)
    other.up().wait_values({"a": "first", "b": "second"})
    seed.kill()
    other.down()
    host.down()
    host.journal.write_bytes(host.journal.read_bytes().replace(b"second", b"sekond"))
    for _ in range(2):
        host.up().fails(69, "not yet received", "--get", "b", "--wait", "0.5")
        host.down()
    net.seed(0)
    other.up()
    host.up().wait_values({"a": "first", "b": "second"})


def test_a_read_only_file_is_read_once_it_is_writable(net):
    host = single(net)
    host.put({"a": "before"})
    host.down()
    host.journal.chmod(0o400)
    host.up().fails(69, "Permission denied", "--put", "a", "refused", "--wait", "1")
    done = host.run("--get", "a", "--wait", "0.5")
    assert (done.returncode, done.stdout) in [(0, b"before"), (69, b"")]
    check_report(host, working=False)
    host.journal.chmod(0o600)
    check_report(host, working=True)
    assert host.values() == {"a": "before"}


def test_a_damaged_file_stays_until_its_successor_is_complete(net):
    host = single(net, faulty_disk=True)
    host.put({"a": "kept"})
    host.down()
    overwrite(host.journal, 0)
    with host.disk("write", 1):
        check_report(host.up(), working=False)
        host.process.kill()
    assert host.set_aside() == []
    assert host.up().values() == {"a": "kept"}


@pytest.mark.parametrize("offset", [1, 2 * PAGE], ids=["header", "description"])
def test_a_sector_that_stays_unreadable_is_damage(net, offset):
    host = single(net, faulty_disk=True)
    host.put({"a": "kept"})
    host.down()
    with host.disk("sector", offset):
        check_report(host.up(), working=False)
        wait_until(host.set_aside, 60, "the file is replaced")
    assert host.values() == {"a": "kept"}


def test_an_interrupted_replacement_is_finished(net):
    host = single(net)
    host.put({"a": "kept"})
    host.down()
    intact = host.journal.read_bytes()
    overwrite(host.journal, 0, bytes(len(intact)))
    host.journal.with_suffix(".db.ready").write_bytes(intact)
    assert host.up().values() == {"a": "kept"}
    assert host.set_aside() == ["values.db.damaged-1"]
