"""`deploy exclude`, `rekey`, `machines` and `refresh` in ordinary use."""

import os
import re
import shutil
import signal
import time

import pytest
from deploy_fleet import DEPLOY, SHORT_WAIT
from exclusion import ExclusionSite, assert_refusal, new_network_key, next_second
from machine_helpers import NOBODY
from net import holds, ms, wait_until
from procfs import thread_names


@pytest.mark.sanitize
def test_the_lost_machine_neither_reads_nor_writes(net):
    site = ExclusionSite(net, "alpha", "lost", "shop")
    alpha, lost, shop = site.hosts
    site.exclude("lost").expect("0 applied excluded applied")
    assert alpha.key() == shop.key() != lost.key() == site.first_key
    site.assert_circle([alpha, shop], outside=[lost])


@pytest.mark.slow
@pytest.mark.sanitize
def test_machines_that_were_off_return_with_and_without_refresh(net):
    site = ExclusionSite(net, "alpha", "careful", "hasty", "lost")
    alpha, careful, hasty, lost = site.hosts
    careful.halt()
    hasty.halt()
    site.exclude("lost").expect("1 applied absent absent excluded")
    site.machines().expect("1 applied absent absent excluded")

    lost.put("planted")
    assert lost.deploy("refresh").returncode == 1 and lost.key() == site.first_key
    assert careful.deploy("refresh").returncode == 0 and careful.key() == alpha.key()
    careful.boot()
    site.assert_circle([alpha, careful], outside=[lost])
    assert careful.get("planted") is None

    hasty.boot()
    site.wait_applied(alpha, careful, hasty).expect("0 applied applied applied excluded")
    site.assert_circle([alpha, careful, hasty], outside=[lost])
    assert alpha.seed.ends() == 0
    assert careful.deploy("refresh").returncode == 69


@pytest.mark.slow
def test_rekey_needs_no_poll_and_renews_the_files(net):
    site = ExclusionSite(net, "alpha", "shop", start=False, seed__period="1h")
    alpha, shop = site.hosts
    alpha.write("join", "\ufeff" + alpha.join_file(), 0o640)
    shop.write("join", "not ours\n")
    shop.key_path().chmod(0o400)
    site.boot()
    if os.geteuid() == 0:
        os.chown(alpha.directory / "join", NOBODY, NOBODY)
        os.chown(shop.key_path(), 0, NOBODY)

    def rights():
        found = map(os.stat, (alpha.directory / "join", alpha.key_path(), shop.key_path()))
        return [(st.st_uid, st.st_gid, st.st_mode) for st in found]
    before = rights()
    site.rekey().expect("0 applied applied")
    assert alpha.key() == shop.key() != site.first_key and rights() == before
    assert (alpha.file("join"), shop.file("join")) == (alpha.join_file(), "not ours\n")


@pytest.mark.slow
def test_a_draft_is_signed_elsewhere_and_keep_undoes_its_exclusion(net):
    site = ExclusionSite(net, "alpha", "wronged")
    alpha, wronged = site.hosts
    with site.unchanged():
        draft, rival = site.draft("exclude", "wronged"), site.draft("rekey")
        assert_refusal(site.submit(draft), "no signature")
    site.submit(site.sign(draft)).expect("0 applied excluded")
    assert alpha.file("notice").startswith(draft) and alpha.key() not in draft
    with site.unchanged():
        for outdated in draft, rival:
            assert_refusal(site.submit(site.sign(outdated), "--force"), "the draft is outdated")

    assert wronged.key() == site.first_key
    site.rekey("--keep", f"wronged={wronged.public_key()}")  # it may be absent for a moment
    site.wait_applied().expect("0 applied applied")
    site.assert_circle(site.hosts)


@pytest.mark.slow
def test_the_output_of_machines(net):
    start_ms = int(time.time() * 1000)
    site = ExclusionSite(net, "alpha", "lost", "off")
    alpha, lost, off = site.hosts
    off.halt()
    site.exclude("lost").expect("1 applied excluded absent")
    bare = site.add("without-agent")
    bare.write("key", alpha.key())
    bare.up()
    wait_until(lambda: site.machines().summary == "1 applied excluded absent no-agent", 30)
    rows = site.machines().rows
    times = [row.pop("since_ms") for row in rows]
    assert rows == [{"name": "alpha", "result": "applied", "key": alpha.public_key()},
                    {"name": "lost", "result": "excluded", "key": lost.public_key()},
                    {"name": "off", "result": "absent", "key": off.public_key()},
                    {"name": "without-agent", "result": "no-agent", "key": None}]
    assert times[1::2] == [None, None] and all(0 < t - start_ms < 120000 for t in times[::2])

    done = alpha.deploy("machines")
    dates = [time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(t // 1000)) if t else "-"
             for t in times]
    assert done.stdout.decode().splitlines() == [
        f"{row['name']:13}  {row['result']:9}  {row['key'] or '-':68}  {date}"
        for row, date in zip(rows, dates)]
    assert done.returncode == 1 and b"1 of 3 machines use only" in done.stderr


def rotate_by_hand(site):
    """Replaces the key of a single machine, which only the operator's signal may activate."""
    host, key = site.first, new_network_key()
    before = host.status()["key_ids"]
    host.write("key", key)
    holds(lambda: host.process.status()["key_ids"] == before, 1.5, "the agent sends no reload")
    for process in host.seed, host.process:
        process.send_signal(signal.SIGHUP)
    site.wait_applied().expect("0 applied")
    return key


@pytest.mark.slow
def test_a_rotation_by_hand_works_before_a_notice_and_stays_after_one(net):
    site = ExclusionSite(net, "alpha")
    alpha = site.first
    key = rotate_by_hand(site)
    site.rekey().expect("0 applied")
    assert alpha.key() != key
    key = rotate_by_hand(site)
    alpha.halt()
    alpha.start_seed()
    assert alpha.deploy("refresh").returncode == 1  # the key could also be an older one
    alpha.up().start_agent()
    site.wait_applied().expect("0 applied")
    assert alpha.key() == key


@pytest.mark.slow
def test_the_key_arrives_during_a_release_and_without_a_daemon(net):
    site = ExclusionSite(net, "alpha", "busy", "down")
    alpha, busy, down = site.hosts
    held = site.root / "held"
    target = site.target("app", reload=f"touch {held}; while test -e {held}; do sleep 0.1; done")
    net.start(alpha.argv("push", "--sign", site.key, "--machine", "busy", target, site.source("1")),
              "push", expect=None)
    wait_until(held.exists, 30)
    try:
        down.down()
        assert site.rekey(wait=SHORT_WAIT).status == 1
        site.wait_key(busy, down)
        site.assert_circle([alpha, busy])
    finally:
        held.unlink()
    down.up()
    site.wait_applied().expect("0 applied applied applied")


@pytest.mark.slow
def test_a_renamed_or_cloned_machine_gets_a_new_key(net):
    site = ExclusionSite(net, "alpha", "lost")
    alpha, lost = site.hosts
    stolen, since = lost.public_key(), next_second()
    image = shutil.copy(lost.directory / "machine-key", site.work)
    clone = site.add("clone")
    shutil.copy(image, clone.directory)
    clone.boot()
    wait_until(lambda: clone.public_key() not in (stolen, "-"), 30)
    site.wait_applied()

    keep = f"clone={clone.public_key()}"
    site.assert_refused(f"add --keep {keep}", "exclude", "lost", since=since)
    site.exclude("lost", "--keep", keep, since=since).expect("0 applied applied excluded")

    # The replacement is restored from a backup, and gets the network key by hand.
    lost.halt()
    lost.write("key", alpha.key())
    lost.boot()
    wait_until(lambda: lost.public_key() != stolen, 30)
    earlier = clone.public_key()
    clone.halt()
    clone.set(peer__name="renamed")
    clone.boot()
    wait_until(lambda: clone.public_key() != earlier, 30)
    assert site.wait_applied()["renamed"]["key"] == clone.public_key()


@pytest.mark.slow
def test_a_bad_notice_is_refused_and_not_downloaded_at_each_poll(net):
    site = ExclusionSite(net, "alpha", "shop", start=False, seed__period=ms(50))
    alpha, shop = site.hosts
    limited = site.new_key("bob")
    for host in site.hosts:
        host.write("signers", f"{host.file('signers')}app/{'0' * 64} "
                              f"{limited.with_suffix('.pub').read_text()}", 0o644)
    alpha.set(log__level="debug")
    site.boot()
    good, *drafts = [site.draft("rekey") for _ in range(5)]
    foreign = re.sub(r"(?m)^pass .*", lambda _: f"pass {new_network_key()}", drafts[3])
    notices = {site.sign(drafts[0]).replace("machine shop", "machine shoq"): "not signed by",
               site.sign(drafts[1], limited): "not signed by",
               site.sign(drafts[2], namespace="seedpeer-deploy"): "not signed by",
               site.sign(foreign): "another network"}
    with site.unchanged():
        for notice, reason in notices.items():
            assert_refusal(site.submit(notice, "--force"), reason)

    alpha.stop_agent()  # it trusts its own file
    notices.popitem()  # a seed does not send a notice without the caller's pass
    for notice, reason in notices.items():
        serial = notice.split()[3]

        def answers():
            return re.findall(rf"serial {serial}, (\d+) bytes", alpha.seed.log_text())
        alpha.write("notice", notice)
        served = reason != "another network"  # the seed finds no pass of the caller in that one
        if served:
            wait_until(lambda: re.search(f"notice {serial}: .*{reason}", shop.agent.err()), 30)
        wait_until(lambda: answers().count("0") >= 5, 30, "polls download nothing")
        assert shop.deploy("refresh").returncode == (1 if served else 0)
        assert (shop.key(), shop.file("notice")) == (site.first_key, None)

    alpha.write("notice", site.sign(good))  # its serial is lower than the refused ones
    wait_until(lambda: shop.key() != site.first_key, 30, "the refused serials do not hide it")
    serial = good.split()[3]
    assert wait_until(answers, 30)[:2] != ["0", "0"]  # it does not wait for a retry
    assert b"the seeds refuse the key" in shop.deploy("refresh").stderr  # alpha has the old one
    alpha.start_agent()
    wait_until(lambda: shop.deploy("refresh").returncode == 0, 30)


def test_the_agent_does_not_make_its_daemon_count_the_machines(net):
    """On every machine at once, that can take a connection for each pair of them."""
    host = ExclusionSite(net, "alpha", start=False).first
    host.start_seed()
    host.process = host.daemon(wait=False)
    wait_until(host.socket.exists, 20, "the daemon starts")
    host.start_agent()
    wait_until(lambda: host.get("seedpeer.deploy.machine.alpha"), 30, "the agent reports")

    def counts():
        return "absence" in thread_names(host.process.pid)
    assert not counts()
    assert host.status() and wait_until(counts)


USAGE_ERRORS = {
    "exclude --since now --sign k": "usage: exclude NAME...",
    "exclude a --sign k": "--since is required",
    "rekey --sign k": "--since is required",
    "rekey a --since now --sign k": "usage: rekey",
    "exclude a --since now": "either --sign or --draft",
    "exclude a --since now --sign k --draft": "either --sign or --draft",
    "exclude - a": "a signed draft takes no",
    "exclude - --since now": "a signed draft takes no",
    "exclude - --sign k": "a signed draft takes no",
    "exclude - --draft": "a signed draft takes no",
    "exclude - --keep a=b": "a signed draft takes no",
    "rekey --draft --since yesterday": "--since: expected a UTC time",
    "rekey --draft --since 2026-02-30": "--since: expected a UTC time",
    "rekey --draft --since 2026-02-01T18:00": "--since: expected a UTC time",
    "rekey --draft --since 2026-02-01T18:00+01:00": "--since: expected a UTC time",
    "rekey --draft --since now --keep a": "--keep: expected NAME=PUBLICKEY",
    "rekey --draft --since now --keep =b": "--keep: expected NAME=PUBLICKEY",
    "rekey --draft --since now --keep a=b": "--keep: ",
    "machines a": "usage: machines",
    "machines --force": "machines does not take --force",
    "refresh --json": "refresh does not take --json",
    "push a.target b --since now": "push does not take --since"}


@pytest.mark.slow
def test_usage_errors(net):
    for line, reason in USAGE_ERRORS.items():
        done = net.run(DEPLOY, "-c", "missing.ini", *line.split())
        assert (done.returncode, done.stdout) == (2, b"") and reason in done.stderr.decode(), line
