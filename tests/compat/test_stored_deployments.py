"""This version reads what the deploy agent or command of each release has written."""

import hashlib
import os
import signal
from pathlib import Path

import pytest
from deploy_fleet import DEPLOY
from deploy_operator import signal_family
from deploy_reboots import Systemd
from deploy_solo import Release, Solo, entry, folder
from net import SLOW, wait_until
from releases import since


def switch_agent(host, program):
    """Restarts the agent as this program. Commands remain those of this version."""
    host.stop_agent()
    host.deploy_program = str(program)
    host.start_agent()
    host.deploy_program = DEPLOY


@since("0.6.0")
def test_an_installed_release_stays_installed(net, released):
    solo = Solo(net)
    solo.switch(solo.first, released)
    target = solo.target("app", reload=solo.note("reloaded"))
    solo.applies(target, "1")
    solo.switch(solo.first)
    solo.wait_status("0 applied")
    assert (solo.app.read_text(), solo.notes()) == ("1", "reloaded")
    solo.applies(target, "2")
    assert (solo.app.read_text(), solo.notes()) == ("2", "reloaded reloaded")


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
    site = folder(solo.work / "site", page="1")
    aside = Path(solo.applies(solo.target("app", adopt="yes"), site)["aside"])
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
