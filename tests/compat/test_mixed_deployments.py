"""Agents and commands of the latest release work with this version's."""

import hashlib
import os
import shutil
import signal

import pytest
from deploy_fleet import DEPLOY, DeployFleet
from deploy_lifeline import ALL_WORK, DIRECT, LifelineSite, firewall
from deploy_operator import OperatedFleet, finish, signal_family
from deploy_solo import Solo
from exclusion import ExclusionSite
from net import SLOW, wait_until
from releases import peer_of


def test_all_spellings_of_a_target_keep_its_hash_and_reach_an_old_agent(net, released):
    fleet = Solo(net)
    host = fleet.first
    target = fleet.target("app", adopt="True", Reload=fleet.note("reloaded"))
    target.write_text("; a comment\n" + target.read_text())
    signers = fleet.signers.read_text()
    digest = hashlib.sha256(target.read_bytes()).hexdigest()
    fleet.signers.write_text(signers.replace("*", f"app/{digest}"))
    assert digest in fleet.signers.read_text()
    fleet.push(target, fleet.source("1")).expect("0 applied")

    fleet.signers.write_text(signers)
    host.stop_agent()
    host.deploy_program = str(released / "bin/deploy")
    host.start_agent()
    host.deploy_program = DEPLOY
    fleet.push(target, fleet.source("2")).expect("0 applied")
    assert (fleet.app.read_text(), fleet.notes()) == ("2", "reloaded reloaded")


def test_either_version_answers_check_and_runs_a_command_of_the_other(net, released):
    fleet, old = Solo(net), str(released / "bin/deploy")
    fleet.first.reload(store__files_quota="1M")  # its remark must disturb neither
    fleet.first.run("upload", "-", "log", input=bytes(1_000_000))
    fleet.first.wait_status(quota_of_files_percent=95)
    for agent, command in (DEPLOY, old), (old, DEPLOY):
        fleet.first.deploy_program = agent
        fleet.restart_agent()
        fleet.first.deploy_program = command
        fleet.run(fleet.note("ran")).expect("0 ok")
        assert fleet.first.deploy("check").returncode == 0
    assert fleet.notes() == "ran ran"


def test_push_misses_no_output_of_a_silent_step_on_an_old_agent(net, released):
    fleet = Solo(net)
    fleet.first.deploy_program = str(released / "bin/deploy")
    fleet.restart_agent()
    fleet.first.deploy_program = DEPLOY
    done = fleet.first.deploy("push", fleet.target("app", check="false"), fleet.source("1"),
                              "--sign", fleet.key)
    assert done.returncode == 1 and b"check: status 1; restored" in done.stdout
    assert b"cannot fetch" not in done.stderr


def test_an_old_command_that_upgrades_the_agent_still_gets_its_result(net, released):
    fleet, hold = Solo(net), net.directory / "hold"
    fleet.first.deploy_program = str(released / "bin/deploy")
    fleet.restart_agent()
    hold.touch()
    script = f"{fleet.note('begun')}; while [ -e {hold} ]; do sleep 0.05; done; echo upgraded"
    run = net.start(fleet.first.argv("run", script, "--all", "--json", "--sign", fleet.key), "run",
                    expect=None)
    wait_until(fleet.notes)
    fleet.first.deploy_program = DEPLOY
    fleet.restart_agent()
    hold.unlink()
    assert finish(run).expect("0 ok")["a"]["output"] == "upgraded\n"


@pytest.mark.hosts
def test_old_seeds_call_back(net, released):
    with LifelineSite(net, 1, seed_program=str(released / "bin/seed")) as site:
        alpha, beta, relayed = site.machines
        alpha.down()
        beta.down()
        assert site.probe(relayed) == ALL_WORK
        relayed.down()
        beta.up()
        assert site.probe(beta) == DIRECT
        site.load(beta, firewall("input"))
        assert site.probe(beta) == ALL_WORK | {"inbound": False}
        beta.down()
        beta.program = peer_of(released)
        beta.up()
        assert site.probe(beta) == ALL_WORK | {"inbound": False}


def test_an_agent_installs_its_predecessor(net, released):
    fleet = Solo(net)
    fleet.first.deploy_program = str(shutil.copy(DEPLOY, fleet.app))
    fleet.app.chmod(0o755)
    fleet.restart_agent()
    fleet.first.deploy_program = DEPLOY
    fleet.applies(fleet.target("app"), released / "bin/deploy")


@pytest.mark.hosts
def test_the_trial_passes_over_a_released_agent_that_has_not_begun(net, released):
    fleet = OperatedFleet(net, "a", "b")
    a, b = fleet.hosts
    a.stop_agent()
    a.restart()
    a.deploy_program = str(released / "bin/deploy")
    a.start_agent()
    b.wait_agent(a)
    run = str(a.ask("--to", str(a.port), "self")[0]["since_ms"])
    wait_until(lambda: b.stored("progress").get("a", "").endswith(f" {run}"))
    signal_family(a.agent.pid, signal.SIGSTOP)
    try:
        fleet.release("1", "--wait", 10 * SLOW, on=b).expect("1 no-answer applied")
    finally:
        signal_family(a.agent.pid, signal.SIGCONT)


@pytest.mark.hosts
def test_a_fleet_takes_pushes_while_it_is_upgraded_machine_by_machine(net, released):
    fleet = OperatedFleet(net, "a", "b")
    for host in fleet.hosts:
        fleet.switch(host, released)
    for step, upgraded in enumerate(fleet.hosts):
        fleet.switch(upgraded)
        for operator in fleet.hosts:
            text = f"{step} {operator.name}"
            fleet.release(text, "--all", on=operator).expect("0 applied applied")
            assert fleet.read("app") == [text, text]


@pytest.mark.hosts
def test_the_progress_of_a_released_agent_extends_the_wait(net, released):
    slow = {"store__keep_files": "none", "store__files_rate": "256K"}
    fleet = DeployFleet(net, "a", "b", settings={"b": slow})
    fleet.switch(fleet.hosts[1], released)
    source = fleet.work / "large"
    source.write_bytes(os.urandom(int(5e6 * SLOW)))  # twice the wait, at that rate
    fleet.push(fleet.target("app"), source, "--machine=b", "--wait", 10 * SLOW).expect("0 applied")


def test_old_shops_that_are_relayed_or_off_do_not_prevent_a_conversion(net, released):
    site = ExclusionSite(net, "alpha", "off", "shop", start=False)
    _, off, shop = site.hosts
    for old in off, site.add("relayed", store__use_relay="yes"):
        old.deploy_program = str(released / "bin/deploy")
    site.boot()
    site.power_off(off)
    site.rekey("--edge", "--machine", "shop").expect("1 applied absent applied applied")
    assert " edge shop " in shop.key()


def test_an_old_agent_stays_a_full_member_and_drafts_no_notice_beside_an_edge(net, released):
    site = ExclusionSite(net, "alpha", "old", "shop", start=False)
    alpha, old, shop = site.hosts
    old.deploy_program = str(released / "bin/deploy")
    site.boot()
    site.assert_refused("old may be a server", "rekey", "--edge", "--machine", "shop")
    done = site.rekey("--edge", "--machine", "old", "--machine", "shop", "--force")
    done.expect("1 applied applied applied")
    assert "old stays a full member, because it has an agent of an older release" in done.stderr
    assert old.key() == alpha.key() and " edge shop " in shop.key()

    alpha.deploy_program = old.deploy_program
    site.assert_refused("nothing was changed", "rekey", "--force")
