"""--confirm and --forget with many values or many absent machines, and replaced writes."""

import contextlib
import resource
import select
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import client
import pytest
from journal_host import numbered
from keyless_user import user_without_the_key
from machine_helpers import gather, machine, needs_root, ping, verdicts
from net import free_port, ms, wait_until
from round_trip import distant
from value_host import ValueHost, as_import, record, value_link, values_frame


def longest_keys(count):
    return as_import({key.ljust(255, "k"): "x" for key in numbered("n.", count)})


def inject(host, records):
    """Sends the records to the daemon as a neighbor, which then leaves."""
    link = value_link(host)
    for number, first in enumerate(range(0, len(records), 500), 1):
        link.send_bytes(values_frame(*records[first:first + 500], number=number))
    link.ping(30)
    link.finish()
    link.wait_end(30)


def add_machines(host, listeners):
    """Makes the machines vm0, vm1 and so on known, at the addresses of these sockets."""
    known = host.status()["machines"]
    inject(host, [record(b"$vm%d" % i, client.join_address(*s.getsockname()).encode() + b" ")
                  for i, s in enumerate(listeners)])
    host.wait_status(machines=known + len(listeners))


@contextlib.contextmanager
def mute_listeners(net, count):
    """Yields sockets that can be connected to, but never answer."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard < count + 500:
        pytest.skip("too few descriptors")
    with contextlib.ExitStack() as stack:
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, count + 500), hard))
        stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))
        yield [stack.enter_context(socket.create_server((net.host, 0))) for _ in range(count)]


def dialed(listeners):
    """Returns the listeners that have a connection waiting, and closes one of each."""
    ready = select.select(listeners, [], [], 0)[0]
    for listener in ready:
        listener.accept()[0].close()
    return ready


@pytest.mark.slow
def test_a_distant_daemon_confirms_10000_values_in_few_round_trips(net):
    net.start_seeds(1)
    a, = gather(net, machine(net, "a"))
    port = free_port(net.host)
    with distant(net.host, port, 0.3) as address:
        net.peer("-a", address, port=port, logs=False, settings={"peer.name": "far"})
        a.wait_status(neighbors=1)
        wait_until(lambda: len(net.known()) == 2)
        done = a.run("--put", "--json", "--confirm", "--wait", "45",  # 157 round trips take 47 s
                     input=longest_keys(10000))
    assert verdicts(done) == (0, ["a ok", "far ok"])
    assert b"replaced" not in done.stderr


@needs_root
@pytest.mark.slow
def test_the_daemon_relays_10000_receipts_and_the_warning_of_a_replaced_write(net):
    with user_without_the_key(net) as run:
        net.seed(0)
        a = machine(net, "a", control__directory=net.common["control.directory"])
        a.socket = Path(net.common["control.directory"], a.socket.name)
        a, b = gather(net, a, machine(net, "b"))
        done = run(a, "--put", "--json", "--confirm", "--wait", "1m", input=longest_keys(10000))
        assert verdicts(done) == (0, ["a ok", "b ok"]), done.stderr
        assert b"replaced" not in done.stderr
        b.down()
        with ThreadPoolExecutor() as pool:
            asked = pool.submit(run, a, "--put", "k", "old", "--confirm", "--all", "--wait", "1m")
            wait_until(lambda: a.run("--get", "k").stdout == b"old", 30)
            assert a.run("--put", "k", "new").returncode == 0
            b.up()
            done = asked.result()
        assert done.returncode == 0 and b"has replaced k\n" in done.stderr, done.stderr


@pytest.mark.slow
def test_confirm_warns_only_if_other_data_has_replaced_the_write(net):
    def put(key, data):
        return ["--put", key, data]

    cases = [(put("other", "x"), put("other", "y"), "has replaced other\n"),
             (put("same", "x"), put("same", "x"), None),
             (put("empty", ""), ["--delete", "empty"], "has replaced empty\n"),
             (["--delete", "back"], put("back", ""), "has replaced back\n"),
             (["--delete", "gone"], ["--delete", "gone"], None)]
    net.start_seeds(1)
    a, b = gather(net, machine(net, "a"), machine(net, "b"))
    assert a.run("--put", "--json", input=as_import({"back": "x", "gone": "x"})).returncode == 0
    b.down()
    askers = [a.pipeline(*first, "--confirm", "--all", "--json", "--wait", ms(30000))
              for first, _, _ in cases]
    wait_until(lambda: all(asker.lines() for asker in askers), 30, "a has confirmed")
    for _, second, _ in cases:
        assert a.run(*second).returncode == 0
    b.up()
    for asker, (first, _, warning) in zip(askers, cases):
        assert asker.wait(30) == 0
        said = asker.err()
        assert warning in said if warning else "replaced" not in said, (first, said)


@pytest.mark.slow
def test_forget_dials_only_the_named_machine_and_does_not_wait_long_for_it(net):
    def is_quick(number):
        began = time.monotonic()
        assert a.run("--forget", f"vm{number}").returncode == 0
        assert dialed(listeners) == [listeners[number]]
        return time.monotonic() - began < 5

    net.start_seeds(1)
    a, = gather(net, machine(net, "a", ValueHost, overlay__dial_timeout="5s"))
    with mute_listeners(net, 6) as listeners:
        add_machines(a, listeners)
        a.down()  # after a request for its status, it dials all absent machines to count them
        while dialed(listeners):
            pass
        a.up(wait=False)
        assert any(map(is_quick, range(6)))  # it waits longer if the seed answers late


@pytest.mark.slow
def test_thousands_of_silent_machines_leave_the_members_their_time(net):
    net.start_seeds(1)
    a, = gather(net, machine(net, "a", ValueHost))
    with mute_listeners(net, 4500) as listeners:  # to try all takes over 10 s
        add_machines(a, listeners)
        status, results = ping(a, "--all", "--wait", "9")
    assert (status, results[0], len(results)) == (1, "a ok", 4501)
