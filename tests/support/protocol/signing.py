"""Who somebody is, written from section 7 of docs/protocol.md and RFC 8032 alone: pure
Python, slow, and with no code in common with the daemons.

    Signer(seed)                        a key of one's own
    signer.message(fields)              the fields of a Message, with key and signature
    signer.identity(...)                an Identity for a keyed connection
    message_holds(fields)               is it signed by the key it names?
"""

import base64
import hashlib

P = 2**255 - 19
ORDER = 2**252 + 27742317777372353535851937790883648493
D = -121665 * pow(121666, -1, P) % P
NEUTRAL = (0, 1, 1, 0)

# --- points of the curve, as (X, Y, Z, T) with x = X/Z, y = Y/Z, xy = T/Z -------------


def _add(p, q):
    a = (p[1] - p[0]) * (q[1] - q[0]) % P
    b = (p[1] + p[0]) * (q[1] + q[0]) % P
    c = 2 * p[3] * q[3] * D % P
    d = 2 * p[2] * q[2] % P
    e, f, g, h = b - a, d - c, d + c, b + a
    return e * f % P, g * h % P, f * g % P, e * h % P


def _times(n, p):
    out = NEUTRAL
    while n:
        if n & 1:
            out = _add(out, p)
        p = _add(p, p)
        n >>= 1
    return out


def _x_of(y, odd):
    square = (y * y - 1) * pow(D * y * y + 1, -1, P) % P
    x = pow(square, (P + 3) // 8, P)
    if x * x % P != square:
        x = x * pow(2, (P - 1) // 4, P) % P
    if x * x % P != square:
        raise ValueError("no such point")
    return P - x if x % 2 != odd else x


def _pack(p):
    inverse = pow(p[2], -1, P)
    x, y = p[0] * inverse % P, p[1] * inverse % P
    return (y | (x & 1) << 255).to_bytes(32, "little")


def _unpack(data):
    number = int.from_bytes(data, "little")
    y = number & ((1 << 255) - 1)
    x = _x_of(y, number >> 255)
    return x, y, 1, x * y % P


_Y = 4 * pow(5, -1, P) % P
BASE = (_x_of(_Y, 0), _Y, 1, _x_of(_Y, 0) * _Y % P)


def _number(*parts):
    return int.from_bytes(hashlib.sha512(b"".join(parts)).digest(), "little") % ORDER


def signed_by(public, data, signature):
    r, s = signature[:32], int.from_bytes(signature[32:], "little")
    here = _times(s, BASE)
    there = _add(_unpack(r), _times(_number(r, public, data), _unpack(public)))
    return s < ORDER and _pack(here) == _pack(there)


# --- what is signed ---------------------------------------------------------------


def digest(lines, data):
    text = "".join(f"{line}\n" for line in lines).encode()
    return hashlib.blake2b(text + data).digest()


def _message_digest(m, version=1):
    data = m["data"].encode()
    if m.get("encoding") == "base64":
        data = base64.b64decode(data)
    more = [m.get("topic", ""), m["signature"]] if version == 2 else []
    return digest([f"seedpeer message {version}", m["origin"], m["incarnation"], m["seq"],
                   m["time"], *more], data)


def message_holds(m):
    return signed_by(base64.b64decode(m["key"]), _message_digest(m),
                     base64.b64decode(m["signature"]))


def _link_digest(handshake, dialed, address, incarnation):
    return digest(["seedpeer link 1", "dialed" if dialed else "answered", address,
                   incarnation], handshake)


def identity_holds(m, handshake, dialed):
    return signed_by(base64.b64decode(m["key"]),
                     _link_digest(handshake, dialed, m["address"], m["incarnation"]),
                     base64.b64decode(m["proof"]))


class Signer:
    def __init__(self, seed):
        long = hashlib.sha512(seed).digest()
        self.secret = int.from_bytes(long[:32], "little") & ~7 & ((1 << 254) - 1) | 1 << 254
        self.prefix = long[32:]
        self.public = _pack(_times(self.secret, BASE))
        self.key = base64.b64encode(self.public).decode()

    def sign(self, data):
        nonce = _number(self.prefix, data)
        r = _pack(_times(nonce, BASE))
        s = (nonce + _number(r, self.public, data) * self.secret) % ORDER
        return base64.b64encode(r + s.to_bytes(32, "little")).decode()

    def message(self, m):
        return {**m, "key": self.key, "signature": self.sign(_message_digest(m))}

    def message_and_topic(self, m):
        m = self.message(m)
        return {**m, "signature2": self.sign(_message_digest(m, 2))}

    def identity(self, handshake, dialed, address, incarnation):
        return {"address": address, "incarnation": incarnation, "key": self.key,
                "proof": self.sign(_link_digest(handshake, dialed, address, incarnation))}
