"""Lines that answer although they are down, stopped seeds, and a fallback modem."""

import json
import re
import shutil
import sys

import bad_days_fleet
import pytest
from answering_router import open_shop, shop
from bad_days_fleet import NAMES, SEEDS, wait_linked
from net import PEER, ms, release_lines, wait_until
from routers import all_answer

pytestmark = [pytest.mark.slow, pytest.mark.hosts]
LOG = "logs/clients/output_4000.log"
STORE = 200  # messages
QUICK = {"liveness.interval": ms(500), "liveness.busy_interval": ms(500),
         "liveness.timeout": ms(5000), "overlay.repair_max": ms(1000), "seed.period": ms(2000),
         "gossip.store_messages": STORE}
POST = """import sys, urllib.request as web
request = web.Request("http://127.0.0.1:9464/v1/messages", b"sale",
                      {"Authorization": "Bearer " + open("token").read().strip()})
sys.stdout.buffer.write(web.build_opener(web.ProxyHandler({})).open(request).read())
"""


@pytest.fixture(autouse=True)
def quick(net):
    net.common.update(QUICK)


def log_of(machine):
    """The log of its daemon, or of its prompt."""
    text = machine.file(LOG)
    release_lines(machine.directory / LOG)
    return text


def wait_seeds_fail(machine):
    """Waits until two more requests to each seed have ended, so that the first has had its effect.
    Reports of deaths do not count toward an outage."""
    def failures():
        asked = re.findall(r"out (?:Register|Get Peer List) .*seed=(\w+)", log_of(machine))
        return [asked.count(name) for name in NAMES[:SEEDS]]
    written = log_of(machine)
    wait_until(lambda: log_of(machine) != written, 60, "the log has the earlier requests")
    before = failures()
    wait_until(lambda: all(now >= then + 2 for now, then in zip(failures(), before)), 60,
               f"{machine.name} has asked all seeds")


def has_only_a_till(machine):
    """Tells whether its one neighbor is relayed."""
    peers = machine.run("to", str(machine.port), "peers").stdout
    return b"[febf:" in peers and b"10.77." not in peers


def stop_seeds(servers):
    for server in servers:
        assert server.seed.ends() == 0


def flood(machine, wait):
    """Sends more than a store holds."""
    return machine.run("send", f"--wait={wait}", input=b"telemetry\n" * 2 * STORE)


def post(machine):
    done = machine.net.run(*machine.prefix, sys.executable, "-c", POST)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


# --- outages

@pytest.mark.parametrize("kind", ["reject", "reset", "login_page", "own_address"])
def test_an_answer_of_the_router_does_not_end_an_outage(net, kind):
    with shop(net) as (router, servers, tills):
        open_shop(servers, tills)
        till, reader = tills[0], servers[0].command("receive", "--topic=sales")
        servers[0].wait_clients(1)
        router.fail(kind)
        wait_until(lambda: has_only_a_till(till), what="only the other till is left")
        wait_seeds_fail(till)
        done = till.run("send", "--topic=sales", "--wait=30", "tea")
        assert done.returncode == 0 and b"queued" in done.stderr
        assert flood(till, wait=2).returncode != 0
        router.recover()
        wait_until(lambda: reader.lines() == [b"tea"], 60, "the office has the sale")


def test_stopped_seeds_change_nothing_while_a_link_to_the_backbone_stands(net):
    with shop(net, 1) as (_, servers, (till,)):
        token = till.key_file("token", "t" * 43)["security.key_file"]
        till.configure({"http.listen": "127.0.0.1:9464", "http.token_file": token})
        open_shop(servers, [till])
        stop_seeds(servers)
        wait_seeds_fail(till)
        # A neighbor that is late by a second makes one message queued; an outage, all of them.
        assert not all(post(till)["queued"] for _ in range(5))
        assert flood(till, wait=30).returncode == 0
        wait_until(lambda: till.status()["unacknowledged"] == 0)


@pytest.mark.parametrize("relayed", [False, True], ids=["servers", "only_tills"])
def test_a_healthy_network_without_seeds_never_blocks(net, relayed):
    with shop(net) as (_, servers, tills):
        running = ([], tills) if relayed else (servers, [])
        open_shop(*running)
        sender, other, *_ = tills if relayed else servers
        reader = other.command("receive", "--topic=sales")
        other.wait_clients(1)
        stop_seeds(servers)
        wait_seeds_fail(sender)
        assert flood(sender, wait=30).returncode == 0
        assert sender.run("send", "--topic=sales", "--wait=30", "tea").returncode == 0
        wait_until(lambda: reader.lines() == [b"tea"])


# --- a fallback modem

@pytest.mark.parametrize("restarts", [False, True], ids=["running", "restarted"])
def test_a_public_machine_falls_back_to_its_modem_and_returns(net, restarts):
    with bad_days_fleet.network(net) as hosts:
        machines = bad_days_fleet.create(net, hosts, NAMES[:-1])
        alpha, delta = machines[0], machines[-1]
        hosts.add_modem(delta.number, carrier=hosts.n - 1)
        for machine in alpha, delta:
            machine.up()
        wait_linked([alpha, delta])
        wait_until(lambda: delta.address() in set.intersection(*net.lists()), what="it is listed")

        hosts.use_modem(delta.number, True)
        if restarts:
            delta.process.kill()
            delta.up()
        wait_until(lambda: delta.is_relayed() and all_answer(alpha, 2), 60, "it answers by modem")

        hosts.use_modem(delta.number, False)
        wait_until(lambda: delta.status()["address"] == delta.address() and all_answer(alpha, 2),
                   60, "it answers at its own address")


# --- what the messages blame

def set_up(till, home, *words):
    """Runs `init` or `join` for a user with this home, and returns the status and the output."""
    home = till.directory / home
    home.mkdir(exist_ok=True)
    done = till.net.run(*till.prefix, "env", "-u", "XDG_STATE_HOME", f"HOME={home}", PEER,
                        "-c", str(home / "config.ini"), *words)
    return done.returncode, (done.stdout + done.stderr).decode().replace(str(home), "HOME")


def make_join_file(till):
    (till.directory / "first").mkdir()
    shutil.copy(till.net.directory / "key", till.directory / "first")
    status, said = set_up(till, "first", "init", *till.net.seeds)
    assert status == 0, said
    return "first/join"


def diagnose_seeds(till):
    """Returns what `doctor` finds wrong with the seeds, without the paths of the test."""
    out = till.run("doctor").stdout.decode().replace(str(till.net.directory), "")
    findings = re.findall(r"^wrong +seed .*(?:\n +.*)*", out, re.M)
    assert len(findings) == SEEDS, out
    return findings


def at_prompt(terminal, machine):
    machine.configure({"hooks.message": "", "hooks.value": "", "hooks.resume": "no"})
    screen = terminal(*machine.prefix, PEER, "--log-dir", "logs")
    screen.wait(r"^> ?")
    return screen


def shown_so_far(screen):
    """Returns the screen once it has all notices that were posted before this call."""
    start = len(screen.read())
    screen.type("dance\n")
    screen.wait(r"unknown command(?s:.*)> ", after=start)
    return screen.read()


def test_a_login_page_is_not_taken_for_another_key(net, terminal):
    with shop(net, 1) as (router, _, (till,)):
        file = make_join_file(till)
        router.fail("login_page")
        status, said = set_up(till, "second", "join", file)
        assert status == 0 and "outdated" not in said, said
        assert "Warning: a login page or another program answers in the place of a seed" in said
        for finding in diagnose_seeds(till):
            assert "key" not in finding
        screen = at_prompt(terminal, till)
        assert "key" not in screen.wait(r"cannot join.*\n.* in ")[0]
        router.recover()
        screen.wait("joined: ", 60)


def test_a_closed_connection_may_be_a_filter_or_another_key(net, terminal):
    with shop(net, 1) as (router, _, (till,)):
        file = make_join_file(till)
        router.fail("filter")
        _, said = set_up(till, "second", "join", file)
        notice = at_prompt(terminal, till).wait(r"cannot join.*\n.* in ")[0]
        for text in said, notice, *diagnose_seeds(till):
            assert "filter" in text and "key" in text, text


@pytest.mark.parametrize("obstacle", ["router", "firewall"])
def test_the_prompt_does_not_say_cannot_join_to_a_relayed_peer(net, terminal, obstacle):
    """It has no neighbor, and no seed can dial it. Behind a firewall it switches only after
    several such answers."""
    with bad_days_fleet.network(net) as hosts:
        machine = bad_days_fleet.create(net, hosts)[-1]
        if obstacle == "router":
            machine.put_behind_router()
        else:
            hosts.drop(f"tcp dport {machine.port}")
        screen = at_prompt(terminal, machine)
        wait_until(lambda: re.search(r"relayed: (?s:.*) and lists me", log_of(machine)), 60)
        # On a stalled machine, it can be true that no seed has answered in time.
        assert not re.search("cannot join(?!.*timed out)", shown_so_far(screen))


def test_the_prompt_does_not_say_cannot_join_to_a_peer_with_a_neighbor(net, terminal):
    with shop(net, 0) as (_, servers, _):
        alpha, beta, _ = servers
        for machine in alpha, beta:
            machine.configure({"overlay.seed_timeout": "1m", "liveness.timeout": "1m"})
        alpha.up()
        screen = at_prompt(terminal, beta)
        wait_until(lambda: "1 neighbor now" in log_of(beta))
        stop_seeds(servers)
        wait_seeds_fail(beta)
        assert "cannot join" not in shown_so_far(screen)
        alpha.down()
        screen.wait("cannot join: no seed answers")
