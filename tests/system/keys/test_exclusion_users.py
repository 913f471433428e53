"""Exclusions with separate privileges, and without any."""

import os
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

import pytest
from exclusion import ExclusionSite
from machine_helpers import AS_NOBODY, NOBODY, needs_root
from net import BIN, wait_until
from procfs import family

pytestmark = [pytest.mark.slow, needs_root]
AS_STRANGER = ["setpriv", "--reuid=12345", "--regid=12345", "--clear-groups"]
ESTABLISHED = "01"


@pytest.fixture
def tmp_path():
    """A folder that every user can reach, with a copy of the programs."""
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        os.chmod(name, 0o755)
        for program in "seed", "peer", "deploy":
            os.chmod(shutil.copy(BIN / program, name), 0o755)
        yield Path(name)


def give_to_nobody(*paths):
    subprocess.run(["chown", "-R", f"{NOBODY}:{NOBODY}", *paths], check=True)


def site_with_daemons_of_nobody(net):
    site = ExclusionSite(net, "alpha", "shop", start=False)
    for host in site.hosts:
        host.prefix = [*AS_NOBODY, "env", "-C", host.name,
                       "sh", "-c", 'exec "../${0##*/}" "$@"']
        for name in "run", "logs", "state":
            (host.directory / name).mkdir(0o700)
            give_to_nobody(host.directory / name)
        give_to_nobody(host.key_path())
    return site


def callers(address):
    """Returns the users with a connection to this address."""
    rows = map(str.split, Path("/proc/net/tcp").read_text().splitlines())
    port = f":{int(address.rpartition(':')[2]):04X}"
    return {int(row[7]) for row in rows if row[2].endswith(port) and row[3] == ESTABLISHED}


def users(process):
    found = subprocess.run(["ps", "-o", "uid=", "-p", ",".join(map(str, family(process.pid)))],
                           capture_output=True)
    return sorted(map(int, found.stdout.split()))


def test_root_uses_no_network_and_only_the_seed_reads_the_notice(net):
    site = site_with_daemons_of_nobody(net)
    alpha, shop = site.hosts
    alpha.start_seed()
    for host in site.hosts:
        host.up().start_agent("--user", "nobody")
    site.wait_applied()
    site.rekey().expect("0 applied applied")
    for host in site.hosts:
        assert host.key_path().stat().st_uid == NOBODY
        for user, readable in (AS_NOBODY, {"key", "notice"}), (AS_STRANGER, set()):
            assert readable == {name for name in ("key", "notice", "machine-key")
                                if net.run(*user, "cat", host.directory / name).returncode == 0}
        assert net.run(*AS_NOBODY, "test", "-w", host.directory / "notice").returncode == 1

    # A frozen seed keeps the short-lived processes waiting.
    wait_until(lambda: users(shop.agent) == [0, 0, 0, NOBODY, NOBODY], 30)
    for host in site.hosts:
        host.down()
    alpha.seed.send_signal(signal.SIGSTOP)
    assert wait_until(lambda: callers(net.seeds[0]), 30) == {NOBODY}
    for host in site.hosts:
        host.stop_agent()
    wait_until(lambda: not callers(net.seeds[0]), 30)
    net.start(shop.argv("refresh", "--user", "nobody"), "refresh", expect=None)
    assert wait_until(lambda: callers(net.seeds[0]), 30) == {NOBODY}


def test_all_works_without_root(net):
    site = site_with_daemons_of_nobody(net)
    alpha, shop = site.hosts
    for host in site.hosts:
        host.wrapper, host.deploy_program = AS_NOBODY, "../deploy"
    give_to_nobody(site.work, alpha.directory, shop.directory)
    site.boot()
    site.rekey().expect("0 applied applied")
    shop.halt()
    site.rekey().expect("1 applied absent")
    assert shop.deploy("refresh").returncode == 0 and shop.key() == alpha.key()
