"""The ordinary course of a deployment."""

import re

import pytest
from deploy_fleet import DeployFleet


def test_a_file_is_installed_and_a_bad_one_is_rolled_back(net):
    fleet = DeployFleet(net, "a")
    target = fleet.target("app", check=f"grep good {fleet.root}/app || cat missing")
    assert fleet.push(target, fleet.source("good")).expect("0 applied")["a"]["signer"] == "ann"
    error = fleet.push(target, fleet.source("bad")).expect("1 failed")["a"]["error"]
    assert error.startswith("check: status 1: cat: ") and error.endswith("; restored")
    assert fleet.read("app") == ["good"]


@pytest.mark.slow
@pytest.mark.hosts
def test_a_machine_that_was_off_gets_the_release(net):
    fleet = DeployFleet(net, "a", "b", "c")
    fleet.power_off(fleet.hosts[2])
    fleet.push(fleet.target("app"), fleet.source("1")).expect("0 applied applied absent")
    assert fleet.read("app") == ["1", "1", None]
    fleet.power_on(fleet.hosts[2])
    fleet.wait_status("0 applied applied applied")
    assert fleet.read("app") == ["1"] * 3


def test_pushes_at_the_same_instant_get_different_serials(net, clock):
    fleet = DeployFleet(net, "a")
    clock.freeze(0)
    words = "bundle", fleet.target("app"), fleet.source("1"), "--sign", fleet.key
    serials = {int(re.search(rb"serial = (\d+)", done.stdout)[1])
               for done in (fleet.first.deploy(*words, env=clock.env) for _ in range(3))}
    assert 0 < max(serials) - min(serials) < 1000
