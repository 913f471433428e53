"""A sender of posts, written from docs/formats.md."""

import base64
import hashlib
import json
import struct

import client

OLDEST, MAY_WAIT, LOST = 1, 2, 4
PIECE = 61440


def post_id(run, seq):
    return struct.pack(">IIQ", seq, 0, run)


def batch(run, after, *posts, after_run=None, flags=0, name="readings", sender="shop"):
    head = struct.pack(">QQQ", after, run if after_run is None else after_run, run)
    return bytes([1, flags]) + f"{name}\0{sender}\0".encode() + head + b"".join(
        post_id(run, seq) + seq.to_bytes(6, "big") + struct.pack(">BH", 0, len(data)) + data
        for seq, data in enumerate(posts, after + 1))


def file_post(name, content):
    return b"%d %s %s" % (len(content), hashlib.sha256(content).hexdigest().encode(), name)


def piece(run, post, data, offset=0, name="reports", **how):
    """A batch of format 2: the first post of a run, and a part of its file."""
    return b"\2" + batch(run, 0, post, name=name, **how)[1:] + struct.pack(">Q", offset) + data


def large_pieces(run, content, after=0, **how):
    """The batches of format 3 for one large post."""
    label = struct.pack(">I", len(content)) + hashlib.blake2b(content, digest_size=16).digest()
    head = b"\3" + batch(run, after, label, **how)[1:]
    return [head + struct.pack(">Q", at) + content[at:at + PIECE]
            for at in range(0, len(content), PIECE)]


def offer(host, data, **more):
    """Sends a batch, and returns the connection for answer()."""
    conn = client.Conn(host.listen, timeout=60)
    conn.send_bytes(
        client.frame({"type": "Liveliness", "nonce": 1, "queries": True, "posts": True, **more}))
    conn.recv()
    conn.send_bytes(client.frame(data))
    return conn


def answer(conn):
    """Returns the mark as (run, seq), or "VERDICT: REASON". If the collector lacks a part of a
    file, the number of those bytes follows the mark."""
    with conn:
        while (data := conn.recv_bytes()[2]).startswith(b"{"):
            got = client.decode(data)
            if got["type"] != "Ping":
                return f"{got['verdict']}: {base64.b64decode(got.get('stderr', '')).decode()}"
    version, seq, run, check = struct.unpack(">BQQ7s", data[:24])
    assert (version, check) == (1, post_id(run, seq)[:7])
    return (run, seq, *struct.unpack(">Q", data[24:])) if data[24:] else (run, seq)


def deliver(host, *what, **how):
    return answer(offer(host, batch(*what, **how)))


def stream(host, batches):
    """Sends the batches on one connection, and returns it for the answer to the last."""
    conn = offer(host, batches[0], keeps=True)
    for data in batches[1:]:
        while (got := conn.recv_bytes()[2]).startswith(b"{"):
            assert client.decode(got)["type"] == "Ping", got
        conn.send_bytes(client.frame(data))
    return conn


def wake_waiting_batches(host):
    """Makes the batches in line read the clock. The host needs the handler post/other."""
    assert deliver(host, 99, 0, name="other") == (99, 0)


def miss_turn(host, data, skip):
    """Returns the answer to a batch that waits in vain. skip(seconds) moves the host's clock."""
    conn = offer(host, data)
    assert conn.recv()["type"] == "Ping"  # the batch is in line
    skip(31)
    wake_waiting_batches(host)
    return answer(conn)


def collected(host, field="data"):
    """That field of each line in the host's file `readings`."""
    path = host.directory / "readings"
    lines = path.read_bytes().splitlines() if path.exists() else []
    return [json.loads(line).get(field) for line in lines]
