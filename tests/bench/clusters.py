"""Three servers on 127.0.0.1 for the durable rows: our daemons, or NATS JetStream.

A cluster has start(), and gives the commands of its clients: sender() and reader(i).
"""

import contextlib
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
    """A seed and three daemons with a key. Daemon i has its files in host{i}."""

    def __init__(self, directory, base, programs, persist=True, log_level="warn", http=False):
        super().__init__(directory, base)
        self.programs, self.persist, self.log_level = programs, persist, log_level
        self.web = f"127.0.0.1:{base + len(SERVERS)}" if http else None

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
        self.spawn(self.command("s", "--log-dir", "log", "s", program="seed"))
        self.wait(lambda: any(self.directory.glob("runs/*.sock")), "the seed")
        for i in SERVERS:
            self.start_daemon(i)
            self.wait(lambda: self.status(i).get("neighbors") == i, f"the links of daemon {i}")

    def configure(self, i):
        (self.directory / f"host{i}.ini").write_text(
            f"[seeds]\ns = 127.0.0.1:{self.base - 1}\n[security]\nkey_file = key\n"
            f"[control]\ndirectory = run{i}\n"
            + ("" if self.persist else "[store]\npersist = no\n"))

    def start_daemon(self, i):
        self.configure(i)
        api = [f"http.listen={self.web}", "http.token_file=token"] if self.web else []
        settings = [f"peer.state_dir=host{i}/state", *(api if i == 0 else [])]
        return self.spawn(self.command(
            i, "--log-dir", f"host{i}/log", "--log-level", self.log_level,
            "-l", f"127.0.0.1:{self.base + i}", *(f"--set={setting}" for setting in settings)))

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

    def __init__(self, directory, base, yards):
        super().__init__(directory, base)
        self.client = yards / "jetstream_client"

    def try_request(self, subject, body):
        """The API's answer, or None while the cluster is not ready."""
        text = json.dumps(body)
        with contextlib.suppress(OSError), \
                socket.create_connection(("127.0.0.1", self.base), 1) as server, \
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
