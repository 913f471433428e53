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
SHIPPED = MANUAL.parents[1] / "packaging" / "container"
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


def instructions(word):
    return re.findall(rf"^{word} (.*)", (SHIPPED / "Containerfile").read_text(), re.M)


def image_command():
    return json.loads(*instructions("CMD"))


def image_environment(volume):
    """Its paths are relative to the test's directory."""
    return dict(line.replace("/data/", volume).replace("/run/secrets/", "").split("=")
                for line in instructions("ENV"))


def test_the_manual_has_the_settings_the_command_and_the_user_of_the_image():
    manual = MANUAL.read_text()
    assert "".join(f"    {line}\n" for line in instructions("ENV")).join("\n\n") in manual
    assert f"`{' '.join(image_command())}`" in manual
    user = instructions("USER")[0].partition(":")[0]
    assert set(re.findall(r"--secret (\S+)", manual)) == {f"key,uid={user},mode=0400"}


def test_the_image_drops_the_example_seeds_after_it_installs_the_package():
    assert re.search(r"apt-get install .*\n && rm .* /etc/seedpeer/config\.ini ",
                     (SHIPPED / "Containerfile").read_text())


def test_each_service_has_a_volume_of_its_own():
    compose = (SHIPPED / "compose.yaml").read_text()
    services = re.findall(r"^  (\w+):\n    <<: \*common$", compose, re.M)
    assert len(services) == 4
    assert re.findall(rf'"(\w+):{instructions("VOLUME")[0]}"', compose) == services
    assert re.findall(r"^  (\w+): {}$", compose, re.M) == services


@pytest.fixture
def network(net):
    if reason := hosts.why_not():
        pytest.skip(reason)
    with hosts.Hosts(4) as created, contextlib.closing(net):
        yield created


@pytest.mark.hosts
def test_doctor_checks_the_address_that_the_daemon_got_as_an_option(network, net):
    net.set_key(noise.make_key())
    env = image_environment("")
    env |= {f"SEEDPEER_SEEDS_NODE{n}": f"{network.address(0)}:{5344 + n}" for n in (1, 2, 3)}
    options = image_command()[1:]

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


@pytest.mark.hosts
def test_the_services_of_the_compose_file_form_a_network(network, net):
    """As processes; scripts/podman.sh runs them in containers."""
    net.set_key(noise.make_key())
    compose = (SHIPPED / "compose.yaml").read_text()
    variable, port = re.search(r"(SEEDPEER_SEEDS_\w+): seed:(\d+)", compose).groups()
    seeds = {variable: f"{network.address(0)}:{port}"}
    options = re.search(r"command: seedpeer-seed (.*)", compose)[1].split()
    net.start([*network.prefix(0), SEED, "-c", "/dev/null", *options], "seed",
              env=image_environment("seed-") | seeds)
    for host, (variable, name) in enumerate(re.findall(r"(SEEDPEER_PEER_\w+): (\w+)", compose), 1):
        peer = [*network.prefix(host), PEER, "-c", "/dev/null"]
        env = image_environment(f"{name}-") | seeds | {variable: name}
        net.start([*peer, *image_command()[1:]], name, env=env)
    put, doctor = re.findall(r"compose exec .* seedpeer-peer (.*)", MANUAL.read_text())
    wait_until(lambda: b"3 of 3 members confirmed" in net.run(*peer, *put.split(), env=env).stderr)
    wait_until(lambda: net.run(*peer, doctor, env=env).returncode == 0)
