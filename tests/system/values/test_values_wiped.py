"""A new table waits for the machines that the seeds remember."""

import shutil
import time

import client
import pytest
from journal_host import QUEUED
from machine_helpers import gather, machine, switch_off
from net import SEED, free_port, holds, wait_until
from value_host import ValueHost, record, value_link, values_frame

pytestmark = pytest.mark.slow


def machines(net, *names):
    return gather(net, *(machine(net, name, ValueHost) for name in names))


def wipe(host):
    shutil.rmtree(host.directory / "state")


def remembered(seed):
    reply = client.request(seed.address, "Get Peer List", after=0)
    return sorted(record[3] for record in reply.fields.get("machines", []))


def waits_for(host, name):
    def names_it():
        done = host.run("--get", "mode", "--wait", "2")
        assert done.returncode == 69, done.stderr
        return f"{name} is absent" in done.stderr.decode()
    wait_until(names_it, 30, f"it waits for {name}")


def has_no_value(host):
    host.fails(1, "no such value", "--get", "mode", "--wait", "30")


def test_a_wiped_machine_waits_for_the_others_after_a_restart_of_the_seed(net):
    seed, = net.start_seeds(1, seed__state_dir="state")
    kept, wiped = machines(net, "kept", "wiped")
    kept.put({"mode": "real"})
    switch_off(net, kept, wiped)
    wipe(wiped)
    assert seed.ends() == 0
    net.seed(0)
    waits_for(wiped.up(), "kept")
    assert QUEUED in wiped.put({"other": "1"})
    wiped.gives_up("kept is absent", "--members", "--all")
    kept.up()
    for host in kept, wiped:
        host.wait_values({"mode": "real", "other": "1"})


def test_wiped_machines_wait_together_until_the_last_one_is_back(net):
    net.start_seeds(1)
    hosts = first, second, last = machines(net, "first", "second", "last")
    switch_off(net, *hosts)
    for host in hosts:
        wipe(host)
    first.up()
    second.up()
    first.wait_status(machines=2)
    waits_for(first, "last")
    waits_for(second, "last")
    last.up()
    for host in hosts:
        has_no_value(host)


def test_an_interrupted_exchange_does_not_end_the_wait(net):
    net.start_seeds(1)
    switch_off(net, *machines(net, "kept"))
    new = machine(net, "new", ValueHost).up()
    link = value_link(new)
    link.send_bytes(values_frame(record(b"$kept", b"192.0.2.1:4000 "), record(b"first", b"1")))
    wait_until(lambda: new.run("--get", "first").stdout == b"1", 20, "the first part arrives")
    link.close()
    new.wait_status(neighbors=0)
    new.restart()
    waits_for(new, "kept")


def test_a_seed_forgets_a_machine_for_good(net):
    seed, = net.start_seeds(1, seed__state_dir="state")
    gone, new = machines(net, "gone")[0], machine(net, "new", ValueHost)
    switch_off(net, gone)
    waits_for(new.up(), "gone")
    forgot = net.run(SEED, "-c", str(net.config), *net.options({}), "--to", "forget", "gone")
    assert forgot.returncode == 0, forgot.stderr
    assert seed.ends() == 0
    net.seed(0)
    new.restart()
    has_no_value(new)


def remember(net, seed, name, **fields):
    """Makes the seed remember a run that begins now, and has left."""
    fake = net.fake(incarnation=int(time.time() * 1000) + 1)
    lease = fake.register(seed.address, about=name, machine=True, **fields)["lease"]
    client.request(seed.address, "Death", reason="left", lease=lease, **fake.who)


def test_forgetting_a_machine_again_succeeds_also_after_a_restart(net):
    seed, = net.start_seeds(1, seed__state_dir="state")
    remember(net, seed, "gone")
    client.request(seed.address, "Get Peer List", after=0, forget="gone")
    assert seed.ends() == 0
    assert remembered(net.seed(0)) == []
    for name, status in ("gone", 0), ("gone", 0), ("typo", 2):
        done = net.run(SEED, "-c", str(net.config), *net.options({}), "--to", "forget", name)
        assert done.returncode == status, done.stderr


def test_a_reset_does_not_wait_for_a_forgotten_machine(net):
    seeds = net.start_seeds(2)
    kept, gone = machines(net, "kept", "gone")
    switch_off(net, gone)
    assert b"may still remember" not in kept.succeeds("--forget", "gone").stderr
    assert [remembered(seed) for seed in seeds] == [["kept"]] * 2
    switch_off(net, kept)
    wipe(kept)
    has_no_value(kept.up())


def test_a_seed_that_was_down_forgets_later_but_not_a_machine_that_has_returned(net):
    _, seed = net.start_seeds(2, seed__state_dir="state", seed__period="1s")
    kept, _, gone = machines(net, "kept", "other", "gone")
    wait_until(lambda: "gone" in remembered(seed), 20, "it remembers the machine")
    switch_off(net, gone)
    assert seed.ends() == 0
    assert b"a seed may still remember gone" in kept.succeeds("--forget", "gone").stderr
    seed = net.seed(1)
    seed.wait_log("forget.* gone$")
    assert "gone" not in remembered(seed)
    remember(net, seed, "gone")
    holds(lambda: "gone" in remembered(seed), 3)


def test_the_last_machine_also_warns_of_a_seed_that_is_down(net):
    _, seed = net.start_seeds(2)
    kept, gone = machines(net, "kept", "gone")
    other = net.fake()  # a daemon that is the only member does not say "queued"
    for address in net.seeds:
        other.register(address)
    switch_off(net, gone)
    assert seed.ends() == 0
    said = kept.succeeds("--forget", "gone").stderr.decode()
    assert QUEUED in said and "a seed may still remember gone" in said


def test_a_seed_forgets_no_listed_machine_and_none_for_another_network(net):
    seed, = net.start_seeds(1, peer__network="ours")
    net.fake().register(seed.address, about="live", machine=True, network="ours")
    remember(net, seed, "gone", network="ours")
    for name, network, left in ("live", "ours", 2), ("gone", "theirs", 2), ("gone", "ours", 1):
        client.request(seed.address, "Get Peer List", after=0, forget=name, network=network)
        assert len(remembered(seed)) == left


def test_a_seed_forgets_a_machine_whose_leave_it_has_missed_after_a_restart(net):
    seed, = net.start_seeds(1, seed__state_dir="state")
    gone = net.fake()
    gone.register(seed.address, about="gone", machine=True)
    assert seed.ends() == 0
    seed = net.seed(0)
    wait_until(lambda: gone.address in net.listed(0))
    gone.stop()
    assert remembered(seed) == ["gone"]
    client.request(seed.address, "Get Peer List", after=0, forget="gone")
    assert remembered(seed) == []


@pytest.mark.parametrize("change", ["peer__listen", "peer__name"])
def test_a_single_machine_may_be_wiped_and_changed(net, change):
    net.start_seeds(1)
    host, = machines(net, "only")
    switch_off(net, host)
    wipe(host)
    if change == "peer__listen":
        host = machine(net, "moved", ValueHost, peer__name="only")
    else:
        host.set(peer__name="renamed")
    has_no_value(host.up())


def test_only_daemons_that_keep_values_are_remembered(net):
    seed, = net.start_seeds(1)
    hosts = [machine(net, "kept"), machine(net, "signer", security__sign="yes"),
             machine(net, "visitor", peer__remember="no"),
             machine(net, "forgetful", store__persist="no")]
    addresses = {host.up().listen for host in hosts}
    addresses.add(net.peer(settings={"peer.name": "stateless"}, wait=True).address)
    pipeline = machine(net, "pipeline")
    listen = f"{net.host}:{free_port(net.host)}"
    pipeline.pipeline("--receive", "--since-last", "--listen", listen)
    wait_until(lambda: net.known() >= {*addresses, listen}, 20, "all are listed")
    assert remembered(seed) == ["kept", "signer sign=yes"]


def test_a_daemon_that_requires_signatures_waits_only_for_machines_that_sign(net):
    seed, = net.start_seeds(1)
    for name, signs in ("plain", False), ("signer", True):
        remember(net, seed, name, signs=signs)
    strict = machine(net, "strict", ValueHost, security__sign="yes",
                     security__require_signed="yes")
    waits_for(strict.up(), "signer")


def test_a_seed_without_a_saved_list_learns_the_machines_from_the_others(net):
    first, second = net.start_seeds(2)
    net.fake().register(first.address, about="web", machine=True)
    second.kill()
    second = net.seed(1)
    wait_until(lambda: remembered(second) == ["web"], 20, "it remembers the machine")
