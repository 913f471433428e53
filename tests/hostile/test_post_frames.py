"""Bad frames on a connection for posts end it, and harm no other sender."""

import client
import pytest
from machine_helpers import gather, machine
from post_batches import batch, collected
from post_stream import open_stream, read_answer, send

GOOD = batch(1, 0, b"a")
REFUSED = [b"\0\0", b"\2" + GOOD[1:], GOOD[:-1], GOOD + b"x", batch(1, 0, *[b"a" * 30000] * 3)]
ENDING = [b"{" + GOOD, {"type": "Look"}, {"type": "Liveliness", "nonce": 1, "queries": True},
          client.message("Peer Request", address="127.0.0.1:1", incarnation=1, neighbors=0)]


@pytest.mark.sanitize
def test_nothing_behind_a_bad_frame_is_handled(net):
    net.start_seeds(1)
    office, = gather(net, machine(net, "office", **{"queries__post/readings": "tee -a readings"}))
    for body in REFUSED + ENDING:
        with open_stream(office) as conn:
            send(conn, body, GOOD)
            if body in REFUSED:
                assert read_answer(conn) == "refused"
            assert read_answer(conn) in ("closed", "reset")
    with open_stream(office) as conn:
        conn.send_bytes(client.frame(bytes(131073))[:100])
        assert read_answer(conn) in ("closed", "reset")
    for announced in "queries", "posts":  # a bare batch needs both
        with client.Conn(office.listen) as conn:
            send(conn, {"type": "Liveliness", "nonce": 1, announced: True}, GOOD)
            assert "posts" not in conn.recv().fields and conn.ends()
    with open_stream(office) as conn:
        send(conn, batch(1, 0, b"b"))
        assert read_answer(conn) == (1, 1)
    assert collected(office) == ["b"]
