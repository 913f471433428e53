"""Exclusions that must be refused, and those on machines where something is wrong."""

import re
import shutil
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from deploy_fleet import SHORT_WAIT
from deploy_operator import signal_family
from exclusion import ExclusionSite
from fixtures import preloaded
from local_host import OBEY_FILE_MODES
from net import PEER, free_port, holds, wait_until
from releases import only, released  # noqa: F401

pytestmark = pytest.mark.slow


def test_mistakes_and_missing_agents_are_refused(net):
    site = ExclusionSite(net, "alpha", "lost", "shop")
    alpha, lost, shop = site.hosts
    site.assert_refused("no machine is named lots", "exclude", "lots", "--force")
    site.assert_refused("alpha is this machine", "exclude", "alpha", "--force")
    site.assert_refused("in the future", "exclude", "lost", "--force", since="2200-01-01")
    site.assert_refused("no seed runs here", "exclude", "lost", "--force", on=shop)
    site.assert_refused("shop would be left out", "exclude", "lost", since="2020-01-01")
    bob = site.new_key("bob")
    site.assert_refused("not signed by", "exclude", "lost", "--force", key=bob)
    alpha.write("signers", f"* {bob.with_suffix('.pub').read_text()}", 0o644)
    site.assert_refused("shop does not list this signer", "exclude", "lost", key=bob)
    alpha.write("signers", shop.file("signers"), 0o644)

    alpha.stop_agent()
    site.assert_refused("no agent runs here", "exclude", "lost", "--force")
    alpha.start_agent()
    shop.halt()
    shop.up()
    wait_until(lambda: site.machines().summary == "1 applied applied no-answer", 30)
    site.assert_refused("shop is live, but its agent has not reported", "exclude", "lost")
    assert site.exclude("lost", "--force", wait=SHORT_WAIT).status == 1
    shop.start_agent()
    site.wait_applied(alpha, shop).expect("0 applied excluded applied")


def test_a_rekey_waits_for_the_report_of_a_restarted_machine(net):
    site = ExclusionSite(net, "alpha", "shop")
    shop = site.hosts[1]
    signal_family(shop.agent.pid, signal.SIGSTOP)
    with ThreadPoolExecutor() as pool:
        try:
            shop.restart()
            wait_until(lambda: site.machines().summary == "1 applied no-answer", 30)
            command = pool.submit(site.rekey)
            holds(lambda: not command.done(), 0.7)
        finally:
            signal_family(shop.agent.pid, signal.SIGCONT)
    command.result().expect("0 applied applied")


def test_a_daemon_that_cannot_forget_prevents_status_0(net):
    site = ExclusionSite(net, "alpha", "lost", start=False)
    alpha, lost = site.hosts
    # A copy of the program, in which the daemon's command has another name.
    program = shutil.copy(PEER, net.directory / "peer")
    program.write_bytes(program.read_bytes().replace(b"forget-excluded", b"unknown-command"))
    alpha.start_seed()
    alpha.process = alpha.daemon(program=str(program))
    alpha.start_agent(wait=True)
    lost.boot()
    site.wait_applied()
    assert "cannot forget lost" in site.exclude("lost").expect("1 applied excluded").stderr


@only("0.5.0")
def test_a_seed_or_daemon_of_an_old_release_is_refused(net, released):  # noqa: F811
    site = ExclusionSite(net, "alpha", "shop", start=False)
    alpha, shop = site.hosts
    alpha.boot()
    # A new table waits for each live member, and the old daemon gets no link.
    site.wait_applied(alpha)
    shop.process = shop.daemon(program=str(released / "bin" / "peer"))
    shop.start_agent(wait=False)
    wait_until(lambda: site.machines().summary == "1 applied no-agent", 30)
    site.assert_refused("shop would be left out", "rekey")

    assert alpha.seed.ends() == 0
    alpha.seed_program = str(released / "bin" / "seed")
    alpha.start_seed()
    site.assert_refused("of an old release", "rekey", "--force")


@pytest.mark.parametrize("obstacle", ["read-only", pytest.param("mount", marks=pytest.mark.hosts)])
def test_a_key_file_that_cannot_be_replaced_is_refused(net, obstacle):
    site = ExclusionSite(net, "alpha", "shop", start=False)
    alpha, shop = site.hosts
    if obstacle == "mount" and subprocess.run(["unshare", "-m", "true"]).returncode != 0:
        pytest.skip("cannot mount here")
    for host in site.hosts:
        (host.directory / "secret").mkdir(0o700)
        host.configure(host.key_file("secret/key", site.first_key))

    def obstruct(host):
        host.wrapper = ["unshare", "-m", "sh", "-ec", 'mount --bind "$0" "$0"; exec "$@"',
                        str(host.key_path())]
        if obstacle == "read-only":
            host.wrapper = OBEY_FILE_MODES
            host.key_path().parent.chmod(0o500)

    obstruct(shop)
    alpha.boot()
    shop.boot()
    shop.wait_said(f"cannot replace {shop.key_path()}")
    wait_until(lambda: site.machines().summary == "1 applied no-agent", 30)
    site.assert_refused("shop would be left out", "rekey")
    obstruct(alpha)
    site.assert_refused(f"cannot replace {alpha.key_path()}", "rekey", "--force")
    for host in site.hosts:
        host.key_path().parent.chmod(0o700)


def test_a_full_disk_gives_no_status_0_and_strands_nobody(net):
    site = ExclusionSite(net, "alpha", "shop", start=False)
    alpha, shop = site.hosts
    full = site.work / "full"  # the disks are full while this file exists
    env = preloaded("crash_shim", site.work) | {
        "CRASH_TRACE": str(full), "CRASH_FAULT": "full", "CRASH_AT": "1"}
    alpha.set(log__level="debug")
    alpha.boot()
    shop.up().start_agent(env=env | {"CRASH_KEYS": "keeper"})
    site.wait_applied()
    full.touch()
    with site.unchanged():
        outcome = site.rekey(env=env | {"CRASH_KEYS": "command"})
    assert outcome.status != 0 and "No space left" in outcome.stderr

    assert site.rekey(wait=SHORT_WAIT).status == 1
    shop.wait_said("No space left")
    assert site.wait_applied(alpha).status == 1 and shop.key() == site.first_key

    def downloads():
        return len(re.findall(r"\d\d bytes: sent", alpha.seed.log_text()))
    before = downloads()
    wait_until(lambda: downloads() >= before + 10, 30, "each poll tries again")
    full.unlink()
    site.wait_applied().expect("0 applied applied")
    assert not [path for host in site.hosts for path in host.directory.glob("*.new")]


def test_damaged_files_are_replaced(net):
    site = ExclusionSite(net, "alpha", "lost", "shop")
    alpha, lost, shop = site.hosts
    site.exclude("lost").expect("0 applied excluded applied")
    notice, public = alpha.file("notice"), shop.public_key()
    shop.write("notice", notice[:-100])
    shop.write("machine-key", shop.file("machine-key")[:100])
    wait_until(lambda: shop.file("notice") == notice and shop.public_key() != public, 30)
    site.wait_applied(alpha, shop)

    # The only seed must not forget the exclusion.
    alpha.write("notice", "damaged\n")
    site.wait_applied(alpha, shop)
    site.assert_refused("copy the file 'notice' from another one", "rekey")
    alpha.write("notice", notice)
    alpha.stop_agent()
    alpha.write("known-machines", alpha.file("known-machines")[:-20])
    alpha.start_agent()
    alpha.wait_said("known-machines: it is damaged")
    site.wait_applied(alpha, shop)
    site.rekey().expect("0 applied excluded applied")
    assert lost.key() == site.first_key


def test_machine_keys_that_could_not_be_saved_are_learned_again_after_a_reload(net):
    site = ExclusionSite(net, "alpha", "shop", start=False)
    shop = site.hosts[1]
    obstacle = shop.directory / "known-machines.new"
    obstacle.mkdir()
    site.boot()
    shop.wait_said("known-machines: ")
    public = shop.public_key()
    (shop.directory / "machine-key").unlink()  # the agent reloads its files, and makes a new key
    wait_until(lambda: shop.public_key() != public, 30)
    obstacle.rmdir()
    wait_until(lambda: " alpha " in (shop.file("known-machines") or ""), 30)


@pytest.mark.parametrize("trouble", ["frozen", "stubborn"])
def test_a_local_daemon_with_the_old_key_prevents_status_0(net, trouble):
    site = ExclusionSite(net, "alpha", "shop")
    alpha, shop = site.hosts
    port = free_port(net.host)
    settings = {"peer.listen": f"{net.host}:{port}", "peer.name": "", "peer.state_dir": ""}
    if trouble == "stubborn":  # it has a copy of the key, as with LoadCredential=
        settings |= shop.key_file("credential", site.first_key)
    shop.write_config("second.ini", shop.settings | settings)
    second = shop.start([PEER, "-c", "second.ini"], "second")
    wait_until(lambda: shop.ask("--to", str(port), "status"), 20)
    if trouble == "frozen":
        second.send_signal(signal.SIGSTOP)
    assert site.rekey("--force", wait=SHORT_WAIT).status == 1
    site.wait_applied(alpha)
    wait_until(lambda: shop.status().get("key_ids") == alpha.status()["key_ids"], 30)
    # The agent reviews twice before it reports, and waits 3 s for a frozen daemon each time.
    holds(lambda: site.machines().status == 1, 8 if trouble == "frozen" else 1.5)
    second.kill()
    site.wait_applied().expect("0 applied applied")
