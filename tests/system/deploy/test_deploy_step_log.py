"""The agent logs the output of a failed step, once, and as text."""

import re

import pytest
from deploy_fleet import SHORT_TIMEOUT, Outcome
from deploy_solo import Release, Solo, entry
from net import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.sanitize]

TRACE = ["the cause", *(f"  at frame {number}" for number in range(40))]


def printing(solo, data=None):
    """Returns a command that prints the data, or else TRACE."""
    path = solo.work / "printed"
    path.write_bytes(data or "\n".join([*TRACE, ""]).encode())
    return f"cat {path}"


def logged(solo, step):
    return re.findall(f"^deploy: app: {step}> (.*)", solo.first.agent.err(), re.M)


def test_each_step_is_logged_unless_the_configuration_forbids_it(net):
    solo = Solo(net)
    trace = printing(solo)
    tail = (solo.work / "printed").read_text()[-300:].strip().replace("\n", r"\n")
    for step, ending in ("prepare", ""), ("check", "; restored"):
        error = solo.fails(solo.target("app", **{step: f"{trace} >&2; exit 3"}), "v1")
        assert error == f"{step}: status 3: {tail}{ending}"
        assert logged(solo, step) == TRACE
    solo.fails(solo.target("app", check=trace, reload=f"echo no $(ls {solo.root}); false"), "v1")
    assert (logged(solo, "reload"), logged(solo, "restoring: reload")) == (["no app"], ["no"])
    assert logged(solo, "check") == TRACE, "a step that passes is not logged"

    with open(solo.first.directory / "config.ini", "a") as config:
        config.write("\n[log]\ndata = no\n")
    error = solo.fails(solo.target("app", check=f"{trace}; exit 3"), "v1")
    assert error == f"check: status 3: {tail}; restored"
    assert logged(solo, "check") == TRACE


def test_a_hook_setting_of_a_newer_release_stops_neither_the_steps_nor_their_log(net):
    solo = Solo(net)
    solo.applies(solo.target("app"), "v1")
    with open(solo.first.directory / "config.ini", "a") as config:
        config.write("\n[hooks]\nnovelty = yes\n")
    solo.fails(solo.target("app", check=f"{printing(solo)}; false"), "v2")
    assert logged(solo, "check") == TRACE


def test_the_last_16_kib_are_logged_as_text(net):
    solo = Solo(net)
    end = b"\n\n<0>deploy: app: applied\r\x1b[2J\0\xff\n" + b"\x01" * 16000 + b"\nno feed"
    solo.fails(solo.target("app", check=printing(solo, b"x" * 100000 + end) + "; false"), "v1")
    first, forged, *pieces, last = logged(solo, "check")
    assert first == "x" * (16384 - len(end)) and last == "no feed"
    assert forged == r"<0>deploy: app: applied\r\x1b[2J\x00\xff"
    assert "".join(pieces) == r"\x01" * 16000
    for line in solo.first.agent.err().splitlines():
        assert line.startswith("deploy: ") and line.isprintable() and len(line) < 4096


def test_retries_log_only_a_step_that_fails_for_the_first_time(net):
    solo = Solo(net)
    fails = f"{printing(solo)}; false"
    target = solo.target("app", check=fails,
                         prepare=f"{solo.note('try')}; test $(wc -l <{solo.work}/notes) -gt 2 || "
                                 f"{{ {fails}; }}")
    solo.offer(Release(target, entry("f", ".", "v1"), solo.key))
    wait_until(lambda: "app: check: status 1" in solo.first.agent.err(), 60, "the third try ends")
    assert logged(solo, "prepare") == logged(solo, "check") == TRACE
    solo.fails(target, "v2")
    assert logged(solo, "check") == 2 * TRACE, "another release is logged again"


def test_health_is_logged_once_and_not_for_a_check(net):
    solo = Solo(net)
    broken, hangs = solo.work / "broken", f"test $(wc -l <{solo.work}/notes) -lt 3 || sleep 600"
    solo.applies(solo.target("app", health=f"{printing(solo)}; test ! -e {broken}"), "v1")
    broken.touch()
    done = solo.first.deploy("check", "--json", "--wait", 60)
    assert Outcome(done)["a"]["error"] == "health: status 1"
    broken.unlink()
    assert not logged(solo, "health")

    health = f"{solo.note('run')}; echo run $(wc -l <{solo.work}/notes); {hangs}; false"
    error = solo.fails(solo.target("app", health=health, timeout=SHORT_TIMEOUT), "v2")
    assert logged(solo, "health") == re.findall(r"run \d", error) != []
