"""`doctor` names the machine and the keys that fill a daemon, and `check` a full quota."""

import re

import pytest
from deploy_fleet import DeployFleet
from file_fleet import put
from machine_helpers import gather, machine
from net import wait_until
from value_host import ValueHost


def two(net, **settings):
    """Only the first machine has the settings."""
    net.start_seeds(1)
    return gather(net, machine(net, "a", ValueHost, **settings), machine(net, "b", ValueHost))


def notes(host, subject):
    return "\n".join(f["text"] for f in host.diagnosis(subject) if f["finding"] == "note")


def test_the_writer_of_values_and_of_deletions_is_named(net):
    a, b = two(net, store__max_values="1M")
    a.put({f"k.{i}": "" for i in range(4200)})  # more than one hold of the lock covers
    assert notes(a, "values") == ""
    b.put({f"app.log.{i}": "x" * 60000 for i in range(9)})
    a.wait_status(values=4209)
    assert re.search(r"values take, 5\d% is from b, 5\d% matches 'app.log.>'$", notes(a, "values"))
    a.succeeds("delete", "--matching", "k.>")
    assert notes(a, "values") == ""
    a.reload(store__max_deleted="512K")
    assert "deletions take, 100% is from a, 100% matches 'k.>'" in notes(a, "values")


def test_only_current_files_that_the_machine_keeps_count(net):
    a, b = two(net, store__files_quota="1M", store__keep_files="file~big")
    put(b, "elsewhere", bytes(2_000_000))
    for data in b"1", b"2":
        put(a, "log-1", data * 450_000)
    a.wait_status(quota_of_files_percent=42)
    assert notes(a, "files") == ""
    put(a, "log-2", b"3" * 450_000)
    a.wait_status(quota_of_files_percent=85)
    assert re.search(r"85% of \[store\] files_quota.*\n.*100% is from a, 100% matches 'file~log->'",
                     notes(a, "files"))
    a.succeeds("delete", "file~log-2")
    a.wait_status(quota_of_files_percent=42)
    put(b, "big", bytes(1_350_000))
    wait_until(lambda: "files take, 75% is from b" in notes(a, "files"), 30)


def test_a_flood_of_small_messages_is_named_across_restarts(net):
    a, b = two(net, gossip__store_messages=200)
    a.send(["x" * 2000] * 40, wait=30)
    b.send(range(30), wait=30)
    a.wait_status(store_messages=70)
    b.restart()
    b.send(range(20), wait=30)
    a.wait_status(store_messages=90)
    assert notes(a, "messages") == f"of the space that messages take, 55% is from b ({b.listen})"


@pytest.mark.slow
def test_check_remarks_on_the_fullest_quota_and_still_succeeds(net):
    fleet = DeployFleet(net, "a", "b", settings={"b": {"store__files_quota": "1M"}})
    a, b = fleet.hosts

    def remarks():
        done = a.deploy("check")
        assert done.returncode == 0 and not done.stdout, done
        return re.findall(r"\w+ uses [^;]*", str(done.stderr))
    assert remarks() == []
    put(a, "log", bytes(1_000_000), "--confirm")
    b.wait_status(quota_of_files_percent=95)
    assert remarks() == ["b uses 95% of [store] files_quota"]
    a.reload(store__files_quota="1100K")
    assert remarks() == ["b uses 95% of [store] files_quota (2 machines are near their quota)"]
