"""A release that cuts its machine off is restored, and no other."""

import json
import shutil

import pytest
from deploy_fleet import DEPLOY
from deploy_lifeline import (ALL_WORK, DIRECT, SEED_CLOSED, SEED_OPEN, LifelineSite, firewall,
                             push_while_seeds_restart)
from deploy_solo import Release, Solo, entry
from net import PEER, wait_until
from routers import all_answer


@pytest.mark.hosts
@pytest.mark.sanitize
@pytest.mark.parametrize("seeds", [1, 2])
def test_the_probe_needs_new_connections_with_another_machine(net, seeds):
    with LifelineSite(net, seeds) as site:
        alpha = site.machines[0]
        assert [site.probe(machine) for machine in site.machines] == [
            DIRECT | SEED_OPEN, DIRECT | SEED_OPEN if seeds == 2 else DIRECT, ALL_WORK]
        assert "a newer run" not in alpha.seed.synced_log()
        site.load(alpha, firewall("input"))
        assert site.probe(alpha) == ALL_WORK | SEED_CLOSED | {"inbound": False}


@pytest.mark.hosts
@pytest.mark.slow
@pytest.mark.parametrize("number, hook, error", [
    (0, "input", "no other machine can connect to this one"),
    (2, "output", "no seed accepts this machine")], ids=["with_a_seed", "relayed"])
def test_a_firewall_that_spares_only_the_links_is_restored(net, number, hook, error):
    with LifelineSite(net, 2, agents=True) as site:
        only = "--machine", site.machines[number].name
        steps = f"reload = nft -f {site.root}/app\ntimeout = 10\n"
        site.push(steps, "flush ruleset\n", *only).expect("0 applied")
        failed = site.push(steps, firewall(hook), *only).expect("1 failed")
        assert failed.rows[0]["error"] == f"network: {error}; restored"
        assert site.probe(site.machines[number]).items() >= ALL_WORK.items()


@pytest.mark.hosts
@pytest.mark.slow
@pytest.mark.parametrize("port, keys, error", [
    (4000, "", None),
    (4000, "stay_connected = yes\n", "no other machine can connect to this one"),
    (5345, "", "no other machine can connect to this one's seed")],
    ids=["peer", "peer_strict", "seed"])
def test_only_the_port_of_the_peer_may_close(net, port, keys, error):
    with LifelineSite(net, 2, agents=True) as site:
        alpha, beta, _ = site.machines
        steps = f"reload = nft -f {site.root}/app\ntimeout = 10\n{keys}"
        site.push(steps, "flush ruleset\n", "--machine", alpha.name).expect("0 applied")
        rules = firewall("input").replace("wire tcp", f"wire tcp dport {port} tcp")
        row, = site.push(steps, rules, "--machine", alpha.name).rows
        assert row["error"] == (error and f"network: {error}; restored")
        assert alpha.status()["relayed"] == (not error)
        wait_until(lambda: all_answer(beta, 3), 30)


@pytest.mark.hosts
@pytest.mark.slow
def test_a_machine_that_was_never_reached_does_not_wait_for_a_call(net):
    with LifelineSite(net, 1) as site:
        alpha, beta, _ = site.machines
        beta.down()
        beta.configure({"store.use_relay": "no"})
        site.load(beta, firewall("input"))
        beta.up()
        wait_until(lambda: beta.status().get("seen_as"))
        assert site.probe(beta) == ALL_WORK | {"inbound": False}
        assert "incarnation 1," not in alpha.seed.synced_log()
        site.probe(alpha)
        alpha.seed.wait_log("incarnation 1,")


@pytest.mark.hosts
@pytest.mark.slow
def test_a_server_that_restarts_behind_a_firewall_is_relayed_and_listed_once(net):
    with LifelineSite(net, 2) as site:
        alpha, beta, _ = site.machines
        beta.down()
        site.load(beta, firewall("input"))
        beta.up()  # its own seed still reaches it
        wait_until(lambda: site.probe(beta) == ALL_WORK | SEED_CLOSED | {"direct": False}, 30)
        beta.seed.wait_log("another run answers")
        wait_until(lambda: all_answer(alpha, 3), 30)
        assert [m["name"] for m in beta.ask("members")].count(beta.name) == 1
        assert beta.run("query", "echo", "x").returncode == 0
        assert beta.file("queries") == "x"


@pytest.mark.hosts
@pytest.mark.slow
def test_a_restarting_seed_rolls_nothing_back(net):
    push_while_seeds_restart(net, seeds=1, pushes=3)


@pytest.mark.slow
def test_a_wrong_key_is_restored_although_the_daemon_has_not_loaded_it(net):
    net.set_key(net.run(PEER, "genkey").stdout.decode().strip())
    key = net.directory / "own-key"
    shutil.copy(net.directory / "key", key)
    fleet = Solo(net, security__key_file=key)
    wrong = net.run(PEER, "genkey").stdout.decode()
    error = fleet.fails(fleet.target("key", path=key, timeout=1), wrong)
    assert error.startswith("network: ") and error.endswith("; restored")
    assert key.read_text() != wrong
    key.write_text(wrong)  # an agent with --user cannot read it, so the daemon must notice
    assert not fleet.first.ask("--to", str(fleet.first.port), "reach")[0]["seed"]


@pytest.mark.slow
def test_a_broken_agent_is_restored_unless_the_target_permits_it(net):
    fleet = Solo(net)
    fleet.first.deploy_program = str(shutil.copy(DEPLOY, fleet.app))
    fleet.app.chmod(0o755)
    fleet.restart_agent()
    fleet.first.deploy_program = DEPLOY
    broken = "#!/bin/sh\nexit 3\n"
    error = fleet.fails(fleet.target("app", timeout=1), broken)
    assert error == "network: the agent cannot work: status 3; restored"
    fleet.applies(fleet.target("app", stay_connected="no"), broken)


def test_a_machine_that_was_offline_installs(net):
    fleet = Solo(net)
    fleet.first.stop_agent()
    fleet.push(fleet.target("app"), fleet.source("1"), "--at-once").expect("1 no-agent")
    fleet.seed.kill()
    assert not any(json.loads(fleet.first.deploy("agent", "--probe").stdout).values())
    fleet.first.start_agent(wait=False)
    wait_until(lambda: "app: applied" in fleet.first.agent.err(), 30, "it installs")
    assert "network: the agent reports no connection" in fleet.first.agent.err()


@pytest.mark.hosts
@pytest.mark.slow
def test_the_agent_follows_changed_seeds(net):
    with LifelineSite(net, 1, agents=True) as site:
        net.seeds[0] = net.seeds[0].replace(":5345", ":5346")
        site.machines[0].seed.kill()
        for machine in site.machines:
            machine.down()
            config = machine.directory / "config.ini"
            config.write_text(config.read_text().replace(":5345", ":5346"))
        site.start()
        site.wait_agents()
        site.push("", "1", "--all").expect("0 applied applied applied")


def test_a_late_rollback_corrects_the_published_result(net):
    fleet = Solo(net)
    disk, away = fleet.root / "disk", fleet.root / "away"
    disk.mkdir(0o755)
    (disk / "app").write_text("1")
    target = fleet.target("app", path=disk / "app", check=f"mv {disk} {away}; false")
    assert fleet.send(target, "2")["a"]["error"].endswith("; NOT restored")
    away.rename(disk)
    wait_until(lambda: fleet.status()["a"]["error"].endswith("; restored"), 30, "it is corrected")


@pytest.mark.slow
def test_the_root_process_gives_up_on_a_frozen_courier(net):
    fleet = Solo(net)
    keygen = fleet.work / "ssh-keygen"  # its second run admits the request to install
    keygen.write_text(f"""#!/bin/sh
        mkdir {fleet.work}/once || kill -STOP $(pgrep -P $PPID -x deploy)
        exec {shutil.which("ssh-keygen")} "$@"\n""")
    keygen.chmod(0o755)
    fleet.first.stop_agent()
    fleet.push(fleet.target("app"), fleet.source("1"), "--at-once").expect("1 no-agent")
    fleet.first.start_agent(wait=False, env={"PATH": f"{fleet.work}:/usr/bin:/bin"})
    wait_until(lambda: "has stalled" in fleet.first.agent.err(), 50, "it gives up")
    fleet.first.stop_agent()


@pytest.mark.slow
def test_a_release_that_cut_the_machine_off_is_not_retried(net):
    fleet = Solo(net)
    fleet.first.deploy_program = str(shutil.copy(DEPLOY, fleet.app))
    fleet.app.chmod(0o755)
    fleet.restart_agent()
    fleet.first.deploy_program = DEPLOY
    target = fleet.target("app", timeout=10, check=fleet.note("tried"))
    broken = Release(target, entry("f", ".", "#!/bin/sh\nexit 3\n"), fleet.key)
    fleet.offer(broken)
    assert fleet.wait_error(broken).startswith("network: ")
    fleet.fails(fleet.target("app", reload="false"), "a later failure")
    for text in "123":
        fleet.applies(fleet.target("other"), text)
    assert fleet.notes() == "tried"
