"""The build backend (PEP 517) for pip: packs the Python module with libseedpeer.

It uses only the standard library, so an installation needs no package index.
"""

from __future__ import annotations

import base64
import hashlib
import io
import os
import re
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
VERSION = re.findall(r"^VERSION := (\S+)", (ROOT / "Makefile").read_text("utf-8"), re.M)[0]
NAME = f"seedpeer-{VERSION}"
SONAME = "libseedpeer.so.0"
METADATA = f"""\
Metadata-Version: 2.2
Name: seedpeer
Version: {VERSION}
Summary: Broadcast between machines without a broker
License: MIT
Classifier: Operating System :: POSIX :: Linux
Classifier: Typing :: Typed
Requires-Python: >=3.9
""".encode()


def _run(command: list[str], failure: str) -> None:
    # The options of an enclosing make are not meant for this build.
    environment = {**os.environ, "MAKEFLAGS": "", "SAN": ""}
    try:
        status = subprocess.call(command, cwd=ROOT, env=environment)
    except OSError as error:
        sys.exit(f"seedpeer: cannot run {command[0]}: {error.strerror}")
    if status != 0:
        sys.exit(f"seedpeer: {failure}")


def _build_library() -> bytes:
    _run(["bash", "scripts/deps.sh", "--check"], "cannot build libseedpeer on this machine")
    with tempfile.TemporaryDirectory() as build:
        library = Path(build, "lib", SONAME)
        _run(["make", "-s", f"-j{len(os.sched_getaffinity(0))}", f"BUILD={build}", f"BIN={build}",
              f"CFLAGS={os.environ.get('CFLAGS', '-O2')}", str(library)],
             "building libseedpeer failed")
        return library.read_bytes()


def _record_line(path: str, content: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
    return f"{path},sha256={digest},{len(content)}\n"


def _tag() -> str:
    """The module uses ctypes, so the wheel depends on the platform but not on Python's ABI."""
    platform = re.sub(r"[-.]", "_", sysconfig.get_platform())
    if sys.maxsize < 2**32:  # the kernel may still have 64 bits
        platform = platform.replace("x86_64", "i686").replace("aarch64", "armv7l")
    return f"py3-none-{platform}"


def build_wheel(wheel_directory: str, config_settings: object = None,
                metadata_directory: str | None = None) -> str:
    info = f"{NAME}.dist-info"
    files = {
        "seedpeer/__init__.py": (ROOT / "src/library/seedpeer.py").read_bytes(),
        "seedpeer/py.typed": b"",
        f"seedpeer/{SONAME}": _build_library(),
        f"{info}/LICENSE": (ROOT / "LICENSE").read_bytes(),
        f"{info}/METADATA": METADATA,
        f"{info}/WHEEL": ("Wheel-Version: 1.0\nGenerator: seedpeer\nRoot-Is-Purelib: false\n"
                          f"Tag: {_tag()}\n").encode(),
    }
    record = "".join(_record_line(*file) for file in files.items())
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()
    target = Path(wheel_directory, f"{NAME}-{_tag()}.whl")
    with zipfile.ZipFile(target, "w") as wheel:
        for path, content in files.items():
            entry = zipfile.ZipInfo(path)
            entry.external_attr = 0o100644 << 16
            wheel.writestr(entry, content, zipfile.ZIP_DEFLATED)
    return target.name


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    """Builds the archive of `make dist`, and adds the metadata."""
    name = f"{NAME}.tar.gz"
    metadata = tarfile.TarInfo(f"{NAME}/PKG-INFO")
    metadata.size = len(METADATA)
    with tempfile.TemporaryDirectory() as build:
        _run(["bash", "packaging/dist.sh", VERSION, build], "packing the source failed")
        with tarfile.open(Path(build, name)) as source, \
                tarfile.open(Path(sdist_directory, name), "w:gz") as target:
            for entry in source:
                if entry.name != metadata.name:
                    target.addfile(entry, source.extractfile(entry) if entry.isfile() else None)
            target.addfile(metadata, io.BytesIO(METADATA))
    return name
