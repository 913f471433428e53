"""Names, tags and topics in the map and at the prompt; message texts in the log."""

import json
import signal

from net import PEER, Terminal, wait_until

WEB = {"peer.name": "büro-1", "peer.tags": "role=web,zone=b"}


def run(net, *options, **how):
    done = net.run(PEER, "-c", str(net.config), *options, **how)
    assert done.returncode == 0, done.stderr
    return done.stdout.decode()


def test_map_shows_names_and_a_stopped_peer(net):
    net.start_seeds(1)
    web, other = net.peer(settings={**WEB, "liveness.timeout": "60s"}), net.peer()
    net.wait_connected([web, other])
    peers = {p["a"]: p for p in json.loads(run(net, "--map", "--json"))["peers"]}
    assert peers[web.address]["name"] == "büro-1"
    assert peers[web.address]["tags"] == {"role": "web", "zone": "b"}
    assert "name" not in peers[other.address]
    other.send_signal(signal.SIGSTOP)
    wait_until(other.stopped)
    dot = run(net, "--map")
    other.send_signal(signal.SIGCONT)
    assert rf'[label="büro-1\n{web.address}\nrole=web,zone=b"]' in dot
    assert f'"{other.address}" [style=dashed' in dot


def test_only_a_terminal_shows_names_and_topics(net):
    net.start_seeds(1)
    web, other = net.peer(settings=WEB), net.peer()
    net.wait_connected([web, other])
    run(net, "--to", web.address, "send -t cache.users 17")
    wait_until(lambda: "hops 1  17\n" in run(net, "--to", other.address, "2"))
    for command, pattern in (("1", "  büro-1  role=web,zone=b$"),
                             ("2", r"  büro-1  seq 1 .*  \[cache.users\]  17$")):
        options = ["--to", other.address, command]
        assert "büro" not in run(net, *options)
        terminal = Terminal(net, [PEER, "-c", str(net.config), *options], f"to-{command}")
        terminal.wait(pattern)
        assert terminal.process.wait() == 0
        terminal.close()


def test_log_without_message_texts(net):
    net.start_seeds(1)
    peers = net.peers(2, settings={"log.data": "no", "log.level": "debug"})
    run(net, "--to", peers[0].address, "send confidential")
    wait_until(lambda: all(" bytes=12\n" in p.log_text() for p in peers))
    assert not any(p.log_has("confidential") for p in peers)


def test_mqtt_wildcard_is_accepted_with_a_warning(net):
    net.set_up(1)
    for topic, warns in (("home/+/temp", True), ("+", True), ("lang.c++", False)):
        done = net.run(PEER, "-c", str(net.config), "--receive", "--topic", topic, "--print-config")
        assert done.returncode == 0
        assert (b"not a wildcard" in done.stderr) == warns


def test_prompt_ignores_a_byte_order_mark(net):
    net.start_seeds(1)
    assert run(net, input="\ufeffloglevel\u00a0warning\r\nexit\r\n".encode()) == "warn\n"
