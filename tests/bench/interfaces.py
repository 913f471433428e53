"""The row of `--only http`: the daemons' CPU time for a message through HTTP, and through C.

Two daemons have a key, journals and the default log. One program publishes random messages of
16 KiB, and a program at the other daemon receives them. A POST waits for its acknowledgement, and
the library's `send` does not.
"""

import base64
import contextlib
import json
import os
import tempfile
from argparse import Namespace
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection
from pathlib import Path

import machine
from clusters import TOKEN, WAIT_SECONDS
from library import Case, seedpeer_client
from library_networks import Seedpeer
from lockstep import alternate
from network import Failed
from rows import Row

CASE = Case("", size=16384, daemons=2, deployed=True, journal=True)
HEADERS = {"Authorization": f"Bearer {TOKEN}", "Connection": "keep-alive"}


class Http(Seedpeer):
    def port(self, host: int) -> int:
        return self.base + CASE.daemons + host

    def configure(self, host: int | str) -> None:
        super().configure(host)
        if host != "s":
            with (self.directory / f"{host}.ini").open("a") as file:
                file.write(f"[http]\nlisten = 127.0.0.1:{self.port(host)}\ntoken_file = token\n")

    def start(self) -> None:
        (self.directory / "token").touch(0o600)
        (self.directory / "token").write_text(TOKEN)
        self.start_servers()

    def burst(self, count: int) -> None:
        def receive() -> bool:
            lines = (line for line in events if line.startswith(b'data: {"id"'))
            return all(base64.b64decode(json.loads(next(lines)[6:])["data"]) == data
                       for _ in range(count))

        data = os.urandom(CASE.size)
        sender, reader = (HTTPConnection("127.0.0.1", self.port(host), WAIT_SECONDS)
                          for host in (0, 1))
        with contextlib.closing(sender), contextlib.closing(reader), ThreadPoolExecutor() as pool:
            reader.request("GET", "/v1/messages?catch_up=no", headers=HEADERS)
            events = reader.getresponse()
            intact = pool.submit(receive)
            for _ in range(count):
                sender.request("POST", "/v1/messages", data, HEADERS)
                if b'"id"' not in (answer := sender.getresponse().read()):
                    raise Failed(f"a POST was refused: {answer}")
            if not intact.result(WAIT_SECONDS):
                raise Failed("a message has changed")


def microseconds(network: Seedpeer, _: Namespace, count: int) -> float:
    daemons = [process.pid for process in network.processes[1:1 + CASE.daemons]]  # after the seed
    before = machine.cpu_seconds(daemons)
    network.burst(count)
    return (machine.cpu_seconds(daemons) - before) * 1e6 / count


def http(given: Namespace) -> tuple[list[Row], dict]:
    """Returns the row, and the figures of all rounds."""
    given.out.mkdir(parents=True, exist_ok=True)
    networks = {}
    with contextlib.ExitStack() as stack:
        for i, (name, system) in enumerate({"HTTP": Http, "C": Seedpeer}.items()):
            directory = stack.enter_context(tempfile.TemporaryDirectory(dir=given.out))
            networks[name] = system(Path(directory), given.base + 10 * i, CASE,
                                    command=seedpeer_client(given), programs=given.bin.resolve())
            stack.callback(networks[name].close)
            networks[name].start()
        results = alternate(microseconds, networks, given)
    return [Row("http", "the daemons' CPU for 16 KiB: HTTP / C", "us", None,
                values=results["HTTP"], references=results["C"])], results
