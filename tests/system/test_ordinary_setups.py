"""Configurations and surroundings that operators come up with."""

import contextlib
import os
import re
import signal
from pathlib import Path

import client
import pytest
from net import PEER, SEED, wait_until


def test_doctor_reports_one_seed_under_two_names(net, seed):
    port = client.split_address(seed.address)[1]
    done = net.run(PEER, "--doctor", "--set", f"seeds.twin=localhost:{port}")
    assert done.returncode == 10 and b"node1 and twin are the same seed" in done.stdout


@pytest.mark.parametrize("program", [SEED, PEER], ids=["seed", "peer"])
def test_a_signal_ends_a_program_that_waits_for_its_configuration(net, program):
    def connect():
        with contextlib.suppress(OSError):
            return os.open(net.directory / "pipe", os.O_WRONLY | os.O_NONBLOCK)

    os.mkfifo(net.directory / "pipe")
    process = net.start([program, "-c", "pipe"], "waiting", expect=None)
    with open(wait_until(connect), "wb"):
        assert process.ends() == -signal.SIGTERM


def test_the_page_has_only_relative_addresses_and_so_works_behind_a_proxy():
    page = Path(__file__).parents[2] / "src/map/page"
    texts = [path.read_text() for path in page.iterdir() if path.suffix in (".html", ".js")]
    assert texts and not re.findall(r"""["'`]/[a-z]+""", "".join(texts))
