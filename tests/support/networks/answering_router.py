"""A shop's router that answers in the place of the internet, while its line is down.

    reject         refuses connections, and resets those that exist
    reset          accepts each connection, and resets it after the first bytes
    filter         likewise, but closes it in order
    login_page     answers each connection with a web page
    own_address    resolves every name to itself, where only its web server listens
    null_address   resolves every name to 0.0.0.0
"""

import contextlib
import socket
import struct
import threading

import bad_days_fleet
from hosts import GATEWAY, run
from name_server import NameServer
from net import wait_until

WEB_PORT = 80
PAGE = (b"HTTP/1.1 302 Found\r\nLocation: http://login.test/\r\nContent-Type: text/html\r\n"
        b"Connection: close\r\n\r\n<html><body>Please log in.</body></html>\n")
# The line is down for TCP only, because the name server stands beyond it.
DROP = "iifname wire meta l4proto tcp drop; oifname wire meta l4proto tcp drop;"
REJECT = f"oifname wire meta l4proto tcp reject with tcp reset; {DROP}"
DIVERT = f"iifname lan ip daddr != {GATEWAY}/24 meta l4proto tcp redirect to :{WEB_PORT};"
KINDS = {  # what happens to forwarded packets and to new connections, and the address of all names
    "reject": (REJECT, "", None),
    "reset": (DROP, DIVERT, None),
    "filter": (DROP, DIVERT, None),
    "login_page": (DROP, DIVERT, None),
    "own_address": (DROP, "", GATEWAY),
    "null_address": (DROP, "", "0.0.0.0"),
}


class ForgingNameServer(NameServer):
    """Gives each asker in `forged` that address instead of the true one."""

    def __init__(self, hosts, directory):
        self.forged = {}
        super().__init__(hosts, directory)

    def send(self, reply, asker):
        address = self.forged.get(asker[0])
        has_ipv4_record = reply[7] > 0 and reply[-6:-4] == b"\0\4"
        if address and has_ipv4_record:
            reply = reply[:-4] + socket.inet_aton(address)
        super().send(reply, asker)


class AnsweringRouter:
    """Host `number`, honest at first. Create it before the machines, so that seeds have names."""

    def __init__(self, hosts, number, directory):
        self.hosts, self.number, self.kind = hosts, number, None
        self.dns = ForgingNameServer(hosts, directory)
        self.server = hosts.listen(number, WEB_PORT)
        self.thread = threading.Thread(target=self._accept)
        self.thread.start()

    def fail(self, kind):
        self.kind = kind
        forward, divert, address = KINDS[kind]
        self._resolve_to(address)
        self._rules(forward, divert)

    def resolve_to_itself(self):
        """Forges the names, whether the line works or not."""
        self._resolve_to(GATEWAY)

    def recover(self):
        self._resolve_to(None)
        self._rules("", "")

    def close(self):
        self.server.shutdown(socket.SHUT_RDWR)
        self.thread.join()
        self.server.close()
        self.dns.close()

    def _resolve_to(self, address):
        self.dns.forged[self.hosts.address(self.number)] = address

    def _rules(self, forward, divert):
        run([*self.hosts.prefix(self.number), "nft", "-f", "-"], f"""table ip answers
            delete table ip answers
            table ip answers {{
                chain line {{ type filter hook forward priority 0; {forward} }}
                chain divert {{ type nat hook prerouting priority -110; {divert} }}
            }}\n""")

    def _accept(self):
        with contextlib.suppress(OSError):  # close() ends it
            while True:
                connection, _ = self.server.accept()
                threading.Thread(target=self._answer, args=[connection], daemon=True).start()

    def _answer(self, connection):
        with connection, contextlib.suppress(OSError):
            connection.settimeout(30)
            connection.recv(4096)
            if self.kind == "reset":
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                return
            if self.kind != "filter":
                connection.sendall(PAGE)
            connection.shutdown(socket.SHUT_WR)
            while connection.recv(4096):  # unread bytes would turn the close into a reset
                pass


@contextlib.contextmanager
def shop(net, count=2):
    """Yields the router, three servers and the tills. Only the seeds run yet."""
    seeds = bad_days_fleet.SEEDS
    with bad_days_fleet.network(net, range(seeds + 1)) as hosts, \
            contextlib.closing(AnsweringRouter(hosts, seeds, net.directory)) as router, \
            contextlib.closing(net):
        servers = bad_days_fleet.create(net, hosts, bad_days_fleet.NAMES[:seeds])
        tills = [bad_days_fleet.HookedHost(net, hosts, seeds, f"till-{i}") for i in range(count)]
        for till in tills:
            till.put_behind_router()
        yield router, servers, tills


def open_shop(servers, tills):
    """Starts the daemons without a message hook, and waits until the tills are relayed and
    linked, and know where to find each other. They need not be neighbors before an outage."""
    def is_ready(till):
        return (till.is_relayed() and till.status()["neighbors"] >= (len(servers) or len(tills) - 1)
                and (len(tills) == 1 or "\nlan " in till.file("state/memory")))

    for machine in *servers, *tills:
        machine.configure({"hooks.message": ""})
    for server in servers:
        server.up()
    bad_days_fleet.wait_linked(servers)
    for till in tills:
        till.up()
    for till in tills:
        wait_until(lambda: is_ready(till), what=f"{till.name} is ready")
