"""The daemon's commands `reach` and `reach relay`, behind real firewalls."""

import socket

import client
import pytest
from deploy_lifeline import ALL_WORK, DIRECT, SEED_CLOSED, SEED_OPEN, LifelineSite, firewall
from hosts import ROUTER
from net import SEED, wait_until
from routers import all_answer

PEER_PORT, SEED_PORT = 4000, 5345
RELAYED = ALL_WORK | {"direct": False}
REJECT = "reject with tcp reset"


class CloudSite(LifelineSite):
    """Both servers are behind 1:1 NAT."""

    def start(self):
        self.hosts.put_in_cloud([0, 1])
        super().start()


def refuse(site, machine, match, verdict=REJECT, hook="input"):
    """Replaces the machine's firewall by one that stops the matching new connections."""
    site.load(machine, f"flush ruleset; table inet f {{ chain c {{ type filter hook {hook} "
              f"priority 0; {match} tcp flags & (syn | ack) == syn {verdict}; }}; }}\n")


def reach(machine, *words):
    return machine.ask("--to", str(machine.port), "reach", *words)[0]


def switch(machine):
    reach(machine, "relay")
    wait_until(lambda: reach(machine) == RELAYED | SEED_OPEN, 20, "it is reached through a seed")


@pytest.mark.hosts
@pytest.mark.slow
@pytest.mark.parametrize("seeds", [1, 2])
@pytest.mark.parametrize("place", [LifelineSite, CloudSite])
def test_another_machine_tests_the_port_of_a_running_seed(net, place, seeds):
    with place(net, seeds) as site:
        alpha, beta, gamma = site.machines
        assert reach(alpha) == DIRECT | SEED_OPEN
        assert reach(gamma) == ALL_WORK
        for process in alpha.seed, site.machines[seeds - 1].seed, beta.process, gamma.process:
            assert " reject " not in process.synced_log()
        assert len(alpha.ask("members")) == 3
        for source in "iifname wire", "":
            for verdict in REJECT, "drop":
                refuse(site, alpha, f"{source} tcp dport {SEED_PORT}", verdict)
                assert reach(alpha)["seed_port"] is False
        alpha.seed.ends()
        assert "seed_port" not in reach(alpha)


@pytest.mark.hosts
@pytest.mark.slow
@pytest.mark.parametrize("witness", ["seed", "relayed neighbor"])
def test_one_witness_is_needed_and_suffices(net, witness):
    with CloudSite(net, 2 if witness == "seed" else 1) as site:
        alpha, beta, gamma = site.machines
        beta.down()
        if witness == "seed":
            gamma.down()
        assert reach(alpha)["seed_port"] is True
        (beta.seed if witness == "seed" else gamma.process).ends(seconds=20)
        assert reach(alpha)["seed_port"] is False


@pytest.mark.hosts
@pytest.mark.slow
def test_a_witness_dials_neither_its_own_seed_nor_without_a_key_a_third_host(net, monkeypatch):
    with LifelineSite(net, 1) as site:
        beta = site.machines[1]
        own, third = f"{site.hosts.address(1)}:5400", net.seeds[0]
        assert "seed_open" not in client.request(third, "Get Peer List", test_seed=third).fields
        monkeypatch.setattr(client.membership, "key", None)
        (beta.directory / "open.ini").write_text(
            f"[seeds]\nopen = {own}\n[security]\ninsecure = yes\n")
        beta.start([SEED, "-c", "open.ini", "open"], "open")
        wait_until(lambda: beta.run("-c", "open.ini", "members").returncode == 0)
        with socket.create_server((ROUTER, 0)) as server:
            here = client.join_address(*server.getsockname())
            for target, dialed in (here, True), (third, False):
                reply = client.request(own, "Get Peer List", test_seed=target)
                assert reply.fields.get("seed_open", False) == dialed


@pytest.mark.hosts
@pytest.mark.slow
@pytest.mark.parametrize("place, seeds, verdict", [
    (LifelineSite, 1, REJECT), (LifelineSite, 2, "drop"),
    (CloudSite, 1, "drop"), (CloudSite, 2, REJECT)])
def test_a_running_daemon_becomes_relayed_on_request(net, place, seeds, verdict):
    with place(net, seeds, agents=True) as site:
        alpha, beta, _ = site.machines
        since_ms = alpha.ask("--to", str(alpha.port), "self")[0]["since_ms"]
        refuse(site, alpha, f"iifname wire tcp dport {PEER_PORT}", verdict)
        assert reach(alpha) == ALL_WORK | SEED_OPEN | {"inbound": False}
        assert not alpha.is_relayed()
        switch(alpha)
        listed = wait_until(lambda: [m["address"][:6] for m in beta.ask("members")
                                     if m["name"] == alpha.name], 20)
        assert listed == ["[febf:"]
        wait_until(lambda: all_answer(beta, 3), 20)
        assert alpha.ask("--to", str(alpha.port), "self")[0]["since_ms"] == since_ms
        site.push("", "new", "--all").expect("0 applied applied applied")


@pytest.mark.hosts
@pytest.mark.slow
def test_the_own_seed_of_a_relayed_daemon_is_not_another_machine(net):
    with CloudSite(net, 1) as site:
        alpha, beta, gamma = site.machines
        switch(alpha)
        refuse(site, alpha, f"iifname wire tcp dport {{ {PEER_PORT}, {SEED_PORT} }}")
        wait_until(lambda: reach(alpha) == ALL_WORK | SEED_CLOSED | {"inbound": False}, 10,
                   "no call from before the firewall arrives any longer")
        beta.down()
        gamma.down()
        for match in "tcp dport 1", "iifname lo":  # the second leaves the public address
            refuse(site, alpha, match)
            assert reach(alpha) == {"seed": True, "outbound": False, "inbound": False} | SEED_CLOSED


@pytest.mark.hosts
@pytest.mark.slow
@pytest.mark.parametrize("setting", ["store.use_relay", "peer.advertise"])
def test_the_settings_can_forbid_the_switch(net, setting):
    with LifelineSite(net, 1) as site:
        beta = site.machines[1]
        assert beta.run("--to", str(beta.port), "reach", "relays").returncode == 2
        assert not beta.is_relayed()
        beta.down()
        beta.configure({setting: "no" if setting == "store.use_relay" else beta.address()})
        beta.up()
        wait_until(lambda: reach(beta) == DIRECT)
        assert reach(beta, "relay") == DIRECT


@pytest.mark.hosts
@pytest.mark.slow
def test_a_seed_on_the_same_host_proves_no_outbound_connection(net):
    with LifelineSite(net, 1) as site:
        alpha, _, relayed = site.machines
        relayed.down()  # the local seed would relay a connection to it
        assert site.probe(alpha)["outbound"]
        site.load(alpha, firewall("output"))
        answer = site.probe(alpha)
        assert (answer["seed"], answer["outbound"]) == (True, False)
