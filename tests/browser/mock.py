"""A daemon as the page sees it: serves the files of src/map/page and a made-up network.

    Mock(peers)     answers on a free port of 127.0.0.1 until close(); `network` may be changed
                    while it runs
    python3 mock.py [PEERS]     the same, for somebody who changes the page
"""

import contextlib
import itertools
import json
import random
import sys
import threading
import time
import urllib.parse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

PAGE = Path(__file__).parents[2] / "src" / "map" / "page"
TYPES = {".html": "text/html; charset=utf-8", ".css": "text/css", ".js": "text/javascript",
         ".svg": "image/svg+xml"}
POLICY = ("default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
          "img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
START = 1764000000000


class MockNetwork:
    """Peers in a random graph, seeds that list them, and the messages."""

    def __init__(self, peers, links=2, seeds=3):
        self.chance = random.Random(peers)
        self.peers = {f"127.0.0.1:{4001 + i}": {
            "up": True, "rtt_us": self.chance.randrange(90, 900), "incarnation": START + i,
            "clock_ms": 0, "version": "0.1.0"} for i in range(peers)}
        self.links = set()
        for a in self.peers:
            for b in self.chance.sample(sorted(self.peers), min(links, peers)):
                if a != b:
                    self.links.add(frozenset((a, b)))
        self.seeds = [{"name": f"node{i + 1}", "a": f"127.0.0.1:{5001 + i}", "up": True,
                       "rtt_us": 200} for i in range(seeds)]
        self.messages = []
        self.newcomers = []  # the addresses of the peers that started after the messages
        self.say_status = 200
        self.says = 0  # the requests to /say that have arrived
        self.may_publish = threading.Event()  # /say waits while this is cleared
        self.may_publish.set()

    def address(self, i):
        return list(self.peers)[i]

    def say(self, text, origin=0, **more):
        message = {"origin": self.address(origin), "incarnation": START + origin,
                   "seq": len(self.messages) + 1, "time": int(time.time() * 1000),
                   "size": len(text.encode()), "text": text, **more}
        self.messages.insert(0, message)
        return message

    def kill(self, address):
        """Removes the peer, and links two of its neighbors to each other."""
        del self.peers[address]
        orphans = sorted(next(iter(link - {address})) for link in self.links if address in link)
        self.links = {link for link in self.links if address not in link}
        spare = [{a, b} for a in orphans for b in orphans if a < b and {a, b} not in self.links]
        self.links.update(map(frozenset, spare[:1]))

    def add_edges(self, count):
        """Names the peers server1 and so on, and spreads edges over them. Returns the edges."""
        servers = list(self.peers)
        for i, server in enumerate(self.peers.values()):
            server["name"] = f"server{i + 1}"
        for i in range(count):
            address = f"[febf:{self.chance.getrandbits(16):x}:{i + 1:x}::]:1"
            self.peers[address] = {**self.peers[servers[0]], "name": f"shop{i + 1}",
                                   "relayed": True, "edge": True, "tags": {"role": "shop"}}
            self.links.add(frozenset((address, servers[i % len(servers)])))
        return list(self.peers)[len(servers):]

    def map(self):
        index = {a: i for i, a in enumerate(self.peers)}
        ends = {a: [] for a in self.peers}
        edges = {a: [] for a in self.peers}  # only a full member reports the link to an edge
        for link in self.links:
            for a, b in itertools.permutations(link & index.keys()):
                if not self.peers[a].get("edge"):
                    (edges if self.peers[b].get("edge") else ends)[a].append(index[b])
        listed = list(range(len(self.seeds)))
        peers = [{"a": a, "seeds": listed, "links": ends[a] * peer["up"],
                  "edges": edges[a] * peer["up"], **peer}
                 for a, peer in self.peers.items()]
        seeds = [{"count": len(peers), **seed} if seed["up"] else seed for seed in self.seeds]
        return {"via": self.address(0), "role": "peer", "took_ms": 21, "age_ms": 100,
                "seeds": seeds, "peers": peers, "omitted": 0, "may_say": True,
                "messages": self.messages[:50]}

    def trace(self, origin):
        """Traces a message along the links, breadth first."""
        neighbors = {a: [] for a in self.peers}
        for a, b in sorted(map(sorted, self.links)):
            neighbors[a].append(b)
            neighbors[b].append(a)
        arrivals = {origin: {"a": origin, "hops": 0, "ms": 0, "error_ms": 0}}
        for at in (queue := [origin]):
            for other in neighbors[at]:
                if other not in arrivals and self.peers[other]["up"]:
                    hops = arrivals[at]["hops"] + 1
                    arrivals[other] = {"a": other, "hops": hops, "ms": hops * 0.7,
                                       "error_ms": 0.1, "from": at}
                    queue.append(other)
        return {"arrivals": list(arrivals.values()), "asked": len(self.peers),
                "newcomers": self.newcomers}


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def answer(self, status, kind, body):
        self.send_response(status)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Content-Security-Policy", POLICY)
        with contextlib.suppress(ConnectionError):  # the page may have given up
            self.end_headers()
            self.wfile.write(body)

    def answer_json(self, value):
        self.answer(200, "application/json", json.dumps(value).encode())

    def do_GET(self):
        url = urllib.parse.urlsplit(self.path)
        self.server.paths.append(url.path)
        network = self.server.network
        file = PAGE / (url.path[1:] or "index.html")
        if self.path == "/map?problems=1&idle=1":
            self.answer_json({**network.map(), "age_ms": 180000})
        elif self.path == "/map?problems=1":
            self.answer_json(network.map())
        elif url.path == "/trace":
            query = dict(urllib.parse.parse_qsl(url.query))
            if any(str(m["seq"]) == query["seq"] for m in network.messages):
                self.answer_json(network.trace(query["origin"]))
            else:
                self.answer(404, "text/plain", b"Nobody holds that message any more.")
        elif file.is_file():
            self.answer(200, TYPES[file.suffix], file.read_bytes())
        else:
            self.answer(404, "text/plain", b"There is no such page.")

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.network.says += 1
        self.server.network.may_publish.wait()
        if self.server.network.say_status != 200:
            self.answer(self.server.network.say_status, "text/plain", b"Not now.")
        elif self.headers["Content-Type"] != "application/octet-stream":
            self.answer(415, "text/plain", b"Send it as application/octet-stream.")
        elif len(body) > 4096:
            self.answer(413, "text/plain", b"The message has more than 4,096 bytes.")
        else:
            message = self.server.network.say(body.decode())
            self.answer_json({k: message[k] for k in ("origin", "incarnation", "seq")})


class Mock:
    def __init__(self, peers, port=0):
        self.server = ThreadingHTTPServer(("127.0.0.1", port), Handler)
        self.server.daemon_threads = True
        self.server.network = self.network = MockNetwork(peers)
        self.server.paths = self.paths = []
        self.port = self.server.server_port
        self.url = f"http://127.0.0.1:{self.port}/"
        self.thread = threading.Thread(target=self.server.serve_forever, args=(0.05,))
        self.thread.start()

    def close(self):
        self.network.may_publish.set()
        self.server.shutdown()
        self.thread.join()
        self.server.server_close()


if __name__ == "__main__":
    mock = Mock(int(sys.argv[1]) if len(sys.argv) > 1 else 8)
    mock.network.say("hello")
    print(mock.url, flush=True)
    mock.thread.join()
