"""A member list from which members may be missing is a failure, however it is requested."""

import json
import sys

import pytest
from api_host import ApiHost
from local_host import KEY, OTHER_KEY
from net import BIN, SLOW, wait_until

DOUBT = "the list may be incomplete"
PROGRAM = """import seedpeer, sys
with seedpeer.Peer({"control.clients": sys.argv[1]}) as peer:
    try:
        peer.members()
    except TimeoutError as error:
        print(error)
"""


@pytest.fixture
def doubter(net):
    """The machine `a`. Its list was whole while two of three seeds were stopped. Now those
    reject the key, so they may have other members."""
    net.set_up(3)
    net.set_key(KEY)
    net.seed(0)
    a = ApiHost(net, peer__name="a").up()
    wait_until(lambda: [member["name"] for member in a.ask("members")] == ["a"])
    a.wait_status(machines=1)  # --all searches only if it knows a machine
    for number in 1, 2:
        net.seed(number, settings=a.key_file("other", OTHER_KEY), wait=False)
    wait_until(lambda: b"most seeds are unreachable" in a.run("members").stderr)
    return a


@pytest.mark.parametrize("has_key", [True, False], ids=["direct", "delegated"])
def test_members_prints_a_partial_list_and_fails_if_a_member_may_be_missing(doubter, has_key):
    for options, status, names in [([], 69, ["a"]), (["--tag=x=y"], 69, []), (["--all"], 0, ["a"]),
                                   (["--machine=a"], 0, ["a"]),
                                   (["--machine=a", "--machine=b"], 69, [])]:
        command = doubter.pipeline("members", "--json", *options, has_key=has_key, expect=status)
        assert command.wait() == status, options
        assert [json.loads(line)["name"] for line in command.lines()] == names, options
        assert status == 0 or DOUBT in command.err()


def test_a_named_machine_that_a_partial_list_lacks_does_not_count_as_found(net, doubter):
    b = ApiHost(net, name="b", peer__name="b").up()
    doubter.wait_status(machines=2)
    b.down()
    wait_until(lambda: b"absent: b" in doubter.run("members").stderr)
    assert doubter.run("members", "--machine=b").returncode == 69


def test_http_and_the_console_fail_with_the_partial_list(doubter):
    status, answer = doubter.call("GET", "/v1/members")
    assert (status, answer["code"], answer["incomplete"]) == (503, "incomplete", True)
    assert DOUBT in answer["error"] and [m["name"] for m in answer["members"]] == ["a"]
    assert doubter.call("GET", "/v1/members?all=yes")[0] == 200
    done = doubter.run("to", "members")
    said = (done.stdout + done.stderr).decode()
    assert done.returncode == 69 and doubter.listen in said and DOUBT in said
    assert doubter.run("to", "members", "all").returncode == 0


@pytest.mark.skipif(SLOW > 1, reason="Python cannot load a sanitized library")
@pytest.mark.parametrize("clients", ["auto", "no"], ids=["through the daemon", "as a member"])
def test_the_library_fails_with_a_partial_list(net, doubter, clients):
    done = net.run(*doubter.prefix, sys.executable, "-c", PROGRAM, clients,
                   env={"PYTHONPATH": str(BIN / "lib")})
    assert DOUBT in done.stdout.decode(), done.stderr
