"""This version reads what a released daemon, deploy agent or command has written."""

import hashlib
import os
import re
import signal
from pathlib import Path

import pytest
from deploy_fleet import DEPLOY, DeployFleet
from deploy_operator import signal_family
from deploy_reboots import Systemd
from deploy_solo import Release, Solo, entry, folder
from file_fleet import content_id, contents
from machine_helpers import machine
from net import PEER, SEED, SLOW, wait_until
from releases import OLD, since
from value_host import ValueHost, single

pytestmark = pytest.mark.slow
DAY = 86400


def switch_agent(host, program):
    """Restarts the agent as this program. Commands remain those of this version."""
    host.stop_agent()
    host.deploy_program = str(program)
    host.start_agent()
    host.deploy_program = DEPLOY


@since("0.7.0")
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


@since("0.7.0")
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
@since("0.7.0")
def test_the_progress_of_a_released_agent_extends_the_wait(net, released):
    slow = {"store__keep_files": "none", "store__files_rate": "256K"}
    fleet = DeployFleet(net, "a", "b", settings={"b": slow})
    switch_agent(fleet.hosts[1], released / "bin/deploy")
    source = fleet.work / "large"
    source.write_bytes(os.urandom(int(5e6 * SLOW)))  # twice the wait, at that rate
    fleet.push(fleet.target("app"), source, "--machine=b", "--wait", 10 * SLOW).expect("0 applied")


@since("0.7.0")
def test_marks_tell_installed_files_from_edited_ones(net, released):
    solo = Solo(net)
    site = folder(solo.work / "site", page="1", other="1")
    switch_agent(solo.first, released / "bin/deploy")
    solo.applies(solo.target("app"), site)
    folder(solo.app, page="edited")
    switch_agent(solo.first, DEPLOY)
    aside = solo.applies(solo.target("app"), folder(site, other="2"))["aside"]
    assert os.listdir(Path(aside, "app")) == ["page"]


@since("0.7.0")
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


@since("0.7.0")
def test_the_index_of_an_interrupted_attempt_restores_the_old_files(net, released):
    solo = Solo(net)
    host, site = solo.first, folder(solo.work / "site", page="1", old="1")
    switch_agent(host, released / "bin/deploy")
    solo.applies(solo.target("app", keep="data"), site)
    folder(solo.app, data="rows")
    (folder(site, page="2", new="2", settings="2") / "old").unlink()
    hold = folder(solo.work, hold="") / "hold"
    check = f"{solo.note('checking')}; while [ -e {hold} ]; do sleep 0.02; done; false"
    host.stop_agent()
    target = solo.target("app", keep="data settings", check=check)
    solo.push(target, site, "--at-once").expect("1 no-agent")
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
    not_marked_as_added = {"settings": "2"} if released.name == "0.7.0" else {}
    assert {path.name: path.read_text() for path in solo.app.iterdir()} == {
        "page": "1", "old": "1", "data": "rows", **not_marked_as_added}


@since("0.7.0")
def test_an_encoded_name_means_the_same_file(net, released):
    host, name = single(net), "price list é.pdf"
    done = net.run(*host.prefix, str(released / "bin/peer"), "upload", "-", name, input=b"data")
    assert done.returncode == 0, done.stderr
    assert [row["name"] for row in host.ask("files")] == [name]
    host.succeeds("download", name)
    assert (host.directory / name).read_bytes() == b"data"


@pytest.mark.hosts
@since("0.8.0")
def test_each_version_resumes_what_the_other_left_at_a_reboot(net, released):
    def boot(program, resume):
        assert host.agent.wait(60) == 0 and int(host.record("app")["resume"]) == resume
        host.deploy_program = str(program)
        systemd.boot(host)

    solo = Solo(net)
    host, systemd, old = solo.first, Systemd(solo.work), released / "bin/deploy"
    steps = {"reload": systemd.reboot, "health": f"grep -q good {solo.app}"}
    host.stop_agent()
    host.deploy_program = str(old)
    systemd.start(host)
    solo.offer(Release(solo.target("app", **steps), entry("f", ".", "good"), solo.key))
    boot(DEPLOY, resume=1)
    solo.wait_status("0 applied")
    bad = Release(solo.target("app", **steps, timeout=5 * SLOW), entry("f", ".", "bad"), solo.key)
    solo.offer(bad)
    boot(old, resume=1)
    boot(DEPLOY, resume=2)
    error = solo.wait_error(bad)
    assert error.startswith("health: ") and error.endswith("; restored")
    assert solo.app.read_text() == "good"


@since("0.8.0")
def test_a_replaced_version_keeps_its_age(net, released, clock):
    net.start_seeds(1)
    host = ValueHost(net).up(program=str(released / "bin/peer"))
    for data in b"first", b"second":
        host.succeeds("upload", "-", "name", input=data)
    wait_until(lambda: any(re.search(r"\nreplaced [1-9]", path.read_text())
                           for path in host.directory.glob("state/files/*.key")))
    host.down()
    host.env |= clock.env
    clock(6 * DAY)
    assert host.up().succeeds("download", "name", "-", "--previous").stdout == b"first"
    clock(8 * DAY)
    wait_until(lambda: [path.name for path in contents(host)] == [content_id(b"second")])


@since("0.8.0")
def test_remembered_addresses_serve_without_a_name_server(net, released, names):
    """The release also reads a file with more addresses than it would write."""
    def list_seeds(program, name):
        net.config.write_text(f"[seeds]\nnode1 = {name}:{port}\n[peer]\nstate_dir = state\n")
        done = net.run(program, "list", env={**names, "NAME_MOVED": "never"})
        assert done.returncode == 0, done.stdout + done.stderr

    port = net.start_seeds(1)[0].address.rpartition(":")[2]
    state = net.directory / "state"
    state.mkdir(0o700)
    list_seeds(released / "bin/peer", "moving.test")
    (state / "addresses-moving.test").rename(state / "addresses-later.test")
    list_seeds(PEER, "later.test")

    list_seeds(PEER, "nine.test")
    assert len((state / "addresses-nine.test").read_text().splitlines()) == 1 + 9
    for path in state.glob("addresses-nine.test*"):
        path.rename(state / path.name.replace("nine", "never"))
    list_seeds(released / "bin/peer", "never.test")
