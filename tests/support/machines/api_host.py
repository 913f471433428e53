"""A daemon with the HTTP API, and a client for it."""

import contextlib
import http.client
import json
import os
import re
import shutil
from pathlib import Path

from journal_host import JournalHost
from net import SLOW, Patience, free_port, wait_until

TOKEN = "a-token-for-the-tests"
AUTH = {"Authorization": f"Bearer {TOKEN}"}
MESSAGES = "/v1/messages"
NGINX = shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")


def examples(language, name="http"):
    page = Path(__file__).parents[3] / "docs" / f"{name}.md"
    return re.findall(rf"```{language}\n(.*?)```", page.read_text(), re.S)


def start_nginx(net, server):
    """Starts nginx, as one process, with this content of a server block."""
    paths = "".join(f"{kind}_temp_path {kind};"
                    for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (net.directory / "nginx.conf").write_text(
        "daemon off; master_process off; pid nginx.pid; events {}"
        f"http {{ access_log off; {paths} server {{ {server} }} }}")
    nginx = net.start([NGINX, "-p", str(net.directory), "-c", "nginx.conf", "-e", "stderr"], "web")
    wait_until((net.directory / "nginx.pid").exists, 30)
    return nginx


def documented_proxy(net, host, more=""):
    """Starts nginx with the manual's locations. Returns the process and its address."""
    locations = examples("nginx")[0].replace("127.0.0.1:9464", host.web).replace("TOKEN", TOKEN)
    address = f"{net.host}:{free_port(net.host)}"
    return start_nginx(net, f"listen {address}; {locations} {more}"), address


class EventStream:
    def __init__(self, response):
        assert response.getheader("Content-Type") == "text/event-stream"
        self.response, self.last_id = response, None

    def event(self):
        """The data of the next event; a heartbeat's is empty."""
        for line in self.response:
            name, _, value = line.decode().rstrip("\n").partition(": ")
            if name == "id":
                self.last_id = value
            elif name == "data":
                return json.loads(value)
        raise EOFError

    def next(self):
        patience = Patience(30)
        while not patience.over():
            if event := self.event():
                return event
        raise AssertionError("only heartbeats arrive")


class ApiHost(JournalHost):
    def __init__(self, net, **options):
        self.web = f"{net.host}:{free_port(net.host)}"
        super().__init__(net, http__listen=self.web, http__token_file="token", **options)
        self.key_file("token", TOKEN)
        self.example_env = {"URL": f"http://{self.web}", "TOKEN": TOKEN, "no_proxy": "*"}

    @contextlib.contextmanager
    def request(self, method, path, body=None, headers=AUTH):
        with contextlib.closing(http.client.HTTPConnection(self.web, timeout=30 * SLOW)) as link:
            link.request(method, path, body, headers)
            with link.getresponse() as response:
                yield response

    def call(self, *request):
        with self.request(*request) as response:
            return response.status, json.load(response)

    def post(self, body, query=""):
        status, answer = self.call("POST", MESSAGES + query, body)
        assert status == 200, answer
        return answer

    @contextlib.contextmanager
    def stream(self, query="", last_id=""):
        headers = {**AUTH, "Last-Event-ID": last_id}
        with self.request("GET", MESSAGES + query, None, headers) as response:
            yield EventStream(response)

    def is_healthy(self):
        with self.request("GET", "/healthz", None, {}) as response:
            return response.status == 200

    def cpu_ticks(self):
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().split()
        return int(fields[13]) + int(fields[14])


def alone(net, **options):
    net.start_seeds(1)
    host = ApiHost(net, **options).up()
    wait_until(net.known, what="the seed lists it")
    return host


def linked(net, **options):
    host = alone(net, **options)
    other = JournalHost(net, "other").up()
    host.wait_status(neighbors=1)
    return host, other
