"""A copy of a machine's configuration folder survives `rekey`. The steps of "A leaked backup, or
an administrator who leaves" in docs/keys.md shut it out."""

import shutil

import pytest
from exclusion import ExclusionSite, next_second
from net import wait_until

pytestmark = pytest.mark.slow


def back_up(site, host):
    """Returns a machine that does not run, and has the key files that `host` has now."""
    backup = site.add(f"backup-of-{host.name}")
    site.hosts.remove(backup)
    copy_keys(host, backup)
    return backup


def copy_keys(source, destination):
    for name in "key", "machine-key":
        shutil.copy(source.directory / name, destination.directory)


def gets_network_key(site, backup):
    """Lets the backup's holder ask the seed for the newest notice."""
    status = backup.deploy("refresh").returncode
    has_key = backup.key() == site.first.key()
    assert status == (0 if has_key else 1)
    return has_key


def replace_machine_key(host):
    """Removes the key while the agent runs, and returns the option that keeps the new one."""
    old = host.public_key()
    for path in sorted(host.directory.glob("machine-key*")):
        path.unlink()
    wait_until(lambda: host.public_key() not in (old, "-"))
    return f"--keep={host.name}={host.public_key()}"


def test_only_a_new_machine_key_shuts_out_a_backup(net):
    site = ExclusionSite(net, "alpha", "shop")
    alpha, shop = site.hosts
    since = next_second()
    backup = back_up(site, shop)
    for _ in range(2):
        site.rekey(since=since).expect("0 applied applied")
        assert gets_network_key(site, backup)

    leaked = shop.public_key()
    keep = replace_machine_key(shop)
    site.wait_applied()
    site.assert_refused("reinstalled shop or have read that key in its machine-key.pub", "rekey",
                        since=since)
    done = site.rekey(keep, since=since).expect("0 applied applied")
    assert f"--keep shop={leaked} (but not if you have replaced its key yourself)" in done.stderr
    assert not gets_network_key(site, backup)
    site.rekey().expect("0 applied applied")
    assert not gets_network_key(site, backup)
    site.assert_circle([alpha, shop])


def test_an_administrator_who_had_all_keys_is_shut_out(net):
    """Bob could sign, and has copied the keys of all machines. One of them is off."""
    site = ExclusionSite(net, "alpha", "off", "shop")
    alpha, off, shop = site.hosts
    bob, anns_list = site.new_key("bob"), alpha.file("signers")
    for host in site.hosts:
        host.write("signers", f"{anns_list}* {bob.with_suffix('.pub').read_text()}", 0o644)
    site.run("true", key=bob).expect("0 ok ok ok")
    since = next_second()
    backups = [back_up(site, host) for host in list(site.hosts)]
    off.halt()

    for host in alpha, shop:
        host.write("signers", anns_list, 0o644)
    keeps = [replace_machine_key(host) for host in (alpha, shop)]
    site.wait_applied(alpha, shop)
    site.exclude("off", *keeps, since=since).expect("0 applied excluded applied")
    assert not [backup.name for backup in backups if gets_network_key(site, backup)]
    site.assert_refused("invalid notice", "rekey", "--force", key=bob)
    site.assert_circle([alpha, shop])


def test_restoring_an_older_backup_brings_the_leaked_key_back(net):
    site = ExclusionSite(net, "alpha", "shop")
    alpha, shop = site.hosts
    since = next_second()
    backup, leaked = back_up(site, shop), shop.public_key()
    keep = replace_machine_key(shop)
    site.wait_applied()
    site.rekey(keep, since=since).expect("0 applied applied")

    shop.halt()
    copy_keys(backup, shop)
    shop.write("key", alpha.file("key"))
    shop.boot()
    wait_until(lambda: shop.public_key() == leaked)
    site.wait_applied()
    assert not gets_network_key(site, backup)
    site.rekey().expect("0 applied applied")
    assert gets_network_key(site, backup)
