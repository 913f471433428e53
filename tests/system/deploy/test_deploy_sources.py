"""Results name the file or folder that was pushed."""

import contextlib

from deploy_fleet import DeployFleet
from net import Terminal


def test_results_name_the_source_in_json_and_on_a_terminal(net):
    fleet = DeployFleet(net, "a")
    target, host = fleet.target("app"), fleet.first
    for name in "app-1.4", "app-1.5", "bundled":
        (fleet.work / name).mkdir()
        (fleet.work / name / "app").write_text(name)
    (fleet.work / "current").symlink_to("app-1.4")
    assert fleet.push(target, f"{fleet.work}/current/")["a"]["source"] == "app-1.4"
    assert fleet.push(target, fleet.work / "app-1.5", "--dry-run")["a"]["source"] == "app-1.4"
    assert "app-1.5" not in host.stored("sources")["app"]
    assert fleet.status()["a"]["source"] == "app-1.4"
    assert host.deploy("status").stdout.endswith(b"  ann\n")
    with contextlib.closing(Terminal(net, host.argv("status"), "status")) as screen:
        screen.wait(r"^app .* ann  \(app-1\.4\)$")
        assert screen.process.wait() == 0
    bundle = host.deploy("bundle", target, fleet.work / "bundled", "--sign", fleet.key).stdout
    assert host.deploy("push", "-", input=bundle).returncode == 0
    assert fleet.status()["a"]["source"] is None
