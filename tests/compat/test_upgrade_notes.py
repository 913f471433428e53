"""The upgrade notes of CHANGELOG.md: where releases differ, today behaves as the latest one."""

import json
from subprocess import PIPE

import pytest
from members import listed
from net import wait_until
from releases import NEW, OLD, VERSIONS

pytestmark = pytest.mark.parametrize(
    "released, version", [*((number, OLD) for number in VERSIONS), (VERSIONS[-1], NEW)],
    indirect=["released"], ids=[*VERSIONS, "today"])


@pytest.fixture
def is_0_1(released, version):
    return (released.name, version) == ("0.1.0", OLD)


def test_receive_with_wait_ends_when_idle(net, seed, releases, version, is_0_1):
    speaker = releases.peer(version, stdin=PIPE, wait=True)
    reader = releases.pipeline(version, "--receive", "--wait", "0.2")
    if is_0_1:
        wait_until(speaker.neighbors, 20, "the reader has joined")
        assert releases.run(NEW, "peer", "--receive", "--wait", "0.5").stdout == b""
        speaker.say("send after a longer silence\n")
        wait_until(lambda: reader.lines() == [b"after a longer silence"])
    else:
        assert reader.wait() == 0
        done = releases.run(version, "peer", "--receive", "--wait", "0.2", "--count", "1")
        assert done.returncode == 1


@pytest.mark.parametrize("file", ["config.ini", "etc/config.ini"])
def test_a_configuration_elsewhere_moves_logs_and_sockets(net, releases, version, is_0_1, file):
    net.set_up(1)
    (net.directory / "etc").mkdir()
    net.config.rename(net.directory / file)
    # The full name of the test's directory is too long for the address of a socket.
    env = {"HOME": "/proc/self/cwd", "XDG_STATE_HOME": "", "STATE_DIRECTORY": "",
           "RUNTIME_DIRECTORY": ""}
    for name in "seed", "peer":
        releases.start_as_told([releases.program(version, name), "-c", file], name, env=env)
    place = net.directory / ("bin" if is_0_1 or file == "config.ini" else ".local/state/seedpeer")
    for pattern in "servers/*.log", "clients/*.log", "run/seed-*.sock", "run/peer-*.sock":
        wait_until(lambda: list(place.glob(pattern)), 10, f"{place}/{pattern}")


def test_send_takes_a_leading_t_as_a_topic(net, seed, releases, version, is_0_1):
    speaker = releases.peer(version, stdin=PIPE)
    reader = releases.peer(NEW, "--receive", "--json", "--ordered", "--count", "2")
    net.wait_connected([speaker, reader])
    speaker.say('send -t a b\nsend -t "" -t a b\n')
    assert reader.wait() == 0
    heard = [(m.get("topic"), m["data"]) for m in map(json.loads, reader.lines())]
    assert heard == ([(None, "-t a b"), (None, '-t "" -t a b')] if is_0_1
                     else [("a", "b"), (None, "-t a b")])


@pytest.mark.parametrize("clients", ["auto", "no"])
def test_a_pipeline_is_part_of_its_daemon(net, seed, releases, version, is_0_1, clients):
    """Unless the daemon has `[control] clients = no`."""
    daemon = releases.peer(NEW, settings={"control.clients": clients}, stdin=PIPE)
    reader = releases.peer(NEW, "--receive", "--json")
    net.wait_connected([daemon, reader])
    daemon.say("send from the daemon\n")
    wait_until(reader.lines)
    releases.pipeline(version, "--send", "--receive", stdin=PIPE).say("from the pipeline\n")
    message = json.loads(wait_until(lambda: reader.lines()[1:], 20, "its message")[0])
    attached = not is_0_1 and clients == "auto"
    assert (message["origin"] == daemon.address) == attached
    assert message["seq"] == daemon.status()["published"] == (2 if attached else 1)
    wait_until(lambda: daemon.status()["delivered"] == (0 if attached else 1))
    wait_until(lambda: listed(net).keys() == {daemon.address, reader.address, message["origin"]})
