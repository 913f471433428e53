"""Members that are reached through the seeds (R28)."""

import contextlib
import re
import signal
import subprocess
from pathlib import Path

import client
import noise
import pytest
from net import free_port, wait_until
from relayed import ADDRESS, listen, machine, start_seeds, tell, wait_answers


@pytest.mark.sanitize
def test_a_relayed_machine_answers_and_its_splices_are_freed(net):
    seed, = start_seeds(net)
    shop = machine(net, "shop")
    wait_answers(net, "shop")
    assert seed.status()["relay_bytes"] > 0
    wait_until(lambda: seed.status()["relay_splices"] == 0)
    assert shop.ends() == 0
    wait_until(lambda: seed.status()["relay_lines"] == 0)


def test_reachable_machines_send_nothing_through_seeds(net):
    seed, = start_seeds(net)
    net.wait_connected([machine(net, name, "auto") for name in ("web1", "web2")])
    wait_answers(net, "web1", "web2")
    status = seed.status()
    assert status["relay_bytes"] == status["relay_lines"] == 0


def test_a_machine_past_max_relayed_is_refused_until_there_is_room(net):
    seed, = start_seeds(net, seed__max_relayed=1)
    first = machine(net, "shop1")
    first.wait_log("relays to this peer")
    second = machine(net, "shop2")
    second.wait_log("max_relayed is reached")
    assert seed.status()["relay_lines"] == 1
    assert first.ends() == 0
    second.wait_log("relays to this peer")


@pytest.mark.slow
@pytest.mark.sanitize
def test_a_seed_stops_with_open_splices_and_relays_after_its_restart(net):
    seed, = start_seeds(net, seed__state_dir=net.directory / "state")
    shops = [machine(net, name) for name in ("shop1", "shop2")]
    wait_answers(net, "shop1", "shop2")
    wait_until(lambda: all(shop.status()["neighbors"] for shop in shops))
    assert seed.ends() == 0
    net.seed(0)
    wait_answers(net, "shop1", "shop2")


def test_a_clone_gets_a_line_of_its_own(net):
    seed, = start_seeds(net)
    port = free_port(net.host)  # part of the relayed address
    machine(net, "shop", port=port).wait_log("relays to this peer")
    net.host = "127.0.0.2"
    machine(net, "shop", port=port, logs=False)
    seed.wait_log("Listen .* taken")
    wait_until(lambda: seed.status()["relay_lines"] == 2)


def test_the_unit_of_the_seed_allows_a_thread_per_descriptor():
    unit = (Path(__file__).parents[3] / "packaging/systemd/seed@.service").read_text()
    limits = dict(re.findall(r"^(\w+)=(\d+)$", unit, re.M))
    assert int(limits["TasksMax"]) >= int(limits["LimitNOFILE"])


def test_a_reload_raises_max_relayed(net):
    net.set_up(1)
    net.set_key(noise.make_key())
    text = net.config.read_text()
    net.config.write_text(text + "[seed]\nmax_relayed = 0\n")
    seed = net.seed(0)
    machine(net, "shop").wait_log("does not relay")
    net.config.write_text(text)
    seed.send_signal(signal.SIGHUP)
    wait_answers(net, "shop")


def test_a_direct_link_outlasts_the_seeds(net):
    seed, = start_seeds(net)
    web = net.peer("--receive")
    wait_until(lambda: web.address in net.known())
    shop = net.peer("--send", settings={"store.use_relay": "yes"}, stdin=subprocess.PIPE)
    shop.wait_log("relays to this peer")
    shop.say("before\n")
    wait_until(lambda: web.lines() == [b"before"])
    seed.kill()
    shop.say("after\n")
    wait_until(lambda: web.lines() == [b"before", b"after"])
    shop.kill()


def test_a_seed_without_a_key_does_not_relay(net):
    seed, = net.start_seeds(1)
    with listen(seed) as line, pytest.raises(client.Ended):
        line.recv()


def test_calls_need_a_line_and_room_and_a_token_works_once(net):
    seed, = start_seeds(net, seed__max_relayed=1, seed__verify_reply="10m")
    with contextlib.ExitStack() as stack:
        keep = stack.enter_context
        line = keep(listen(seed))
        assert line.recv()["verdict"] == "ok"
        for address, verdict in (seed.address, "unknown"), ("[febf:9::]:6001", "starting"):
            assert keep(tell(seed, "Connect", address=address)).recv()["verdict"] == verdict
        calls = []
        for verdict in ["ringing"] * 8 + ["full"]:
            calls.append(keep(tell(seed, "Connect", address=ADDRESS)))
            assert calls[-1].recv()["verdict"] == verdict
        token = line.recv()["token"]
        keep(tell(seed, "Accept", token=token))
        assert calls[0].recv()["verdict"] == "ok"
        with pytest.raises(client.Ended):
            keep(tell(seed, "Accept", token=token)).recv()
        web = net.peer()
        wait_until(lambda: web.address in net.known())
