"""Both ends of a connection with bare batches, written from docs/protocol.md."""

import collections
import contextlib
import queue
import select
import socket
import struct
import threading
import time

import client

Batch = collections.namedtuple("Batch", "flags after marks")


def open_stream(host):
    conn = client.Conn(host.listen)
    conn.send_bytes(client.frame(
        {"type": "Liveliness", "nonce": 1, "queries": True, "keeps": True, "posts": True}))
    assert conn.recv()["posts"]
    return conn


def send(conn, *bodies):
    conn.send_bytes(b"".join(map(client.frame, bodies)))


def read_answer(conn):
    """Returns the mark as (run, seq), a verdict, or "closed" or "reset"."""
    try:
        body = conn.recv_bytes()[2]
    except client.Ended as end:
        return "reset" if end.reset else "closed"
    if body.startswith(b"{"):
        fields = client.decode(body)
        return read_answer(conn) if fields["type"] == "Ping" else fields["verdict"]
    return struct.unpack(">xQQ7x", body)[::-1]


def read_batch(conn):
    """`marks` has the answer for each of its posts."""
    body = conn.recv_bytes()[2]
    rest = body[2:].split(b"\0", 2)[2]
    after, _, run = struct.unpack_from(">QQQ", rest)
    marks, at = [], 24
    while at < len(rest):
        marks.append(struct.pack(">BQQ7s", 1, after + len(marks) + 1, run, rest[at:at + 7]))
        at += 25 + int.from_bytes(rest[at + 23:at + 25], "big")
    return Batch(body[1], after, marks)


def answer_until_ahead(conn):
    """Returns the first batch that another follows before it has an answer."""
    while True:
        batch = read_batch(conn)
        if conn.held or select.select([conn.sock], [], [], 0.05)[0]:
            return batch
        send(conn, batch.marks[-1])


class FakeOffice(contextlib.ExitStack):
    """Takes the place of the stopped machine `office`, and accepts only queues."""

    def __init__(self, address):
        super().__init__()
        self.address = address
        self.refuses = False
        self.greeting_delay = 0  # the seconds from which a sender learns the round trip
        self.streams = queue.Queue()
        self.listener = self.enter_context(socket.create_server(client.split_address(address)))
        self.callback(self.listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self):
        with contextlib.suppress(OSError):
            while True:
                conn = self.enter_context(client.Conn(sock=self.listener.accept()[0]))
                with contextlib.suppress(client.Ended):
                    self._greet(conn)

    def _greet(self, conn):
        request = conn.recv().fields
        if self.refuses or not request.get("posts"):
            conn.close()
            return
        time.sleep(self.greeting_delay)
        send(conn, {"type": "Liveliness Reply", "nonce": request["nonce"], "address": self.address,
                    "incarnation": 1, "neighbors": 0, "queries": True, "posts": True,
                    "unique": True, "about": "office"})
        if conn.sock.recv(1, socket.MSG_PEEK):  # a sender may give up a slow dial
            self.streams.put(conn)

    def accept(self):
        return self.streams.get(timeout=client.TIMEOUT)
