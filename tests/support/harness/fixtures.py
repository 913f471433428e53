"""Fixtures and hooks of the process tests, imported by tests/conftest.py;
what they hand out is in net.py and client.py."""

import contextlib
import faulthandler
import importlib
import os
import pty
import signal
import struct
import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest

import build_helpers
import late
import net as daemons
from build_helpers import CC, built_once


def pytest_addoption(parser):
    parser.addoption("--no-skips", action="store_true", help="a skipped test fails")


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    report = (yield).get_result()
    if report.skipped and item.config.getoption("no_skips"):
        report.outcome, report.longrepr = "failed", f"--no-skips: {report.longrepr[2]}"
    setattr(item, "report_" + call.when, report)


@contextlib.contextmanager
def alarm_fails_the_test():
    def ring(*_):
        faulthandler.dump_traceback(sys.stderr)
        raise TimeoutError("this test takes too long")
    with contextlib.ExitStack() as undo:
        if threading.current_thread() is threading.main_thread():
            undo.callback(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, ring))
        else:  # nothing can interrupt this thread: the process dies
            faulthandler.register(signal.SIGALRM, sys.__stderr__, chain=True)
            undo.callback(faulthandler.unregister, signal.SIGALRM)
        yield


@pytest.fixture(autouse=True)
def guard(request):
    """No test hangs: after two minutes (ten for a long one) it fails where it stands."""
    seconds = 600 if request.node.get_closest_marker("slow") else 120
    with alarm_fails_the_test():
        signal.alarm(int(seconds * daemons.SLOW * late.stretch()))
        yield
        signal.alarm(0)


@pytest.fixture
def figures(record_property):
    """figures(text): what a long test measured, to be seen at the end of the run."""
    return lambda text: record_property("figures", text)


@pytest.fixture
def report(figures):
    """Like `figures`, but adds the load, and also prints the line at once."""
    def add(text):
        line = f"{text} (load {os.getloadavg()[0]:.0f})"
        print(line, flush=True)
        figures(line)
    return add


def pytest_terminal_summary(terminalreporter):
    lines = [text for report in terminalreporter.getreports("passed") if "slow" in report.keywords
             for name, text in report.user_properties if name == "figures"]
    if lines:
        terminalreporter.section("figures")
        terminalreporter.write("".join(f"{line}\n" for line in lines))


@pytest.fixture(params=[pytest.param(False, id="small", marks=pytest.mark.sanitize),
                        pytest.param(True, id="full", marks=pytest.mark.slow)])
def full(request):
    """Runs a test twice: small, also with sanitizers, and at full size as a slow test."""
    return request.param


@pytest.fixture(params=["127.0.0.1", "::1"], ids=["v4", "v6"])
def host(request):
    """A test that names this fixture runs once on each."""
    if request.param == "::1" and not daemons.has_ipv6():
        pytest.skip("no IPv6 here")
    return request.param


@pytest.fixture
def net(request, tmp_path):
    """Daemons on the test's `host`, or on 127.0.0.1."""
    on = request.getfixturevalue("host") if "host" in request.fixturenames else "127.0.0.1"
    n = daemons.Net(on, tmp_path)
    yield n
    problems = n.close()
    called = getattr(request.node, "report_call", None)
    if problems or (called and called.failed):
        print(n.tails())
    if problems:
        pytest.fail("\n".join(problems), pytrace=False)


@pytest.fixture
def seed(net):
    """One seed with the default settings."""
    return net.start_seeds(1)[0]


@pytest.fixture(scope="session", autouse=True)
def shared_builds(tmp_path_factory):
    own = tmp_path_factory.getbasetemp()
    build_helpers.shared = own.parent if "PYTEST_XDIST_WORKER" in os.environ else own


def compiled_shim(name):
    return built_once(f"{name}.so", lambda library: subprocess.run(
        [*CC, "-shared", "-fPIC", "-O1", "-o", library,
         Path(__file__).parents[1] / f"shims/{name}.c",
         "-ldl"], check=True)).read_bytes()


def preloaded(name, directory):
    """The environment of a program that this source stands in front of."""
    library = directory / f"{name}.so"
    if not library.exists():
        library.write_bytes(compiled_shim(name))
    # By default ASan refuses to start behind another library.
    asan = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    return {"LD_PRELOAD": str(library), "ASAN_OPTIONS": asan}


@pytest.fixture
def names(tmp_path):
    """The environment of a program that knows the names of names_shim.c."""
    return preloaded("names_shim", tmp_path)


@pytest.fixture
def clock(tmp_path):
    """clock(seconds) throws the wall clock of all that were started with clock.env.
    clock.freeze(seconds) stops it so far from now."""
    library, offset = preloaded("clock_shim", tmp_path), tmp_path / "offset"
    offset.write_bytes(struct.pack("qqq", 0, 0, 0))

    def throw(seconds, frozen=0, uptime=0):
        with open(offset, "r+b") as f:
            f.write(struct.pack("qqq", int(seconds), int(frozen), uptime))
    throw.freeze = lambda seconds: throw(0, time.time() + seconds)
    throw.env = {**library, "CLOCK_SHIM": str(offset)}
    return throw


@pytest.fixture
def seedpeer(monkeypatch):
    """The Python module of the build under test."""
    if daemons.SLOW > 1:
        pytest.skip("Python cannot load a sanitized library")
    monkeypatch.syspath_prepend(daemons.BIN / "lib")
    return importlib.import_module("seedpeer")


@pytest.fixture
def terminal(net):
    """terminal(program, option, ...) starts a daemon on a pseudo terminal."""
    try:
        for fd in pty.openpty():
            os.close(fd)
    except OSError as error:
        pytest.skip(f"no pseudo terminals here ({error}); is /dev/pts mounted?")
    open_ones = []

    def start(*argv):
        t = daemons.Terminal(net, list(argv), "terminal")
        open_ones.append(t)
        return t
    yield start
    problems = net.close()
    for t in open_ones:
        screen = t.read()
        t.close()
        assert not daemons.REPORT.search(screen), screen
    assert not problems
