"""Prints the events of seedpeer_receive, and "EINTR" when SIGUSR1 interrupts it. It calls the C
function, because the Python module waits only for seedpeer_fd.

Each argument starts a thread, and lists its ways to wait, such as "-1,2,poll": time limits in
milliseconds, or a poll of seedpeer_fd. The thread takes them in turn."""

import ctypes
import errno
import itertools
import os
import select
import signal
import sys
import threading

import seedpeer


def receive(ways):
    event = ctypes.POINTER(seedpeer._Event)()
    for way in itertools.cycle(ways.split(",")):
        if way == "poll":
            select.select([peer], [], [])
        result = seedpeer._lib.seedpeer_receive(peer._handle._pointer, ctypes.byref(event),
                                                0 if way == "poll" else int(way))
        if result == 0:
            os.write(1, ctypes.string_at(event.contents.data, event.contents.size) + b"\n")
            seedpeer._lib.seedpeer_release(event)
        elif result == -errno.ECANCELED:
            return
        elif result != -errno.ETIMEDOUT:
            os.write(1, f"{errno.errorcode[-result]}\n".encode())


def stop_on_signal():
    signal.sigwait([signal.SIGTERM])
    peer.stop()


signal.signal(signal.SIGUSR1, lambda *_: None)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM, signal.SIGUSR1])
with seedpeer.Peer({"wait": 600}) as peer:
    threading.Thread(target=stop_on_signal, daemon=True).start()
    others = [threading.Thread(target=receive, args=[ways]) for ways in sys.argv[2:]]
    for thread in others:
        thread.start()
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGUSR1])
    receive(sys.argv[1])
    for thread in others:
        thread.join()
