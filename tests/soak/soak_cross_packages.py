"""The packages of scripts/cross.sh, unpacked and run under qemu. Run by `scripts/soak.sh
platforms`. It builds them if they are out of date."""

import os
import re
import subprocess
from pathlib import Path

import pytest
from net import free_port, wait_until

ROOT = Path(__file__).resolve().parents[2]
BUILD = ROOT / os.environ.get("BUILD", "build")
# For each architecture: its emulator, its directory of libraries, and its version of ARM.
BOARDS = {"arm64": ("qemu-aarch64", "aarch64-linux-gnu", 8),
          "armhf": ("qemu-arm", "arm-linux-gnueabihf", 7)}


def output(*argv):
    return subprocess.run(argv, check=True, stdout=subprocess.PIPE, text=True).stdout


@pytest.fixture(scope="module")
def packages():
    return [ROOT / line for line in output(ROOT / "scripts/cross.sh").splitlines()]


@pytest.mark.parametrize("arch", BOARDS)
def test_the_package_stores_and_retrieves_a_file(net, tmp_path, packages, arch):
    qemu, triplet, arm = BOARDS[arch]
    deb, = (path for path in packages if path.match(f"seedpeer_*_{arch}.deb"))
    root = tmp_path / "root"
    output("dpkg-deb", "-R", deb, root)
    control = (root / "DEBIAN/control").read_text()
    assert f"\nArchitecture: {arch}\n" in control
    assert re.search(r"^Depends: libc6 \(>= .*libsodium", control, re.M)
    assert f"\narm_version='{arm}'" in (root / "DEBIAN/preinst").read_text()
    library = deb.with_name(deb.name.replace("seedpeer", "libseedpeer0"))
    assert f"/usr/lib/{triplet}/libseedpeer.so.0" in output("dpkg-deb", "-c", library)

    def program(name):
        return qemu, "-L", f"{BUILD}/cross/{arch}/root", f"{root}/usr/bin/seedpeer-{name}"

    def peer(*words):
        return net.run(*program("peer"), "-c", str(config), *words, timeout=120)

    config, sent, got = (tmp_path / name for name in ("board.ini", "sent", "got"))
    config.write_text(
        f"[seeds]\na = 127.0.0.1:{free_port('127.0.0.1')}\n"
        f"[peer]\nlisten = 127.0.0.1:{free_port('127.0.0.1')}\nstate_dir = {tmp_path}/state\n"
        f"[control]\ndirectory = {tmp_path}/run\n")
    sent.write_bytes(os.urandom(1_000_000) + bytes(2_000_000))
    assert output(*program("deploy"), "--version").startswith("deploy ")
    net.start([*program("seed"), "-c", str(config), "a"], "seed")
    net.start([*program("peer"), "-c", str(config)], "peer")
    wait_until(lambda: peer("status").returncode == 0, 60)
    for words in ("upload", str(sent), "app"), ("download", "app", str(got)):
        done = peer(*words)
        assert done.returncode == 0, done.stderr
    assert got.read_bytes() == sent.read_bytes()
