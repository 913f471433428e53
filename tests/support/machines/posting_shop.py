"""A shop that queues posts, and the office that collects them."""

import base64
import json
import time

from api_host import ApiHost
from journal_host import JournalHost
from local_host import connect
from net import SLOW, wait_until

FILE = "posts,log,office,queue.db"

WAIT = ("--wait", str(60 * SLOW))

SMALL = {"gossip__store_bytes": "256K", "gossip__max_data": "8K"}


class PostingShop(ApiHost):
    """The office handles `log` and `other` once it is opened."""

    def __init__(self, net, **settings):
        net.start_seeds(1)
        super().__init__(net, peer__name="shop", **settings)
        self.env["DISK_SHIM_FILE"] = FILE
        self.file = self.journal.with_name(FILE)
        self.office = JournalHost(net, "office", peer__name="office").up()
        self.up().wait_status(machines=2, values_complete=1)

    def open_office(self):
        self.office.restart(**{f"queries__post/{name}": f"file:{self.office.directory}/{name}"
                               for name in ("log", "other")})
        return self

    def queue(self, lines, *options, name="log", machine="office", status=0):
        done = self.run("post", name, "--machine", machine, *(options or WAIT),
                        input="".join(f"{line}\n" for line in lines).encode())
        assert done.returncode == status, done.stderr
        return done.stderr.decode()

    def arrived(self, name="log"):
        """Drains the queue. A post after a gap begins with an exclamation mark."""
        self.queue([], "--confirm", *WAIT, name=name)
        posts = map(json.loads, (self.office.directory / name).read_text().splitlines())
        return ["!" * post.get("after_gap", False) + post["data"] for post in posts]

    def change(self, words):
        return self.run("to", "posts", *words.split()).returncode

    def local_call(self, verb, data=b"", **parameters):
        fields = ["relay call", verb, str(int(time.clock_gettime(time.CLOCK_BOOTTIME) + 60) * 1000),
                  base64.b64encode(data).decode(), "name=log", "machine=office",
                  *(f"{name}={value}" for name, value in parameters.items())]
        with connect(self.socket.with_name(f"peer-{self.port}.sock")) as sock:
            sock.sendall(b'{"command":%s}\n' % json.dumps("\n".join(fields)).encode())
            lines = b"".join(iter(lambda: sock.recv(1 << 16), b"")).splitlines()
        return json.loads(lines[0])["status"] or json.loads(lines[2])

    def wait_cause(self, cause):
        wait_until(lambda: [queue["cause"] for queue in self.ask("to", "posts")] == [cause], 60)
