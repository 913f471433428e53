"""Prints the events of the library as `peer --receive --json` does. Argument: settings as JSON."""

import json
import signal
import sys
import threading

import seedpeer


def stop_on_signal(peer):
    signal.sigwait([signal.SIGTERM])
    peer.stop()


signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])  # Net.close() waits for this
with seedpeer.Peer(json.loads(sys.argv[1])) as peer:
    threading.Thread(target=stop_on_signal, args=[peer], daemon=True).start()
    for event in peer:
        if isinstance(event, seedpeer.Lost):
            fields = {"event": "gap", "first": event.first, "last": event.last}
        else:
            fields = {"seq": event.seq, "data": event.data.decode()}
        print(json.dumps({"origin": event.origin, **fields}), flush=True)
