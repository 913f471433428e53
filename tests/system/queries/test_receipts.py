"""--confirm for many messages and for values, and the list that it relies on."""

import signal
from functools import partial

import pytest
from deadlines import run_into_deadline
from journal_host import JournalHost, numbered
from local_host import KEY, OTHER_KEY
from machine_helpers import as_input, gather, machine, switch_off, verdicts
from net import free_port, ms, wait_until
from round_trip import distant
from value_host import as_import

ASKING = ["--query", "ping"], ["--send", "--confirm", "x"]


def test_a_reader_and_a_distant_member_confirm_10000_lines(net):
    net.start_seeds(1)
    a = JournalHost(net).up()
    wait_until(net.known)
    lines, port = numbered("line", 10000), free_port(net.host)
    forgetful = {"gossip.history": "64K", "gossip.store_messages": 1000}
    reader = net.peer("--receive", settings=forgetful, logs=False)
    with distant(net.host, port, 0.3) as address:
        net.peer("-a", address, port=port, logs=False)
        a.wait_status(neighbors=2)
        wait_until(lambda: len(net.known()) == 3)
        # 64 messages per round trip would take 47 s.
        done = a.run("--send", "--confirm", "--wait", "45", input=as_input(lines))
    assert (done.returncode, done.stdout) == (0, b"")
    assert b"3 of 3 members confirmed" in done.stderr
    wait_until(lambda: len(reader.lines()) == len(lines))


@pytest.mark.sanitize
def test_writes_are_confirmed_by_daemons(net):
    net.start_seeds(1)
    a, b = gather(net, machine(net, "a"), machine(net, "b"))
    net.peer("--receive", settings={"peer.name": "reader"})
    wait_until(lambda: len(net.known()) == 3)
    expected = (0, ["a ok", "b ok", "reader skipped"])
    assert verdicts(a.run("--put", "k", "v", "--confirm", "--json")) == expected
    assert b.run("--get", "k").stdout == b"v"
    assert verdicts(a.run("--delete", "k", "--confirm", "--json")) == expected
    values = {key: "x" for key in numbered("n.", 200)} | {"twice": "new"}
    done = a.run("--put", "--json", "--confirm",
                 input=as_import({"twice": "old"}) + as_import(values))
    assert verdicts(done) == expected
    assert {row["key"]: row["data"] for row in b.ask("--values")} == values
    done = a.run("--put", "k", "v", "--confirm", "--expect", "3")
    assert (done.returncode, done.stdout) == (1, b"")
    assert b"2 of 2 members confirmed, 1 skipped" in done.stderr


@pytest.mark.slow
def test_a_daemon_without_the_record_is_unconfirmed(net):
    net.start_seeds(1)
    a, b = gather(net, machine(net, "a"), machine(net, "b", store__max_values="128K"))
    assert a.run("--put", "--json", input=as_import(
        {key: "x" * 60000 for key in numbered("n.", 8)})).returncode == 0
    run_into_deadline(partial(a.run, "--put", "large", "x" * 60000, "--confirm", "--json"),
                      lambda done: verdicts(done) == (1, ["a ok", "b unconfirmed"]))


@pytest.mark.sanitize
def test_all_waits_for_a_machine_to_return_and_accepts_a_newer_record(net):
    net.start_seeds(1)
    a, b = gather(net, machine(net, "a"), machine(net, "b"))
    switch_off(net, b)
    askers = [a.pipeline(*command, "--confirm", "--all", "--json", "--wait", ms(30000))
              for command in (["--put", "k", "old"], ["--send", "x"])]
    wait_until(lambda: all(asker.lines() for asker in askers), 20, "a has confirmed")
    assert a.run("--put", "k", "new").returncode == 0
    assert all(asker.running() for asker in askers)
    b.up()
    for asker in askers:
        assert (asker.wait(30), asker.out().count(b'"result":"ok"')) == (0, 2)
    assert (b.texts(), b.run("--get", "k").stdout) == (["x"], b"new")


def assert_doubted(host, reason):
    for command in ASKING:
        done = host.run(*command, "--json")
        assert verdicts(done) == (1, ["a ok"]) and reason in done.stderr, done.stderr
        done = host.run(*command, "--json", "--expect", "1")
        assert verdicts(done) == (0, ["a ok"]) and reason in done.stderr, done.stderr
        assert verdicts(host.run(*command, "--json", "--expect", "2")) == (1, ["a ok"])


def test_seeds_that_reject_the_key_count_but_stopped_ones_do_not(net):
    net.set_up(3)
    net.set_key(KEY)
    net.seed(0)
    a = machine(net, "a").up()
    for command in ASKING:
        wait_until(lambda command=command: verdicts(a.run(*command, "--json")) == (0, ["a ok"]))
    for number in 1, 2:
        net.seed(number, settings=a.key_file("other", OTHER_KEY), wait=False)
    wait_until(lambda: a.run("--members").stderr.count(b"most seeds"))
    assert_doubted(a, b"most seeds are unreachable or reject the key")
    for options, status in ([], 1), (["--expect", "1"], 0), (["--expect", "2"], 1):
        relayed = a.pipeline("--query", "ping", "given", *options, has_key=False, expect=status)
        assert relayed.wait(20) == status and "1 of 1 member succeeded" in relayed.err()


@pytest.mark.slow
def test_a_seed_that_is_recovering_its_list_fails_the_command(net):
    seed, = net.start_seeds(1, seed__state_dir="state", seed__verify_connect="1m",
                            seed__verify_reply="1m")
    a, = gather(net, machine(net, "a"))
    slow = net.fake()
    slow.register(seed.address)
    slow.mute = True
    assert seed.ends() == 0
    net.seed(0)
    wait_until(lambda: a.listen in net.known())
    assert_doubted(a, b"a seed has just started")


def test_a_silent_seed_delays_nothing(net):
    seeds = net.start_seeds(3)
    host, = gather(net, JournalHost(net, overlay__seed_timeout="1h"), machines=0)
    seeds[0].send_signal(signal.SIGSTOP)
    for command in *ASKING, ["--members"], ["--put", "k", "v", "--confirm"]:
        done = host.run(*command)
        assert done.returncode == 0 and b"incomplete" not in done.stderr, done.stderr
