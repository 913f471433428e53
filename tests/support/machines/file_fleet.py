"""Machines whose value hook takes files, and the names of content."""

import hashlib

from machine_helpers import verdicts
from net import SLOW

HOOKED = {"hooks__value_keys": "file~> app.>"}
PIECE = 256 * 1024


def digest(data, size=32):
    return hashlib.blake2b(data, digest_size=size).digest()


def piece_list(data):
    return b"".join(digest(data[at:at + PIECE]) for at in range(0, len(data), PIECE))


def content_id(data):
    return digest(piece_list(data)).hex()


def put(host, name, data, *options):
    """Puts a file, and returns the status and the results of the options."""
    return verdicts(host.run("put", f"file~{name}", "--file", "-", f"--wait={30 * SLOW}",
                             *options, *["--json"] * bool(options), input=data))


def contents(host):
    """Returns the paths of the content that is whole on this machine."""
    return list(host.directory.glob("state/files/" + "?" * 64))
