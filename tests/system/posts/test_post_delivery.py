"""Which member gets a batch, and what its sender learns."""

import re
import shutil
import signal

import client
import pytest
from exclusion import ExclusionSite
from machine_helpers import gather, machine, switch_off
from net import freeze, wait_until
from post_batches import collected

HANDLER = {"queries__post/readings": "tee -a readings"}
CONFIRM = ["--confirm", "--wait=60"]


@pytest.fixture
def pair(net):
    net.start_seeds(1)
    return gather(net, machine(net, "shop"), machine(net, "office", **HANDLER))


def post(shop, *words):
    done = shop.run("post", "readings", "--machine=office", *words)
    assert done.returncode == 0, done.stderr


def claims_unique(host):
    with client.Conn(host.listen) as conn:
        conn.send_bytes(client.frame(
            {"type": "Liveliness", "nonce": 1, "queries": True, "keeps": True}))
        return "unique" in conn.recv().fields


def wait_trouble(shop, pattern):
    wait_until(lambda: re.fullmatch(pattern, shop.ask("to", "posts")[0]["trouble"]), 60, pattern)


def test_a_pipeline_with_the_collectors_name_is_no_obstacle(net, pair):
    shop, office = pair
    pipeline = net.peer("--receive", settings={"peer.name": "office"}, wait=True)
    wait_until(lambda: pipeline.address in net.known())
    post(shop, "a", *CONFIRM)
    assert collected(office) == ["a"]


def test_two_collectors_of_one_name_get_nothing(net, pair):
    shop, office = pair
    twin = machine(net, "twin", peer__name="office", **HANDLER).up()
    wait_until(lambda: len(shop.ask("query", "ping", "--machine=office")) == 2)
    wait_until(lambda: not any(map(claims_unique, (office, twin))), 60)
    post(shop, "a")
    wait_trouble(shop, "2 members have that name")
    assert collected(office) == collected(twin) == []
    twin.down()
    post(shop, "b", *CONFIRM)
    assert collected(office) == ["a", "b"]


def test_the_sender_learns_the_end_of_a_complaint_and_an_absence(net, pair):
    shop, office = pair
    (office.directory / "handler").write_text(r"seq 999 >&2; printf 'bad\033\n' >&2; exit 3")
    office.reload(**dict.fromkeys(HANDLER, "sh handler"))
    post(shop, "a")
    wait_trouble(shop, r"failed \(status 3\): \.\.\..*999\\nbad\\x1b")
    switch_off(net, office)
    wait_trouble(shop, "absent")


@pytest.mark.parametrize("size, batches", [(10, "3 3"), (2000, "3 1 2")])
def test_a_lost_connection_shrinks_only_a_large_batch(pair, size, batches):
    shop, office = pair
    gate, sizes = office.directory / "gate", office.directory / "sizes"
    gate.touch()
    sizes.touch()
    (office.directory / "handler").write_text("wc -l >>sizes; while [ -e gate ]; do sleep .1; done")
    office.reload(**dict.fromkeys(HANDLER, "sh handler"))
    sender = shop.pipeline("post", "readings", "--machine=office", *CONFIRM)
    sender.say(("x" * size + "\n") * 3)
    sender.popen.stdin.close()
    wait_until(sizes.read_text)
    office.process.kill()
    gate.unlink()
    office.up()
    assert sender.wait(60) == 0
    assert sizes.read_text().split() == batches.split()


@pytest.mark.slow
def test_a_queue_outlasts_a_rekey_and_a_new_name(net):
    site = ExclusionSite(net, "office", "shop")
    office, shop = site.hosts
    post(shop, "a")
    site.rekey().expect("0 applied applied")
    post(shop, "b")
    shop.stop_agent()
    shop.restart(peer__name="renamed")
    office.reload(**HANDLER)
    post(shop, "c", *CONFIRM)
    assert collected(office) == ["a", "b", "c"]
    assert collected(office, "machine") == ["shop", "shop", "renamed"]


def test_a_copy_of_a_running_sender_repeats_only_its_latest_posts(pair):
    shop, office = pair
    state, copy = shop.journal.parent, shop.directory / "copy"
    post(shop, "a", *CONFIRM)
    post(shop, "b", *CONFIRM)
    freeze(shop.process.pid)
    shutil.copytree(state, copy)
    shop.process.send_signal(signal.SIGCONT)
    post(shop, "c", "d", *CONFIRM)
    shop.down()
    shutil.rmtree(state)
    copy.rename(state)
    post(shop.up(), "e", *CONFIRM)
    shop.restart()
    post(shop, "f", *CONFIRM)
    assert collected(office) == list("abcdbef")
    assert len(set(collected(office, "id"))) == 6
    assert not any(collected(office, "after_gap"))
