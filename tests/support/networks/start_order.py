"""The three machines of docs/operating.md. On the first, programs start in a given order, and
then the daemon stays away for a while. Messages flow all the time."""

import time
from collections import Counter
from pathlib import Path

import pytest
from hosts import Hosts, why_not
from local_host import KEY, LONG_WAIT, LocalHost
from net import SEED, holds, passed, wait_until

GROUPS = ("seeds", "daemon", "pipelines", "libraries")
SEED_NAMES = ("alpha", "beta", "gamma")
SEED_PORT, PEER_PORT = 5345, 4000
DEFAULT_WAIT = 10
TCP_LISTEN = "0A"


@pytest.fixture
def site(net):
    if reason := why_not():
        pytest.skip(reason)
    with Hosts(len(SEED_NAMES)) as hosts:
        yield StartOrderSite(net, hosts)
        net.close()  # while the hosts are connected; the net fixture checks the exit statuses


class StartOrderSite:
    def __init__(self, net, hosts):
        net.config.write_text("[seeds]\n" + "".join(
            f"{name} = {hosts.address(i)}:{SEED_PORT}\n" for i, name in enumerate(SEED_NAMES)))
        net.set_key(KEY)
        self.host, *self.others = (
            LocalHost(net, f"{hosts.address(i)}:{PEER_PORT}", name, hosts.prefix(i))
            for i, name in enumerate(SEED_NAMES))
        self.tcp_table = Path(f"/proc/{hosts.held[0].pid}/net/tcp")
        self.daemon = None
        self.clients, self.readers, self.senders = [], [], []
        self.sent = []  # (sender, line)

    def start_seeds(self):
        """Also starts the rest of the other machines."""
        for host, name in zip([self.host, *self.others], SEED_NAMES):
            host.start([SEED, name], "seed")
        for host in self.others:
            host.daemon()
            self.add(host.chat("pipeline"), self.readers, self.senders)

    def start_daemon(self):
        self.daemon = self.host.daemon("--set", "peer.state_dir=state", wait=False)

    def start_pipelines(self):
        wait = ["--wait", str(LONG_WAIT)]
        for has_key in True, False:
            for option, group in ("--receive", self.readers), ("--send", self.senders):
                self.add(self.host.pipeline(option, *wait, has_key=has_key), self.clients, group)

    def start_libraries(self):
        for has_key in True, False:
            self.add(self.host.chat("library", has_key=has_key),
                     self.clients, self.readers, self.senders)
        wait_until(lambda: all(p.can_stop() for p in self.clients[-2:]), what="Python has started")

    @staticmethod
    def add(process, *groups):
        for group in groups:
            group.append(process)

    def publish(self):
        for sender in self.senders:
            line = f"{sender.name} {len(self.sent)}".encode()
            sender.say(line + b"\n")
            self.sent.append((sender, line))

    def publish_for(self, seconds):
        over = passed(seconds)
        while not over():
            self.publish()
            holds(lambda: all(p.running() for p in self.senders), 0.25, "all senders run")

    def listening_ports(self):
        rows = map(str.split, self.tcp_table.read_text().splitlines())
        return {int(row[1].split(":")[1], 16) for row in rows if row[3] == TCP_LISTEN}

    def fault(self, count):
        """What is still wrong with the host or with the first count messages, or None."""
        if (ports := self.listening_ports()) != {SEED_PORT, PEER_PORT}:
            return f"the host listens on {ports}"
        for reader in self.readers:
            due = {line for sender, line in self.sent[:count] if sender is not reader}
            if missing := due - set(reader.lines()):
                return f"{reader.name} lacks {len(missing)} messages, such as {min(missing)}"
        if (clients := self.host.status().get("clients")) != len(self.clients):
            return f"{clients} of {len(self.clients)} programs are clients"
        return None

    def settle(self):
        """Returns the seconds until the host is one member and all messages so far arrived."""
        began = time.monotonic()
        self.publish()
        count = len(self.sent)
        try:
            wait_until(lambda: not self.fault(count) or self.publish_for(0.1))
        except AssertionError as error:
            raise AssertionError(self.fault(count)) from error
        return time.monotonic() - began

    def check_each_message_once(self):
        self.publish()
        wait_until(lambda: not self.fault(len(self.sent)), what="the last messages")
        for reader in self.readers:
            due = Counter(line for sender, line in self.sent if sender is not reader)
            extra = Counter(reader.lines()) - due
            assert not extra, f"{reader.name} also printed {extra}"

    def start_in_order(self, order, pause):
        """Returns the seconds from the last start until the host has settled. A daemon that
        precedes the seeds retries them with a back-off of up to 30 s, which does not count."""
        for i, group in enumerate(order):
            self.publish_for(pause if i else 0)
            getattr(self, f"start_{group}")()
        if order.index("daemon") < order.index("seeds"):
            wait_until(lambda: self.daemon.log_has(f" in  .*:{SEED_PORT}"), 45, "a seed answers")
        return self.settle()

    def interrupt_daemon(self, seconds, end):
        """Returns the seconds from the daemon's return until the host has settled."""
        gives_up = seconds > DEFAULT_WAIT
        # A line whose commit is interrupted stays unconfirmed unless the daemon returns in time.
        must_be_idle = gives_up and end == "kill"
        if must_be_idle:
            wait_until(lambda: not self.fault(len(self.sent)), what="all messages so far")
        reader = self.host.pipeline("--receive", has_key=False, expect=69 if gives_up else 0)
        self.host.wait_clients(len(self.clients) + 1)
        if not must_be_idle:
            self.publish()
        getattr(self.daemon, end)()
        self.publish_for(seconds)
        if gives_up:
            assert reader.wait() == 69 and self.host.socket.name in reader.err(), reader.err()
        else:
            self.add(reader, self.clients, self.readers)
        self.start_daemon()
        return self.settle()
