"""A daemon of 0.2.0 leaves no marker, and names its keys only in its status."""

import pytest
from local_host import KEY, OTHER_KEY, LocalHost
from net import SLOW, free_port, wait_until
from releases import only

pytestmark = only("0.2.0")


@pytest.fixture
def far(net):
    net.set_key(KEY)
    net.start_seeds(1)
    return net.peer("--receive", wait=True)


@pytest.fixture
def local(net, far):
    return LocalHost(net, f"{net.host}:{free_port(net.host)}")


@pytest.mark.parametrize("key", [KEY, OTHER_KEY, None], ids=["same-key", "other-key", "no-key"])
def test_a_sender_uses_an_old_daemon_only_with_the_same_key(released, local, far, key):
    path = local.key_file("daemon.key", key)["security.key_file"] if key else ""
    local.daemon("--set", f"security.key_file={path}", program=str(released / "bin" / "peer"))
    if key == KEY:
        wait_until(lambda: local.status()["neighbors"])
    local.pipeline("--send", "secret").wait()
    wait_until(lambda: far.lines() == [b"secret"])
    assert local.status()["published"] == int(key == KEY)


def test_a_sender_leaves_an_old_daemon_its_port_and_returns_to_it(released, local, far):
    program = str(released / "bin" / "peer")
    daemon = local.daemon(program=program)
    wait_until(lambda: local.status()["neighbors"])
    sender = local.pipeline("--send", "--wait", str(10 * SLOW))
    sender.say("1\n")
    wait_until(far.lines)
    daemon.ends()
    sender.say("2\n")
    wait_until(lambda: len(far.lines()) == 2)
    local.daemon(program=program)
    wait_until(lambda: far.neighbors() == {local.listen}, what="only the daemon is linked")
    sender.say("3\n")
    wait_until(lambda: far.lines() == [b"1", b"2", b"3"])
