"""`peer --send --receive` on the library. Argument: its `wait` in seconds."""

import signal
import sys
import threading

import seedpeer


def publish(peer):
    with open(0, "rb", buffering=0) as lines:
        for line in lines:
            peer.send(line.rstrip(b"\n"))


def stop_on_signal(peer):
    signal.sigwait([signal.SIGTERM])
    peer.stop()


signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])  # Net.close() waits for this
with seedpeer.Peer({"wait": sys.argv[1]}) as peer:
    for task in publish, stop_on_signal:
        threading.Thread(target=task, args=[peer], daemon=True).start()
    for event in peer:
        print(event.data.decode() if isinstance(event, seedpeer.Message) else event, flush=True)
