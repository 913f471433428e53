"""A name server on the router of hosts.py, which the hosts' own resolvers ask."""

import contextlib
import socket
import struct
import threading

from hosts import ROUTER

ANSWER, SILENT, SERVFAIL, NXDOMAIN = 0, None, 2, 3
MOUNT = ('mount --bind "$0/resolv.conf" /etc/resolv.conf; '
         'mount --bind "$0/nsswitch.conf" /etc/nsswitch.conf; exec "$@"')


class NameServer:
    """Knows host i as host-I.test. A test may change `mode`, `delay` and `addresses`."""

    def __init__(self, hosts, directory):
        self.mode, self.delay = ANSWER, 0
        hosts.names = [f"host-{i}.test" for i in range(hosts.n)]
        self.addresses = {name: hosts.address(i) for i, name in enumerate(hosts.names)}
        (directory / "resolv.conf").write_text(f"nameserver {ROUTER}\noptions timeout:30\n")
        (directory / "nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files dns\n")
        hosts.wrapper = ["unshare", "-m", "sh", "-ec", MOUNT, str(directory)]
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((ROUTER, 53))
        self.thread = threading.Thread(target=self.serve)
        self.thread.start()

    def serve(self):
        while (received := self.socket.recvfrom(512))[0]:
            question, asker = received
            if (mode := self.mode) is not SILENT:
                threading.Timer(self.delay, self.send, [self.reply(question, mode), asker]).start()

    def reply(self, question, code):
        end = question.index(0, 12) + 5
        address = self.addresses.get(question[13:13 + question[12]].decode() + ".test")
        record = b""
        if code == ANSWER and address and question[end - 3] == 1:
            record = struct.pack("!HHHIH", 0xC00C, 1, 1, 60, 4) + socket.inet_aton(address)
        flags = 0x8580 | (code or (0 if address else NXDOMAIN))
        return (question[:2] + struct.pack("!5H", flags, 1, bool(record), 0, 0)
                + question[12:end] + record)

    def send(self, reply, asker):
        with contextlib.suppress(OSError):  # it was closed meanwhile
            self.socket.sendto(reply, asker)

    def close(self):
        self.socket.sendto(b"", (ROUTER, 53))
        self.thread.join()
        self.socket.close()
