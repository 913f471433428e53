"""The container of docs/containers.md, and state that belongs to another user."""

import contextlib
import json
import os
import re
import stat
from pathlib import Path

import hosts
import noise
import pytest
from net import PEER, SEED, wait_until
from value_host import ValueHost

MANUAL = Path(__file__).parents[3] / "docs" / "containers.md"
POD = {"KUBERNETES_SERVICE_HOST": "127.0.0.1"}


def mount_with_fs_group(volume):
    """Changes the modes as the kubelet does, and returns them."""
    modes = {}
    for path in volume, *volume.rglob("*"):
        modes[path] = stat.S_IMODE(path.stat().st_mode) | (0o2770 if path.is_dir() else 0o660)
        path.chmod(modes[path])
    return modes


def test_a_pod_returns_to_its_volume_and_a_server_refuses_it(net):
    net.set_key(noise.make_key())
    net.start_seeds(1)
    host = ValueHost(net).up()
    host.put({"till": "open"})
    host.down()
    state = host.journal.parent
    (state / "owner.key").write_text(noise.make_key() + "\n")
    (state / "owner.key").chmod(0o600)
    modes = mount_with_fs_group(state) | mount_with_fs_group(host.socket.parent)
    host.fails(78, "writable by other users")
    host.env |= POD
    host.up()
    assert host.values() == {"till": "open"}
    assert len(host.ask("to", "owner")) == 1
    for path in state, state / "identity", host.socket.parent:
        assert stat.S_IMODE(path.stat().st_mode) == modes[path]
    host.down()
    (state / "identity").chmod(0o664)
    host.fails(78, "chmod 600", env=POD)


@pytest.mark.root
def test_state_of_another_user_needs_chown(net):
    net.set_up(1)
    state = net.directory / "state"
    state.mkdir(0o700)
    (state / "identity").touch(0o600)

    def refusal(*prefix):
        done = net.run(*prefix, PEER, "-c", str(net.config), "--set", f"peer.state_dir={state}")
        assert done.returncode == 78
        return done.stderr.decode()

    unprivileged = "setpriv", "--bounding-set=-all"
    for path in state / "identity", state:
        os.chown(path, 64123, -1)
        assert "chown" in refusal() and "chown -R" in refusal(*unprivileged)
    state.chmod(0o1777)
    assert "specify a new directory" in refusal()


@pytest.fixture
def network(net):
    if reason := hosts.why_not():
        pytest.skip(reason)
    with hosts.Hosts(2) as created, contextlib.closing(net):
        yield created


@pytest.mark.hosts
def test_doctor_checks_the_address_that_the_daemon_got_as_an_option(network, net):
    net.set_key(noise.make_key())
    recipe = MANUAL.read_text().partition("## Containers")[2].partition("\n## ")[0]
    env = {name: value.replace("/data/", "").replace("/run/secrets/", "")
           for name, value in re.findall(r"^    (SEEDPEER_\w+)=(\S+)$", recipe, re.M)}
    env |= {f"SEEDPEER_SEEDS_NODE{n}": f"{network.address(0)}:{5344 + n}" for n in (1, 2, 3)}
    options = re.search(r"`seedpeer-peer (.*?)`", recipe)[1].split()

    def wrong(*more):
        done = net.run(*network.prefix(1), PEER, "-c", "/dev/null", "doctor", "--json", *more,
                       env=env)
        found = [json.loads(line) for line in done.stdout.splitlines()]
        return done.returncode, [f["about"] for f in found if f["finding"] == "wrong"]

    seeds = [net.start([*network.prefix(0), SEED, "-c", "/dev/null", f"node{n}"], "seed", env=env)
             for n in (1, 2, 3)]
    daemon = net.start([*network.prefix(1), PEER, "-c", "/dev/null", *options], "daemon", env=env)
    wait_until(lambda: wrong() == (0, []), 30, "doctor finds nothing wrong")
    assert wrong("--listen=127.0.0.1:0")[0] == 10
    assert seeds[2].ends() == 0
    assert wrong() == (10, ["seed node3"])
    assert daemon.ends() == 0
    assert wrong() == (10, ["seed node1", "seed node2", "seed node3"])
