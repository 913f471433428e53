"""Receipts, queries and senders work between the libraries and daemons of either version."""

import json
import sys
import tempfile

import pytest
from net import wait_until
from releases import NEW, OLD, since
from value_host import ValueHost

pytestmark = since("0.9.0")
BOTH_WAYS = pytest.mark.parametrize("one, other", [(OLD, NEW), (NEW, OLD)])


def evaluate(host, releases, version, expression):
    """Returns the value of the expression in a program that uses this version's library."""
    script = ("import json, seedpeer\nwith seedpeer.Peer({'wait': 60}) as peer:\n"
              f"    print(json.dumps({expression}))")
    done = host.net.run(*host.prefix, sys.executable, "-B", "-c", script, timeout=90,
                        env={"PYTHONPATH": releases.program(version, "lib")})
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def start(net, releases, version, name, **settings):
    net.start = releases.start_as_told
    host = ValueHost(net, name=name, peer__name=name, **settings)
    host.up(program=releases.program(version, "peer"))
    wait_until(lambda: host.listen in net.known(), what="the seed lists it")
    return host


@BOTH_WAYS
def test_a_till_asks_an_office_of_the_other_version(net, seed, releases, one, other):
    office = start(net, releases, one, "office", queries__price="tee -a asked")
    till = start(net, releases, other, "till")
    for library in OLD, NEW:
        assert evaluate(till, releases, library, """[
            peer.query("price", item, machine="office").members[0].data.decode()
            for item in "abc"]""") == list("abc")
        assert evaluate(till, releases, library,
                        "peer.confirm(peer.publish('sold'), machine='office').ok")
    assert (office.directory / "asked").read_text() == "abcabc"


@BOTH_WAYS
def test_a_stopped_office_is_absent_for_a_seed_of_the_other_version(net, releases, one, other):
    net.set_up(1)
    net.start = releases.start_as_told
    seed = net.start([releases.program(one, "seed"), "-c", str(net.config), net.names[0]], "seed")
    seed.address = net.seeds[0]
    net.wait_answer(seed)
    office, till = start(net, releases, NEW, "office"), start(net, releases, other, "till")
    till.wait_status(machines=2)
    office.down()
    wait_until(lambda: office.listen not in net.known())
    assert evaluate(till, releases, NEW, "peer.query('ping', machine='office').summary") == \
        "0 of 1 member succeeded; absent: office"


@BOTH_WAYS
def test_serve_answers_a_daemon_of_the_other_version(net, seed, releases, one, other):
    script = ("import seedpeer\nwith seedpeer.Peer({'wait': 60}) as peer:\n"
              "    peer.serve('price')\n    print(flush=True)\n"
              "    for query in peer:\n        query.reply(query.data * 2)")
    with tempfile.TemporaryDirectory(dir="/tmp") as short:
        office = start(net, releases, one, "office", queries__price=f"unix:{short}/price.sock")
        program = net.start([*office.prefix, sys.executable, "-B", "-c", script], "office",
                            env={"PYTHONPATH": releases.program(other, "lib")})
        wait_until(program.out)
        assert evaluate(office, releases, NEW,
                        "peer.query('price', 'tea').members[0].data.decode()") == "teatea"
        program.kill()


@BOTH_WAYS
def test_a_sender_keeps_its_number(net, seed, releases, one, other):
    publish = "peer.publish('sold', sender='till', number=7).repeated"
    start(net, releases, NEW, "office")
    till = start(net, releases, one, "till")
    assert not evaluate(till, releases, one, publish)
    till.down()
    till.up(program=releases.program(other, "peer"))
    assert evaluate(till, releases, other, f"[peer.last_number('till'), {publish}]") == [7, True]
