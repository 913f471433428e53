"""What doctor and get say while a daemon has only programs as neighbors."""

import json
import time

import client
import pytest
from machine_helpers import machine
from net import wait_until
from value_host import ValueHost, value_link

pytestmark = pytest.mark.slow
NOTE = "has neighbors, but none with values, although web is live"


def busy_member(net, seed, name, is_daemon):
    """Returns a listed member that refuses every link."""
    fake = net.fake()
    fake.verdict = "busy"
    usual = fake.answer

    def answer(link, got):
        if got.type != "Look":
            return usual(link, got)
        return link.send("View", time=1, count=0, peers=[], through=0, no_daemon=not is_daemon,
                         **fake.who)
    fake.answer = answer
    wait_until(lambda: fake.register(seed.address, about=name, machine=is_daemon)["reachable"])
    return fake


def leave(member, seed):
    member.stop()
    client.request(seed.address, "Death", reason="left", lease=member.leases[seed.address],
                   **member.who)


def doctor(host):
    """Returns the exit status, and all findings as one text."""
    done = host.run("--doctor", "--json")
    return done.returncode, "\n".join(f"{f['finding']} {f['text']} {f.get('cure')}"
                                      for f in map(json.loads, done.stdout.splitlines()))


def reason(host):
    done = host.run("--get", "price", "--wait", "0.5")
    assert done.returncode == 69, done.stderr
    return done.stderr.decode()


def test_doctor_notes_a_daemon_without_a_link_to_the_other_ones(net):
    seed, = net.start_seeds(1)
    host = machine(net, "shop", ValueHost).up()
    host.wait_status(values_complete=1)
    value_link(host, values=False)
    busy_member(net, seed, "reader", is_daemon=False)
    assert "none with values" not in doctor(host)[1]

    busy_member(net, seed, "web", is_daemon=True)
    wait_until(lambda: (found := doctor(host))[0] == 0 and
               f"note daemon {host.port} {NOTE}" in found[1], what="a note with status 0")

    value_link(host)
    host.wait_status(value_links=1)
    assert "none with values" not in doctor(host)[1]


def test_a_machine_is_called_absent_only_while_it_is_not_running(net):
    """The daemon has enough links and a long period, so only reads make it ask the seed."""
    seed, = net.start_seeds(1, seed__period="1h")
    web = busy_member(net, seed, "web", is_daemon=True)
    host = machine(net, "shop", ValueHost, overlay__dials=1).up()
    value_link(host, values=False)
    wait_until(lambda: "web is a live member" in reason(host))
    wait_until(lambda: NOTE in doctor(host)[1])
    status, findings = doctor(host)
    assert status == 10 and "incomplete table" in findings
    assert not any(word in findings + reason(host) for word in ("absent", "forget"))

    leave(web, seed)
    wait_until(lambda: "web is absent" in reason(host))
    assert "--to forget web" in reason(host)

    busy_member(net, seed, "web", is_daemon=True)
    wait_until(lambda: "web is a live member" in reason(host))


def test_an_absence_is_known_among_more_members_than_a_sample_holds(net):
    seed, = net.start_seeds(1, seed__period="1h")
    web = busy_member(net, seed, "web", is_daemon=True)
    for name in "a", "b", "c":
        busy_member(net, seed, name, is_daemon=False)
    host = machine(net, "shop", ValueHost, overlay__dials=1, overlay__sample=1).up()
    value_link(host, values=False)
    wait_until(lambda: "web is a live member" in reason(host))
    leave(web, seed)
    wait_until(lambda: "web is absent" in reason(host))


def test_reads_that_succeed_do_not_ask_the_seed(net):
    seed, = net.start_seeds(1, seed__period="1h")
    busy_member(net, seed, "web", is_daemon=True)
    host = machine(net, "shop", ValueHost, overlay__dials=1).up()
    value_link(host, values=False)
    host.put({"own": "1"})
    host.wait_status(values_complete=0)
    before = seed.status()["registers"]
    for _ in range(8):
        host.succeeds("--get", "own")
        time.sleep(1)
    assert seed.status()["registers"] - before < 3  # a late repair or two
