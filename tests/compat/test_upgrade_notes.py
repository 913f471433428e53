"""The upgrade notes of CHANGELOG.md: where releases differ, today behaves as the latest one."""

import json
import re
import sys
from pathlib import Path
from subprocess import PIPE

import pytest
from journal_host import JournalHost, bulk
from members import listed
from net import wait_until
from releases import NEW, OLD, VERSIONS, only, settings

CHANGELOG = Path(__file__).parents[2] / "CHANGELOG.md"
UNREACHABLE = 69


def each_version_since(first):
    """Marks a test that runs with this release, each later one, and today's programs."""
    numbers = VERSIONS[VERSIONS.index(first):]
    return pytest.mark.parametrize(
        "released, version", [*((number, OLD) for number in numbers), (numbers[-1], NEW)],
        indirect=["released"], ids=[*numbers, "today"])


@pytest.fixture
def is_0_1(released, version):
    return (released.name, version) == ("0.1.0", OLD)


@pytest.fixture
def is_0_3(released, version):
    return (released.name, version) == ("0.3.0", OLD)


@each_version_since("0.1.0")
def test_receive_with_wait_ends_when_idle(net, seed, releases, version, is_0_1):
    def idle_status(*options):
        """The same --wait limits the time to join, which is longer on a busy machine."""
        for wait in "0.2", "2", "20":
            done = releases.run(version, "peer", "--receive", "--wait", wait, *options)
            if done.returncode != UNREACHABLE:
                break
        return done.returncode

    speaker = releases.peer(version, stdin=PIPE, wait=True)
    if is_0_1:
        reader = releases.pipeline(version, "--receive", "--wait", "0.2")
        wait_until(speaker.neighbors, what="the reader has joined")
        assert releases.run(NEW, "peer", "--receive", "--wait", "0.5").stdout == b""
        speaker.say("send after a longer silence\n")
        wait_until(lambda: reader.lines() == [b"after a longer silence"])
    else:
        assert [idle_status(), idle_status("--count", "1")] == [0, 1]


@pytest.mark.parametrize("file", ["config.ini", "etc/config.ini"])
@each_version_since("0.1.0")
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
        wait_until(lambda: list(place.glob(pattern)), what=f"{place}/{pattern}")


@each_version_since("0.1.0")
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
@each_version_since("0.1.0")
def test_a_pipeline_is_part_of_its_daemon(net, seed, releases, version, is_0_1, clients):
    """Unless the daemon has `[control] clients = no`."""
    daemon = releases.peer(NEW, settings={"control.clients": clients}, stdin=PIPE)
    reader = releases.peer(NEW, "--receive", "--json")
    net.wait_connected([daemon, reader])
    daemon.say("send from the daemon\n")
    wait_until(reader.lines)
    releases.pipeline(version, "--send", "--receive", stdin=PIPE).say("from the pipeline\n")
    message = json.loads(wait_until(lambda: reader.lines()[1:], what="its message")[0])
    attached = not is_0_1 and clients == "auto"
    assert (message["origin"] == daemon.address) == attached
    assert message["seq"] == daemon.status()["published"] == (2 if attached else 1)
    wait_until(lambda: daemon.status()["delivered"] == (0 if attached else 1))
    wait_until(lambda: listed(net).keys() == {daemon.address, reader.address, message["origin"]})


@each_version_since("0.3.0")
def test_send_json_reads_a_field_ttl(net, seed, releases, version, is_0_3):
    reader = releases.peer(NEW, "--receive", "--json", "--ordered")
    wait_until(net.known)
    lines = [{"data": "valid", "ttl": "1h"}, {"data": "invalid", "ttl": "soon"},
             {"data": "ms", "ttl_ms": 600000}, {"data": "last"}]
    done = releases.run(version, "peer", "--send", "--json",
                        input="".join(json.dumps(line) + "\n" for line in lines).encode())
    assert done.returncode == (0 if is_0_3 else 1), done.stderr
    wait_until(lambda: any(b'"last"' in line for line in reader.lines()))
    heard = {m["data"]: m.get("ttl_ms") for m in map(json.loads, reader.lines())}
    assert heard == (dict.fromkeys(line["data"] for line in lines) if is_0_3
                     else {"valid": 3600000, "ms": 600000, "last": None})


@each_version_since("0.3.0")
@pytest.mark.parametrize("resume", [None, "no", "yes"])
def test_a_hook_that_a_crash_of_all_machines_interrupts(net, seed, released, version, is_0_3,
                                                        resume):
    def ran():
        return (host.directory / "ran").read_text().split()

    host = JournalHost(net, hooks__message="sh hook", **{"hooks__resume": resume} if resume else {})
    program = {"program": str(released / "bin/peer")} if version == OLD else {}
    (host.directory / "hook").write_text(
        "read -r word; echo $word >>ran; while [ -e hold.$word ]; do sleep 0.02; done")
    (host.directory / "ran").touch()
    hold = host.directory / "hold.interrupted"
    hold.touch()
    try:
        host.up(**program).send(["handled", "interrupted"])
        wait_until(lambda: "interrupted" in ran())
        host.process.kill()
    finally:
        hold.unlink()
    host.up(**program).send(["new"])
    wait_until(lambda: "new" in ran())
    again = ["interrupted"] if resume or is_0_3 else []
    assert ran() == ["handled", "interrupted", *again, "new"]


@each_version_since("0.3.0")
def test_the_line_of_a_failed_query_has_stderr(net, seed, releases, version, is_0_3):
    releases.peer(version, settings={"queries.q": "sh -c 'echo out; echo err >&2; exit 3'"})
    wait_until(net.known)
    line = releases.run(version, "peer", "--query", "q").stdout.decode()
    assert line.partition("failed (status 3)")[2].split() == (
        ["out"] if is_0_3 else ["out", "stderr:", "err"])
    assert json.loads(releases.run(version, "peer", "--query", "q", "--json").stdout)[
        "data"] == "out\n"


@each_version_since("0.3.0")
def test_a_star_import_defines_value(net, releases, version, is_0_3):
    script = "from multiprocessing import Value; from seedpeer import *; print(Value.__module__)"
    done = net.run(sys.executable, "-B", "-c", script,
                   env={"PYTHONPATH": releases.program(version, "lib")})
    assert done.stdout == (b"multiprocessing.context\n" if is_0_3 else b"seedpeer\n"), done.stderr


def keys_to_remove():
    """Returns the keys that the way back to 0.3.0 names, as "section.key"."""
    step = CHANGELOG.read_text().partition("Remove the keys that 0.3.0")[2].partition("\n4.")[0]
    return {".".join(found) for found in re.findall(r"`\[(\w+)\] (\w+)`", step)}


@only("0.3.0")
def test_the_way_back_names_every_new_key(net, releases):
    net.set_up(1)
    old, new = (settings(done.stdout.decode())
                for done in releases.run_both("peer", "--print-config"))
    assert new.keys() - old.keys() == keys_to_remove()


@only("0.3.0")
def test_the_way_back(net, seed, released):
    def refuses_to_start():
        return host.up(program=old, wait=False, expect=None).process.wait()

    old = str(released / "bin/peer")
    other = JournalHost(net, "other", log__data="no").up()
    host = JournalHost(net, peer__name="a", hooks__message="true", log__data="no")
    config = host.directory / "config.ini"
    printed = host.run("--print-config").stdout.decode()
    host.up().wait_status(neighbors=1)
    host.send(bulk(1))
    assert host.run("--put", "k", "v").returncode == 0
    other.expect(bulk(1))
    host.wait_status(unacknowledged=0)
    host.down()
    assert refuses_to_start() == 78
    for path in host.journal.parent.glob("messages.db*"):
        path.rename(host.directory / path.name)
    config.write_text(printed)
    assert refuses_to_start() != 0
    names = "|".join(key.partition(".")[2] for key in keys_to_remove())
    config.write_text(re.sub(rf"(?m)^({names}) =.*$", "", printed))
    host.up(program=old).expect(bulk(1))
    host.down()
    assert host.up().run("--get", "k").stdout == b"v"
