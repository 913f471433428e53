"""A daemon that knows no prefix patterns refuses them, and never returns an empty result."""

import pytest
from releases import only
from value_host import ValueHost


@pytest.mark.slow
@only("0.4.0")
def test_a_released_daemon_refuses_a_prefix(net, released):
    net.start_seeds(1)
    host = ValueHost(net).up(program=str(released / "bin" / "peer"))
    host.put({"app/a": "1"})
    for options in (["--values"], ["--values", "--follow"], ["--delete", "--matching"],
                    ["--applied"]):
        host.fails(2, "the local daemon is too old", *options, "app/>")
    assert host.run("--to", "values", "app/>").returncode == 2
    for option in "--values", "--delete":
        assert b"app/>" not in host.succeeds(option, "app/").stderr
    assert host.values() == {"app/a": "1"}
