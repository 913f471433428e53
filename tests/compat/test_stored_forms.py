"""This version reads what a released seed, deploy agent or command has written."""

import hashlib
import os
import signal
from pathlib import Path

import pytest
from deploy_fleet import DEPLOY, Fleet
from deploy_operator import signal_family
from deploy_solo import Solo, folder
from machine_helpers import machine
from net import SEED, SLOW, wait_until
from releases import OLD, since
from value_host import single

pytestmark = [pytest.mark.slow, since("0.7.0")]


def switch_agent(host, program):
    """Restarts the agent as this program. Commands remain those of this version."""
    host.stop_agent()
    host.deploy_program = str(program)
    host.start_agent()
    host.deploy_program = DEPLOY


def test_a_forgotten_machine_can_be_forgotten_again(net, releases):
    def forget(name):
        return net.run(SEED, "-c", str(net.config), *net.options({}), "--to", "forget", name)
    net.set_up(1)
    settings = {"seed.state_dir": "seeds"}
    seed = releases.seed(OLD, 0, settings=settings)
    net.start = releases.start_as_told
    gone = machine(net, "gone").up()
    wait_until(lambda: gone.listen in net.known())
    gone.down()
    assert forget("gone").returncode == 0
    assert seed.ends() == 0
    net.seed(0, settings=settings)
    assert [forget(name).returncode for name in ("gone", "typo")] == [0, 2]


def test_a_rewritten_target_keeps_its_meaning_and_its_hash(net, released):
    solo = Solo(net)
    target = solo.target("app", Check=solo.note("checked"), keep="data", adopt="True")
    digest = hashlib.sha256(target.read_bytes()).hexdigest()
    solo.signers.write_text(solo.signers.read_text().replace("*", f"app/{digest}"))
    bundle = net.run(str(released / "bin/deploy"), "bundle", target, folder(solo.work / "site"),
                     "--sign", solo.key).stdout
    assert b"\n#seedpeer-typed:" in bundle
    folder(solo.app, data="rows")
    solo.applies(bundle)
    assert (solo.notes(), (solo.app / "data").read_text()) == ("checked", "rows")


@pytest.mark.hosts
def test_the_progress_of_a_released_agent_extends_the_wait(net, released):
    slow = {"store__keep_files": "none", "store__files_rate": "256K"}
    fleet = Fleet(net, "a", "b", settings={"b": slow})
    switch_agent(fleet.hosts[1], released / "bin/deploy")
    source = fleet.work / "large"
    source.write_bytes(os.urandom(int(5e6 * SLOW)))  # twice the wait, at that rate
    fleet.push(fleet.target("app"), source, "--machine=b", "--wait", 10 * SLOW).expect("0 applied")


def test_marks_tell_installed_files_from_edited_ones(net, released):
    solo = Solo(net)
    site = folder(solo.work / "site", page="1", other="1")
    switch_agent(solo.first, released / "bin/deploy")
    solo.applies(solo.target("app"), site)
    folder(solo.app, page="edited")
    switch_agent(solo.first, DEPLOY)
    aside = solo.applies(solo.target("app"), folder(site, other="2"))["aside"]
    assert os.listdir(Path(aside, "app")) == ["page"]


def test_an_aside_folder_keeps_its_age_and_expires(net, released):
    solo = Solo(net)
    switch_agent(solo.first, released / "bin/deploy")
    folder(solo.app, foreign="1")
    aside = Path(solo.applies(solo.target("app", adopt="yes"), folder(solo.work / "site"))["aside"])
    for hours in 719, 721:
        (aside / ".seedpeer-hours").write_bytes(bytes(hours))
        os.utime(aside, (0, 0))
        switch_agent(solo.first, DEPLOY)
        assert (aside / "app/foreign").exists() == (hours < 720)


def test_the_index_of_an_interrupted_attempt_restores_the_old_files(net, released):
    solo = Solo(net)
    host, site = solo.first, folder(solo.work / "site", page="1", old="1")
    switch_agent(host, released / "bin/deploy")
    solo.applies(solo.target("app", keep="data"), site)
    folder(solo.app, data="rows")
    (folder(site, page="2", new="2") / "old").unlink()
    hold = folder(solo.work, hold="") / "hold"
    check = f"{solo.note('checking')}; while [ -e {hold} ]; do sleep 0.02; done; false"
    host.stop_agent()
    solo.push(solo.target("app", keep="data", check=check), site, "--at-once").expect("1 no-agent")
    host.deploy_program = str(released / "bin/deploy")
    host.start_agent(wait=False)
    host.deploy_program = DEPLOY
    wait_until((solo.work / "notes").exists, 30, "the check runs")
    signal_family(host.agent.pid, signal.SIGKILL)
    host.agent.kill()
    assert (solo.app / "new").exists() and os.listdir(solo.root / ".seedpeer-app/.seedpeer-index")
    hold.unlink()
    host.start_agent()
    solo.wait_status("1 failed")
    assert {path.name: path.read_text() for path in solo.app.iterdir()} == {
        "page": "1", "old": "1", "data": "rows"}


def test_an_encoded_name_means_the_same_file(net, released):
    host, name = single(net), "price list é.pdf"
    done = net.run(*host.prefix, str(released / "bin/peer"), "upload", "-", name, input=b"data")
    assert done.returncode == 0, done.stderr
    assert [row["name"] for row in host.ask("files")] == [name]
    host.succeeds("download", name)
    assert (host.directory / name).read_bytes() == b"data"
