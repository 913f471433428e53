"""A process that takes part in `deploy run` is killed. tests/soak has every step of each.

After each kill, the rehearsal checks that the script began at most once, that `ok` and "did not
run" are true, and that the next run works.
"""

import pytest
from deploy_fleet import SHORT_WAIT
from deploy_run_crashes import LONG_WAIT, RunRehearsal

pytestmark = [pytest.mark.slow, pytest.mark.hosts]

# The victim, its last call, which of these calls it is, and the outcome.
AGENT_KILLS = [
    ("responder", "send", 1, "ok, ran"),  # the ticket is lost, and the next agent issues another
    ("responder", "sendmsg", 1, "unknown, not begun"),  # the ticket outlives its agent
    ("responder", "recv", 2, "unknown, not begun"),  # it has received the command
    ("responder", "fork", 1, "ok, ran"),  # the worker answers the next agent
    ("messenger", "recvmsg", 1, "ok, ran"),  # it has not published the ticket
    ("messenger", "recvmsg", 2, "ok, ran"),  # it has passed the command on
    ("worker", "fork", 1, "unknown, not begun"),
    ("worker", "accept4", 1, "unknown, ran"),
    ("worker", "send", 1, "ok, ran"),  # it has answered
]


def test_a_kill_in_the_agent_gives_a_true_result(net):
    rehearsal = RunRehearsal(net, SHORT_WAIT)
    assert [(*kill[:3], rehearsal.crash(*kill[:3], LONG_WAIT))
            for kill in AGENT_KILLS] == AGENT_KILLS
    assert rehearsal.crash("responder", "send", 1, late=True) == "no-answer, not begun"
    rehearsal.conclude()


def test_a_command_that_was_signed_but_not_sent_does_not_run_later(net):
    assert RunRehearsal(net, SHORT_WAIT).crash("command", "waitpid", 1) == "no result, not begun"


@pytest.mark.parametrize("victim, numbers", [
    ("daemon", range(5, 46, 10)), ("own_daemon", range(35, 81, 15))])
def test_a_kill_of_a_daemon_gives_a_true_result(net, victim, numbers):
    rehearsal = RunRehearsal(net, SHORT_WAIT)
    assert all(rehearsal.crash(victim, "any", number) for number in numbers)
    rehearsal.conclude()
