"""What each combination of options gets, on a machine with a daemon."""

import pytest
from local_host import LocalHost
from net import free_port, wait_until

SEND, RECEIVE, BOTH = ["--send"], ["--receive"], ["--send", "--receive"]
LOG, PORT = ["--log-dir", "own-logs"], ["-l", "{address}"]
HOOK = ["--set", "hooks.join=/usr/bin/touch hooked"]


@pytest.mark.parametrize("options,expected", [
    (LOG + PORT, {"member", "log", "control", "clients", "configured hook"}),
    (SEND, {"client"}), (RECEIVE, {"client"}), (BOTH, {"client"}),
    (BOTH + ["--set", "log.level=debug"], {"client"}),
    (SEND + PORT, {"member"}), (RECEIVE + PORT, {"member"}),
    (SEND + LOG, {"member", "log", "control"}), (RECEIVE + LOG, {"member", "log", "control"}),
    (SEND + HOOK, {"member", "hook"}), (RECEIVE + HOOK, {"member", "hook"}),
], ids=lambda value: " ".join(value) if isinstance(value, list) else "")
def test_what_a_program_gets(net, seed, options, expected):
    host = LocalHost(net, f"{net.host}:{free_port(net.host)}")
    host.daemon()
    host.configure({"hooks.join": "/usr/bin/touch configured"})
    address = f"{net.host}:{free_port(net.host)}"
    program = host.pipeline(*(option.format(address=address) for option in options))

    def seen():
        status, sockets = host.status(), [path.name for path in host.directory.glob("run/*")]
        return {name for name, present in {
            "client": status.get("clients") == 1,
            "member": status.get("neighbors") == 1,
            "log": any(host.directory.glob("own-logs/clients/*.log")),
            "control": sum(name.startswith("peer-") for name in sockets) == 2,
            "clients": sum(name.startswith("local-") for name in sockets) == 2,
            "hook": (host.directory / "hooked").exists(),
            "configured hook": (host.directory / "configured").exists(),
        }.items() if present}
    wait_until(lambda: seen() == expected, 20, expected)
    assert program.running() and program.ends(seconds=10) == 0
    assert seen() <= expected  # nothing more can appear now
