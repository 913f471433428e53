"""A deferred message is in doubt, and the next daemon is of a release."""

import pytest
from lone_messages import Scene
from releases import only, since

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("seedpeer")]


@only("0.7.0")
@pytest.mark.parametrize("reaches_neighbor", [False, True])
def test_after_a_downgrade_flush_reports_the_doubt(net, released, reaches_neighbor):
    scene = Scene(net)
    scene.crash(reaches_neighbor)
    if not reaches_neighbor:
        scene.revive_neighbor()
    scene.host.up(program=str(released / "bin" / "peer"))
    assert scene.publisher.flush() == "ECONNRESET"
    scene.revive_neighbor()
    assert scene.finish() == [["lone"], ["lone"] * reaches_neighbor]


@only("0.7.0")
def test_after_a_downgrade_a_neighbor_confirms_the_message(net, released):
    scene = Scene(net)
    scene.crash(reaches_neighbor=True)
    scene.revive_neighbor()
    scene.host.up(program=str(released / "bin" / "peer"))
    assert scene.publisher.flush() == "ok"
    assert scene.finish() == [["lone"], ["lone"]]


@since("0.8.0")
def test_a_released_daemon_takes_the_copy(net, released):
    scene = Scene(net)
    scene.crash(reaches_neighbor=False)
    scene.revive_neighbor()
    scene.host.up(program=str(released / "bin" / "peer"))
    assert scene.publisher.flush() == "ok"
    assert scene.finish() == [["lone"], ["lone"]]
