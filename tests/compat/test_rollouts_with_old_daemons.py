"""Released daemons take part in a rollout, or say that they cannot."""

import pytest
from net import wait_until
from releases import only, since
from rollout_helpers import Command, began, fleet, with_hook


@pytest.mark.slow
@only("0.4.0")
def test_a_released_daemon_is_unsupported_and_refused_as_the_local_one(net, released):
    new, = fleet(net, new={})
    old = with_hook(net, "old").up(program=str(released / "bin" / "peer"))
    wait_until(lambda: old.listen in net.known(), what="the seed lists it")
    for has_key in True, False:
        status, _, errors = Command(old, has_key, "--put", "refused", "1", "--applied").texts()
        assert status == 1 and "not written: the local daemon is too old" in errors
        for options in ["--put", "app.k", "1"], ["app.k"], ["--wait", "1m"]:
            assert Command(new, has_key, "--applied", "--json", *options).end() == (
                1, ["new applied", "old unsupported"])
    for options in ("--query q --machine new", "--query q --batch 1", "--members --machine new",
                    "--members --tag a=b", "--applied"):
        status, output, errors = Command(old, False, *options.split()).texts()
        assert (status, output) == (1, "") and "too old" in errors, options
    assert old.run("--get", "refused").returncode == 1
    assert "query" not in began(old) + began(new)


@pytest.mark.slow
@since("0.5.0")
def test_a_released_daemon_takes_part_in_a_rollout(net, released):
    new, = fleet(net, new={})
    old = with_hook(net, "old").up(program=str(released / "bin" / "peer"))
    wait_until(lambda: old.listen in net.known(), what="the seed lists it")
    for i, (host, has_key) in enumerate([(new, True), (new, False), (old, True), (old, False)]):
        for options in ["--put", "app.k", str(i)], ["app.k"], [], ["--delete", "app.k"]:
            assert Command(host, has_key, "--applied", "--json", *options).end() == (
                0, ["new applied", "old applied"])
