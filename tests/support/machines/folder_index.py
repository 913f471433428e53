"""Folders made of plain uploads, as docs/formats.md describes them."""

from file_fleet import content_id, digest, put


def reference(data):
    return f"{len(data)} {content_id(data)}".encode()


def index_of(parts):
    listed = b"".join(reference(part) + b"\n" for part in parts)
    head = f"\0seedpeer folder\n{len(listed)} {digest(listed).hex()}\n".encode()
    return head + listed + b"".join(b"p0 %06d\0" % i for i in range(len(parts))) + b"e0 \0"


def part_name(folder, number):
    return f"{folder}/@part/x-{number:016x}-0"


def publish(host, folder, parts, *options):
    for number, part in enumerate(parts):
        assert put(host, part_name(folder, number), part)[0] == 0
    return put(host, folder, index_of(parts), *options)
