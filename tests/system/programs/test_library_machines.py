"""The library's commands `self` and `members all`."""

import errno
import json
import sys

import pytest
from local_host import KEY
from machine_helpers import gather, machine, switch_off
from net import BIN, wait_until
from relayed import start_seeds

pytestmark = pytest.mark.slow
ASK = """import json, seedpeer
with seedpeer.Peer({"wait": 60}) as peer:
    while (machines := peer.ask("members all"))[-1] == {"incomplete": True}:
        pass  # the seed was slow
    print(json.dumps([peer.ask("self"), machines]))
"""


def assert_no_daemon(peer):
    for command in "self", "members all":
        with pytest.raises(OSError) as failure:
            peer.ask(command)
        assert failure.value.errno == errno.EAGAIN


def test_a_client_without_the_key_sees_absent_machines(net):
    net.set_key(KEY)
    net.start_seeds(1)
    a, b = gather(net, machine(net, "a"), machine(net, "b", peer__tags="role=web"))
    switch_off(net, b)
    program = a.start([sys.executable, "-c", ASK], "ask", has_key=False,
                      env={"PYTHONPATH": str(BIN / "lib")})
    program.wait(60)
    own, machines = json.loads(program.lines()[0])
    assert machines == a.ask("members", "--all")
    assert machines[0].pop("version") and own == machines[:1]
    assert [(m["name"], m["tags"], m.get("absent")) for m in machines] == [
        ("a", {}, None), ("b", {"role": "web"}, True)]


@pytest.mark.parametrize("relay", ["no", "yes"])
def test_self_is_the_daemon_as_others_see_it(net, seedpeer, monkeypatch, relay):
    seed, = start_seeds(net)
    host = machine(net, "a", peer__tags="role=web", store__use_relay=relay).up()
    listed = wait_until(lambda: host.ask("members"), 30, "the seed lists it")
    monkeypatch.chdir(host.directory)
    with seedpeer.Peer({"wait": 60}) as peer:
        seed.kill()
        for _ in range(200):
            row, = peer.ask("self")
            row.pop("key_refusals", None)  # a seed that dies in a handshake looks like one
            assert [row] == listed
        assert host.process.synced_log().count("\n") < 200
        host.down()
        assert_no_daemon(peer)
        host.up()
        assert peer.ask("self")[0]["since_ms"] > listed[0]["since_ms"]


def test_a_handle_that_is_a_member_does_not_answer_for_the_daemon(net, seedpeer, monkeypatch):
    net.start_seeds(1)
    host = machine(net, "a").up()
    monkeypatch.chdir(host.directory)
    with seedpeer.Peer({"peer.name": "program", "peer.listen": "127.0.0.1:0"}) as peer:
        assert peer.ask("status")[0]["address"] != host.listen
        assert peer.ask("self")[0]["name"] == "a"
        host.down()
        assert_no_daemon(peer)
