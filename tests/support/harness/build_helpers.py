"""Helpers for the tests of the build and the installation; split from test_packaging.py."""

import fcntl
import os
import shlex
import shutil
import subprocess
from pathlib import Path

import net as daemons
import pytest
from net import BIN, SLOW

ROOT = Path(__file__).resolve().parents[3]
CC = shlex.split(os.environ.get("CC") or shutil.which("gcc-16") or "cc")
once = pytest.mark.skipif(SLOW > 1, reason="nothing of the programs' own, seen on the plain build")
# Link-time optimization compiles a file again for each program. The library's own files keep it,
# because the static library needs special flags for it.
QUICK_CC = f"""case $* in *' src/library/'*) ;; *' -c '*) set -- "$@" -fno-lto ;; esac
exec {shlex.join(CC)} "$@" -O0 -g0 -pipe -U_FORTIFY_SOURCE
"""
shared = None  # the folder of built_once(); a fixture sets it


def program(name):
    assert (BIN / "tests" / name).exists(), "run `make library-tests` first"
    return str(BIN / "tests" / name)


def make(tmp_path, *words, **variables):
    """With what is built already, and not a trace of it in that build."""
    # BIN is relative, because make cannot handle a space in the path of the checkout.
    given = {"BIN": os.path.relpath(BIN, ROOT), "BUILD": tmp_path / "build", **variables}
    done = subprocess.run(["make", "-s", "-C", ROOT, "-o", "all", *words,
                           *(f"{k}={v}" for k, v in given.items())],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=500 * SLOW, env=daemons.environment())
    assert done.returncode == 0, done.stdout
    return done.stdout


def built_once(name, build):
    """Returns a path that build(path) has created. All workers of a run share it."""
    path, done = shared / name, shared / f"{name}.done"
    with open(shared / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not done.exists():
            build(path)
            done.touch()
    return path


def debian_packages():
    """Returns the folder with the packages. They are not optimized, because that takes minutes."""
    def build(folder):
        folder.mkdir(exist_ok=True)
        (folder / "cc").write_text(QUICK_CC)
        printed = make(folder, "deb", CC=f"sh {folder}/cc").splitlines()[0]
        assert Path(printed) in folder.glob("build/packages/seedpeer_*.deb"), printed
    return built_once("debian", build) / "build/packages"
