"""A TCP proxy that records, and can change, what passes."""

import socket
import threading

import client


class Proxy:
    """Passes on what it is sent, and keeps it: [(client's bytes, server's bytes)]."""

    def __init__(self, host):
        self.server = socket.create_server((host, 0), family=socket.AF_INET6
                                           if ":" in host else socket.AF_INET)
        self.address = client.join_address(*self.server.getsockname()[:2])
        self.target = None
        self.seen = []
        self.change = lambda data, forth: data
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while True:
            try:
                near = self.server.accept()[0]
                far = socket.create_connection(client.split_address(self.target), client.TIMEOUT)
            except OSError:
                return
            kept = (bytearray(), bytearray())
            self.seen.append(kept)
            for a, b, i in ((near, far, 0), (far, near, 1)):
                threading.Thread(target=self._pass, args=(a, b, kept[i], i == 0),
                                 daemon=True).start()

    def _pass(self, a, b, kept, forth):
        try:
            a.settimeout(None)
            while data := a.recv(65536):
                kept += data
                b.sendall(self.change(data, forth))
            b.shutdown(socket.SHUT_WR)
        except OSError:
            for sock in (a, b):
                sock.close()

    def bytes(self):
        return b"\n".join(bytes(part) for pair in self.seen for part in pair)

    def close(self):
        self.server.close()
