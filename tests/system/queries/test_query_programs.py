"""The programs of queries: their children, their end, their output and their environment."""

import os
import re
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

import pytest
from journal_host import JournalHost
from local_host import KEY
from machine_helpers import AS_NOBODY, NOBODY, needs_root, rows
from net import PEER, holds, ms, wait_until
from procfs import has_ended
from value_host import single


# Both end at the latest when the test removes `gate`.
WAITING = "echo $$ >pid; while [ -e gate ]; do sleep 0.02; done; touch ended"
SERVER = """(while [ -e gate ]; do echo out; echo err >&2; echo >>beats; sleep 0.02; done) &
echo started"""
# A service that runs the script `step` whenever it appears, until `gate` is removed.
SERVICE = """(while [ -e gate ]; do
if [ -e step ]; then sh step || exit; rm step; fi; sleep 0.02; done) >/dev/null &"""
FLOOD = "seq 500000 >&2"


@pytest.fixture
def serve(net):
    """serve(script) starts a daemon whose query Deploy runs the script, and returns its host."""
    net.start_seeds(1)
    host = JournalHost(net, queries__Deploy="sh program")
    (host.directory / "gate").touch()

    def start(script):
        (host.directory / "program").write_text(script)
        host.up()
        wait_until(net.known)
        return host
    yield start
    (host.directory / "gate").unlink(missing_ok=True)


def result(host, *options, **how):
    return rows(host.run("--query", "Deploy", "--json", *options, **how))[0]


def started(directory):
    """Waits for WAITING to start, and returns its process id."""
    path = directory / "pid"
    pid = int(wait_until(lambda: path.exists() and path.read_text(), 20, "the program starts"))
    path.unlink()
    return pid


@pytest.mark.sanitize
def test_a_server_outlives_the_program_that_started_it(serve):
    host = serve(SERVER)
    answer = result(host)
    assert answer["result"] == "ok" and "started\n" in answer["data"]
    beats = host.directory / "beats"
    wait_until(beats.exists)
    for step in lambda: None, host.process.kill:
        step()
        before = len(beats.read_text())
        wait_until(lambda before=before: len(beats.read_text()) > before + 10, 10, "it goes on")


@pytest.fixture
def service(net):
    """Yields a host on which a query has started SERVICE, and a function that runs a step."""
    def step(script):
        (host.directory / "draft").write_text(script)
        path = (host.directory / "draft").rename(host.directory / "step")
        wait_until(lambda: not path.exists(), 40, "the service goes on")

    host = single(net, queries__start="sh")
    (host.directory / "gate").touch()
    host.succeeds("--query", "start", SERVICE)
    yield host, step
    (host.directory / "gate").unlink()


@pytest.mark.sanitize
def test_the_stderr_of_a_service_is_escaped_and_bounded(service):
    host, step = service
    step(r"printf 'lost\033[2J' >&2")
    host.process.wait_log(r"query start: lost\\x1b\[2J")
    step(FLOOD)
    host.down()
    log = host.process.log_text()
    assert re.search(r"start printed \d+ bytes before", log)
    assert 100 < log.count("query start: ") < 1000
    step(FLOOD)


def test_log_data_no_hides_the_stderr_of_a_service(service):
    host, step = service
    host.reload(log__data="no")
    step(FLOOD)
    host.down()
    assert "query start" not in host.process.log_text()


@pytest.mark.slow
def test_a_frozen_daemon_does_not_block_a_service_for_ever(service):
    host, step = service
    host.process.send_signal(signal.SIGSTOP)
    try:
        step(FLOOD)
    finally:
        host.process.send_signal(signal.SIGCONT)


def test_a_cancelled_program_ends_with_its_children(serve):
    host = serve("sh -c '" + WAITING + "' & wait")
    asker = host.pipeline("--query", "Deploy", "--wait", "100")
    pid = started(host.directory)
    asker.kill()
    wait_until(lambda: has_ended(pid))
    assert not (host.directory / "ended").exists()


@pytest.mark.sanitize
@pytest.mark.slow
def test_no_cancel_survives_a_hang_up_and_the_deadline(serve):
    host = serve(WAITING)
    asker = host.pipeline("--query", "Deploy", "--no-cancel", "--wait", "100")
    pids = [started(host.directory)]
    asker.kill()
    done = host.run("--query", "Deploy", "--no-cancel", "--json", "--wait", ms(5000))
    assert (done.returncode, rows(done)[0]["result"]) == (1, "timeout")
    assert b"1 may still be running" in done.stderr
    pids.append(started(host.directory))
    holds(lambda: not any(map(has_ended, pids)), 0.5)
    (host.directory / "gate").unlink()
    wait_until(lambda: host.process.log_text().count("Deploy: ok") == 2)
    assert result(host, "--no-cancel")["result"] == "ok"
    assert host.run("--send", "--no-cancel", "x").returncode == 2


@pytest.mark.parametrize("options, number", [([], signal.SIGKILL),
                                             (["--no-cancel"], signal.SIGKILL),
                                             (["--no-cancel"], signal.SIGTERM)],
                         ids=["killed", "no-cancel-killed", "no-cancel-stopped"])
def test_a_program_does_not_outlive_the_daemon(serve, options, number):
    host = serve(WAITING)
    host.pipeline("--query", "Deploy", "--wait", "100", *options, expect=None)
    pid = started(host.directory)
    host.process.kill() if number == signal.SIGKILL else host.down()
    wait_until(lambda: has_ended(pid))


@pytest.mark.sanitize
def test_a_failure_has_the_end_of_stderr_and_truncated_text_stays_text(serve):
    def run(script):
        return result(host, script)

    host = serve('eval "$(cat)"')
    failed = run("echo out; seq 2000 >&2; echo disk full >&2; exit 3")
    assert (failed["result"], failed["status"], failed["data"]) == ("failed", 3, "out\n")
    assert failed["stderr"].endswith("\n2000\ndisk full\n") and len(failed["stderr"]) == 1024
    host.process.wait_log("query Deploy: disk full")
    assert re.findall(r"query Deploy:? ([\w ]+)", host.process.log_text()) == [
        "printed 8398 bytes before these lines", *map(str, range(1902, 2001)), "disk full"]
    assert "stderr" not in run("echo noise >&2")
    shown = host.run("--query", "Deploy", r"printf 'a\033[2J\n' >&2; exit 1").stdout
    assert shown.endswith(rb"failed (status 1)  stderr: a\x1b[2J" + b"\n")
    cut = run(r"yes € | tr -d '\n' | head -c 90000 | tee /dev/stderr; exit 1")
    assert cut["truncated"] and "encoding" not in cut
    assert (cut["data"], cut["stderr"]) == ("€" * (65536 // 3), "€" * (1024 // 3))


@pytest.mark.parametrize("status, priority, data", [(1, 4, "yes"), (0, 6, "yes"), (1, 4, "no")])
def test_stderr_forges_no_entry_of_the_system_log(net, seed, status, priority, data):
    host = JournalHost(net, log__data=data, queries__Deploy=f"sh -c 'cat >&2; exit {status}'")
    script = 'JOURNAL_STREAM=$(stat -Lc %d:%i /proc/self/fd/2) exec "$@"'
    daemon = host.start(["sh", "-c", script, "-", PEER], "daemon")
    wait_until(net.known)
    assert result(host, "a\x1b[2J\n<0>b\r<1>c")["status"] == status
    assert daemon.ends() == 0
    lines = daemon.err().splitlines()
    assert all(re.match(r"<[46]>(--|in|out) ", line) for line in lines), lines
    assert [line for line in lines if "Deploy" in line] == [
        f"<{priority}>--  query Deploy: {text}" for text in (r"a\x1b[2J", r"<0>b\r<1>c")
        if data == "yes"]


def test_the_environment_and_the_warning_about_stdin(net):
    net.start_seeds(1)
    host = JournalHost(net, queries__Deploy="env", queries__echo="cat")
    host.env = {"NOTIFY_SOCKET": str(host.directory / "notify")}
    host.up()
    wait_until(net.known)
    variables = host.ask("--query", "dEPLOY")[0]["data"].splitlines()
    assert "SEEDPEER_QUERY_NAME=Deploy" in variables
    assert not [line for line in variables if line.startswith("NOTIFY_SOCKET=")]
    (host.directory / "input").write_text("piped")
    for options, data, left, warns in (([], "", b"piped", True),
                                       (["given"], "given", b"piped", False),
                                       (["--file", "-"], "piped", b"", False)):
        with open(host.directory / "input", "rb") as stdin:
            done = host.run("--query", "echo", "--json", *options, input=None, stdin=stdin)
            assert (rows(done)[0]["data"], stdin.read()) == (data, left)
        assert (b"add --file -" in done.stderr) == warns
    assert b"warning" not in host.run("--query", "echo").stderr


@pytest.fixture
def service_home():
    """A directory of the user `seedpeer`, whom only its own `passwd` names."""
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode != 0:
        pytest.skip("no mount namespaces here")
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        home = Path(name)
        (home / "passwd").write_text(f"root:x:0:0::/:\nseedpeer:x:{NOBODY}:{NOBODY}::/:\n")
        (home / "key").write_text(KEY + "\n")
        (home / "key").chmod(0o600)
        (home / "program").write_text(WAITING)
        (home / "gate").touch()
        for path in home, home / "key":
            os.chown(path, NOBODY, NOBODY)
        yield home


@needs_root
def test_root_cancels_through_the_service_and_asks_without_it(net, service_home):
    home = service_home
    net.set_up(1)
    net.set_key(KEY)
    net.seed(0)
    other = JournalHost(net, "other").up()
    (home / "config.ini").write_text(
        f"{net.config.read_text()}[security]\nkey_file = {home}/key\n[control]\n"
        f"directory = {home}/run\n[queries]\nq = sh program\n")
    peer = ["env", "-C", str(home), shutil.copy(PEER, home)]
    root = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/passwd && exec "$@"',
            str(home / "passwd"), *peer]
    daemon = net.start([*AS_NOBODY, *peer, "-l", f"{net.host}:0"], "service")
    wait_until(lambda: len(net.known()) == 2 and list(home.glob("run/local-*")))
    asker = net.start([*root, "--query", "q", "--wait", "100"], "root")
    pid = started(home)
    asker.kill()
    wait_until(lambda: has_ended(pid))
    assert daemon.ends() == 0
    wait_until(lambda: net.known() == {other.listen})
    done = net.run(*root, "--query", "ping", "--json")
    assert (done.returncode, [row["address"] for row in rows(done)]) == (0, [other.listen])
