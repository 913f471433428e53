"""Exclusions after a failed release, a restored server, and a rotation by hand."""

import pytest
from exclusion import Site
from net import ms, wait_until

pytestmark = pytest.mark.slow


def test_only_a_name_that_the_daemon_uses_replaces_the_machine_key(net):
    site = Site(net, "alpha")
    alpha = site.first
    key, config = alpha.public_key(), alpha.file("config.ini")
    renamed = config.replace("name = alpha", "name = beta")
    target = site.target("config", path=alpha.directory / "config.ini", health="false",
                         timeout=ms(2500))
    site.push(target, site.source(renamed)).expect("1 failed")
    assert site.wait_applied()["alpha"]["key"] == key
    alpha.down()
    alpha.write("config.ini", renamed, 0o644)
    alpha.up()
    wait_until(lambda: alpha.file("machine-key.pub").endswith(" beta\n"))
    assert alpha.public_key() != key
