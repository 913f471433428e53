"""The compilation database that `make` writes for clangd."""

import json
import subprocess

from build_helpers import ROOT
from net import environment


def test_its_commands_find_the_headers_of_the_product_and_of_the_tests(tmp_path):
    top = tmp_path / 'a "quoted" checkout'
    top.mkdir()
    for name in "Makefile", "include", "src", "tests":
        subprocess.run(["cp", "-Rs", ROOT / name, top], check=True)
    (top / "tests/unit/.#test_unsaved.c").symlink_to("the lock of Emacs")
    (top / "tests/unit/helper (copy).c").touch()
    compile_nothing = ["-obin/seed", "-obin/peer", "-obin/deploy", "-olibrary"]
    subprocess.run(["make", "-sC", top, *compile_nothing, "BIN=bin", "BUILD=build"],
                   check=True, env=environment())
    entries = json.loads((top / "build/compile_commands.json").read_text())
    by_file = {entry["file"]: entry for entry in entries}
    for file in "src/library/lifecycle.c", "tests/unit/core/network/test_network.c":
        entry = by_file[file]
        subprocess.run([*entry["arguments"], "-fsyntax-only"], cwd=entry["directory"], check=True)
