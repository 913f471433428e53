"""Mirrors a host's folder `site` to its folder `www`, also with faults."""

import contextlib
import shutil
import subprocess

from fixtures import preloaded
from local_host import OBEY_FILE_MODES
from net import PEER

CHUNK, SEGMENT = 1 << 16, 1 << 24  # a copy is written and synced in these steps
UPLOAD = ("upload", "--mirror", "site", "media")
DOWNLOAD = ("download", "--mirror", "media", "www")


def make(host, tree, name="site"):
    """In a tree, None stands for a folder."""
    root = host.directory / name
    shutil.rmtree(root, ignore_errors=True)
    root.mkdir()
    for path, data in sorted(tree.items()):
        if data is None:
            (root / path).mkdir(parents=True)
        else:
            (root / path).write_bytes(data)
    return root


def shown(host):
    root = host.directory / "www/current"
    return {str(path.relative_to(root)): None if path.is_dir() else path.read_bytes()
            for path in root.rglob("*")}


def publish(host, tree, *options):
    make(host, tree)
    return host.succeeds(*UPLOAD, *options).stderr.decode()


def install(host):
    (host.directory / "www").mkdir(exist_ok=True)
    host.succeeds(*DOWNLOAD)
    return shown(host)


def interrupt(host, size, program=PEER):
    """Runs a download that ends when a file reaches this size."""
    (host.directory / "www").mkdir(exist_ok=True)
    done = host.net.run(*host.prefix, "prlimit", "--core=0", f"--fsize={size}", program, *DOWNLOAD,
                        "--wait=60", timeout=100)
    assert done.returncode != 0


def traced(host, step=0, fault="error", **variables):
    """Downloads with a fault at this step, and returns the status and the calls that succeeded.
    The shim watches a program named deploy, and sees syncfs only in a folder named files."""
    trace, program = host.directory / "trace", host.directory / "deploy"
    if not program.exists():
        program.symlink_to(PEER)
    trace.unlink(missing_ok=True)
    variables.update(preloaded("crash_shim", host.directory), CRASH_TRACE=trace, CRASH_AT=step,
                     CRASH_FAULT=fault)
    done = host.net.run(*host.prefix, "env", *(f"{k}={v}" for k, v in variables.items()), program,
                        *DOWNLOAD, "--wait=60", timeout=100)
    return done.returncode, [line.split()[0] for line in trace.read_text().splitlines()]


@contextlib.contextmanager
def small_disk(host, options):
    """Puts the destination on a tmpfs. Needs root."""
    mount = f'mount -t tmpfs -o {options} small "$0" && exec "$@"'
    with subprocess.Popen(["unshare", "-m", "sh", "-c", mount, make(host, {}, "disk"),
                           *OBEY_FILE_MODES, "sh", "-c", "echo; exec cat"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline()
        (host.directory / "www").symlink_to(f"/proc/{holder.pid}/root{host.directory}/disk")
        yield
