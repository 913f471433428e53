"""Which programs contain tests/invariants and tests/late. Most tests would pass without them."""

import os
import re
import subprocess

import pytest

from build_helpers import ROOT

TESTS = {"sim", "unit/engine/test_catalog", "fuzz/replay_sketch", "fuzz/fuzz_sketch"}
PRODUCT = {"bin/seed", "bin/peer", "bin/deploy", "bin/lib/libseedpeer.so.0"}


@pytest.mark.parametrize("options, checked", [([], TESTS), (["INVARIANTS=yes"], TESTS | PRODUCT)])
def test_the_product_links_the_checks_only_on_request(tmp_path, options, checked):
    """The environment is no request, because the builds of packages inherit it."""
    commands = subprocess.check_output(
        ["make", "-nC", ROOT, f"BUILD={tmp_path}", f"BIN={tmp_path}/bin", *options, "all",
         *(tmp_path / name for name in TESTS)],
        text=True, env={**os.environ, "INVARIANTS": "yes"}).replace("\\\n", "")
    link = rf"-o {re.escape(str(tmp_path))}/(\S+) .*--wrap=catalog_.*/checks\.a"
    assert set(re.findall(link, commands)) == checked
    link = rf"-o {re.escape(str(tmp_path))}/(\S+) .*--wrap=pthread_create.*/late\.a"
    assert set(re.findall(link, commands)) == checked & PRODUCT


@pytest.mark.parametrize("goal", ["install", "deb", "bench"])
def test_the_checks_are_never_shipped_or_measured(tmp_path, goal):
    done = subprocess.run(["make", "-nC", ROOT, f"BUILD={tmp_path}", "INVARIANTS=yes", goal],
                          capture_output=True, text=True)
    assert done.returncode == 2 and "only for tests" in done.stderr
