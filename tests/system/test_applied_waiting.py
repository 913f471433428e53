"""What waiting in --applied costs, and questions about many keys at once."""

import time

import pytest
from net import wait_until
from rollout_helpers import Command, began, fleet, hold, wait_began
from value_host import as_import

pytestmark = pytest.mark.slow
LOGGED = {"log__level": "debug", "hooks__value_batch": "yes"}


def looks(host):
    return host.process.log_text().count(" Look ")


@pytest.mark.parametrize("has_key", [True, False], ids=["direct", "relayed"])
def test_a_finished_member_is_asked_twice_and_a_pending_one_rarely(net, has_key):
    a, b, c = fleet(net, a=LOGGED, b=LOGGED, c=LOGGED)
    release = hold(c)
    a.run("--put", "--json", "--confirm", input=as_import({f"app.{i}": "1" for i in range(400)}))
    assert a.run("--applied", "app.>", "--machine=b", "--wait=1m").returncode == 0
    b.reload()  # and waits for its log
    before = looks(b), looks(c)
    asked = Command(a, has_key, "--applied", "app.>", "--all", "--json", "--wait=5m")
    time.sleep(9)
    release()
    assert asked.end() == (0, ["a applied", "b applied", "c applied"])
    b.reload()
    assert 20 <= looks(b) - before[0] < 30  # 400 keys take 10 questions
    assert looks(c) - before[1] < 90


def test_each_key_of_a_question_has_its_own_result(net):
    a, b = fleet(net, a={}, b={})
    release = hold(b)
    (a.directory / "lines").write_bytes(as_import({f"app.{i}": "1" for i in range(5)}))
    with open(a.directory / "lines") as lines:
        asked = Command(a, True, "--put", "--applied", "--json", stdin=lines)
    wait_until(lambda: began(b), 30)
    assert b.run("--put", "app.3", "2").returncode == 0
    wait_began(a, "app.3=2")
    release()
    assert asked.end()[0] == 1
    assert asked.rows()["b"].items() >= {"result": "replaced", "key": "app.3"}.items()
