"""Known machines: --all, --forget, and where the absent ones are shown."""

import json
import re
import shutil
import signal
import socket
from functools import partial
from pathlib import Path
from unittest.mock import ANY

import client
import pytest
from api_host import ApiHost
from deadlines import run_into_deadline
from journal_host import JournalHost
from keyless_user import user_without_the_key
from machine_helpers import gather, is_listed, machine, needs_root, ping, rows, switch_off, verdicts
from net import SEED, wait_until


def roll_call(host):
    """Returns the sorted names of --members --all, with a question mark if absent."""
    done = host.run("--members", "--all", "--json")
    assert done.returncode == 0, done.stderr
    return sorted(row["name"] + "?" * row.get("absent", False) for row in rows(done))


def test_an_absent_machine_is_named_and_counts_only_with_all(net):
    def names_c(done):
        return re.search(rf"^c +{c.listen} +absent", done.stdout.decode(), re.M)

    net.start_seeds(1)
    a, b, c = gather(net, machine(net, "a", peer__tags="role=web"), machine(net, "büro"),
                     machine(net, "c", peer__tags="role=db"))
    assert ping(a, "--all") == (0, ["a ok", "büro ok", "c ok"])
    assert b"absent" not in a.run("--members").stderr
    switch_off(net, c)
    for command in (["--members"], ["--query", "ping"], ["--send", "--confirm", "x"],
                    ["--put", "k", "v", "--confirm"]):
        done = a.run(*command)
        assert done.returncode == 0 and b"absent: c" in done.stderr, command
        assert c.listen.encode() not in done.stdout
        if command == ["--members"]:
            done = a.run(*command, "--all")
            assert done.returncode == 0 and names_c(done)
        else:
            assert run_into_deadline(partial(a.run, *command, "--all"), names_c).returncode == 1
    assert b.ask("--members", "--all")[-1] == {
        "name": "c", "address": c.listen, "since_ms": None, "tags": {"role": "db"},
        "version": ANY, "heard_ms": ANY, "absent": True}
    assert ping(a, "--all", "--tag", "role=web") == (0, ["a ok"])
    assert ping(a, "--all", "--tag", "role=db") == (1, ["c absent"])
    assert b"absent" not in a.run("--query", "ping", "--tag", "role=web").stderr
    assert [row["key"] for row in a.ask("--values")] == ["k"]
    assert a.run("--delete", "$c").returncode == 2


@pytest.mark.sanitize
def test_a_machine_is_known_until_it_is_forgotten_and_again_when_it_returns(net):
    net.start_seeds(1)
    a, b, c = gather(net, *(machine(net, name) for name in "abc"))
    switch_off(net, c)
    a.restart()
    assert roll_call(a) == ["a", "b", "c?"]
    for name, reason in ("b", b"is a live member"), ("d", b"no machine is named d"):
        done = a.run("--forget", name)
        assert done.returncode == 1 and reason in done.stderr
    assert [a.run("--forget", "c").returncode for _ in range(2)] == [0, 0]
    wait_until(lambda: ping(b, "--all") == (0, ["a ok", "b ok"]))
    c.up()
    b.wait_status(machines=3)
    switch_off(net, c)
    assert roll_call(b) == ["a", "b", "c?"]


@pytest.mark.slow
def test_only_named_daemons_with_a_state_are_remembered(net):
    net.start_seeds(1)
    stateless = machine(net, "stateless")
    stateless.set(peer__state_dir="")
    others = [machine(net, "guest", peer__remember="no"), JournalHost(net, "nameless")]
    a, b, *_ = gather(net, machine(net, "a"), machine(net, "b"), *others, machines=2)
    stateless.up().wait_status(machines=2)
    switch_off(net, stateless, *others)
    assert roll_call(a) == ["a", "b"]
    b.restart(peer__name="renamed")
    wait_until(lambda: ping(a, "--all") == (1, ["a ok", "b absent", "renamed ok"]))
    b.restart(peer__remember="no")
    a.wait_status(machines=2)
    switch_off(net, b)
    assert roll_call(a) == ["a", "b?"]


def test_the_doctor_reports_clones_and_a_rebuilt_machine_takes_over_its_name(net):
    net.start_seeds(1)
    a, b = gather(net, machine(net, "a"), machine(net, "b"))
    assert a.diagnosis("names") == []
    clone, = gather(net, machine(net, "clone", peer__name="b"), machines=2)
    done = a.run("--doctor")
    finding, = re.findall(r"2 members are named b: .*", done.stdout.decode())
    assert done.returncode == 10 and b.listen in finding and clone.listen in finding
    assert clone.run("--put", "k", "after its record", "--confirm").returncode == 0
    switch_off(net, b)
    assert ping(a, "--all") == (0, ["a ok", "b ok"])
    switch_off(net, clone)
    assert a.ask("--members", "--all")[-1]["address"] == clone.listen


def test_pipelines_do_not_stand_in_for_their_machine(net):
    net.start_seeds(1)
    a, b = gather(net, machine(net, "a"), machine(net, "b"))
    switch_off(net, b)
    for count in 1, 2:
        b.pipeline("--receive", "--set", "peer.name=b", "-l", f"{net.host}:0")
        wait_until(lambda count=count: len(net.known()) == 1 + count)
        assert ping(a, "--all") == (1, ["a ok", "b absent"] + ["b skipped"] * count)
        assert roll_call(a) == ["a"] + ["b"] * count + ["b?"]
    assert a.run("--forget", "b").returncode == 0


@pytest.mark.sanitize
def test_all_asks_each_machine_once_without_seeds(net):
    seeds = net.start_seeds(3)
    a, b, c = gather(net, *(machine(net, name, queries__q="sh -c 'echo >>ran'") for name in "abc"))
    switch_off(net, c)
    for number, seed in enumerate(seeds):
        seed.send_signal(signal.SIGSTOP) if number else seed.kill()
    a.set(overlay__seed_timeout="1h")  # to wait for a seed would use up --wait
    done = a.run("--query", "q", "--all", "--json")
    assert verdicts(done) == (1, ["a ok", "b ok", "c absent"])
    assert [(host.directory / "ran").read_text() for host in (a, b)] == ["\n", "\n"]
    for seed in seeds[1:]:
        seed.kill()
    assert a.run("--query", "ping").returncode == 69
    assert ping(a, "--all", "--expect", "2") == (1, ["a ok", "b ok", "c absent"])
    assert a.run("--forget", "b").returncode == 1
    assert a.run("--forget", "c").returncode == 0
    done = a.run("--send", "--confirm", "--all", "--json", "x")
    assert verdicts(done) == (0, ["a ok", "b ok"]) and b"no seed answers" in done.stderr


def test_all_finds_the_members_that_a_restarted_seed_has_lost(net):
    seed, = net.start_seeds(1)
    a, _, nameless = gather(net, machine(net, "a"), machine(net, "b"),
                            JournalHost(net, "nameless"), machines=2)
    seed.kill()
    net.seed(0)
    assert ping(a, "--all") == (0, [f"{nameless.listen} ok", "a ok", "b ok"])


def test_all_follows_links_while_the_lists_are_in_doubt(net):
    """The only seed that answers lists every known machine, but not the nameless daemon."""
    def start_alone(number):
        net.config.write_text(f"[seeds]\n{net.names[number]} = {net.seeds[number]}\n")
        return net.seed(number)

    net.set_up(3)
    all_seeds = net.config.read_text()
    start_alone(0)
    its_seed = start_alone(1)
    nameless = JournalHost(net, "nameless").up()
    wait_until(lambda: nameless.listen in net.listed(1))
    net.config.write_text(all_seeds)
    a, = gather(net, machine(net, "a"))
    a.wait_status(neighbors=1)
    its_seed.send_signal(signal.SIGSTOP)
    assert net.listed(0) == {a.listen}
    with socket.create_server(client.split_address(net.seeds[2])):  # silent too
        done = a.run("--query", "ping", "--all", "--json")
    assert b"may be incomplete" in done.stderr
    assert verdicts(done) == (0, [f"{nameless.listen} ok", "a ok"])


@pytest.mark.slow
def test_a_stranger_at_the_last_address_is_not_asked_and_a_ttl_ends_the_wait(net):
    net.start_seeds(1)
    a, b = gather(net, machine(net, "a"), machine(net, "b"))
    switch_off(net, b)
    done = a.run("--send", "--confirm", "--all", "--json", "--ttl", "5s", "--wait", "1h", "x")
    assert verdicts(done) == (1, ["a ok", "b absent"])
    shutil.rmtree(b.directory / "state")
    b.set(peer__name="stranger", peer__remember="no")
    b.up()
    wait_until(lambda: is_listed(net, b.listen))
    net.run(SEED, "--to", "forget", b.listen)
    assert not is_listed(net, b.listen)
    assert ping(a, "--all") == (1, ["a ok", "b absent"])


@pytest.mark.slow
def test_http_shows_absent_machines(net):
    def get(path):
        with a.request("GET", path) as response:
            return response.read().decode()

    net.start_seeds(1)
    a, b = gather(net, machine(net, "a", ApiHost, http__page="talk"), machine(net, "b"))
    switch_off(net, b)
    listed = a.ask("--members", "--all")
    assert [row.get("absent") for row in listed] == [None, True]
    assert {"version", "heard_ms"} <= listed[1].keys()
    plain = [{k: v for k, v in row.items() if k not in ("version", "heard_ms")} for row in listed]
    for query, members in ("", plain[:1]), ("?all=no", plain[:1]), ("?all=yes", listed):
        answer = 200, {"members": members, "incomplete": False}  # unless the seed is slow
        wait_until(lambda: a.call("GET", "/v1/members" + query) == answer, what=answer)
    assert a.call("GET", "/v1/members?all=maybe")[0] == 400
    wait_until(lambda: re.findall(r"(?m)^\w+_machines(\w*) (\d+)$", get("/metrics")) ==
               [("", "2"), ("_absent", "1")], 20)
    assert wait_until(lambda: json.loads(get("/map")).get("absent")) == plain[1:]
    assert a.status()["machines_absent"] == 1


@needs_root
@pytest.mark.slow
def test_the_daemon_relays_all_for_a_user_without_the_key(net):
    with user_without_the_key(net) as run:
        net.seed(0)
        a = machine(net, "a", control__directory=net.common["control.directory"],
                    queries__q="sh -c '>began; until [ -e go ]; do sleep 0.02; done; >ended'")
        a.socket = Path(net.common["control.directory"], a.socket.name)
        a, b = gather(net, a, machine(net, "b"))
        switch_off(net, b)
        assert b"absent: b" in run(a, "--members").stderr
        assert rows(run(a, "--members", "--all", "--json")) == a.ask("--members", "--all")
        for command in (["--query", "ping"], ["--send", "--confirm", "x"],
                        ["--put", "k", "v", "--confirm"]):
            run_into_deadline(partial(run, a, *command, "--all", "--json"),
                              lambda done: verdicts(done) == (1, ["a ok", "b absent"]))
        run_into_deadline(partial(run, a, "--query", "q", "--no-cancel", "--json"),
                          lambda done: verdicts(done) == (1, ["a timeout"])
                          and (a.directory / "began").exists())
        (a.directory / "go").touch()
        wait_until((a.directory / "ended").exists)
        assert run(a, "--forget", "b").returncode == 0
        assert roll_call(a) == ["a"]


def test_bad_options_and_no_daemon(net):
    net.start_seeds(1)
    host = machine(net, "a")
    for options, status in {"--all": 2, "--send --all x": 2, "--members --all --follow": 2,
                            "--forget a/b,": 2, "--forget a --members": 2, "--forget a": 69,
                            "--members --all": 69, "--query ping --all": 69, "--members": 0,
                            "--set peer.remember=maybe": 78}.items():
        wait = "0.1" if status else "30"
        assert host.run(*options.split(), "--wait", wait).returncode == status, options


def test_all_warns_once_while_no_machine_is_remembered(net):
    def warnings(*command):
        done = a.run(*command)
        assert done.returncode == 0, done.stderr
        return done.stderr.count(b"no machine is remembered")

    net.start_seeds(1)
    a, = gather(net, machine(net, "a", peer__remember="no", hooks__value="true"), machines=0)
    for command in (["--members"], ["--query", "ping"], ["--put", "k", "v", "--applied"]):
        assert (warnings(*command), warnings(*command, "--all")) == (0, 1), command
    b, = gather(net, machine(net, "b"))
    a.wait_status(machines=1)
    assert warnings("--members", "--all") == 0
    switch_off(net, b)
    assert (warnings("--forget", "b"), warnings("--members", "--all")) == (0, 1)


class MemberOfRelease(client.FakePeer):
    """Tells its release in a View, or ignores a Look if it has none."""

    def __init__(self, net, name, version):
        super().__init__(net.host)
        self.version = version
        net.fakes.append(self)
        self.register(net.seeds[0], about=name)

    def answer(self, link, got):
        if got.type == "Look" and self.version:
            link.send("View", version=self.version, time=0, count=0, peers=[], **self.who)
        else:
            super().answer(link, got)


def test_doctor_names_only_the_member_that_is_too_old_for_a_link(net):
    net.start_seeds(1)
    server, = gather(net, machine(net, "server"))
    for name, version in ("late", "0.16.0"), ("recent", "0.17.0"), ("minimal", None):
        MemberOfRelease(net, name, version)
    done = server.run("doctor", "--json")
    wrong, = (row for row in rows(done) if row["finding"] == "wrong")
    assert wrong["text"].startswith("late runs 0.16.0, and a daemon older than 0.17.0 gets no")
    assert "0.17.0" in wrong["cure"] and done.returncode != 0
