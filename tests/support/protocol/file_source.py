"""Files, and a mock that serves them to a daemon."""

import base64
import os
import time

import client
from file_fleet import PIECE, digest, piece_list
from net import DEADLINE, wait_until
from value_host import record, single, value_link, values_frame


class File:
    def __init__(self, size=4 * PIECE + 5):
        self.size, self.data = size, os.urandom(size)
        self.list = piece_list(self.data)
        self.id = digest(self.list).hex()
        self.key, self.ref = f"file~{self.id[:12]}", f"{size} {self.id}"

    def record(self, writer="fake", deleted=False):
        key = "$file:" + digest(self.key.encode(), 16).hex()
        data = f" {self.key}" if deleted else f" {self.key} {self.ref}"
        return record(key.encode(), data.encode(), 1 + deleted, writer=writer.encode())

    def path(self, host, suffix=""):
        return host.journal.parent / "files" / (self.id + suffix)

    def arrives(self, host, seconds=DEADLINE):
        wait_until(self.path(host).exists, seconds, "the file is whole")
        assert self.path(host).read_bytes() == self.data

    def plant(self, host):
        """Leaves the content in the folder of a stopped daemon."""
        self.path(host).parent.mkdir(mode=0o700, exist_ok=True)
        self.path(host).write_bytes(self.data)

    def put(self, host):
        host.succeeds("put", self.key, "--file", "/dev/stdin", input=self.data)
        return self

    def state(self, host):
        with client.Conn(host.listen) as conn:
            return ask(conn, "Get File", file=self.ref, probe=True)["state"]


def send(conn, kind, raw=b"", **fields):
    conn.send_bytes(client.frame({"type": kind, **fields}) + raw)


def ask(conn, kind, **fields):
    send(conn, kind, **fields)
    return conn.recv()


def stored(host):
    return {path.name for path in host.journal.parent.glob("files/*")}


class FileSource:
    """A mock that serves files, as a neighbor of `host` if that is given. It is silent once it
    has sent `limit` bytes of content, and takes `delay` seconds to deny an unknown file."""

    def __init__(self, net, host, *files, limit=float("inf"), delay=0):
        self.files, self.limit, self.delay = {file.ref: file for file in files}, limit, delay
        self.sent, self.asked, self.silent = 0, [], None
        self.link = host and value_link(host)
        self.fake = self.link.owner if host else net.fake()
        self.otherwise, self.fake.answer = self.fake.answer, self.answer

    def announce(self, *files, **how):
        for at in range(0, len(files), 200):
            self.link.send_bytes(values_frame(*(file.record(**how) for file in files[at:at + 200])))
        self.link.ping()
        return self

    def answer(self, link, got):
        if got.fields.get("files"):
            send(link, "Liveliness Reply", nonce=got["nonce"], neighbors=4, files=True,
                 **self.fake.who)
        elif got.type == "Get File":
            link.file = self.files.get(got["file"])
            self.asked.append(got["file"])
            time.sleep(0 if link.file else self.delay)
            send(link, "File", state="whole" if link.file else "unknown")
            if not link.file:
                link.close()
        elif got.type != "Get Part":
            self.otherwise(link, got)
        elif self.sent >= self.limit or link is self.silent:
            self.silent = link
        else:
            data = link.file.list if "list" in got.fields else link.file.data
            self.sent += got["length"] * (data is link.file.data)
            send(link, "Part", data[got["offset"]:][:got["length"]], length=got["length"])


class BatchSource(FileSource):
    """It understands `next`. With `holds`, a connection is silent from the first one."""

    def __init__(self, *arguments, holds=False):
        self.batched, self.held, self.holds = [], [], holds
        super().__init__(*arguments)

    def answer(self, link, got):
        if self.holds and ("next" in got.fields or any(link is held for held, _ in self.held)):
            self.held.append((link, got))
        elif got.type == "Get File":
            self.describe(link, got)
        elif got.type != "Get Part" or link.file:
            super().answer(link, got)

    def describe(self, link, got):
        link.file = self.files.get(got["file"])
        (self.batched if "next" in got.fields else self.asked).append(got["file"])
        if not link.file:
            send(link, "File", state="unknown")
        elif "next" in got.fields:
            send(link, "File", state="whole", pieces=base64.b64encode(link.file.list).decode())
        else:
            send(link, "File", state="whole", next=True)


def small_files(count=40):
    return [File(9000 + i) for i in range(count)]


def all_arrive(files, host):
    for file in files:
        file.arrives(host)
    host.wait_status(files_missing=0)


def half_fetched(net, limit=8 * PIECE, **settings):
    host, file = single(net, **settings), File(16 * PIECE)
    source = FileSource(net, host, file, limit=limit).announce(file)
    wait_until(lambda: source.silent)
    host.wait_status(files_received_bytes=source.sent + len(file.list), files_missing=1)
    return host, file, source


def file_of(key, data):
    file = File(0)
    file.key, file.data, file.id = key, data, digest(piece_list(data)).hex()
    file.ref, file.list = f"{len(data)} {file.id}", piece_list(data)
    return file


def publish(host, files):
    """Writes all records at once."""
    host.down()
    for file in files:
        file.plant(host)
        file.path(host, ".list").write_bytes(piece_list(file.data))
    host.up().put({file.key: file.ref for file in files})
