"""Owners of keys, and their seals. Written from docs/protocol.md alone."""

import base64
import hashlib

from signing import Signer, digest
from value_host import base64_of, record


class Owner:
    def __init__(self, secret):
        self.line = base64_of(secret)
        self.signer = Signer(hashlib.blake2b(b"seedpeer owner seed 1\n", key=secret,
                                             digest_size=32).digest())
        hashed = digest(["seedpeer owner 1"], self.signer.public)
        self.name = "seedpeer.owner.spk1-" + "".join(
            "0123456789abcdefghjkmnpqrstvwxyz"[byte & 31] for byte in hashed[:20])

    def seal(self, encoded):
        signature = base64.b64decode(self.signer.sign(digest(["seedpeer record 1"], encoded)))
        return record(b"$:", self.signer.public + signature, version=0, writer=b"")


OFFICE, RIVAL = Owner(bytes(range(32))), Owner(bytes(range(1, 33)))
TEA, JAM, GIN, CATALOG = (f"{OFFICE.name}.{item}" for item in ("tea", "jam", "gin", "catalog"))


def entrust(host, *lines):
    """Installs these secrets, or that of OFFICE."""
    path = host.journal.with_name("owner.key")
    path.parent.mkdir(mode=0o700, exist_ok=True)
    path.touch(0o600)
    path.write_text("".join(f"{line}\n" for line in lines or [OFFICE.line]))
    return path


def stored_name(file):
    """The name of a machine whose record would have the same stored key as the file."""
    return "file:" + hashlib.blake2b(f"file~{file}".encode(), digest_size=16).hexdigest()
