"""Names, tags and topics in the map and at the prompt; message texts in the log."""

import json
import re
import signal

from net import PEER, SEED, Terminal, wait_until

WEB = {"peer.name": "büro-1", "peer.tags": "role=web,zone=b"}


def run(net, *options, **how):
    done = net.run(PEER, "-c", str(net.config), *options, **how)
    assert done.returncode == 0, done.stderr
    return done.stdout.decode()


def wait_settled(net, peers):
    """Waits until they are linked, and the seed lists them."""
    net.wait_connected(peers)
    wait_until(lambda: net.known() == {peer.address for peer in peers})


def test_map_shows_names_and_a_stopped_peer(net):
    net.start_seeds(1)
    web, other = net.peer(settings={**WEB, "liveness.timeout": "60s"}), net.peer()
    wait_settled(net, [web, other])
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
    wait_settled(net, [web, other])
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
    assert not any("confidential" in p.synced_log() for p in peers)


def test_mqtt_wildcard_is_accepted_with_a_warning(net):
    net.set_up(1)
    for topic, warns in (("home/+/temp", True), ("+", True), ("lang.c++", False)):
        done = net.run(PEER, "-c", str(net.config), "--receive", "--topic", topic, "--print-config")
        assert done.returncode == 0
        assert (b"not a wildcard" in done.stderr) == warns


def test_prompt_ignores_a_byte_order_mark(net):
    net.start_seeds(1)
    assert run(net, input="\ufeffloglevel\u00a0warning\r\nexit\r\n".encode()) == "warn\n"


def test_commands_take_and_show_names(net):
    net.start_seeds(1)
    web, other = net.peer(settings=WEB), net.peer(settings={"control.directory": "other"})
    wait_settled(net, [web, other])
    assert re.search(rf"{web.address} .*  büro-1$", run(net, "--trace", "x"), re.M)
    arrivals = json.loads(run(net, "--trace", "--json", "x"))["arrivals"]
    assert [a["name"] for a in arrivals if "name" in a] == ["büro-1"]
    assert other.address in run(net, "--set", "peer.name=büro-1", "--to", "büro-1", "peers")
    assert other.address in run(net, "--to", "1")
    run(net, "--to", "3")
    assert web.wait() == 0
    wait_until(lambda: "said Bye" in run(net, "--set", "control.directory=other",
                                         "--to", "why", "büro-1"))
    wait_until(lambda: net.gone(web.address))
    known = net.run(SEED, "--to", "node1", "why", "büro-1", "--json").stdout
    assert json.loads(known)["address"] == web.address


def test_a_seed_forgets_by_name(net, seed):
    web = net.peer(settings=WEB)
    wait_until(lambda: net.known() == {web.address})
    web.kill()
    assert net.run(SEED, "--to", "node1", "forget", "büro").returncode == 2
    for _ in range(2):
        assert net.run(SEED, "--to", "node1", "forget", "büro-1").returncode == 0
    assert net.gone(web.address)


def test_the_journal_of_systemd_names_who_comes_and_goes(net):
    def with_journal(program, *options):
        script = 'JOURNAL_STREAM=$(stat -Lc %d:%i /proc/self/fd/2) exec "$@"'
        return net.start(["sh", "-c", script, "sh", program, *options], "service")

    def both_say(what, peer, name):
        for service in services:
            line = rf"^<6>--  {what} +{peer.address} .*(: | name=){name}$"
            wait_until(lambda s=service, line=line: re.search(line, s.err(), re.M))
    net.set_up(1)
    services = [with_journal(SEED, "node1")]
    wait_until(lambda: "start" in services[0].err())
    services.append(with_journal(PEER, "-l", f"{net.host}:0"))
    wait_until(net.known)
    for name, what in [("web", "leave"), ("db", "lost")]:
        peer = net.peer(settings={"peer.name": name}, wait=True)
        both_say("join", peer, name)
        wait_until(peer.try_neighbors)  # it says Bye only on a link that it knows of
        peer.send_signal(signal.SIGTERM) if what == "leave" else peer.kill()
        both_say(what, peer, name)
    assert not any("Liveliness" in service.err() for service in services)
