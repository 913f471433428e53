"""A deferred message is in doubt, and the next daemon is too old to take its copy."""

import pytest
from lone_messages import Scene
from releases import only

pytestmark = [only("0.7.0"), pytest.mark.usefixtures("seedpeer")]


@pytest.mark.parametrize("reaches_neighbor", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_after_a_downgrade_flush_reports_the_doubt(net, released, reaches_neighbor):
    scene = Scene(net)
    scene.crash(reaches_neighbor)
    if not reaches_neighbor:
        scene.revive_neighbor()
    scene.host.up(program=str(released / "bin" / "peer"))
    assert scene.publisher.flush() == "ECONNRESET"
    scene.revive_neighbor()
    assert scene.finish() == [["lone"], ["lone"] * reaches_neighbor]


@pytest.mark.slow
def test_after_a_downgrade_a_neighbor_confirms_the_message(net, released):
    scene = Scene(net)
    scene.crash(reaches_neighbor=True)
    scene.revive_neighbor()
    scene.host.up(program=str(released / "bin" / "peer"))
    assert scene.publisher.flush() == "ok"
    assert scene.finish() == [["lone"], ["lone"]]
