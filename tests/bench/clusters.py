"""Servers on 127.0.0.1 for the durable rows: our daemons, NATS JetStream, or etcd.

A cluster has start(), and gives the commands of its clients: sender() and reader(i).
One that holds values has load(values), which writes many of them quickly.
"""

import base64
import contextlib
import http.client
import json
import shutil
import socket
import subprocess
import time

from network import Failed

SERVERS = range(3)
WAIT_SECONDS = 60
TOKEN = "the-token-of-the-benchmark"
NATS_SERVER = shutil.which("nats-server") or shutil.which("/usr/sbin/nats-server")
ETCD = shutil.which("etcd")


def nats_version() -> str | None:
    """Returns the version of the installed server, such as "2.15.1"."""
    if not NATS_SERVER:
        return None
    return subprocess.check_output([NATS_SERVER, "-v"], text=True).split()[-1].lstrip("v")


def batches(pairs, size):
    return (pairs[at:at + size] for at in range(0, len(pairs), size))


class Cluster:
    def __init__(self, directory, base):
        self.directory, self.base = directory, base
        self.processes = []
        self.errors = directory / "errors"

    def spawn(self, argv, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL):
        with self.errors.open("ab") as errors:
            self.processes.append(subprocess.Popen(
                [str(word) for word in argv], stdin=stdin, stdout=stdout, stderr=errors,
                cwd=self.directory))
        return self.processes[-1]

    def wait(self, condition, what, pause=0.05):
        """Returns the first true result. Fails as soon as a process has failed."""
        deadline = time.monotonic() + WAIT_SECONDS
        while not (result := condition()):
            if time.monotonic() > deadline or any(p.poll() for p in self.processes):
                raise Failed(f"waiting for {what}: {self.errors.read_text()[-1000:]}")
            time.sleep(pause)
        return result

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()


class Daemons(Cluster):
    """Seeds and daemons with a key. Daemon i has its files in host{i}."""

    def __init__(self, directory, base, programs, persist=True, log_level="warn", http=False,
                 daemons=len(SERVERS), seeds=1, named=False):
        super().__init__(directory, base)
        self.programs, self.persist, self.log_level = programs, persist, log_level
        self.servers, self.daemons, self.named = range(daemons), {}, named
        self.seeds = {f"s{i}": f"127.0.0.1:{base - 1 - i}" for i in range(seeds)}
        self.web = f"127.0.0.1:{base + daemons}" if http else None

    def address(self, i):
        return "127.0.0.1"

    def command(self, i, *options, program="peer"):
        return [self.programs / program, "-c", f"host{i}.ini", *options]

    def status(self, i):
        done = subprocess.run(self.command(i, "--to", str(self.base + i), "status"),
                              cwd=self.directory, capture_output=True, check=False)
        return json.loads(done.stdout) if done.returncode == 0 else {}

    def start(self):
        for name, secret in (("key", subprocess.check_output([self.programs / "peer", "--genkey"])),
                             ("token", TOKEN.encode())):
            (self.directory / name).touch(0o600)
            (self.directory / name).write_bytes(secret)
        self.configure("s")
        for name in self.seeds:
            self.spawn(self.command("s", "--log-dir", "log", name, program="seed"))
        self.wait(lambda: len(list(self.directory.glob("runs/*.sock"))) >= len(self.seeds),
                  "the seeds")
        for i in self.servers:
            self.start_daemon(i)
            self.wait_linked(i, min(i, 2))

    def wait_linked(self, i, links):
        self.wait(lambda: self.status(i).get("neighbors", -1) >= links, f"the links of daemon {i}")

    def configure(self, i):
        seeds = "".join(f"{name} = {address}\n" for name, address in self.seeds.items())
        (self.directory / f"host{i}.ini").write_text(
            f"[seeds]\n{seeds}[security]\nkey_file = key\n"
            f"[control]\ndirectory = run{i}\n"
            + ("" if self.persist else "[store]\npersist = no\n"))

    def start_daemon(self, i):
        self.configure(i)
        api = [f"http.listen={self.web}", "http.token_file=token"] if self.web else []
        settings = [f"peer.state_dir=host{i}/state", *(api if i == 0 else []),
                    *([f"peer.name=host{i}"] if self.named else [])]
        self.daemons[i] = self.spawn(self.command(
            i, "--log-dir", f"host{i}/log", "--log-level", self.log_level,
            "-l", f"{self.address(i)}:{self.base + i}",
            *(f"--set={setting}" for setting in settings)))
        return self.daemons[i]

    def stop_daemon(self, i):
        self.daemons[i].terminate()
        self.daemons[i].wait(WAIT_SECONDS)
        self.processes.remove(self.daemons.pop(i))

    def load(self, values):
        lines = "".join(json.dumps({"key": key, "data": data}) + "\n"
                        for key, data in values.items())
        subprocess.run(self.command(0, "--put", "--json"), cwd=self.directory, input=lines,
                       text=True, timeout=WAIT_SECONDS, check=True)

    def require_value_files(self, daemons=SERVERS):
        for status in map(self.status, daemons):
            if not status["values_file_up"] or status["values_file_failures"]:
                raise Failed(f"values.db failed: {status}")

    def require_journals(self):
        for status in map(self.status, SERVERS):
            if not status["journal_up"] or status["journal_failures"]:
                raise Failed(f"a journal failed: {status}")

    def sender(self):
        return self.command(0, "--send")

    def reader(self, i):
        return self.command(i, "--receive")

    def verify(self, count):
        """A program that joins by itself, or a failing journal, would measure something else."""
        for i in SERVERS:
            status = self.status(i)
            if (bool(status["journal_up"]) != self.persist or not status["clients"]
                    or status["published"] != (count if i == 0 else 0)):
                raise Failed(f"daemon {i} did not run as intended: {status}")


class JetStream(Cluster):
    """A stream in files with three replicas. Other choices favor its speed: no TLS, no size
    limit, the publisher at the leader, and consumers in memory that acknowledge nothing."""

    def __init__(self, directory, base, yards, host="127.0.0.1"):
        super().__init__(directory, base)
        self.client, self.host = yards / "jetstream_client", host

    def try_request(self, subject, body):
        """The API's answer, or None while the cluster is not ready."""
        text = json.dumps(body)
        with contextlib.suppress(OSError), \
                socket.create_connection((self.host, self.base), 1) as server, \
                server.makefile("rb") as lines:
            server.sendall(('CONNECT {"verbose":false}\r\nSUB r 1\r\n'
                            f"PUB $JS.API.{subject} r {len(text)}\r\n{text}\r\n").encode())
            for line in lines:
                if line.startswith(b"{"):
                    answer = json.loads(line)
                    return None if "error" in answer else answer
        return None

    def request(self, subject, **body):
        return self.wait(lambda: self.try_request(subject, body), subject)

    def publish(self, port, pairs):
        """Takes pairs of subject and data. Waits for the acknowledgement of each batch's last."""
        with socket.create_connection((self.host, port), WAIT_SECONDS) as server, \
                server.makefile("rb") as lines:
            server.sendall(b'CONNECT {"verbose":false}\r\nSUB r 1\r\n')
            for batch in batches(pairs, 1000):
                server.sendall("".join(
                    f"PUB {subject} {'r ' if i == len(batch) else ''}{len(data)}\r\n{data}\r\n"
                    for i, (subject, data) in enumerate(batch, 1)).encode())
                if b'"error"' in (answer := next(line for line in lines if line.startswith(b"{"))):
                    raise Failed(f"the stream refused a message: {answer}")

    def start(self):
        routes = [f"nats://127.0.0.1:{self.base + len(SERVERS) + i}" for i in SERVERS]
        for i in SERVERS:
            self.spawn([NATS_SERVER, "-a", "127.0.0.1", "-p", self.base + i, "-n", i, "-js",
                        "-sd", f"state{i}", "--cluster_name", "bench", "--cluster", routes[i],
                        "--routes", ",".join(routes)])
        self.create_stream()

    def create_stream(self):
        self.request("STREAM.CREATE.b", name="b", subjects=["b", "0"], storage="file",
                     num_replicas=3)

    def leader_port(self):
        return self.base + int(self.request("STREAM.INFO.b")["cluster"]["leader"])

    def sender(self):
        return [self.client, "send", self.leader_port(), "b"]

    def reader(self, i):
        """Connects to the server that runs the consumer, which saves a hop."""
        consumer = self.request(f"CONSUMER.DURABLE.CREATE.b.c{i}", stream_name="b", config={
            "durable_name": f"c{i}", "deliver_subject": f"d{i}", "ack_policy": "none",
            "flow_control": True, "idle_heartbeat": 5 * 10**9, "num_replicas": 1,
            "mem_storage": True})
        return [self.client, "receive", self.base + int(consumer["cluster"]["leader"]), f"d{i}"]

    def verify(self, count):
        stream = self.request("STREAM.INFO.b")
        if stream["state"]["messages"] != count or len(stream["cluster"]["replicas"]) != 2:
            raise Failed(f"the stream did not run as intended: {stream}")


class Bucket(JetStream):
    """The key-value bucket "v", in files with three replicas. Every replica answers gets."""

    def create_stream(self):
        self.request("STREAM.CREATE.KV_v", name="KV_v", subjects=["$KV.v.>"], storage="file",
                     num_replicas=3, max_msgs_per_subject=1, discard="new", allow_direct=True,
                     allow_rollup_hdrs=True, deny_delete=True)

    def ports(self):
        """Returns the servers' ports, the leader's first."""
        leader = int(self.request("STREAM.INFO.KV_v")["cluster"]["leader"])
        return [self.base + (leader + i) % len(SERVERS) for i in SERVERS]

    def load(self, values):
        self.publish(self.ports()[0], [(f"$KV.v.{key}", data) for key, data in values.items()])


class Etcd(Cluster):
    """Three members with default settings, which sync each write, and without TLS."""

    def start(self):
        peers = [f"http://127.0.0.1:{self.base + len(SERVERS) + i}" for i in SERVERS]
        members = ",".join(f"{i}={peer}" for i, peer in enumerate(peers))
        for i, peer in enumerate(peers):
            client = f"http://127.0.0.1:{self.base + i}"
            self.spawn([ETCD, "--name", i, "--data-dir", f"state{i}", "--initial-cluster", members,
                        "--listen-client-urls", client, "--advertise-client-urls", client,
                        "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer])
        self.ports()

    def try_request(self, i, path, **body):
        """Returns the answer of member i's JSON gateway, or None while it is not ready."""
        member = http.client.HTTPConnection("127.0.0.1", self.base + i, timeout=WAIT_SECONDS)
        with contextlib.suppress(OSError), contextlib.closing(member):
            member.request("POST", f"/v3/{path}", json.dumps(body))
            response = member.getresponse()
            return json.load(response) if response.status == 200 else None
        return None

    def ports(self):
        """Returns the members' ports, the leader's first."""
        def leaders():
            states = [self.try_request(i, "maintenance/status") for i in SERVERS]
            return all(states) and [i for i, state in enumerate(states)
                                    if state.get("leader") == state["header"]["member_id"]]

        leader = self.wait(leaders, "the leader of etcd")[0]
        return [self.base + (leader + i) % len(SERVERS) for i in SERVERS]

    def load(self, values):
        def encoded(text):
            return base64.b64encode(text.encode()).decode()

        for batch in batches(list(values.items()), 128):  # the limit of a transaction
            puts = [{"request_put": {"key": encoded(key), "value": encoded(data)}}
                    for key, data in batch]
            self.wait(lambda: self.try_request(0, "kv/txn", success=puts), "a transaction")
