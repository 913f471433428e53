"""The examples of README.md, docs/values.md and docs/operating.md do what is said there.

A document is read from top to bottom. A block of it is run, or stands in a table here with
the reason why not; a new one does neither, and fails the test until somebody decides."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

import client
import net as daemons
from examples import Example, stays
from net import SLOW, wait_until

ROOT = Path(__file__).resolve().parents[2]
once = pytest.mark.skipif(SLOW > 1, reason="nothing of the programs' own, seen on the plain build")

PRINTED = "is what a program prints"
NOT_RUN = {
    "README.md": {
        "./scripts/demo.sh ": "installs packages",
    },
    "docs/values.md": {
        '{"key":': PRINTED,
    },
    "docs/operating.md": {
        "# apt install ": "installs packages",
        "# ssh ": "needs other machines",
        "# cd /var/lib/seedpeer && runuser ": "is a shell to type into; here is the test's own",
        "# install -Dm644 ": "needs systemd",
        "# systemctl daemon-reload ": "needs systemd",
        "# sed s/app.service/": "needs polkit",
        "seedpeer-join 1": PRINTED,
        "config needs a restart": PRINTED,
        "2026-12-17T08:45:20.": PRINTED,
        "ben: yes": PRINTED,
        "hook value: taking": PRINTED,
        '{"id":': PRINTED,
    },
}


class Document:
    def __init__(self, name):
        text = (ROOT / name).read_text(encoding="utf-8")
        self.name, self.seen = name, set()
        self.blocks = [re.sub("^    ", "", block, flags=re.M).strip("\n") for block in
                       re.findall(r"(?:^    .*\n(?:\n(?=    ))?)+", text, re.M)]

    def is_run(self, text):
        """False if it is listed."""
        found = {begin for begin in NOT_RUN[self.name] if text.startswith(begin)}
        self.seen |= found
        return not found

    def commands(self):
        """(what the block begins with, the command), in their order."""
        for block in self.blocks:
            typed = re.findall(r"^[$#] .*", block, re.M)
            for text in typed or [block]:
                if self.is_run(text):
                    yield text, re.sub("^[$#] ", "", text)
        assert self.seen == set(NOT_RUN[self.name]), "listed, but not in the document"


class Reader:
    """Types them in. What stays goes on in a terminal of its own."""

    def __init__(self, net, path):
        self.net, self.path, self.open_ones, self.count = net, path, [], 0

    def type(self, command, *statuses, **how):
        example = Example(self.net, command, self.path, **how)
        self.count += 1
        if not stays(command):
            return example.ends(*statuses)
        self.open_ones.append(example)
        return ""

    def close(self):
        for example in self.open_ones:
            example.ends()


@once
def test_the_examples_of_the_readme_work(net):
    """Beside two seeds and a peer that talks."""
    net.start_seeds(2)
    talks = net.peer(settings={"peer.message_interval": "100ms"}, wait=True)
    for name in ("seed", "peer"):  # as `make` leaves them
        (net.directory / "bin" / name).symlink_to(daemons.BIN / name)
    (net.directory / "app.log").write_text("a line\n")
    port = str(client.split_address(talks.address)[1])
    with contextlib.closing(Reader(net, os.environ["PATH"])) as reader:
        for text, command in Document("README.md").commands():
            assert re.match(r"[$] |tail -F app.log |bin/peer --put ", text), (
                f"neither run nor listed: {text}")
            for line in command.splitlines():
                line = re.split(r"  +", line)[0]  # a comment is what follows
                line = line.replace("tail -F", "cat").replace("--to 5001", f"--to {port}")
                free = f"127.0.0.1:{daemons.free_port('127.0.0.1')}"
                line = re.sub(r"192\.0\.2\.\d+:\d+", free, line)
                reader.type(line if shutil.which("jq") else line.replace("jq -r .data", "cat"))
    assert reader.count >= 15


@once
@pytest.mark.slow
def test_the_examples_of_values_work(net):
    net.start_seeds(1)
    net.peer(wait=True)
    reader, printed = Reader(net, f"{daemons.BIN}:{os.environ['PATH']}"), []
    for text, command in Document("docs/values.md").commands():
        if text.startswith("["):
            (net.directory / "more.ini").write_text(f"{net.config.read_text()}{command}\n")
            assert net.run(daemons.PEER, "-c", "more.ini", "--check").returncode == 0, text
        else:
            printed.append(reader.type(command))
    assert printed == ["", "42"]


class Machines:
    """Those of docs/operating.md, as far as one can stand for three: the addresses are on
    127.0.0.1, and what a service manager would do is done here."""

    def __init__(self, net):
        self.net, self.ports, self.peers = net, {}, []
        self.etc = net.directory / "etc"
        self.etc.mkdir()
        net.config = self.etc / "config.ini"
        (net.directory / "config.ini").symlink_to(net.config)
        net.names, net.seeds = ["node1", "node2", "node3"], [
            self.here(f"192.0.2.{i}:5345") for i in (1, 2, 3)]

    def here(self, text):
        """With the addresses and places of this test in it."""
        def address(found):
            port = self.ports.get(found[0]) or daemons.free_port("127.0.0.1")
            self.ports[found[0]] = port
            return f"127.0.0.1:{port}"
        text = re.sub(r"192\.0\.2\.\d+:\d+", address, text)
        for there, place in (("/etc/seedpeer", self.etc), ("-u seedpeer -- ", ""),
                             ("/run/seedpeer", self.net.directory / "run"), ("runuser ", ""),
                             ("seedpeer-peer ", "peer ")):
            text = text.replace(there, str(place))
        return text

    def init(self):
        """With -c, --init starts no services. The directories are then set as for services."""
        net = self.net
        done = net.run(daemons.PEER, "-c", net.config, "-l", self.here("192.0.2.1:4000"),
                       "--init", *net.seeds)
        assert done.returncode == 0, done.stderr
        text = re.sub(r"(?m)^(state_dir|name) = .*\n", "", net.config.read_text())
        net.config.write_text(re.sub(r"(?m)^directory = .*", "directory = run", text))

    def enable(self):
        """All but the seed beta."""
        client.membership.key = (self.etc / "key").read_text().strip()
        client.membership.seeds = self.net.seeds
        for i, directory in ((0, "run"), (2, "run3")):
            self.net.seed(i, settings={"control.directory": directory})
        for i, directory in ((1, "run"), (2, "run2"), (3, "run3")):
            self.here(f"192.0.2.{i}:4000")
            self.peers.append(self.net.peer(port=self.ports[f"192.0.2.{i}:4000"],
                                            settings={"control.directory": directory,
                                                      "peer.state_dir": f"state{i}"}))
        wait_until(lambda: len(self.peers[0].try_neighbors() or ()) == 2, 15)

    def reload(self):
        for peer in self.peers:
            peer.send_signal(signal.SIGHUP)
            wait_until(lambda p=peer: p.log_has("changed: hooks.value"), 5)


@once
def test_the_examples_of_the_operating_manual_work(net):
    machines = Machines(net)
    (net.directory / "cache").mkdir()
    (net.directory / "cache" / "users:17").touch()
    with contextlib.closing(Reader(net, f"{daemons.BIN}:{os.environ['PATH']}")) as reader:
        for text, command in Document("docs/operating.md").commands():
            command = machines.here(command)
            if re.search(r" --(init|join) ", text):  # never typed: it would set up this machine
                machines.init()
                machines.enable()
            elif text.startswith("["):
                (net.directory / "more.ini").write_text(f"{net.config.read_text()}{command}\n")
                assert net.run(daemons.PEER, "-c", "more.ini", "--check").returncode == 0, text
            elif text.startswith("#!"):
                (machines.etc / "on-value").write_text(command + "\n")
            elif text.startswith("# systemctl reload"):
                machines.reload()
            elif text.startswith("name=ann"):
                reader.type(command, stdin=subprocess.PIPE)
                reader.open_ones[-1].shell.say("anybody there?\n")
            else:
                assert re.match(r"# |peer |echo ", text), f"neither run nor listed: {text}"
                reader.type(command, 10 if "--doctor" in command else 0)
        wait_until(lambda: all(peer.log_has("hook value: taking version 42$")
                               for peer in machines.peers), 10)
        wait_until(lambda: not (net.directory / "cache" / "users:17").exists(), 10)
        kept = net.directory / "events.jsonl"
        wait_until(lambda: "ann: anybody there?" in kept.read_text(), 10)
    assert reader.count >= 12
