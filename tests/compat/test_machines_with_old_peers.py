"""Known machines, receipts and the TTL in a network with daemons of 0.3.0 and later."""

import errno

import pytest
from journal_host import JournalHost, numbered
from machine_helpers import as_input, gather, machine, ping, switch_off, verdicts
from net import PEER, ms, wait_until
from releases import only, since
from ttl_helpers import HOUR_MS, read, send


@pytest.fixture
def program(released):
    return str(released / "bin" / "peer")


def start_old(net, program, **settings):
    old = machine(net, "old", **settings).up(program=program)
    wait_until(lambda: old.listen in net.known(), what="the seed lists it")
    return old


@only("0.3.0")
def test_an_old_daemon_does_not_publish_a_ttl(net, program, seedpeer, monkeypatch):
    net.start_seeds(1)
    old = start_old(net, program)
    for options, data in (["--ttl", "1h"], b"x\n"), (["--json"], b'{"data":"x","ttl":60}\n'):
        done = old.run("--send", *options, input=data)
        assert done.returncode == 69 and b"TTL" in done.stderr, done.stderr
    monkeypatch.chdir(old.directory)
    with seedpeer.Peer({"wait": 60}) as peer:
        peer.send("plain")
        peer.flush()
        with pytest.raises(OSError, match="TTL") as failure:
            peer.send("x", ttl=60)
    assert failure.value.errno == errno.ENOTSUP
    assert old.texts() == ["plain"]


@only("0.3.0")
def test_a_ttl_survives_an_old_relay_and_its_journal(net, program):
    net.start_seeds(1)
    old = start_old(net, program)
    sender = JournalHost(net, "sender").up()
    sender.wait_status(neighbors=1)
    send(sender, "--ttl", "1ms", "stale")
    send(sender, "--ttl", "1h", "fresh")
    old.wait_status(store_messages=2)
    switch_off(net, sender, old)
    old.up(program=program)
    ignorant = net.run(*old.prefix, program, "--receive", "--count", "2")
    assert ignorant.stdout == b"stale\nfresh\n"
    assert read(old, 1) == [("fresh", HOUR_MS)]
    late = JournalHost(net, "late").up()
    late.wait_status(store_messages=2)
    assert read(late, 1) == [("fresh", HOUR_MS)]
    old.restart()
    assert read(old, 1) == [("fresh", HOUR_MS)]


@only("0.3.0")
def test_old_members_confirm_messages_but_neither_values_nor_no_cancel(net, program):
    net.start_seeds(1)
    query = {"queries__q": "sh -c 'echo >>ran'"}
    a, b = gather(net, machine(net, "a", **query), machine(net, "b", **query))
    old = start_old(net, program, **query)
    net.start([program, "--receive", "-l", f"{net.host}:0", "--set", "peer.name=reader"], "reader")
    wait_until(lambda: len(net.known()) == 4)
    for host, asker in (a, PEER), (old, PEER), (a, program):
        done = net.run(*host.prefix, asker, "--send", "--confirm", "--wait", ms(60000),
                       input=as_input(numbered("line", 300)))
        assert done.returncode == 0 and b"4 of 4 members confirmed" in done.stderr, done.stderr
    expected = (1, ["a ok", "b ok", "old unsupported", "reader skipped"])
    assert verdicts(a.run("--put", "k", "v", "--confirm", "--json")) == expected
    for options in ["--members", "--all"], ["--forget", "b"]:
        done = old.run(*options)
        assert done.returncode == 69 and b"older than 0.4.0" in done.stderr
    assert a.run("--query", "q").returncode == 0
    done = a.run("--query", "q", "--no-cancel", "--json")
    assert (old.directory / "ran").read_text() == "\n"
    assert verdicts(done) == expected


@since("0.4.0")
def test_either_version_confirms_values_answers_no_cancel_and_keeps_a_ttl(net, program):
    net.start_seeds(1)
    query = {"queries__q": "true"}
    old, new = start_old(net, program, **query), machine(net, "new", **query).up()
    new.wait_status(neighbors=1)
    wait_until(lambda: len(net.known()) == 2)
    for host, asker in (old, PEER), (new, program):
        for options in ["--put", "k", "v", "--confirm"], ["--query", "q", "--no-cancel"]:
            done = net.run(*host.prefix, asker, *options, "--expect", "1", "--json")
            assert verdicts(done) == (0, ["new ok", "old ok"])
    send(old, "--ttl", "1ms", "stale")
    send(old, "--ttl", "1h", "fresh")
    assert read(new, 1) == [("fresh", HOUR_MS)]


@since("0.3.0")
def test_all_finds_old_members_without_seeds(net, program):
    seed, = net.start_seeds(1)
    a, b, c = gather(net, *(machine(net, name) for name in "abc"))
    start_old(net, program).wait_status(neighbors=3)
    switch_off(net, c)
    expected = (1, ["a ok", "b ok", "c absent", "old ok"])
    assert ping(a, "--all") == expected
    seed.kill()
    assert ping(a, "--all") == expected


@only("0.3.0")
def test_the_doctor_notes_a_name_that_an_old_member_shares(net, program):
    net.start_seeds(1)
    start_old(net, program)
    twin = machine(net, "twin", peer__name="old").up()
    wait_until(lambda: len(net.known()) == 2)
    done = twin.run("--doctor")
    assert done.returncode == 0, done.stdout
    assert b"names: 2 members are named old, and may be daemons" in done.stdout
