"""C programs and the Python module of the latest release run with today's library."""

import re
import shutil
import sys

import pytest
from journal_host import single
from net import BIN

# A release's scene `talk` frees one handle before the other has flushed its message. The
# acknowledgement usually arrives with the first handle's Bye, but nothing waits for it.
UNFLUSHED = re.compile(rb"seedpeer: last flush: 1 message is unconfirmed .*: no neighbor.*\n")


@pytest.fixture
def mixed(tmp_path, released):
    """Today's bin/, but with the Python module and the compiled C tests of the release.
    Both load the library from the lib/ there."""
    path = tmp_path / "mixed"
    shutil.copytree(released / "bin/tests", path / "tests")
    (path / "lib").mkdir()
    shutil.copy(released / "bin/lib/seedpeer.py", path / "lib")
    for name in "seed", "peer", "lib/libseedpeer.so.0":
        (path / name).symlink_to(BIN / name)
    return path


def run_scene(net, mixed, scene):
    program = mixed / "tests/calls"
    assert str(mixed) in net.run("ldd", program).stdout.decode()
    done = net.run(program, scene, timeout=90)
    assert done.returncode == 0, done.stderr
    assert done.stderr == b"" or (scene == "talk" and UNFLUSHED.fullmatch(done.stderr))


@pytest.mark.parametrize("scene", ["talk", "slow"])
def test_a_c_program_sends_and_receives(net, seed, mixed, scene):
    run_scene(net, mixed, scene)


def test_a_c_program_forks(net, seed, mixed):
    run_scene(net, mixed, "forked")


def test_a_c_program_uses_tasks(net, mixed):
    net.set_up(1)
    run_scene(net, mixed, "tasks")


def test_a_c_program_uses_values(net, mixed):
    host = single(net, peer__name="alpha", store__max_values="128K")
    done = net.run(*host.prefix, mixed / "tests/values", timeout=90)
    assert (done.returncode, done.stderr.decode()) == (0, "")


@pytest.mark.parametrize("scene", ["wrong_setup", "wrong_use"])
def test_a_c_program_gets_the_same_errors(net, mixed, scene):
    net.set_up(1)
    run_scene(net, mixed, scene)


def test_the_python_module_passes_its_own_tests(net, released, mixed):
    tests, = (released / "tests/system").rglob("test_python.py")
    done = net.run(sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider",
                   f"--basetemp={net.directory / 'tmp'}", tests,
                   env={"SEEDPEER_BIN": str(mixed)}, timeout=100)
    assert done.returncode == 0, (done.stdout + done.stderr).decode()
