"""bin/peer --doctor, and what a running peer knows about how the seeds see it."""

import base64
import json
import re
import resource
import select
import shutil
import signal
import socket
import threading
import time

import client
import pytest
from machine_helpers import gather, machine, switch_off
from net import PEER, free_port, wait_until
from value_host import ValueHost, single

KEY, OTHER = (base64.b64encode(byte * 32).decode() for byte in (b"a", b"b"))


def doctor(net, *options, **how):
    """The exit status, and {about: finding} of all that is not ok."""
    done = net.run(PEER, "-c", str(net.config), *net.options({}), "--doctor", "--json", *options,
                   **how)
    found = [json.loads(line) for line in done.stdout.splitlines()]
    assert all(f["text"] for f in found)
    return done.returncode, {f["about"]: f for f in found if f["finding"] == "wrong"}


def problems(host, subject):
    return [f["text"] for f in host.diagnosis(subject) if f["finding"] == "wrong"]


def seen(peer):
    status = peer.status()
    return status["seen_as"], status["reachable"]


def test_a_healthy_network_has_nothing_wrong_and_an_address_nobody_can_dial_is_told(net):
    net.start_seeds(1)
    good = net.peer(wait=True)
    wait_until(lambda: net.known() == {good.address}, 10, "it is listed")
    assert doctor(net) == (0, {})
    wait_until(lambda: net.known() == {good.address}, what="the doctor is forgotten")
    assert f"ok     seed node1: {net.seeds[0]} sees this host as " in net.run(
        PEER, "-c", str(net.config), "--doctor").stdout.decode()

    nowhere = f"127.0.0.1:{free_port(net.host)}"
    status, wrong = doctor(net, "--advertise", nowhere)
    assert status == 10
    assert f"cannot connect back to {nowhere}" in wrong["seed node1"]["text"]
    lost = net.peer("--advertise", nowhere, wait="answers")
    lost.log_path = good.log_path.with_name(f"output_{nowhere.rpartition(':')[2]}.log")
    wait_until(lambda: lost.log_has("node1 cannot reach this peer"), 10, "the log tells")
    wait_until(lambda: seen(lost) == (net.host, False))
    wait_until(lambda: good.log_has(f"sees me as {net.host} and lists me"), 10, "the log tells")
    wait_until(lambda: seen(good) == (net.host, True))


def test_every_fault_is_named_with_its_cure(net):
    net.set_up(2)
    net.set_key(KEY)
    net.seed(0)
    status, wrong = doctor(net)
    assert status == 10 and list(wrong) == ["seed node2"]
    assert "connection refused" in wrong["seed node2"]["text"]
    assert "start it" in wrong["seed node2"]["cure"]
    few = (100, 100)
    assert "descriptors" in doctor(net, preexec_fn=lambda: resource.setrlimit(
        resource.RLIMIT_NOFILE, few))[1]
    (net.directory / "key").chmod(0o644)
    assert "chmod 600" in doctor(net)[1]["key"]["text"]
    net.set_key(OTHER)
    assert "has another key" in doctor(net)[1]["seed node1"]["cure"]
    # As where runuser leaves a user that root calls from its home.
    done = net.run_where_nothing_is_seen(PEER, "-c", str(net.config), "--log-dir", "bin",
                                         "--doctor")
    assert done.returncode == 10
    assert b"wrong  log: bin/clients: Permission denied; " in done.stdout


def test_two_networks_are_told_from_two_samples_of_a_large_one_and_clocks_compared(net):
    crowds = [net.fake(), net.fake()]
    net.config.write_text("".join(["[seeds]\n"] + [f"node{i} = {fake.address}\n"
                                                   for i, fake in enumerate(crowds)]))
    count, behind = 1000, 0
    closed = socket.socket()  # the doctor dials the listed members, and must reach no stranger
    closed.bind(("", 0))

    def answer(link, got):
        host = f"127.{crowds.index(link.owner) + 1}"
        peers = [f"{host}.{i // 250}.{i % 250}:{closed.getsockname()[1]}" for i in range(1000)]
        if got.type == "Get Peer List" and {"after", "since"} & set(got.fields):
            members = [[peer, 1, "listed", ""] for peer in peers[:300] if "after" in got.fields]
            link.send("Peer List", count=count, members=members, incarnation=1, changes=0, next=0)
        elif got.type == "Get Peer List":
            link.send("Peer List", count=count, peers=peers)
        elif got.type == "Register":
            link.send("Peer List", count=count, peers=[], you="127.0.0.1:1", reachable=False,
                      period_ms=60000, lease=client.NO_LEASE)
        else:
            link.send("Liveliness Reply", nonce=got["nonce"], neighbors=count, **link.owner.who,
                      time=int((time.time() - behind) * 1000))
    for fake in crowds:
        fake.answer = answer
    assert "these are two networks" in doctor(net)[1]["lists"]["cure"]
    count, behind = 1000000, 3600
    wrong = doctor(net)[1]
    closed.close()
    assert set(wrong) == {"seed node0", "seed node1", "clock", "members"}
    assert wrong["members"]["text"] == "0 of 256 sampled can be reached"
    assert re.search(r"^seed node[01] is (3[56]\d\d\.\d s|\d+ \w+) behind this host",
                     wrong["clock"]["text"])


def test_silent_seeds_cost_one_time_out_and_a_cut_list_says_so(net):
    """One of ten seeds answers, and names two of its peers."""
    listeners = [socket.create_server((net.host, 0)) for _ in range(10)]
    seeds = [f"--set=seeds.s{i}={client.join_address(*s.getsockname()[:2])}"
             for i, s in enumerate(listeners)]

    def answer():
        with client.Conn(sock=listeners[0].accept()[0], timeout=20) as conn:
            conn.recv()
            conn.send("Peer List", count=10000, peers=["127.0.0.1:1", "127.0.0.1:2"])
            conn.ends()

    options = ["-c", "/dev/null", *seeds, "--set"]
    for task in "--list", "--doctor":  # each dials all seeds before the first has timed out
        asker = net.start([PEER, *options, "overlay.seed_timeout=1h", task], "asker")
        wait_until(lambda: len(select.select(listeners, [], [], 0)[0]) == len(listeners))
        asker.kill()
        while ready := select.select(listeners, [], [], 0)[0]:
            ready[0].accept()[0].close()
    thread = threading.Thread(target=answer)
    thread.start()
    listed = net.run(PEER, *options, "overlay.seed_timeout=3s", "--list").stdout.decode()
    thread.join()
    assert listed.count("down (timed out)") == 9
    assert "10000 peers, 2 of them:\n  127.0.0.1:1\n  127.0.0.1:2\n" in listed
    assert net.run(PEER, *options, "overlay.seed_timeout=500ms", "--doctor").returncode == 10
    for s in listeners:
        s.close()


@pytest.mark.slow
def test_a_daemon_that_no_seed_lists_is_reported(net):
    net.start_seeds(1)
    peer = net.peer(settings={"seeds.node1": f"{net.host}:1"}, wait=True)
    status, wrong = doctor(net, "-l", peer.address)
    assert status == 10 and peer.address in wrong["daemon"]["text"]


def test_a_listed_member_that_cannot_be_reached_is_named(net):
    net.set_up(1, seed__period="1h")  # the seed does not notice it
    net.set_key(KEY)
    net.seed(0)
    own = shutil.copy(net.directory / "key", net.directory / "own")
    peer = net.peer(settings={"peer.name": "web", "security.key_file": own})
    wait_until(lambda: net.known() == {peer.address})
    assert doctor(net) == (0, {})
    own.write_text(OTHER + "\n")
    peer.send_signal(signal.SIGHUP)
    wrong = wait_until(lambda: doctor(net)[1])["members"]
    assert f"cannot reach web at {peer.address}" in wrong["text"]
    assert "another key" in wrong["cure"]
    peer.kill()
    status, wrong = doctor(net)
    assert status == 10 and "firewall" in wrong["members"]["cure"]


def test_a_shared_name_is_wrong_only_among_daemons(net):
    def join(*options):
        peer = net.peer(*options, settings={"peer.name": "worker"})
        wait_until(lambda: peer.address in net.known())
        return peer.address

    net.start_seeds(1)
    join("--receive")
    join("--receive")
    first = join()
    assert doctor(net) == (0, {})
    second = join()
    status, wrong = doctor(net)
    assert (status, list(wrong)) == (10, ["names"])
    named = re.findall(r"[\d.]+:\d+", wrong["names"]["text"])
    assert wrong["names"]["text"].startswith("2 ") and set(named) == {first, second}


def test_databases_that_were_moved_aside_are_named(net):
    host = single(net)
    assert b"moved aside" not in host.run("--doctor").stdout
    names = "values.db.damaged-1", "messages.db.foreign-2-blocks"
    for name in names:
        host.journal.with_name(name).write_bytes(bytes(500))
    note, = re.findall(r"^note .* moved aside .*", host.run("--doctor").stdout.decode(), re.M)
    assert all(part in note for part in (*names, "1000 bytes"))


def test_doctor_reports_one_seed_under_two_names(net, seed):
    port = client.split_address(seed.address)[1]
    done = net.run(PEER, "--doctor", "--set", f"seeds.twin=localhost:{port}")
    assert done.returncode == 10 and b"node1 and twin are the same seed" in done.stdout


@pytest.mark.slow
def test_doctor_reports_an_incomplete_table_until_the_values_arrive(net):
    net.start_seeds(1)
    old, = gather(net, machine(net, "old"))
    switch_off(net, old)
    new = machine(net, "new").up()
    wait_until(lambda: "old is absent" in str(problems(new, "values")))
    text, = problems(new, "values")
    assert re.search('incomplete table: [^"]*old is absent.*forget', text)
    old.up()
    new.wait_status(values_complete=1)
    assert problems(new, "values") == []


@pytest.mark.slow
@pytest.mark.parametrize("event", ["member_join", "member_death"])
def test_doctor_reports_a_failed_member_hook_until_its_file_is_removed(net, event):
    hooks = {"hooks__member_join": "true", f"hooks__{event}": "false"}
    host = single(net, hooks__resume="yes", **hooks)
    assert problems(host, "hook") == []
    other = machine(net, "web").up()
    wait_until(lambda: host.status()["hooks_run"])
    other.down()
    host.wait_status(member_hook_failed=1)
    host.process.wait_log(f"hook {event} ended with status 1 .*, for {other.listen} web")
    host.restart(hooks__member_join="", hooks__member_death="")
    assert event in problems(host, "hook")[0]
    path = host.directory / "state" / "hooks.failed"
    assert path.read_text() == f"{event} {other.listen} web\n"
    path.unlink()
    assert problems(host, "hook") == []


@pytest.mark.slow
@pytest.mark.parametrize("has_state", [True, False])
def test_doctor_recovers_once_the_hook_has_succeeded_for_each_member(net, seed, has_state):
    host = ValueHost(net, hooks__member_join="test -e repaired", hooks__resume="yes")
    if not has_state:
        del host.settings["peer.state_dir"], host.settings["hooks.resume"]
        host.set()
    host.up()
    first, second = machine(net, "first").up(), machine(net, "second").up()
    for other in first, second:
        host.process.wait_log(f"hook member_join ended .* for {other.listen}")
    second.down()  # without a member_death, that resolves nothing
    machine(net, "last").up()
    host.process.wait_log("hook member_join ended .* last")
    (host.directory / "repaired").touch()
    wait_until(lambda: (s := host.status())["hooks_run"] - s["hooks_failed"] == 2)
    assert problems(host, "hook") != []
    second.up()
    host.wait_status(member_hook_failed=0)
    assert problems(host, "hook") == []


def test_it_says_that_it_skips_the_members_without_a_list(net):
    net.set_up(1)
    done = net.run(PEER, "-c", str(net.config), "--doctor")
    assert b"note   members: not checked, because too few seeds" in done.stdout
