"""Large bodies for POST /v1/posts with lines=yes."""

import contextlib
import http.client
import json
import re
import socket

import procfs
from api_host import AUTH, TOKEN
from net import SLOW

MIB = 1 << 20
PLAIN = "/v1/posts?name=log&machine=office"
LINES = PLAIN + "&lines=yes"


def body_of(size, line_bytes):
    """Numbered lines. Both sizes include the newlines."""
    return b"".join(b"%0*d\n" % (line_bytes - 1, n) for n in range(size // line_bytes))


def post_lines(host, body, query="", **headers):
    return host.call("POST", LINES + query, body, {**AUTH, **headers})


def begin_body(host, length, start=b"", query="", headers=""):
    """Returns a connection that has announced `length` bytes, and has sent `start`."""
    address, _, port = host.web.rpartition(":")
    sock = socket.create_connection((address, int(port)), 60 * SLOW)
    with contextlib.ExitStack() as on_failure:
        on_failure.enter_context(sock)
        sock.sendall(f"POST {LINES}{query} HTTP/1.1\r\nHost: {host.web}\r\n{headers}"
                     f"Authorization: Bearer {TOKEN}\r\nContent-Length: {length}\r\n\r\n".encode())
        sock.sendall(start)
        on_failure.pop_all()
    return sock


def read_answer(sock):
    with http.client.HTTPResponse(sock) as response:
        response.begin()
        return response.status, json.load(response)


def memory_mb(host, field):
    """That field of the daemon's /proc/PID/status, such as VmHWM."""
    return int(re.search(rf"{field}:\s*(\d+)", procfs.read(host.process.pid, "status"))[1]) / 976.6


def has_unread_bytes(host):
    """Whether an open connection to the HTTP port has bytes in one of the kernel's queues."""
    port = f":{int(host.web.rpartition(':')[2]):04X}"
    rows = map(str.split, procfs.read(host.process.pid, "net/tcp").splitlines()[1:])
    return any(int(queues.replace(":", ""), 16) for _, own, other, state, queues, *_ in rows
               if state == "01" and (own.endswith(port) or other.endswith(port)))
