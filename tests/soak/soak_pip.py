"""pip installs the module with its library. Run by `scripts/soak.sh pip`."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from net import free_port
from value_host import single

ROOT = Path(__file__).resolve().parents[2]
EXCHANGE = """
import sys
import seedpeer

network = {"seeds.a": sys.argv[1]}
with seedpeer.Peer(network, config="/dev/null", seed="a") as first:
    with seedpeer.Peer(network, config="/dev/null") as second:
        first.send("hello")
        event = second.receive(timeout=30)
        assert isinstance(event, seedpeer.Message) and event.data == b"hello"
libraries = {line.split()[-1] for line in open("/proc/self/maps") if "libseedpeer" in line}
assert len(libraries) == 1 and libraries.pop().startswith(sys.prefix)
"""
FILE = """
import os, sys
import seedpeer

os.chdir(sys.argv[1])
with open("sent", "wb") as file:
    file.write(os.urandom(3_000_000))
with seedpeer.Peer() as peer, open("sent", "rb") as sent, open("got", "wb") as got:
    peer.put_file("file~app", sent)
    peer.get_file("file~app", got)
"""


@pytest.fixture
def run(tmp_path):
    """Runs commands in a new virtual environment outside the checkout."""
    environment = {"PATH": f"{tmp_path}/venv/bin:{os.environ['PATH']}", "HOME": str(tmp_path),
                   "PIP_NO_INDEX": "1", "PYTHONDONTWRITEBYTECODE": "1",
                   "CFLAGS": os.environ.get("CFLAGS", "-O2")}

    def command(*argv, status=0, **variables):
        done = subprocess.run(argv, cwd=tmp_path, env=environment | variables, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        assert done.returncode == status, done.stdout
        return done.stdout

    command(sys.executable, "-m", "venv", "venv")
    return command


def check_installation(net, run, directory):
    host = single(net)
    run("python", "-c", FILE, host.directory)
    assert (host.directory / "got").read_bytes() == (host.directory / "sent").read_bytes()
    run("python", "-c", EXCHANGE, f"127.0.0.1:{free_port('127.0.0.1')}")
    run("/usr/bin/python3", "-m", "mypy", "--strict", "--python-executable", "venv/bin/python",
        "-c", EXCHANGE)
    run("pip", "uninstall", "-y", "seedpeer")
    assert not list(directory.glob("venv/**/*seedpeer*"))


@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="needs the git history")
def test_install_from_git(net, run, tmp_path):
    (tmp_path / ".gitconfig").write_text("[safe]\ndirectory = *\n")
    run("pip", "install", f"git+{ROOT.as_uri()}")
    check_installation(net, run, tmp_path)


def test_wheel_of_the_source_archive_installs_without_a_compiler(net, run, tmp_path):
    run("python", "-c", "import python_backend; python_backend.build_sdist('.')",
        PYTHONPATH=str(ROOT / "packaging"))
    run("pip", "wheel", *tmp_path.glob("*.tar.gz"))
    run("pip", "install", *tmp_path.glob("*.whl"), CC="false")
    check_installation(net, run, tmp_path)


def test_missing_build_dependencies_are_named(run, tmp_path):
    output = run("pip", "install", ROOT, status=1, PKG_CONFIG_LIBDIR=str(tmp_path))
    assert "please install" in output and "libsodium" in output
    assert "Traceback" not in output
