"""The reload command of the systemd units returns only when the daemon has reloaded.
The marker then tells settings.target whether the daemon needs a restart."""

import re
import signal
import subprocess
from pathlib import Path

import pytest
from net import wait_until

UNITS = Path(__file__).parents[3] / "packaging" / "systemd"


@pytest.mark.parametrize("program", ["seed", "peer"])
def test_a_reload_waits_for_the_daemon(net, program):
    unit = (UNITS / f"{program}@.service").read_text()
    script = re.search(r'^ExecReload=/bin/sh -c "(.*)"$', unit, re.M)[1]
    marker = net.directory / "loaded"
    env = {re.search(r"^Environment=(\w+)=%t/", unit, re.M)[1]: marker.name,
           "NOTIFY_SOCKET": str(net.directory / "notify")}
    net.set_up(1)
    seed = net.seed(0, env=env if program == "seed" else {})
    daemon = seed if program == "seed" else net.peer(env=env, wait=True)

    env["MAINPID"] = str(daemon.pid)
    wait_until(marker.exists)
    daemon.send_signal(signal.SIGSTOP)
    reload = net.start(["sh", "-c", script], "reload", env=env)
    try:
        wait_until(lambda: not marker.exists())
        with pytest.raises(subprocess.TimeoutExpired):
            reload.popen.wait(0.2)
        # Without a marker, as with an older daemon, it does not wait.
        assert net.run("sh", "-c", script, env=env).returncode == 0
    finally:
        daemon.send_signal(signal.SIGCONT)
    assert reload.wait(10) == 0
    assert marker.read_text() == "complete\n"
    # The first setting needs a restart, and a later change must not hide that.
    for setting in "[http]\npublic = yes", "[http]\nqueries = yes":
        net.config.write_text(f"{net.config.read_text()}\n{setting}\n")
        assert net.run("sh", "-c", script, env=env).returncode == 0
        assert marker.read_text() == ""


def test_a_new_token_needs_a_restart(net):
    def reload_with(text):
        token.write_text(text)
        marker.unlink()
        daemon.send_signal(signal.SIGHUP)
        wait_until(marker.exists)
        return marker.read_text()

    marker, token = net.directory / "loaded", net.directory / "token"
    token.touch(0o600)
    token.write_text("a" * 16)
    net.set_up(1)
    daemon = net.peer(settings={"http.listen": "127.0.0.1:0", "http.token_file": token.name},
                      env={"RELOAD_MARKER": marker.name, "NOTIFY_SOCKET": "notify"})
    wait_until(marker.exists)
    assert reload_with("b" * 16) == ""
    assert reload_with("short") == ""
    assert reload_with("a" * 16 + "\n") == "complete\n"
