"""Reads /proc, where a process, thread or descriptor can vanish between any two system calls.

The kernel then fails with ENOENT or ESRCH. Path.glob and Path.exists raise the latter,
and os.path.realpath can raise both. These functions omit what has vanished.
"""

import contextlib
import os
from pathlib import Path

VANISHED = FileNotFoundError, ProcessLookupError


def read(pid, name):
    """Returns the text of /proc/PID/NAME, or "" if it has vanished."""
    with contextlib.suppress(*VANISHED):
        return Path(f"/proc/{pid}/{name}").read_text()
    return ""


def link(pid, name):
    with contextlib.suppress(*VANISHED):
        return os.readlink(f"/proc/{pid}/{name}")
    return ""


def entries(pid, directory):
    with contextlib.suppress(*VANISHED):
        return list(map(int, os.listdir(f"/proc/{pid}/{directory}")))
    return []


def threads(pid, name):
    """Returns the text of each thread's file NAME, by thread ID."""
    return {tid: text for tid in entries(pid, "task") if (text := read(pid, f"task/{tid}/{name}"))}


def thread_names(pid):
    return [name.strip() for name in threads(pid, "comm").values()]


def descriptors(pid):
    """Returns the target of each descriptor, by its number."""
    return {fd: target for fd in entries(pid, "fd") if (target := link(pid, f"fd/{fd}"))}


def states(pid):
    """Returns the state letters of the threads. A signal affects them one after another."""
    return {text.rpartition(") ")[2][0] for text in threads(pid, "stat").values()}


def has_ended(pid):
    """Also true for a zombie."""
    return states(pid) <= set("ZX")


def children(pid):
    """Includes zombies. The children of a thread are listed oldest first."""
    return [int(child) for text in threads(pid, "children").values() for child in text.split()]


def family(pid):
    return [pid, *(member for child in children(pid) for member in family(child))]
