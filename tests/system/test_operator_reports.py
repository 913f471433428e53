"""What --doctor and the log say of incomplete tables, member hooks and background processes."""

import re
import signal

import pytest
from machine_helpers import gather, machine, switch_off
from net import wait_until
from value_host import ValueHost, single

# A service that runs the script `step` whenever it appears, until `gate` is removed.
SERVICE = """(while [ -e gate ]; do
if [ -e step ]; then sh step || exit; rm step; fi; sleep 0.02; done) >/dev/null &"""
FLOOD = "seq 500000 >&2"


def problems(host, subject):
    return [f["text"] for f in host.diagnosis(subject) if f["finding"] == "wrong"]


@pytest.mark.slow
def test_doctor_reports_an_incomplete_table_until_the_values_arrive(net):
    net.start_seeds(1)
    old, = gather(net, machine(net, "old"))
    switch_off(net, old)
    new = machine(net, "new").up()
    text, = problems(new, "values")
    assert re.search('incomplete table: [^"]*old is absent.*forget', text)
    old.up()
    new.wait_status(values_complete=1)
    assert problems(new, "values") == []


@pytest.mark.slow
@pytest.mark.parametrize("event", ["member_join", "member_death"])
def test_doctor_reports_a_failed_member_hook_until_its_file_is_removed(net, event):
    hooks = {"hooks__member_join": "true", f"hooks__{event}": "false"}
    host = single(net, hooks__resume="yes", **hooks)
    assert problems(host, "hook") == []
    other = machine(net, "web").up()
    host.wait_status(hooks_run=1)
    other.down()
    host.wait_status(member_hook_failed=1)
    host.process.wait_log(f"hook {event} ended with status 1 .*, for {other.listen} web")
    host.restart()
    assert event in problems(host, "hook")[0]
    path = host.directory / "state" / "hooks.failed"
    assert path.read_text() == f"{event} {other.listen} web\n"
    path.unlink()
    assert problems(host, "hook") == []


@pytest.mark.slow
@pytest.mark.parametrize("has_state", [True, False])
def test_doctor_recovers_once_the_hook_has_succeeded_for_each_member(net, seed, has_state):
    host = ValueHost(net, hooks__member_join="test -e repaired", hooks__resume="yes")
    if not has_state:
        del host.settings["peer.state_dir"], host.settings["hooks.resume"]
        host.set()
    host.up()
    first, second = machine(net, "first").up(), machine(net, "second").up()
    host.wait_status(hooks_failed=2, member_hook_failed=1)
    (host.directory / "repaired").touch()
    second.down()  # without a member_death, that resolves nothing
    for runs in 3, 4:
        first.restart()
        host.wait_status(hooks_run=runs)
    assert problems(host, "hook") != []
    second.up()
    host.wait_status(member_hook_failed=0)
    assert problems(host, "hook") == []


def test_the_log_reports_killed_background_processes(net):
    host = single(net, hooks__value="sh")
    for script in "true & wait", "nohup sleep 100 >/dev/null 2>&1 &":
        host.succeeds("--put", "app", script, "--applied")
    host.down()
    assert host.process.log_text().count("hook value left processes behind in the background") == 1


@pytest.fixture
def service(net):
    """Yields a host on which a query has started SERVICE, and a function that runs a step."""
    def step(script):
        (host.directory / "draft").write_text(script)
        path = (host.directory / "draft").rename(host.directory / "step")
        wait_until(lambda: not path.exists(), 40, "the service goes on")

    host = single(net, queries__start="sh")
    (host.directory / "gate").touch()
    wait_until(net.known)
    host.succeeds("--query", "start", SERVICE)
    yield host, step
    (host.directory / "gate").unlink()


@pytest.mark.sanitize
def test_the_stderr_of_a_service_is_escaped_and_bounded(service):
    host, step = service
    step(r"printf 'lost\033[2J' >&2")
    host.process.wait_log(r"query start: lost\\x1b\[2J")
    step(FLOOD)
    host.down()
    log = host.process.log_text()
    assert re.search(r"start printed \d+ bytes before", log)
    assert 100 < log.count("query start: ") < 1000
    step(FLOOD)


def test_log_data_no_hides_the_stderr_of_a_service(service):
    host, step = service
    host.reload(log__data="no")
    step(FLOOD)
    host.down()
    assert "query start" not in host.process.log_text()


@pytest.mark.slow
def test_a_frozen_daemon_does_not_block_a_service_for_ever(service):
    host, step = service
    host.process.send_signal(signal.SIGSTOP)
    try:
        step(FLOOD)
    finally:
        host.process.send_signal(signal.SIGCONT)
