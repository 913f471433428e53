"""Commands say what the operator must act on, and are silent otherwise."""

import socket

from journal_host import JournalHost, single
from net import free_port, wait_until


def test_a_failed_confirmation_says_that_the_message_is_published(net):
    seed, = net.start_seeds(1)
    host = JournalHost(net).up()

    def send(*options):
        done = host.run("send", "--confirm", "job", *options)
        assert b"the input itself" not in done.stderr.splitlines()[-1]
        return done.returncode, b"the input itself is published" in done.stderr

    wait_until(lambda: host.listen in net.known())
    assert send() == (0, False)
    assert send("--expect", "2") == (1, True)
    seed.kill()
    assert send() == (69, True)
    assert host.texts() == ["job"] * 3
    host.down()
    assert send("--wait", "100ms") == (69, False)


def test_doctor_notes_a_daemon_whose_http_port_was_taken(net):
    host = single(net)
    assert not host.diagnosis("http")
    port = free_port(net.host)
    with socket.create_server((net.host, port)):
        host.restart(http__listen=f"{net.host}:{port}")
    note, = host.diagnosis("http")
    assert note["finding"] == "note" and note["text"].endswith(f"{net.host}:{port}")
    host.restart()
    assert not host.diagnosis("http")


def test_only_the_daemon_check_and_doctor_warn_of_a_doubtful_command(net):
    command, warning = 'echo "$ENV.X"', "are not expanded"
    host = single(net, queries__x=command, hooks__lost=command)

    def warnings(*words):
        return host.run(*words, env={"SEEDPEER_QUERIES_Y": command}).stderr.decode().count(warning)

    assert host.process.err().count(warning) == 2
    assert warnings("check") == warnings("--check", "--receive") == warnings("doctor") == 3
    assert warnings("send", "a") == warnings("get", "a") == warnings("print-config") == 0
    assert warnings("print-config", "--set", f"hooks.lost={command}") == 1
