"""Many tests wait until procfs.py finds nothing, so it must find what exists."""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import procfs
import pytest
from net import wait_until


def test_a_process_is_seen_until_it_is_reaped():
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child:
        wait_until(lambda: procfs.thread_names(child.pid) == ["cat"])
        assert procfs.descriptors(child.pid)[0].startswith("pipe:")
        assert not procfs.has_ended(child.pid)
        child.kill()
        wait_until(lambda: procfs.has_ended(child.pid))
        assert child.pid in procfs.family(os.getpid())
    assert child.pid not in procfs.family(os.getpid())


def test_the_descendants_of_every_thread_are_found():
    with ThreadPoolExecutor(1) as pool, pool.submit(
            subprocess.Popen, ["sh", "-c", "sh -c 'echo $$; exec cat'; true"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE).result() as child:
        assert int(child.stdout.readline()) in procfs.family(os.getpid())


def test_a_process_outlives_its_main_thread():
    code = ("import ctypes, os, threading; threading.Thread(target=os.read, args=(0, 1)).start(); "
            "ctypes.CDLL(None).pthread_exit(0)")
    with subprocess.Popen([sys.executable, "-c", code], stdin=subprocess.PIPE) as child:
        wait_until(lambda: "Z" in procfs.states(child.pid))
        assert not procfs.has_ended(child.pid)


def test_only_what_has_vanished_is_omitted():
    assert procfs.threads("self", "missing") == {}
    with pytest.raises(IsADirectoryError):
        procfs.read("self", "task")


def test_a_process_may_be_reaped_during_a_path_lookup():
    """An open directory stands for the part of the path that was already resolved."""
    with subprocess.Popen(["true"]) as child:
        directory = os.open(f"/proc/{child.pid}", os.O_RDONLY)
    for pid in f"self/fd/{directory}", child.pid:
        assert procfs.has_ended(pid) and procfs.link(pid, "exe") == ""
        assert procfs.children(pid) == [] and procfs.descriptors(pid) == {}
    os.close(directory)
