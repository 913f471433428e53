"""The seed as a whole: its list, its judgement of deaths, its manners."""

import json
import os
import signal
import socket
import stat
import subprocess

import client
import net as daemons
import pytest
from client import NO_LEASE, Conn, request
from net import ANSI, LOG_LINE, SEED, SLOW, free_port, has_ipv6, holds, ms, release_lines, wait_until

T = 30 * SLOW  # for one answer
NO_TIMEOUTS = {f"seed__{timer}": "1h"
               for timer in ("period", "handshake", "idle", "verify_connect", "verify_reply")}


def list_of(seed, want=1000):
    return request(seed.address, "Get Peer List", T, want=want)


def death(seed, who, reason, incarnation=None, **more):
    fields = {"address": who.address, "incarnation": who.incarnation, "reason": reason, **more}
    if incarnation is not None:
        fields["incarnation"] = incarnation
    return request(seed.address, "Death", T, **fields)["verdict"]


# --- Register (R2) -----------------------------------------------------------


@pytest.mark.sanitize
def test_a_peer_that_registers_is_listed_and_told_of_the_others(net, host):
    seed, = net.start_seeds(1)
    a, b = net.fake(), net.fake()
    first = a.register(seed.address)
    assert (first["count"], first["peers"], first["reachable"]) == (1, [], True)
    second = b.register(seed.address)
    assert (second["count"], second["peers"]) == (2, [a.address])
    assert client.split_address(second["you"])[0] == host
    assert set(list_of(seed)["peers"]) == {a.address, b.address}


def test_a_peer_that_does_not_listen_is_not_listed(net, seed):
    answer = request(seed.address, "Register", T, incarnation=1, want=4,
                     address=client.join_address(net.host, free_port(net.host)))
    assert (answer["reachable"], answer["lease"]) == (False, NO_LEASE)
    assert list_of(seed)["count"] == 0


def register_from(source, seed, fake):
    """Registers from another address of this host; the answer, or None."""
    try:
        with Conn(seed.address, timeout=T, source=source) as conn:
            return conn.ask("Register", T, want=4, **fake.who)
    except client.Ended:
        return None


def test_an_address_of_another_host_is_refused(net, seed):
    fake = net.fake(host="127.0.0.2")
    answer = register_from("127.0.0.1", seed, fake)
    assert answer is None or answer["reachable"] is False
    assert list_of(seed)["count"] == 0
    assert not fake.links, "the seed dialed an address it had no reason to dial"


def test_an_address_of_another_host_is_fine_where_that_is_allowed(net):
    seed, = net.start_seeds(1, seed__allow_foreign="yes")
    fake = net.fake(host="127.0.0.2")
    assert register_from("127.0.0.1", seed, fake)["reachable"] is True
    assert list_of(seed)["peers"] == [fake.address]


def test_a_renewal_shows_its_lease_and_keeps_it(net, seed):
    fake = net.fake()
    lease = fake.register(seed.address)["lease"]
    for _ in range(3):
        answer = fake.register(seed.address, lease=lease)
        assert (answer["lease"], answer["reachable"], answer["count"]) == (lease, True, 1)


# --- Get Peer List -----------------------------------------------------------


def test_a_list_has_no_more_than_was_wanted(net, seed):
    fakes = [net.fake() for _ in range(10)]
    for fake in fakes:
        fake.register(seed.address)
    everybody = {fake.address for fake in fakes}
    for want in (0, 1, 5, 10, 1000):
        answer = list_of(seed, want)
        assert answer["count"] == 10
        assert len(answer["peers"]) == len(set(answer["peers"])) == min(want, 10)
        assert set(answer["peers"]) <= everybody
    assert len(fakes[0].register(seed.address, want=3)["peers"]) == 3
    assert fakes[0].register(seed.address, want=0)["peers"] == []
    assert set(fakes[0].register(seed.address)["peers"]) == everybody - {fakes[0].address}


# --- Death (R14) -------------------------------------------------------------


def test_the_peer_itself_is_removed_at_once(net, seed):
    fake = net.fake()
    lease = fake.register(seed.address)["lease"]
    assert death(seed, fake, "left", lease=lease, reporter=fake.address) == "removed"
    assert list_of(seed)["count"] == 0
    assert death(seed, fake, "left", lease=lease) == "unknown"


@pytest.mark.parametrize("reason", ["reset", "refused", "silent", "left"])
def test_a_dead_peer_is_removed_within_three_seconds(net, reason):
    """No timeout can remove it instead."""
    seed, = net.start_seeds(1, **NO_TIMEOUTS)
    dead, alive = net.fake(port=free_port(net.host)), net.fake()
    dead.register(seed.address)
    alive.register(seed.address)
    dead.stop()
    assert death(seed, dead, reason) == "verifying"
    assert list_of(seed)["peers"] == [alive.address]  # not handed out meanwhile
    wait_until(lambda: list_of(seed)["count"] == 1, what="the dead peer is removed")


@pytest.mark.sanitize
def test_a_living_peer_survives_a_report_and_is_handed_out_again(net, seed):
    fake = net.fake()
    fake.register(seed.address)
    for reason in ("silent", "reset", "refused", "left"):
        assert death(seed, fake, reason) in ("verifying", "alive")
        wait_until(lambda: list_of(seed)["peers"] == [fake.address])


def asked(fake):
    """Where it was asked whether it lives: the dial-back, and each check."""
    return [link for link in fake.links if link.seen("Liveliness")]


# --- leases (R17) ------------------------------------------------------------


def test_a_run_that_is_not_renewed_is_verified_and_stays_while_it_answers(net):
    seed, = net.start_seeds(1, seed__period=ms(200), seed__verify_retry="50ms")
    fake = net.fake()
    assert fake.register(seed.address)["period_ms"] == int(200 * SLOW)
    wait_until(lambda: len(asked(fake)) >= 3, what="checked twice after the dial-back")
    assert list_of(seed)["count"] == 1
    fake.stop()
    wait_until(lambda: list_of(seed)["count"] == 0, what="gone without anybody's report")


# --- manners -----------------------------------------------------------------


def test_a_seed_accepts_no_more_connections_than_it_may(net):
    seed, = net.start_seeds(1, seed__max_connections=8, seed__handshake="1h", seed__idle="1h")
    wait_until(lambda: seed.status()["connections"] == 0)
    bystander = Conn(seed.address, timeout=T)
    bystander.ask("Liveliness", nonce=1)
    flood = [Conn(seed.address) for _ in range(30)]
    wait_until(lambda: sum(conn.ends(0.01) for conn in flood) == 23,
               what="all but seven are closed at once")
    assert bystander.ask("Liveliness", nonce=2)["nonce"] == 2
    for conn in flood:
        conn.close()
    wait_until(lambda: seed.status()["refused"] == 23)
    net.wait_answer(seed)
    bystander.close()


# --- the program -------------------------------------------------------------


def raw_seed(net, *options, name="seed", **how):
    return net.start([SEED, "-c", str(net.config), "--log-dir", "logs", *options], name, **how)


def test_three_seeds_without_a_name_take_the_three_entries(net):
    net.set_up(3)
    seeds = [raw_seed(net) for _ in range(3)]
    wait_until(lambda: all(answers(address) for address in net.seeds))
    logs = net.directory / "logs" / "servers"
    wait_until(lambda: {p.name for p in logs.glob("*")} ==
               {f"output_node{i}.log" for i in (1, 2, 3)})
    fourth = raw_seed(net, expect=1)
    assert fourth.wait() == 1
    assert 1 <= len(fourth.err().strip().splitlines()) <= 2
    assert "seeds may still be running" in fourth.err() and "pgrep -ax seed" in fourth.err()
    assert all(seed.running() for seed in seeds)


def test_a_seed_that_cannot_have_its_address_does_not_suspect_running_seeds(net, names):
    net.config.write_text(f"[seeds]\nnode1 = [::1]:{free_port(net.host)}\n")
    seed = raw_seed(net, env={**names, "NO_IPV6": "1"}, expect=1)
    assert seed.wait() == 1
    assert "cannot start on" in seed.err() and "still be running" not in seed.err()


def test_a_host_with_two_addresses_has_one_seed_of_an_entry(net, names):
    if not has_ipv6():
        pytest.skip("no IPv6 here")
    ports = [free_port(net.host) for _ in range(2)]
    net.config.write_text("[seeds]\n" + "".join(f"node{port} = both.test:{port}\n" for port in ports))
    seeds = [raw_seed(net, env=names) for _ in ports]
    wait_until(lambda: all(answers(f"[::1]:{port}") for port in ports))
    again = raw_seed(net, f"node{ports[0]}", env=names, expect=1)
    assert again.wait() == 1 and "in use" in again.err()
    assert all(seed.running() for seed in seeds)


def test_a_seed_does_without_an_address_that_its_host_cannot_have(net, names):
    port = free_port(net.host)
    net.config.write_text(f"[seeds]\nnode1 = both.test:{port}\n")
    raw_seed(net, env={**names, "NO_IPV6": "1"})
    wait_until(lambda: answers(f"127.0.0.1:{port}"))


def answers(address):
    try:
        return request(address, "Liveliness", T, nonce=1)
    except (OSError, client.Ended):
        return None


def test_a_seed_whose_address_is_taken_says_so_and_exits_with_1(net):
    net.set_up(1)
    with socket.create_server(client.split_address(net.seeds[0])):
        seed = raw_seed(net, "node1", expect=1)
        assert seed.wait() == 1
    said = seed.err().strip()
    assert all(part in said for part in map(str, client.split_address(net.seeds[0])))
    assert len(said.splitlines()) == 1


def test_an_unknown_name_is_wrong_usage(net):
    net.set_up(1)
    seed = raw_seed(net, "node7", expect=None)
    assert seed.wait() in (2, 78)
    assert "node7" in seed.err()


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_seed_ends_at_once_with_exit_0(net, number):
    seed, = net.start_seeds(1, **NO_TIMEOUTS)
    fakes = [net.fake() for _ in range(3)]
    for fake in fakes:
        fake.register(seed.address)
    fakes[0].mute = True
    death(seed, fakes[0], "silent")  # a verification under way
    held = [Conn(seed.address) for _ in range(20)]
    held[0].ask("Liveliness", nonce=1)
    assert seed.ends(number) == 0
    assert all(conn.ends(T) for conn in held)


def test_a_seed_that_waits_for_a_name_server_can_be_ended(net, names):
    net.config.write_text("[seeds]\nnode1 = slow.test:5345\n")
    seed = raw_seed(net, env=names, expect=None)
    holds(seed.running, 0.3)
    assert seed.ends() == -signal.SIGTERM


def test_a_seed_may_be_started_again_at_once(net):
    seed, = net.start_seeds(1, **NO_TIMEOUTS)
    for _ in range(5):
        with Conn(seed.address) as conn:
            conn.ask("Liveliness", nonce=1)
            assert seed.ends() == 0
        seed = net.seed(0)


STATUS = {"address", "count", "registers", "lists", "deaths", "deaths_confirmed",
          "deaths_refuted", "connections", "refused", "threads", "fds", "rejected"}


@pytest.mark.sanitize
def test_sigusr1_writes_a_status_to_the_log(net, seed):
    dead, alive = net.fake(), net.fake()
    for fake in (dead, alive):
        fake.register(seed.address)
    dead.stop()
    for fake in (dead, alive):
        death(seed, fake, "reset")
    list_of(seed)
    wait_until(lambda: list_of(seed)["count"] == 1)
    wait_until(lambda: list_of(seed)["peers"] == [alive.address])
    status = seed.status()
    assert STATUS <= set(status)
    assert status["address"] == seed.address and status["count"] == 1
    assert status["registers"] == 2 and status["deaths"] == 2
    assert status["deaths_confirmed"] == 1 and status["deaths_refuted"] == 1
    assert status["lists"] >= 3 and status["rejected"] == {} or \
        not any(status["rejected"].values())
    assert 1 <= status["threads"] <= 40 and 3 <= status["fds"] <= 40


def talk_a_little(net, seed):
    """Waits until the log shows that a peer joined, was doubted, and left."""
    seed.wait_log("start")
    fake = net.fake()
    lease = fake.register(seed.address)["lease"]
    death(seed, fake, "silent")
    wait_until(lambda: list_of(seed)["peers"] == [fake.address])
    death(seed, fake, "left", lease=lease)
    seed.wait_log("Death Reply.*removed")
    return fake


def test_the_log_has_a_line_for_each_event(net):
    seed, = net.start_seeds(1)
    fake = talk_a_little(net, seed)
    assert seed.log_path.name == "output_node1.log"
    assert seed.ends() == 0
    lines = seed.log_text().splitlines()
    assert all(LOG_LINE.match(line) for line in lines), lines
    address = fake.address.replace("[", r"\[").replace("]", r"\]").replace(".", r"\.")
    for event in ("--  start ", "in  Register ", "out Peer List ", "in  Death .*silent",
                  "in  Death .*left", "out Death Reply ", "in  Get Peer List ", "--  stop"):
        assert seed.log_has(event), event
    assert seed.log_has(address)


def test_the_log_is_colored_as_the_ancestor_was(net, seed):
    talk_a_little(net, seed)
    raw = seed.log_text(keep_color=True)
    death_lines = [line for line in raw.splitlines() if " Death " in ANSI.sub("", line)]
    assert death_lines and all("\x1b[31m" in line or "\x1b[0;31m" in line for line in death_lines)
    assert "\x1b[1;32m" in [line for line in raw.splitlines() if "start" in line][0]


@pytest.mark.parametrize("options", [["--no-color"], ["--set", "log.color=never"],
                                     ["--no-color", "--set", "log.color=always"]],
                         ids=["option", "setting", "both"])
def test_the_log_has_no_colors_where_none_are_wanted(net, options):
    net.set_up(1)
    seed = net.seed(0, *options)
    talk_a_little(net, seed)
    assert "\x1b" not in seed.log_text(keep_color=True)


def test_the_log_may_be_json(net):
    seed, = net.start_seeds(1, log__format="json")
    talk_a_little(net, seed)
    assert seed.ends() == 0
    raw = seed.log_text(keep_color=True)
    assert "\x1b" not in raw
    assert all(isinstance(json.loads(line), dict) for line in raw.splitlines())


def test_sighup_opens_a_new_log(net, seed):
    talk_a_little(net, seed)
    moved = seed.log_path.with_suffix(".moved")
    seed.log_path.rename(moved)
    seed.send_signal(signal.SIGHUP)
    wait_until(lambda: list_of(seed) and seed.log_has("Get Peer List"), what="a new log")
    assert moved.read_text()


@pytest.mark.sanitize
def test_a_log_that_grows_is_rotated_once(net):
    seed, = net.start_seeds(1, log__max_size="4K")
    fake = net.fake()
    directory = seed.log_path.parent

    def rotated():
        for _ in range(20):
            fake.register(seed.address)
        release_lines(seed.log_path)
        return len(list(directory.iterdir())) > 1
    wait_until(rotated, what="an older file")
    for _ in range(10):
        rotated()
    assert seed.ends() == 0  # while it writes, a file may just be renamed
    assert len(list(directory.iterdir())) == 2, "never more than one older file"
    assert sum(f.stat().st_size for f in directory.iterdir()) < 24 * 1024


def test_a_full_disk_under_the_log_does_not_end_the_seed(net):
    net.set_up(1)
    path = net.directory / "logs" / "servers"
    path.mkdir(parents=True)
    (path / "output_node1.log").symlink_to("/dev/full")
    if not stat.S_ISCHR(os.stat("/dev/full").st_mode):
        pytest.skip("no /dev/full here")
    seed = net.seed(0)
    for _ in range(50):
        list_of(seed)
    assert seed.running()
    wait_until(lambda: seed.err().strip(), what="it says so")
    assert seed.ends() == 0
    assert len(seed.err().strip().splitlines()) <= 2


def test_logs_go_to_bin_servers_in_the_current_directory(net):
    net.set_up(1)
    net.start([SEED, "-c", str(net.config), "node1"], "seed")
    wait_until(lambda: (net.directory / "bin" / "servers" / "output_node1.log").exists())


def test_a_seed_that_is_in_no_list_names_its_log_after_its_address(net):
    net.set_up(1)
    port = free_port(net.host)
    raw_seed(net, "--listen", f"127.0.0.1:{port}")
    wait_until(lambda: answers(f"127.0.0.1:{port}"))
    logs = net.directory / "logs" / "servers"
    wait_until(lambda: [p.name for p in logs.glob("*")] == [f"output_127.0.0.1_{port}.log"])


def test_a_service_manager_is_told_when_a_seed_is_ready(net):
    net.set_up(1)
    path = str(net.directory / "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as s:
        s.bind(path)
        s.settimeout(T)
        net.seed(0, env={"NOTIFY_SOCKET": path}, wait=False)
        assert b"READY=1" in s.recv(1000)
    assert answers(net.seeds[0])


# --- both programs: options and configuration --------------------------------


BOTH = pytest.mark.parametrize("program", [daemons.SEED, daemons.PEER], ids=["seed", "peer"])


@BOTH
def test_help_and_version_go_to_stdout_with_exit_0(net, program):
    for option in ("--help", "-h", "--version", "-V"):
        done = net.run(program, option)
        assert done.returncode == 0 and done.stdout.strip() and not done.stderr, option
    assert b"--set" in net.run(program, "--help").stdout


@BOTH
@pytest.mark.parametrize("options", [["--nonsense"], ["--set"], ["-l"],
                                     ["one", "two", "three"]],
                         ids=lambda o: " ".join(o))
def test_wrong_usage_exits_with_2_and_one_line_and_a_hint(net, program, options):
    net.set_up(1)
    done = net.run(program, "-c", str(net.config), *options)
    assert done.returncode == 2, done
    assert not done.stdout
    assert 1 <= len(done.stderr.strip().splitlines()) <= 2


@BOTH
def test_listening_beyond_loopback_is_refused_unless_told_so(net, program):
    net.set_up(1)
    port = free_port("127.0.0.1")
    listen = ["-c", str(net.config), "--log-dir", "logs", "-l", f"0.0.0.0:{port}"]
    done = net.run(program, *listen)
    assert done.returncode == 78
    assert len(done.stderr.strip().splitlines()) == 1
    allowed = net.start([program, *listen, "--set", "security.insecure=yes"], "insecure")
    wait_until(lambda: answers(f"127.0.0.1:{port}"))
    assert allowed.ends() == 0


@BOTH
def test_check_reads_the_configuration_and_exits(net, program):
    net.set_up(2)
    assert net.run(program, "-c", "config.ini", "--check").returncode == 0
    net.config.write_text("[seeds]\nx\n")
    assert net.run(program, "-c", "config.ini", "--check").returncode == 78


def without_comments(text):
    return [line for line in text.decode().splitlines() if not line.startswith("#")]


@BOTH
def test_an_option_wins_over_the_environment_and_that_over_the_file(net, program):
    net.set_up(1)
    with open(net.config, "a") as f:
        f.write("[overlay]\ndials = 3\nsample = 7\n[liveness]\ninterval = 9s\n")
    done = net.run(program, "-c", "config.ini", "--set", "overlay.dials=2", "--print-config",
                   env={"SEEDPEER_OVERLAY_DIALS": "5", "SEEDPEER_OVERLAY_SAMPLE": "8"})
    assert done.returncode == 0
    lines = without_comments(done.stdout)
    said = dict(line.replace(" ", "").split("=", 1) for line in lines if "=" in line)
    assert (said["dials"], said["sample"], said["interval"]) == ("2", "8", "9s")
    # What is printed can be read again and means the same.
    net.config.write_bytes(done.stdout)
    again = net.run(program, "-c", "config.ini", "--print-config").stdout
    assert without_comments(again) == lines


@BOTH
def test_a_full_stdout_is_an_error_of_its_own(net, program):
    net.set_up(1)
    with open("/dev/full", "wb") as full:
        done = net.run(program, "-c", "config.ini", "--print-config", stdout=full)
    assert done.returncode in (1, 74)


def test_the_system_tests_run_the_programs_that_were_meant():
    for program in (daemons.SEED, daemons.PEER):
        assert os.access(program, os.X_OK), program
        assert subprocess.run([program, "--version"], capture_output=True).returncode == 0
