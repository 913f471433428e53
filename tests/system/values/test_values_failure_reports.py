"""A failed value hook shows in --doctor and on the map, without anyone having waited for it."""

import json
import re

import pytest
from local_host import KEY, OBEY_FILE_MODES
from net import PEER, wait_until
from value_host import ValueHost, pair, single

PICKY = {"hooks__value": "sh -c 'if grep -q bad; then echo OUTPUT; exit 3; fi'"}


def hook_findings(done):
    findings = map(json.loads, done.stdout.splitlines())
    return done.returncode, [f["text"] for f in findings if f["about"] == "hook"]


@pytest.mark.slow
@pytest.mark.parametrize("relayed", [False, True])
def test_doctor_names_failed_keys_until_they_are_repaired(net, relayed):
    net.set_up(1)
    net.set_key(KEY)
    net.seed(0)
    host = ValueHost(net, **PICKY).up()
    wait_until(net.known)
    host.write_config("user.ini", {**host.settings, **host.key_file("closed", KEY, mode=0)})

    def doctor():
        user = [*OBEY_FILE_MODES, PEER, "-c", "user.ini"] if relayed else [PEER]
        done = net.run("env", "-C", host.directory, *user, "--doctor", "--json")
        assert (b"checked by the local daemon" in done.stdout) == relayed
        return hook_findings(done)

    host.put({"good": "1", "app.conf": "bad"})
    host.wait_status(values_failed=1, values_waiting=0)
    assert doctor() == (
        10, [f"the value hook of daemon {host.port} has failed for 1 key: app.conf"])
    host.put({f"k{i}": "bad" for i in range(6)})
    host.wait_status(values_failed=7)
    assert re.search(r"7 keys: app.conf(, k\d){4} and 2 more$", doctor()[1][0])
    host.succeeds("--delete", "--matching", ">")
    host.wait_status(values_failed=0)
    assert doctor() == (0, [])


def on_the_map(host):
    """Returns `values` of each member that answers, by address."""
    peers = host.call("GET", "/map")[1].get("peers", ())
    return {peer["a"]: peer.get("values") for peer in peers if peer["up"]}


@pytest.mark.slow
def test_the_map_has_counts_but_no_key_output_or_hash(net):
    host, other = pair(net, http__page="look", **PICKY)
    other.reload(**PICKY)
    pipeline = net.peer("--receive", wait=True)
    host.put({"private.key": "bad"})
    counts = {"failed": 1, "waiting": 0}
    expected = {host.listen: counts, other.listen: {**counts, "same": True}, pipeline.address: None}
    wait_until(lambda: expected.items() <= on_the_map(host).items(), 30, "the map has the counts")
    for path in "/map", "/status", "/metrics":
        with host.request("GET", path) as response:
            assert response.status == 200 and not re.search(b"private|OUTPUT", response.read())


@pytest.mark.slow
def test_the_map_shows_a_table_that_differs(net):
    host = single(net, http__page="look")
    small = ValueHost(net, name="small", store__max_values="128K").up()
    host.wait_status(neighbors=1)
    host.put({f"k{i}": "x" * 60000 for i in range(6)})
    small.wait_status(values_full=2)
    wait_until(lambda: on_the_map(host).get(small.listen) == {
        "failed": 0, "waiting": 0, "same": False}, 30, "the map shows the difference")
