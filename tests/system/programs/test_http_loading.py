"""libmicrohttpd is the system's shared library, and only processes that serve HTTP load it."""

from pathlib import Path

import pytest
from net import PEER, SEED, free_port


def test_library_is_loaded_only_for_http(net):
    net.set_up(1)
    plain = net.peer(wait=True)
    serving = net.peer(wait=True, settings={"http.listen": f"{net.host}:{free_port(net.host)}"})
    assert "libmicrohttpd.so" not in Path(f"/proc/{plain.pid}/maps").read_text()
    assert "libmicrohttpd.so" in Path(f"/proc/{serving.pid}/maps").read_text()


@pytest.mark.parametrize("program", [SEED, PEER], ids=["seed", "peer"])
def test_unusable_library_is_an_error_only_with_http(net, program):
    net.set_up(1)
    (net.directory / "libmicrohttpd.so.12").write_text("damaged")
    env = {"LD_LIBRARY_PATH": str(net.directory)}
    assert net.run(program, "--check", env=env).returncode == 0
    for options in [], ["--check"]:
        done = net.run(program, "--set", f"http.listen={net.host}:0", *options, env=env)
        assert done.returncode == 1 and b"libmicrohttpd.so.12" in done.stderr
