"""Members with the network key offer false proofs of a reserved name."""

import base64
import contextlib
import os
from functools import partial

import client
import noise
import pytest
from machine_helpers import gather, machine
from net import wait_until
from post_batches import answer, batch, collected
from reserved import ask_price, new_office, post, reserve, start_keyed_seed
from signing import Signer

OWNER, THIEF = Signer(bytes(32)), Signer(b"t" * 32)
FORGERIES = ["none", "replayed", "other connection", "other direction", "own key", "other signer"]


class Prover:
    """Its first proof is genuine; `kind` then selects a forgery."""
    kind, signer = "genuine", OWNER

    def introduce(self, conn, dialed, who):
        def proof(signer, handshake=conn.sock.handshake_hash, dialed=dialed):
            return signer.identity(handshake, dialed, **who)
        if self.kind == "genuine":
            self.recorded = proof(self.signer)
        if self.kind != "none":
            conn.send("Identity", **{
                "genuine": lambda: self.recorded,
                "replayed": lambda: self.recorded,
                "other connection": lambda: proof(OWNER, handshake=os.urandom(64)),
                "other direction": lambda: proof(OWNER, dialed=not dialed),
                "own key": lambda: proof(THIEF),
                "other signer": lambda: {**proof(THIEF), "key": OWNER.key},
            }[self.kind]())


class FalseOffice(client.FakePeer, Prover):
    def __init__(self, net):
        self.data = []
        super().__init__(net.host)
        net.fakes.append(self)
        self.register(net.seeds[0], about="office")
        wait_until(lambda: self.address in net.known())

    def _add(self, link):
        with contextlib.suppress(OSError):
            link.sock = noise.Accepted(link.sock, client.membership.key)
        link.recv = partial(self.receive, link)
        return super()._add(link)

    def receive(self, link, timeout):
        """Returns the next frame in JSON. A bare batch is noted, and gets no answer."""
        while not (got := link.recv_bytes(timeout))[2].startswith(b"{"):
            self.data.append(got[2])
        return client.Frame(*got)

    def answer(self, link, got):
        if got.fields.get("prove"):
            self.introduce(link, False, self.who)
        if got.fields.get("queries"):
            link.send_bytes(client.frame({"type": "Liveliness Reply", "nonce": got["nonce"],
                                          **self.who, "neighbors": 0, "queries": True,
                                          "long_queries": True,
                                          "posts": got.fields.get("posts", False)}))
        elif got.type == "Query":
            self.data += filter(None, [base64.b64decode(got.fields.get("data", ""))])
            link.send_bytes(client.frame({"type": "Answer", "verdict": "ok"}))
        else:
            super().answer(link, got)


@pytest.mark.sanitize
def test_no_data_follows_a_false_proof(net):
    start_keyed_seed(net)
    shop, = gather(net, machine(net, "shop"))
    reserve(shop, f"office {OWNER.key}")
    office = FalseOffice(net)
    assert ask_price(shop) == (0, ["office ok"])
    for office.kind in FORGERIES:
        result = "refused" if office.kind in ("none", "own key") else "unreachable"
        assert ask_price(shop) == (1, [f"office {result}"]), office.kind
        post(shop, "secret")
        wait_until(lambda result=result: result in shop.ask("to", "posts")[0]["trouble"], 60)
        assert shop.run("to", "posts", "drop", "readings", "office").returncode == 0
        assert office.data == [b"tea"], office.kind


def test_no_piece_of_a_file_follows_a_false_proof(net):
    def has_read_it():
        return any(b"secret" in data for data in office.data)

    start_keyed_seed(net)
    shop, = gather(net, machine(net, "shop"))
    reserve(shop, f"office {OWNER.key}")
    (shop.directory / "secret.pdf").write_bytes(b"secret" * 1000)
    office = FalseOffice(net)
    assert ask_price(shop) == (0, ["office ok"])
    for office.kind, result in ("own key", "refused"), ("replayed", "unreachable"):
        post(shop, "--file=secret.pdf")
        wait_until(lambda result=result: result in shop.ask("to", "posts")[0]["trouble"], 60)
        assert shop.run("to", "posts", "drop", "readings/", "office").returncode == 0
        assert not has_read_it(), office.kind
    office.kind = "genuine"
    post(shop, "--file=secret.pdf")
    wait_until(has_read_it, 60)


def offer(office, prover, run):
    """Returns the verdict on a post of the shop, or None if the connection ends."""
    with client.Conn(office.listen, timeout=60) as conn, contextlib.suppress(client.Ended):
        prover.introduce(conn, True, {"address": "127.0.0.1:1", "incarnation": 1})
        conn.send_bytes(
            client.frame({"type": "Liveliness", "nonce": 1, "queries": True, "posts": True}))
        conn.recv()
        conn.send_bytes(client.frame(batch(run, 0, prover.kind.encode())))
        said = answer(conn)
        return "ok" if said == (run, 1) else said.partition(":")[0]
    return None


def test_a_collector_takes_a_listed_machine_only_from_its_identity_or_its_own(net):
    start_keyed_seed(net)
    office, prover = new_office(net).up(), Prover()
    reserve(office, f"SHOP {OWNER.key}\nthief {THIEF.key}")
    assert offer(office, prover, 1) == "ok"
    for prover.kind in FORGERIES:
        assert offer(office, prover, 2) in ("refused", None), prover.kind
    secret = (office.directory / "state/identity").read_text().split()[-1]
    prover.kind, prover.signer = "genuine", Signer(base64.b64decode(secret))
    assert offer(office, prover, 3) == "ok"
    assert collected(office) == ["genuine"] * 2


def test_a_connection_gets_one_signature(net):
    start_keyed_seed(net)
    with client.Conn(new_office(net).up().listen, timeout=60) as conn:
        conn.send_bytes(client.frame({"type": "Liveliness", "nonce": 1, "prove": True}) * 2)
        assert [conn.recv().type for _ in range(3)] == ["Identity", *["Liveliness Reply"] * 2]
