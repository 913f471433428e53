"""Publishes with the library in PYTHONPATH. Each input line is a JSON list of a command and its
arguments; each output line is its result as JSON."""

import errno
import json
import os
import select
import signal
import statistics
import sys
import threading
import time

import seedpeer

PAUSE_SECONDS = 0.002  # long enough for the daemon to number a message


def send(data_hex, options):
    peer.send(bytes.fromhex(data_hex), **options)


def flush(seconds):
    try:
        peer.flush(seconds)
    except OSError as error:
        return errno.errorcode[error.errno]
    return "ok"


def trickle(count):
    """Sends m0, m1 and so on, one at a time. Ends early at the next command."""
    for i in range(count):
        if select.select([sys.stdin], [], [], PAUSE_SECONDS)[0]:
            return i
        peer.send(f"m{i}")
    return count


def median_flush_seconds(count):
    seconds = []
    for _ in range(count):
        for text in "follows a flush", "deferred":
            time.sleep(5 * PAUSE_SECONDS)
            peer.send(text)
        start = time.monotonic()
        peer.flush()
        seconds.append(time.monotonic() - start)
    return statistics.median(seconds)


def exit_on_signal():
    signal.sigwait([signal.SIGTERM])
    os._exit(0)


signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])  # Net.close() waits for this
threading.Thread(target=exit_on_signal, daemon=True).start()
commands = {f.__name__: f for f in (send, flush, trickle, median_flush_seconds)}
with seedpeer.Peer({"receive": False, "wait": 600}) as peer:
    for name, *arguments in map(json.loads, sys.stdin):
        print(json.dumps(commands[name](*arguments)), flush=True)
