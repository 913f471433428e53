"""clean.sh, in a copy of the top directory."""

import shutil

import pytest
from build_helpers import ROOT
from net import ANSI, PEER, SEED, free_port, wait_until


@pytest.fixture
def clean(net):
    script = shutil.copy(ROOT / "clean.sh", net.directory)
    (net.directory / "bin").mkdir()
    return lambda *options: net.run(script, *options)


def tree(directory):
    return sorted(str(path.relative_to(directory)) for path in directory.rglob("*"))


def test_it_removes_the_colored_logs_and_keeps_the_programs(net, clean):
    net.set_up(1)
    programs, port = net.directory / "bin", free_port(net.host)
    logs = [programs / "servers/output_node1.log", programs / f"clients/output_{port}.log"]
    daemons = [net.start([shutil.copy(SEED, programs), "node1"], "seed"),
               net.start([shutil.copy(PEER, programs), "-l", f"{net.host}:{port}"], "peer")]
    wait_until(lambda: all(log.exists() and ANSI.search(log.read_text()) for log in logs),
               what="both logs have colored lines")
    assert [daemon.ends() for daemon in reversed(daemons)] == [0, 0]
    others = [name for name in tree(programs) if not name.startswith(("servers", "clients"))]
    for _ in range(2):
        assert clean().returncode == 0
        assert tree(programs) == others


def test_only_all_removes_the_build(net, clean):
    (net.directory / "build").mkdir()
    assert clean().returncode == 0 and clean("--al").returncode == 2
    assert tree(net.directory) == ["bin", "build", "clean.sh"]
    assert clean("--all").returncode == 0
    assert tree(net.directory) == ["clean.sh"]


@pytest.mark.parametrize("link, status", [("bin", 1), ("bin/servers", 0)])
def test_it_follows_no_symbolic_link(net, clean, link, status):
    elsewhere = net.directory / "elsewhere"
    (elsewhere / "servers").mkdir(parents=True)
    if link == "bin":
        (net.directory / link).rmdir()
    (net.directory / link).symlink_to(elsewhere)
    assert clean().returncode == status
    assert tree(elsewhere) == ["servers"]
