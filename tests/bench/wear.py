"""The rows of `--only wear`: what a daemon writes to its device.

The first of three daemons publishes lines of 256 bytes, and has its files on a fresh ext4 on a
loop device. The kernel counts the sectors. Mounting needs root.
"""

import contextlib
import os
import subprocess
import tempfile
import time
from pathlib import Path

from clusters import Daemons
from durable import SIZE, memory_file
from nodes import line
from rows import Bar, Row

IMAGE_BYTES, SECTOR_BYTES = 1 << 30, 512
BURST_BAR, TRICKLE_BAR = Bar("value", "<=", 2.3, 2), Bar("value", "<=", 1600, 500)


@contextlib.contextmanager
def loop_device(directory):
    """Mounts it, and yields a function that returns the bytes written so far."""
    def written():
        subprocess.run(["sync", "-f", directory], check=True)
        device = os.stat(directory).st_dev
        counters = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
        return int(counters.read_text().split()[6]) * SECTOR_BYTES

    image = directory.with_suffix(".img")
    image.touch()
    os.truncate(image, IMAGE_BYTES)
    directory.mkdir()
    subprocess.run(["/sbin/mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0",
                    image], check=True)
    subprocess.run(["mount", "-o", "loop", image, directory], check=True)
    try:
        yield written
    finally:
        subprocess.run(["umount", directory], check=True)


def burst(cluster, written, given):
    """Returns the bytes written for each byte of payload."""
    count = 5 * given.sizes.small
    with memory_file() as source:
        source.writelines(line(ord("M"), 0, i, SIZE) for i in range(count))
        source.seek(0)
        before = written()
        sender = cluster.spawn(cluster.sender(), stdin=source)
        cluster.wait(lambda: sender.poll() == 0, "the publisher")
    return (written() - before) / (count * SIZE)


def trickle(cluster, written, given):
    """Returns the KiB written in a minute."""
    def send(numbers):
        for number in numbers:
            os.write(sender.stdin.fileno(), line(ord("M"), 0, number, SIZE))
            time.sleep(1)

    seconds = 1 if given.quick else 60
    sender = cluster.spawn(cluster.sender(), stdin=subprocess.PIPE)
    with sender.stdin:
        send(range(seconds // 2))
        before = written()
        send(range(seconds, 2 * seconds))
        return (written() - before) / 1024 * 60 / seconds


def measure(load, log_level, programs, given):
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=given.out)))
        written = stack.enter_context(loop_device(directory / "host0"))
        cluster = Daemons(directory, given.base, programs.resolve(), log_level=log_level)
        stack.callback(cluster.close)
        cluster.start()
        result = load(cluster, written, given)
        cluster.require_journals()
        return result


def wear(given):
    """Returns the rows, and their figures. These vary little, so there is one round."""
    def row(title, unit, bar, load, log_level):
        if os.geteuid() != 0:
            return Row("wear", title, unit, None, note="needs root")
        values, others = ([measure(load, log_level, programs, given)] if programs else []
                          for programs in (given.bin, given.against))
        return Row("wear", title, unit, None, bar=bar, values=values, others=others)

    given.out.mkdir(parents=True, exist_ok=True)
    rows = [row("disk bytes for a payload byte, no log", "", BURST_BAR, burst, "warn"),
            row("disk writes at one message a second", "KiB/min", TRICKLE_BAR, trickle, "info")]
    return rows, {row.title: [row.values, row.others] for row in rows}
