"""The library inside a demanding program; its member list and its checkpoint."""

import json
import signal
import subprocess
import sys
import textwrap

import pytest

from build_helpers import ROOT
from net import BIN, PEER, SLOW, free_port, wait_until

pytestmark = pytest.mark.skipif(SLOW > 1, reason="Python cannot load a sanitized library")


def python(net, code, **env):
    code = "import os\nfrom seedpeer import Peer\n" + textwrap.dedent(code)
    done = net.run(sys.executable, "-c", code, env={"PYTHONPATH": str(BIN / "lib"), **env},
                   timeout=90)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout.decode().strip()


def start_daemon(net, **settings):
    peers = [net.peer(settings=settings), net.peer(settings={"control.clients": "no"})]
    net.wait_connected(peers)
    peers[0].status()  # it is answered once the start is complete, so clients can attach
    return peers[0]


def test_a_child_inherits_neither_sockets_nor_locks(net, seed):
    python(net, f"""
        from procfs import descriptors
        def held():
            paths = (path for fd, path in descriptors("self").items() if fd > 2)
            return [path for path in paths if "socket:" in path or path.endswith("/state")]
        p = Peer({{"peer.listen": "127.0.0.1:{free_port('127.0.0.1')}", "peer.state_dir": "state"}})
        if os.fork() == 0:
            os._exit(len(held()))
        assert os.wait()[1] == 0 and len(held()) >= 2
    """, PYTHONPATH=f"{BIN}/lib:{ROOT}/tests/support/harness")


def test_a_client_finds_its_daemon_after_chdir(net, seed):
    start_daemon(net)
    assert python(net, "p = Peer(); os.chdir('/'); print(p.ask('status')[0]['clients'])") == "1"


def test_large_thread_local_data_leaves_room_on_the_stacks(net, seed):
    library = str(net.directory / "large.so")
    subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", library], check=True,
                   input=b"_Thread_local char large[1 << 20];")
    python(net, "Peer().close()", LD_PRELOAD=library)


@pytest.mark.slow
def test_keys_ignore_case_in_a_turkish_locale(net, seed):
    if net.run("localedef", "-i", "tr_TR", "-f", "ISO-8859-9", "./tr_TR").returncode != 0:
        pytest.skip("the locale sources are not installed")
    python(net, """
        import locale
        locale.setlocale(locale.LC_ALL, "tr_TR")
        Peer({"LIVENESS.Interval": "2s"}).close()
    """, LOCPATH=str(net.directory))


@pytest.mark.parametrize("text, result", [
    ("[log]\nlevel = TRACE\n[database]\nhost: x\n", "started"),
    ("[seeds]\na = nonsense\n", "config.ini:2"),
    ("[security]\nkey_file = key\nsing = yes\n", "config.ini:3")])
def test_only_a_foreign_config_file_is_skipped(net, text, result):
    net.set_up(1)
    (net.directory / "seedpeer").mkdir()
    net.config.rename(net.directory / "seedpeer/config.ini")
    net.config.write_text(text)
    assert result in python(net, """
        try:
            Peer().close()
            print("started")
        except OSError as error:
            print(error)
    """, XDG_CONFIG_HOME=str(net.directory))


def test_the_member_list_is_that_of_the_command_line(net):
    net.set_up(1)
    net.set_key("c" * 43 + "=")
    seed = net.seed(0)
    daemon = start_daemon(net, **{"peer.name": "web", "peer.tags": "role=db"})
    command = (PEER, "--to", daemon.address, "members")

    def listed(*options):
        return net.run(PEER, *net.options({}), "--members", *options).stdout

    wait_until(lambda: listed().count(b"\n") == 2 and net.run(*command).stdout == listed())
    assert net.run(*command, "--json").stdout == listed("--json")
    web, = (m for m in map(json.loads, listed("--json").splitlines()) if m["name"])
    for settings in {}, {"security.key_file": "key", "control.clients": "no"}:
        python(net, f"""
            members = Peer({settings}).members()
            assert {web} in map(vars, members) and not members.incomplete, members
        """)
    seed.kill()
    assert b"no seed answers" in net.run(*command).stdout


@pytest.mark.parametrize("clients", [
    pytest.param({}, id="client"),
    pytest.param({"control.clients": "no"}, id="member", marks=pytest.mark.slow)])
def test_a_reader_resumes_behind_its_last_commit(net, seed, clients):
    start_daemon(net)
    settings = {"since_last": True, "peer.state_dir": "reader", "ordered": True, **clients}

    def read(then):
        return python(net, f"p = Peer({settings}); print(int(p.receive(60).data), flush=True)\n"
                      + then)

    assert net.run(PEER, "--send", input=b"1\n2\n3\n4\n").returncode == 0
    assert read(f"assert p.ask('status')[0].get('clients', 0) == {int(not clients)}") == "1"
    assert read("p.commit(); p.receive(60); os._exit(0)") == "1"
    assert read("p.stop(); p.commit()") == "2"
    assert net.run(PEER, "--receive", "--since-last", "--ordered", "--count", "1",
                   "--set", "peer.state_dir=reader").stdout == b"3\n"
    assert read("p.commit(); p.send('0'); p.flush()") == "4"
    assert net.run(PEER, "--send", "--topic", "other", "0").returncode == 0
    assert net.run(PEER, "--send", "--topic", "mine", "5").returncode == 0
    settings["topic"] = "mine"
    assert read("p.commit()") == "5"
    del settings["topic"]
    assert net.run(PEER, "--send", "6").returncode == 0
    assert read("") == "6"


def test_no_catch_up_starts_a_new_checkpoint_at_the_present(net, seed):
    start_daemon(net)
    settings = {"since_last": True, "peer.state_dir": "reader", "gossip.catch_up": False}
    assert net.run(PEER, "--send", "old").returncode == 0
    python(net, f"Peer({settings}).close()")
    assert net.run(PEER, "--send", "missed").returncode == 0
    assert python(net, f"p = Peer({settings}); print(p.receive(60).data.decode())") == "missed"


@pytest.mark.parametrize("clients", [{}, {"control.clients": "no"}], ids=["client", "member"])
def test_stop_ends_the_wait_for_the_member_list(net, seed, clients):
    daemon = start_daemon(net)
    seed.send_signal(signal.SIGSTOP)  # waits until all its threads have stopped
    python(net, f"""
        import pytest, seedpeer, signal, threading
        p = Peer({clients})
        os.kill({daemon.pid}, signal.SIGSTOP)
        threading.Timer(0.1, p.stop).start()
        pytest.raises(seedpeer.Stopped, p.members)
    """)
    seed.kill()
    daemon.kill()


def test_checkpoint_errors_are_reported(net, seed):
    python(net, """
        from pytest import raises
        settings = {"since_last": True, "peer.state_dir": "reader"}
        reader, sender = Peer(settings), Peer()
        raises(OSError, Peer, settings).match("reader: another")
        raises(OSError, Peer, {"since_last": True}).match("state_dir")
        raises(OSError, Peer, {**settings, "receive": False}).match("receive")
        raises(OSError, sender.commit).match("since_last")
        sender.send("x")
        reader.receive(60)
        os.remove("reader/printed")
        os.mkdir("reader/printed")
        raises(IsADirectoryError, reader.commit)
    """)
