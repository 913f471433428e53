"""Notices as a seed reads them, and callers with a pass."""

import socket

import client
import noise

NOTICE_MAX = 8 << 20


def notice(serial, *passes, size=0):
    head = f"seedpeer-notice 1\nserial {serial}\n" + "".join(f"pass {p}\n" for p in passes)
    return (head + "the rest\n").encode().ljust(size, b"x")


def save(net, content):
    """Replaces the file beside the configuration."""
    fresh = net.directory / "notice.new"
    fresh.write_bytes(content)
    fresh.replace(net.directory / "notice")


def call(address, secret, role=noise.FOR_NOTICE):
    """Returns a connection after its handshake. Raises ConnectionError if it gets no answer."""
    sock = socket.create_connection(client.split_address(address), client.TIMEOUT)
    try:
        return client.Conn(sock=noise.Keyed(sock, secret, role))
    except ConnectionError:
        sock.close()
        raise


def ask(conn, after=0):
    conn.send_bytes(client.frame({"type": "Get Notice", "serial": after}))
    return conn.recv()


def rest(conn):
    """Returns all that follows the frames that were read."""
    parts = [conn.held]
    while more := conn.sock.recv(1 << 16):
        parts.append(more)
    return b"".join(parts)


def fetch(address, secret, after=0):
    """Returns the seed's serial, and the bytes that it sends."""
    with call(address, secret) as conn:
        reply = ask(conn, after)
        content = rest(conn)
    assert reply.type == "Notice" and reply["length"] == len(content)
    return reply["serial"], content
