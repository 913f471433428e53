"""A queue of posts on a machine that has programs of an earlier release."""

import errno
import shutil
import sys

import pytest
from deploy_solo import Solo
from journal_host import JournalHost
from net import BIN
from releases import only


@only("0.8.0", "0.12.0")
def test_an_old_daemon_refuses_posts_and_leaves_the_queue(net, released, seedpeer, monkeypatch):
    net.start_seeds(1)
    host = JournalHost(net).up()
    assert host.run("post", "log", "kept", "--machine=office").returncode == 0
    host.down()
    host.up(program=str(released / "bin/peer"))
    done = host.run("post", "log", "refused", "--machine=office")
    assert done.returncode == 1 and b"too old" in done.stderr
    monkeypatch.chdir(host.directory)
    with seedpeer.Peer({"receive": "no"}) as peer, pytest.raises(OSError) as refusal:
        peer.post("log", "refused", machine="office")
    assert refusal.value.errno == errno.ENOTSUP
    host.restart()
    assert host.status()["posts_waiting"] == 1


@only("0.12.0")
def test_an_old_check_gets_no_note_about_an_absent_collector(net, released):
    host = Solo(net).first
    assert host.run("post", "log", "x", "--machine=office").returncode == 0
    host.wait_status(post_queues_failing=1)
    done = net.run(*host.prefix, str(released / "bin/deploy"), "-c", "config.ini", "check")
    assert (done.returncode, done.stderr) == (0, b"deploy: 1 of 1 machines are fine\n")


@only("0.12.0")
def test_the_module_lacks_only_posts_with_an_old_library(net, released):
    net.start_seeds(1)
    shutil.copy(BIN / "lib/seedpeer.py", net.directory)
    shutil.copy(released / "bin/lib/libseedpeer.so.0", net.directory)
    done = net.run(sys.executable, "-Bc", "import seedpeer\n"
                   "with seedpeer.Peer() as peer: peer.post('a', 'b', machine='c')")
    assert done.returncode == 1 and b"posts need libseedpeer 0.13.0" in done.stderr
