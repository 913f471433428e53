"""Delays a TCP connection on loopback, without network namespaces."""

import contextlib
import queue
import socket
import socketserver
import threading
import time


def copy_late(source, target, seconds):
    """Copies a stream until its end, and delays each piece."""
    pieces = queue.SimpleQueue()

    def read():
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                pieces.put((time.monotonic() + seconds, data))
        pieces.put(None)

    threading.Thread(target=read, daemon=True).start()
    with contextlib.suppress(OSError):
        for due, data in iter(pieces.get, None):
            time.sleep(max(0, due - time.monotonic()))
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)


@contextlib.contextmanager
def distant(host, port, round_trip):
    """Yields an address that leads to the port with this round trip time."""
    class DelayingWire(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), socket.create_connection((host, port)) as far:
                threading.Thread(target=copy_late, args=(far, self.request, round_trip / 2),
                                 daemon=True).start()
                copy_late(self.request, far, round_trip / 2)

    with socketserver.ThreadingTCPServer((host, 0), DelayingWire) as wire:
        wire.daemon_threads = True
        threading.Thread(target=wire.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield "{}:{}".format(*wire.server_address)
        finally:
            wire.shutdown()
