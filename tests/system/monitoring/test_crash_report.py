"""A crash leaves one line that leads to its place, and still ends the process by its signal."""

import fcntl
import os
import re
import signal
import subprocess
from pathlib import Path

import pytest
from build_helpers import ROOT, once

pytestmark = once
SOURCE = Path(__file__).with_name("crasher.c")
LINE = re.compile(r"seedpeer [\d.]+ crashed: (?P<cause>.+) in thread (?P<thread>.+), "
                  r"build (?P<build>[0-9a-f]{12}), at(?P<stack>( -| 0x[0-9a-f]{6})+)\n")


def build(folder, *flags):
    subprocess.run(["cc", "-g", "-pthread", "-D_GNU_SOURCE", '-DSEEDPEER_VERSION="1.2"', *flags,
                    "-funwind-tables", "-Wl,--build-id", f"-I{ROOT}/src", SOURCE,
                    ROOT / "src/io/os/crash.c", "-o", folder / "crasher"], check=True)
    return folder / "crasher"


@pytest.fixture(scope="module")
def crasher(tmp_path_factory):
    return build(tmp_path_factory.mktemp("crasher"))


def run(program, how, stderr=subprocess.PIPE):
    return subprocess.run([program, how], cwd=program.parent, stderr=stderr, text=True, timeout=60)


def crash(program, how, number=signal.SIGSEGV):
    done = run(program, how)
    line = LINE.fullmatch(done.stderr)
    assert line and (done.returncode, line["cause"]) == (-number, number.name), done
    return line


def places(program, line):
    """Returns the comments of the source lines that the report leads to."""
    found = subprocess.check_output(["addr2line", "-e", program], text=True,
                                    input="\n".join(re.findall(r"0x\w+", line["stack"])))
    source = SOURCE.read_text().splitlines()
    return [comment for number in re.findall(r"crasher\.c:(\d+)", found)
            for comment in re.findall(r"/\* (.*) \*/", source[int(number) - 1])]


@pytest.mark.parametrize("flags", ["-fPIE -pie", "-no-pie"])
def test_the_line_leads_to_the_place_and_its_caller(tmp_path, flags):
    program = build(tmp_path, *flags.split())
    line = crash(program, "fault")
    assert places(program, line) == ["the fault", "the call"]
    assert f" {line['build']}" in subprocess.check_output(["readelf", "-n", program], text=True)
    assert places(program, crash(program, "abort", signal.SIGABRT)) == ["the abort"]


def test_a_damaged_stack_is_reported_without_its_data(crasher):
    line = crash(crasher, "stack")
    assert places(crasher, line) == ["the fault"] and "4141" not in line["stack"]
    assert crash(crasher, "jump")["stack"].startswith(" -")  # data has become the place


def test_threads_that_crash_together_write_one_line(crasher):
    assert crash(crasher, "threads")["thread"] == "a?worker"


def test_a_full_or_closed_stderr_does_not_change_the_signal(crasher):
    reader, writer = os.pipe()
    os.write(writer, bytes(fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)))
    assert run(crasher, "fault", writer).returncode == -signal.SIGSEGV
    os.close(reader)
    assert run(crasher, "fault", writer).returncode == -signal.SIGSEGV
    os.close(writer)


def test_the_seed_and_the_daemon_report_the_abort_by_a_watchdog(net):
    seed, = net.start_seeds(1)
    for process in net.peer(wait=True), seed:
        process.expect = -signal.SIGABRT
        process.send_signal(signal.SIGABRT)
        assert process.wait() == -signal.SIGABRT
        assert [line["cause"] for line in LINE.finditer(process.err())] == [
            "SIGABRT from another process"]
