"""Exclusions after a failed release, a restored server, and a rotation by hand."""

import contextlib
import fcntl
import re
import signal
import socket
import time

import pytest
from deploy_fleet import SHORT_WAIT
from exclusion import ExclusionSite, new_network_key
from net import PEER, SLOW, ms, wait_until, within
from proxy import Proxy

pytestmark = pytest.mark.slow


def test_only_a_name_that_the_daemon_uses_replaces_the_machine_key(net):
    site = ExclusionSite(net, "alpha")
    alpha = site.first
    key, config = alpha.public_key(), alpha.file("config.ini")
    renamed = config.replace("name = alpha", "name = beta")
    target = site.target("config", path=alpha.directory / "config.ini", health="false",
                         timeout=ms(2500))
    site.push(target, site.source(renamed)).expect("1 failed")
    assert site.wait_applied()["alpha"]["key"] == key
    alpha.down()
    alpha.write("config.ini", renamed, 0o644)
    alpha.up()
    wait_until(lambda: alpha.file("machine-key.pub").endswith(" beta\n"))
    assert alpha.public_key() != key


def test_a_machine_that_a_restored_server_does_not_know_can_be_kept(net):
    site = ExclusionSite(net, "alpha")
    alpha = site.first
    site.rekey().expect("0 applied")
    shop = site.add("shop")
    shop.write("key", alpha.file("key"))
    assert shop.deploy("refresh").returncode == 0
    shop.boot()
    site.wait_applied()
    shop.halt()

    alpha.halt()
    for name in "notice", "known-machines":
        (alpha.directory / name).unlink()
    alpha.write("key", site.first_key)
    alpha.boot()
    site.wait_applied(alpha)
    site.rekey("--force").expect("0 applied")
    assert shop.deploy("refresh").returncode == 1

    site.rekey("--keep", f"shop={shop.public_key()}", "--force").expect("1 applied absent")
    assert shop.deploy("refresh").returncode == 0
    assert shop.file("key") == alpha.file("key")


def test_a_key_that_is_newer_than_the_notice_is_up_to_date(net):
    site = ExclusionSite(net, "alpha")
    alpha = site.first
    site.rekey().expect("0 applied")
    alpha.halt()
    site.first_key = new_network_key()
    alpha.write("key", site.first_key)
    alpha.start_seed()
    done = site.add("shop").deploy("refresh")
    assert (done.returncode, done.stderr) == (0, b"")


def test_status_0_leaves_programs_their_second_to_read_the_key(net):
    site = ExclusionSite(net, "alpha", "beta", "shop")
    for _ in range(3):
        site.rekey().expect("0 applied applied applied")
        ended = time.time()
        assert ended - max((host.directory / "key").stat().st_mtime for host in site.hosts) > 1


def test_a_replacement_under_an_excluded_name_is_not_cut_off_silently(net):
    site = ExclusionSite(net, "alpha", "shop")
    alpha, shop = site.hosts
    shop.halt()
    site.exclude("shop").expect("0 applied excluded")
    shop.write("key", alpha.file("key"))
    shop.up()
    wait_until(lambda: "shop" in {row["name"] for row in alpha.ask("members")})
    assert site.machines().status == 1
    site.assert_refused("shop would be left out", "rekey")
    header, serial, rest = site.draft("rekey", "--force").split("\n", 2)
    next_day = f"{header}\nserial {int(serial.split()[1]) + 86400000}\n{rest}"
    assert "shop would be left out" in site.submit(site.sign(next_day)).expect("2").stderr


def test_a_client_waits_until_the_daemon_has_the_new_key(net):
    alpha = ExclusionSite(net, "alpha").first
    alpha.kill_agent()
    alpha.write("key", new_network_key())
    client = net.start([*alpha.prefix, PEER, "put", "a", "1", "--wait", "30"], "client")
    time.sleep(1)
    assert client.popen.poll() is None
    alpha.seed.send_signal(signal.SIGHUP)
    assert alpha.peer("to", "reload").returncode == 0
    assert client.wait(30) == 0


def test_a_newer_notice_that_cannot_be_verified_prevents_status_0(net):
    site = ExclusionSite(net, "alpha", "beta", seeds=2)
    alpha, beta = site.hosts
    signers = beta.file("signers")
    beta.write("signers", "", 0o644)
    assert site.rekey("--force", wait=SHORT_WAIT).status == 1
    outcome = site.machines(on=beta)
    assert outcome.status == 1 and "a seed has a newer notice" in outcome.stderr, outcome.stderr
    beta.write("signers", signers, 0o644)
    site.wait_applied(on=beta).expect("0 applied applied")


def test_an_agent_refuses_a_signed_notice_that_forgets_an_exclusion(net):
    site = ExclusionSite(net, "alpha", "shop", "lost")
    alpha, shop, _ = site.hosts
    site.exclude("lost").expect("0 applied excluded applied")
    forgetful = site.sign(re.sub(r"(?m)^excluded .*\n", "", site.draft("rekey")))
    alpha.stop_agent()  # it trusts its own file, which its seed serves
    before = shop.key(), shop.file("notice")
    alpha.write("notice", forgetful)
    shop.wait_said("it would undo the exclusion of: lost")
    assert shop.deploy("refresh").returncode == 1
    assert (shop.key(), shop.file("notice")) == before


def test_a_download_that_breaks_off_prevents_status_0(net):
    site = ExclusionSite(net, "alpha", "beta", seeds=2, start=False)
    alpha, beta = site.hosts
    alpha.boot()
    beta.start_seed()  # it has no agent, and so gets no notice
    site.wait_applied(alpha)
    site.rekey().expect("0 applied")

    def cut(data, forth):
        excess = 0 if forth else len(proxy.seen[-1][1]) - len(alpha.file("notice"))
        return data[:-excess] if excess > 0 else data
    with contextlib.closing(Proxy("127.0.0.1")) as proxy:
        proxy.target, proxy.change = net.seeds[0], cut
        beta.write("config.ini", beta.file("config.ini").replace(proxy.target, proxy.address),
                   0o644)
        done = beta.deploy("refresh")
    assert done.returncode == 1 and b"a seed has a newer notice" in done.stderr, done.stderr
    assert beta.file("notice") is None


def test_a_machine_key_that_fails_during_a_download_leaves_the_known_machines(net):
    site = ExclusionSite(net, "alpha", "shop")
    shop = site.hosts[1]
    wait_until(lambda: " alpha " in (shop.file("known-machines") or ""))
    shop.stop_agent()
    known = shop.file("known-machines")
    assert site.rekey(wait=SHORT_WAIT).status == 1

    def spoil(data, forth):
        if not forth and len(data) > 500:  # the notice; without its key, the agent cannot ask again
            (shop.directory / "machine-key").chmod(0o666)
        return data
    with contextlib.closing(Proxy("127.0.0.1")) as proxy:
        proxy.target, proxy.change = net.seeds[0], spoil
        shop.down()
        shop.write("config.ini", shop.file("config.ini").replace(proxy.target, proxy.address),
                   0o644)
        shop.start_agent()
        wait_until(lambda: "cannot report" in shop.agent.err().partition("not taking")[2],
                   30, "the agent has finished with the notice")
    assert shop.file("known-machines") == known


def test_refresh_fails_on_a_machine_that_missed_a_rotation_by_hand(net):
    site = ExclusionSite(net, "alpha", "shop")
    alpha, shop = site.hosts
    site.rekey().expect("0 applied applied")
    for host in shop, alpha:
        host.halt()
        host.write("key", new_network_key())
    missed = shop.key()
    alpha.boot()
    site.wait_applied(alpha)
    site.rekey("--keep", f"shop={shop.public_key()}", "--force").expect("1 applied absent")
    for _ in range(2):  # with a new notice, and with the saved one
        done = shop.deploy("refresh")
        assert done.returncode == 1 and b"not that of the notice" in done.stderr, done.stderr
        assert (shop.key(), shop.file("notice")) == (missed, alpha.file("notice"))
    shop.write("key", alpha.key())
    assert shop.deploy("refresh").returncode == 0


def lock_notice(host, files):
    """Takes the lock as a command does, until the ExitStack `files` is closed."""
    fcntl.lockf(files.enter_context(open(host.directory / "notice.lock", "a")), fcntl.LOCK_EX, 1)


def test_a_command_that_keeps_the_lock_stops_no_deployment(net):
    site = ExclusionSite(net, "alpha")
    alpha = site.first
    notice = site.sign(site.draft("rekey"))
    with contextlib.ExitStack() as files:
        lock_notice(alpha, files)
        alpha.write("notice", notice)
        with within(10):  # a command would wait 15 s for the lock
            alpha.wait_said("another process holds")
        site.push(site.target("app"), site.source("1")).expect("0 applied")
        assert alpha.key() == site.first_key
    site.wait_key(alpha)
    site.wait_applied().expect("0 applied")


def test_a_command_that_cannot_get_the_lock_skips_no_notice(net):
    site = ExclusionSite(net, "alpha", "beta", seeds=2)
    alpha, beta = site.hosts
    rival = site.sign(site.draft("exclude", "alpha", on=beta))
    alpha.halt()
    beta.stop_agent()
    beta.write("notice", rival)

    def lock(data, forth):
        lock_notice(alpha, files)
        return data
    with contextlib.ExitStack() as files, contextlib.closing(Proxy("127.0.0.1")) as proxy:
        proxy.target, proxy.change = net.seeds[1], lock
        alpha.write("config.ini", alpha.file("config.ini").replace(proxy.target, proxy.address),
                    0o644)
        done = alpha.deploy("machines")
    assert done.returncode == 2 and b"another process holds" in done.stderr, done.stderr


def test_root_stops_reading_an_overlong_answer(net):
    site = ExclusionSite(net, "alpha")
    alpha = site.first
    alpha.stop_agent()
    path = alpha.socket.with_name("seed-verbose.sock")
    with socket.create_server(str(path), family=socket.AF_UNIX) as listener:
        listener.settimeout(30 * SLOW)
        command = net.start(alpha.argv("rekey", *site.order_options()), "rekey", expect=2)
        with listener.accept()[0] as client, pytest.raises(ConnectionError):
            client.sendall(bytes(4 << 20))
    assert command.wait(30) == 2 and "the local seed is silent" in command.err()
