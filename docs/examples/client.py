#!/usr/bin/env python3
"""The smallest member of a network without a key: it joins, says something, prints what the
others say, and leaves at Ctrl-C.

usage: client.py SEED_HOST:PORT [TEXT...]
"""
import json
import signal
import socket
import struct
import sys
import threading
import time
from typing import Any, BinaryIO

START = int(time.time() * 1000)  # tells this run from earlier ones at the same address


def dial(address: str) -> socket.socket:
    host, port = address.rsplit(":", 1)
    return socket.create_connection((host.strip("[]"), int(port)), timeout=5)


def say(sock: socket.socket, kind: str, **fields: Any) -> None:
    body = json.dumps({"type": kind, **fields}, ensure_ascii=False).encode()
    sock.sendall(struct.pack(">BBBBI", 1, 0, 0, 0, len(body)) + body)


def hear(stream: BinaryIO) -> dict[str, Any]:
    head = stream.read(8)
    if len(head) < 8:
        return {"type": "end"}
    answer: dict[str, Any] = json.loads(stream.read(struct.unpack(">BBBBI", head)[4]))
    return answer


def serve(me: dict[str, Any], sock: socket.socket, stream: BinaryIO,
          seen: dict[tuple[str, int, int], Any]) -> None:
    """Answers who asks, the seed first of all, and prints each message once."""
    with sock, stream:
        while (m := hear(stream))["type"] != "end":
            if m["type"] == "Liveliness":
                say(sock, "Liveliness Reply", nonce=m["nonce"], neighbors=1, **me)
            elif m["type"] == "Peer Request":
                say(sock, "Peer Reply", verdict="busy", neighbors=1, **me)
            elif m["type"] == "Message":
                name = (m["origin"], m["incarnation"], m["seq"])
                first = seen.setdefault(name, m) is m  # several links may bring it at once
                if first and m["origin"] != me["address"]:
                    print(m["data"], flush=True)


def main(seed: str, text: str) -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})  # Ctrl-C waits until it has joined
    listener = socket.create_server(("127.0.0.1", 0))
    me: dict[str, Any] = {"address": f"127.0.0.1:{listener.getsockname()[1]}",
                          "incarnation": START}
    seen: dict[tuple[str, int, int], Any] = {}
    links = []

    def accept() -> None:
        while True:
            sock = listener.accept()[0]
            threading.Thread(target=serve, args=(me, sock, sock.makefile("rb"), seen),
                             daemon=True).start()
    threading.Thread(target=accept, daemon=True).start()

    with dial(seed) as sock, sock.makefile("rb") as stream:
        say(sock, "Register", want=8, **me)
        listed = hear(stream)
    for peer in listed["peers"][:4]:
        sock = dial(peer)
        say(sock, "Peer Request", neighbors=0, **me)
        stream = sock.makefile("rb")
        if hear(stream).get("verdict") != "accepted":
            continue
        sock.settimeout(None)
        say(sock, "Graft", runs=[], all=True)  # send me every message
        if text:
            say(sock, "Message", origin=me["address"], incarnation=START, seq=1,
                time=int(time.time() * 1000), data=text)
        threading.Thread(target=serve, args=(me, sock, stream, seen), daemon=True).start()
        links.append(sock)
    signal.sigwait({signal.SIGINT})
    for sock in links:
        say(sock, "Bye", reason="shutdown")
    with dial(seed) as sock, sock.makefile("rb") as stream:
        say(sock, "Death", reason="left", lease=listed["lease"], **me)
        hear(stream)


if __name__ == "__main__":
    main(sys.argv[1], " ".join(sys.argv[2:]))
