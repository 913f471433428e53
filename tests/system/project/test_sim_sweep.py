"""scripts/sim-sweep.sh accepts only the failures that scripts/sim-expected.txt lists."""

import os

import pytest
from build_helpers import ROOT

SILENT = "sim: R10 is broken at 1 s: 9 messages are missing without a word"
SLOW = "sim: the slow machine is broken at 1 s: healthy peers take 4288 ms"


@pytest.mark.parametrize("options, complaint, code, status, verdict", [
    ("--from 249", SILENT, 1, 0, "fails as expected"),
    ("--slow --from 167", SLOW, 1, 0, "a distant child of the slow machine"),
    ("--from 24", SILENT, 1, 1, "FAILED (1)"),
    ("--from 49", SILENT, 1, 1, "FAILED (1)"),
    ("--values --from 249", SILENT, 1, 1, "FAILED (1)"),
    ("--from 249", "sim: I3 is broken", 1, 1, "FAILED (1)"),
    ("--from 249", SILENT, 134, 1, "FAILED (134)"),
    ("--from 249", "", 0, 1, "FAILED (it passes"),
    ("--from 24", "", 0, 0, "24 ok"),
])
def test_only_a_listed_failure_is_accepted(net, options, complaint, code, status, verdict):
    sim = net.directory / "sim"
    sim.write_text(f"#!/bin/sh\necho '{complaint}' >&2\nexit {code}\n")
    sim.chmod(0o755)
    done = net.run("bash", str(ROOT / "scripts/sim-sweep.sh"), *options.split(), "1",
                   env={"PATH": os.environ["PATH"], "SIM": str(sim)}, timeout=40)
    assert done.returncode == status, done.stderr
    assert verdict in done.stdout.decode()
