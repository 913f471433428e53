"""A machine with a wrong clock is warned, and gets no message that has provably expired."""

import logging

import pytest
from net import passed, wait_until
from timers import DIALED
from ttl_helpers import send
from value_host import ValueHost, pair, single

pytestmark = pytest.mark.slow

HOUR = 3600
WARNING = "this machine's clock is over a minute off"
HOOK = 'read -r word; echo "$word" >>runs; while [ -e gate ]; do sleep 0.02; done'
WITH_HOOK = {"hooks__message": "sh hook", "hooks__resume": "yes"}


def as_member(net):
    return "--set", "control.clients=no", "-l", f"{net.host}:0"


def with_clock(net, clock, **options):
    host, other = pair(net, **options)
    host.down()
    host.env.update(clock.env)
    (host.directory / "hook").write_text(HOOK)
    return host, other


def warnings(host, *options, **how):
    return host.succeeds(*options, **how).stderr.decode().count(WARNING)


@pytest.mark.sanitize
def test_no_consumer_gets_what_a_neighbor_has_held_beyond_its_ttl(net, clock):
    host, other = with_clock(net, clock, **WITH_HOOK)
    for ttl, text in ("300ms", "stale"), ("10m", "fresh"):
        send(other, "--ttl", ttl, "--topic", "a", text)
    wait_until(passed(0.4))
    clock(-HOUR)
    host.up().wait_status(store_messages=2)
    host.wait_runs("fresh")
    for route in (), ("--topic", "a"), as_member(net):
        done = host.succeeds("--receive", "--ordered", "--count", "1", *route, env=clock.env)
        assert done.stdout == b"fresh\n" and b"its TTL ended" in done.stderr
    with host.stream("?catch_up=yes") as stream:
        assert stream.next()["data"] == "fresh"


def test_a_neighbor_proves_the_age_of_a_restored_message(net, clock):
    host, other = with_clock(net, clock)
    host.up().wait_status(neighbors=1)
    for ttl, text in ("10m", "first"), ("2s", "stale"), ("10m", "fresh"):
        send(other, "--ttl", ttl, text)
    has_expired = passed(2.1)
    host.wait_status(store_messages=3)
    host.down()
    host.sql("UPDATE context SET boot = 0")  # the time since boot proves nothing
    wait_until(has_expired)
    clock(-HOUR)
    host.set(**WITH_HOOK)
    send(other, "last")
    gate = host.directory / "gate"
    gate.touch()
    host.up().wait_status(store_messages=4)  # the ages came before it
    gate.unlink()
    host.wait_runs("first", "fresh", "last")


@pytest.mark.parametrize("off", [pytest.param(-90, marks=pytest.mark.sanitize), 90])
def test_writes_and_messages_with_a_ttl_warn(net, clock, off):
    host, other = with_clock(net, clock)
    other.restart(liveness__busy_interval="1s", **DIALED)
    clock(off)
    host.up().wait_status(neighbors=1)
    for machine in host, other:  # one has dialed, and one has accepted
        assert warnings(machine, "--put", "key", "1") == 1
    assert warnings(host, "--delete", "key") == 1
    assert warnings(host, "--values") == 0
    assert warnings(host, "--send", "x") == 0
    assert warnings(host, "--send", "--ttl", "1h", input=b"x\n" * 5000, env=clock.env) == 1
    assert host.call("PUT", "/v1/values/key", "2")[1]["clock_off"] is True
    assert host.post("x", "?ttl=1h")["clock_off"] is True
    assert "clock_off" not in host.post("x")
    clock(off / 2)
    assert warnings(host, "--put", "key", "3") == warnings(host, "--send", "--ttl", "1h", "x") == 0
    wait_until(lambda: warnings(other, "--put", "key", "4") == 0, 60, "a ping tells the new time")


def test_one_agreeing_neighbor_is_enough_and_a_former_one_does_not_count(net, clock):
    host, other = with_clock(net, clock)
    clock(HOUR)
    third = ValueHost(net, name="third").up()
    host.up()
    for machine in host, other:
        machine.wait_status(neighbors=2)
    assert (warnings(host, "--put", "key", "1"), warnings(other, "--put", "key", "2")) == (1, 0)
    third.down()
    other.wait_status(neighbors=1)
    assert warnings(other, "--put", "key", "3") == 1


def test_a_member_warns_once(net, clock):
    host = single(net)
    clock(HOUR)
    for ttl, count in (["--ttl", "1h"], 1), ([], 0):
        assert warnings(host, "--send", *ttl, *as_member(net), input=b"x\n" * 5000,
                        env=clock.env) == count


def test_the_library_logs_the_warning(net, clock, seedpeer, monkeypatch, caplog):
    host, _ = with_clock(net, clock)
    clock(HOUR)
    host.up().wait_status(neighbors=1)
    monkeypatch.chdir(host.directory)
    with seedpeer.Peer({"wait": 60}, logger=logging.getLogger("test")) as peer:
        peer.put("key", "1")
        wait_until(lambda: f"key: {WARNING}" in caplog.text)
        peer.send("x", ttl=HOUR)
        wait_until(lambda: caplog.text.count(WARNING) == 2)
