"""`deploy push`: selection, waves, interruptions, and other operators."""

import contextlib
import signal

import deploy_faults
import pytest
from deploy_fleet import SHORT_WAIT
from deploy_operator import OperatedFleet, finish
from net import SLOW, holds, wait_until, within

pytestmark = [pytest.mark.slow, pytest.mark.hosts]
SIGNALS = [signal.SIGINT, signal.SIGTERM, signal.SIGHUP]
BOTH, ALL = "0 applied applied", "0 applied applied applied"


@pytest.mark.sanitize
def test_waves_wait_for_each_other_and_end_at_a_failure(net):
    fleet = OperatedFleet(net, "a", "b", "c")
    a, b, _ = fleet.hosts
    for text, host, options, line in [("1", a, [], "trial a"), ("2", b, ["--batch=1"], "trial b"),
                                      ("3", b, ["--batch=2"], "trial a b")]:
        with fleet.held_at(host, text, *options) as push:
            holds(lambda: fleet.read("app")[2] != text, 0.2)
            assert fleet.offered()[-1] == line
        finish(push).expect(ALL)
        assert fleet.read("app") == [text] * 3 and fleet.offered() == ["stable"]
    (b.files / "broken").touch()
    fleet.release("4", "--batch=1").expect("1 applied failed skipped")
    assert fleet.read("app") == ["4", "3", "3"] and fleet.offered() == ["stable"]
    fleet.status().expect("1 ahead failed applied")


def test_options_select_machines_only_for_now(net):
    tags = {"a": "role=db,zone=1", "ab": "role=web,zone=1", "b": "role=web,zone=2"}
    fleet = OperatedFleet(net, *tags, settings={name: {"peer__tags": tags[name]} for name in tags})
    fleet.release("1", "--machine=ab").expect("0 applied")
    assert fleet.read("app") == [None, "1", None]
    fleet.release("2", "--machine=a", "--machine=b").expect(BOTH)
    fleet.release("3", "--tag=role=web", "--tag=zone=2").expect("0 applied")
    assert fleet.read("app") == ["2", "1", "3"] and fleet.offered() == []
    before = fleet.values()
    for options in ["--machine=a", "--machine=x"], ["--tag=x=1"], ["--machine=a", "--tag=zone=2"]:
        fleet.release("4", *options).expect("1")
    assert fleet.values() == before
    fleet.release("5", target=fleet.target("web", tags="role=web")).expect(BOTH)
    assert fleet.read("web") == [None, "5", "5"]
    fleet.status("web").expect(BOTH)


def test_all_waits_for_absent_machines(net):
    fleet = OperatedFleet(net, "a", "b")
    fleet.power_off(fleet.hosts[1])
    fleet.release("1", "--machine=b", "--wait", SHORT_WAIT).expect("1 absent")
    assert fleet.offered() == []
    push = fleet.begin("2", "--all")
    wait_until(lambda: fleet.status().summary == "0 applied behind", 30, "the release is stable")
    fleet.status("--all").expect("1 applied behind")
    fleet.power_on(fleet.hosts[1])
    assert not finish(push).expect(BOTH)["b"]["absent"]
    assert fleet.read("app") == ["2", "2"]


def test_a_machine_that_is_cut_off_does_not_take_the_others_for_absent(net):
    fleet = OperatedFleet(net, "a", "b", "c")
    _, b, c = fleet.hosts
    fleet.power_off(c)
    fleet.seed.kill()
    fleet.release("1").expect("0 applied applied absent")
    b.process.kill()
    assert "cut off" in fleet.status().expect("1 applied applied behind").stderr
    assert fleet.release("2", "--wait", SHORT_WAIT).status == 1


def test_a_dry_run_needs_no_key_and_writes_nothing(net):
    fleet = OperatedFleet(net, "a", "b")
    fleet.push(fleet.app, fleet.source("1"), "--machine=b").expect("0 applied")
    before = fleet.values()
    done = fleet.first.deploy("push", fleet.app, fleet.source("1"), "--dry-run")
    assert [line.split()[2] for line in done.stdout.splitlines()] == [b"differs", b"same"]
    assert done.returncode == 0 and fleet.values() == before


@contextlib.contextmanager
def held_in_upload(fleet, text):
    """Yields a push whose content waits for the only neighbor."""
    before = fleet.first.stored("content")
    neighbor = fleet.hosts[1].process
    neighbor.send_signal(signal.SIGSTOP)
    push = fleet.begin(text)
    wait_until(lambda: fleet.first.stored("content").keys() - before, 30, "the content is written")
    yield push
    neighbor.send_signal(signal.SIGCONT)


@pytest.mark.sanitize
def test_a_signal_withdraws_a_release_unless_it_is_stable(net):
    fleet = OperatedFleet(net, "a", "b")
    a, b = fleet.hosts
    for number in SIGNALS if SLOW == 1 else SIGNALS[:1]:
        with fleet.held_at(b, "stable") as push:
            push.send_signal(number)
            assert "remains offered" in finish(push).expect("1 applied no-answer").stderr
        fleet.wait_status(BOTH)
        assert fleet.offered() == ["stable"]
        with held_in_upload(fleet, "upload") as push:
            push.send_signal(number)
        said = finish(push).expect("1 skipped skipped").stderr
        assert "interrupted" in said and "keep it" not in said
        with fleet.held_at(a, "trial") as push:
            push.send_signal(number)
            said = finish(push).expect("1 no-answer skipped").stderr
            assert "the release is withdrawn\ndeploy: machines that have begun" in said
        fleet.wait_status("1 ahead applied")
        assert fleet.read("app") == ["trial", "stable"] and fleet.offered() == ["stable"]
        with fleet.held_at(a, "nohup", prefix=["nohup"]) as push:
            push.send_signal(signal.SIGHUP)
        finish(push).expect(BOTH)


@pytest.mark.sanitize
def test_a_push_survives_a_crash_of_its_daemon_in_each_stage(net):
    fleet = OperatedFleet(net, "a", "b")
    a, b = fleet.hosts
    for text, stage in [("1", held_in_upload(fleet, "1")), ("2", fleet.held_at(a, "2")),
                        ("3", fleet.held_at(b, "3"))]:
        with stage as push:
            a.process.kill()
        a.up()
        finish(push).expect(BOTH)
        assert fleet.read("app") == [text] * 2 and fleet.offered() == ["stable"]
        fleet.wait_status(BOTH)


def test_a_push_survives_a_crash_while_the_content_is_stored(net):
    fleet = OperatedFleet(net, "a")
    a, push = fleet.first, fleet.begin("x" * 30_000_000)
    wait_until(lambda: list(a.directory.glob("state/files/*")), 30, "the daemon stores it")
    a.process.kill()
    a.up()
    finish(push).expect("0 applied")


def test_the_old_release_stays_if_the_new_one_cannot_become_stable(net):
    fleet = OperatedFleet(net, "a", "b")
    a, b = fleet.hosts
    fleet.release("1").expect(BOTH)
    a.stop_agent()
    with fleet.held_at(b, "2") as push:
        trial = max(a.stored("release"))
        assert a.run("delete", f"seedpeer.deploy.release.{trial}").returncode == 0
        for i in range(27):
            assert a.run("put", f"filler{i}", "x" * 60000).returncode == 0
        a.reload(store__max_values="1M")
    assert "not written" in finish(push).expect("1 no-agent applied").stderr
    assert fleet.offered() == ["stable"]
    fleet.status().expect("1 no-agent ahead")


def test_a_frozen_or_missing_daemon_gives_69(net):
    def give_up():
        with within(8):  # without --wait, each would wait 10 s for the daemon
            fleet.release("2", "--wait=0.2").expect("69")
            fleet.status("--wait=0.2").expect("69")

    fleet = OperatedFleet(net, "a")
    a = fleet.first
    with fleet.held_at(a, "1", "--wait", SHORT_WAIT) as push:
        a.process.send_signal(signal.SIGSTOP)
    push.send_signal(signal.SIGINT)
    give_up()
    assert "may remain offered" in finish(push).expect("69 no-answer").stderr
    a.process.kill()
    give_up()
    a.up()
    fleet.wait_status("0 unselected")


def test_the_later_of_two_operators_wins(net):
    fleet = OperatedFleet(net, "a", "b")
    a, b = fleet.hosts
    with fleet.held_at(a, "earlier") as earlier:
        later = fleet.begin("later", "--at-once", on=b)
        fleet.wait_files("earlier", "later")
    finish(later).expect(BOTH)
    assert finish(earlier).status == 1 and finish(earlier)["b"]["result"] == "superseded"
    fleet.wait_status(BOTH)
    assert fleet.read("app") == ["later"] * 2


def test_a_failure_of_another_operator_does_not_withdraw_a_release(net):
    fleet = OperatedFleet(net, "a", "b")
    a, b = fleet.hosts
    with fleet.held_at(b, "good") as push:
        fleet.release("bad", on=b).expect("1 failed skipped")
    finish(push).expect(BOTH)
    assert fleet.read("app") == ["good"] * 2 and fleet.offered() == ["stable"]


def test_a_failure_counts_after_another_has_replaced_it(net):
    fleet = OperatedFleet(net, "a", "b")
    a, b = fleet.hosts
    fleet.power_off(b)
    first = fleet.begin("bad 1", "--at-once", "--all")
    fleet.wait_status("1 failed behind")
    holds(first.running, 2)  # nothing shows when it has read the result
    second = fleet.begin("bad 2", "--at-once", "--all")
    wait_until(lambda: len(keys := a.stored("release")) == 2
               and max(keys).partition(".")[2] in a.stored("result")["app.a"], 30, "it fails too")
    holds(second.running, 2)
    for push in first, second:
        push.send_signal(signal.SIGINT)
        finish(push).expect("1 failed absent")
    assert fleet.offered() == []


def test_status_0_is_true_under_each_fault_of_the_soak_test(net):
    deploy_faults.run(net, seed=1, pushes=1)
