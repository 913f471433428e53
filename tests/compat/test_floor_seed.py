"""A seed of 0.1.0, whose list has addresses but no members."""

from net import PEER
from releases import NEW, OLD, only


@only("0.1.0")
def test_its_list_is_an_error_and_never_an_empty_network(net, releases):
    net.set_up(2)
    releases.seed(OLD, 0)
    net.peer(wait=True)
    done = net.run(PEER, "members", "--set", "control.clients=no")
    assert (done.returncode, done.stdout) == (69, b""), done
    seed = releases.seed(NEW, 1, settings={"log.level": "debug"})
    seed.wait_log("complete list of seed .*: unknown protocol version")
