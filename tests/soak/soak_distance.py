"""The commands of the README, from a shop that is 80, 300 or 650 ms from three healthy servers.

The line loses 1 % of the packets in each direction, or a TCP proxy hides its delay. Every command
has its default --wait, and must succeed with the right output and without a warning. In every
second round, the commands that a daemon can run for its clients have no access to the key, like
those of an ordinary user.

Run by `scripts/soak.sh distance`. ROUNDS=2 makes it shorter.
"""

import collections
import os
import re
import statistics
import subprocess
import sys
import time

import bad_days_fleet
import pytest
from bad_days import text
from deploy_fleet import DEPLOY
from net import BIN, PEER, wait_until

pytestmark = [pytest.mark.slow, pytest.mark.hosts]
ROUNDS = int(os.environ.get("ROUNDS", "10"))
NAMES = [*bad_days_fleet.NAMES[:bad_days_fleet.SEEDS], "shop"]
SNIPPET = """import seedpeer
with seedpeer.Peer() as peer:
    print(peer.confirm(peer.publish("hello"), all=True).summary)
"""


class DistantSite:
    def __init__(self, net, network):
        self.machines = bad_days_fleet.create(net, network, NAMES)
        self.alpha, self.shop = self.machines[0], self.machines[-1]
        self.key, self.root = net.directory / "ann", net.directory / "root"
        self.round, self.faults, self.seconds = 0, [], collections.defaultdict(list)
        self.shop.put_behind_router()

    def start(self, round_trip_ms, line):
        """The shop's daemon starts on the long line, so it has never seen a short one."""
        if line == "tcp_proxy":
            self.shop.hosts.add_proxy(self.shop.number, round_trip_ms)
        else:
            self.shop.set_distance(round_trip_ms, loss_percent=1)
        for machine in self.machines:
            machine.up()
        bad_days_fleet.wait_linked(self.machines)
        wait_until(self.shop.is_relayed, what="the shop is relayed")

    def run(self, name, argv, output="", line=None, needs_key=False):
        """Runs a program in the shop. All that it prints must match `output` somewhere."""
        began, has_key = time.monotonic(), needs_key or self.round % 2 == 1
        process = self.shop.start(argv, "command", has_key=has_key, expect=None,
                                  env={"PYTHONPATH": str(BIN / "lib")}, stdin=subprocess.PIPE)
        process.say(f"{line}\n" if line else "")
        process.popen.stdin.close()
        status = process.wait(300)
        self.seconds[name].append(time.monotonic() - began)
        said = process.out().decode() + process.err()
        self.expect(status == 0 and re.search(output, said, re.M)
                    and not bad_days_fleet.warnings(process.err()),
                    f"{name}{'' if has_key else ' without the key'}: status {status} "
                    f"after {self.seconds[name][-1]:.1f} s\n{said}")

    def peer(self, words, output="", **how):
        self.run(words.split()[0], [PEER, *words.split()], output, **how)

    def deploy(self, *words, output):
        self.run(f"deploy {words[0]}", [DEPLOY, "-c", "config.ini", *map(str, words)], output,
                 needs_key=True)

    def expect(self, is_true, fault):
        if not is_true:
            self.faults.append(f"round {self.round}, {fault}")


def every_name(rest=""):
    """Returns a pattern for one line for each machine, in any order."""
    return r"\A" + "".join(rf"(?=(?s:.*)^{name} {rest})" for name in NAMES)


def messages_and_values(site):
    topic, data = f"news.{site.round}", f"data-{site.round}"
    site.peer(f"send --topic {topic} {data}")
    site.expect(site.alpha.run("receive", "--topic", topic, "--count=1", "--wait=30").stdout
                == f"{data}\n".encode(), "send: the message has not arrived")
    assert site.alpha.run("send", "--topic", f"{topic}.reply", data).returncode == 0
    site.peer(f"receive --topic {topic}.reply --count 1", rf"\A{data}\n\Z")
    site.peer("send", line=data)
    site.peer(f"put app.version {data} --confirm --all", "4 of 4 members confirmed")
    site.expect(all(machine.get("app.version") == data for machine in site.machines),
                "put: a machine lacks the confirmed value")
    site.peer("get app.version", rf"\A{data}$")
    site.run("Python", [sys.executable, "-B", "-c", SNIPPET], r"\A4 of 4 members confirmed\n\Z")


def files(site):
    data = text(3000)
    (site.shop.directory / "list").write_text(data)
    site.peer("upload list --confirm --all", "4 of 4 members confirmed")
    site.expect(all(machine.holds(data.encode()) for machine in site.machines),
                "upload: a machine lacks the confirmed content")
    site.peer("download list copy")
    site.expect(site.shop.file("copy") == data, "download: the content differs")


def members(site):
    site.peer("query ping --all", every_name(".* ok"))
    site.peer("members", every_name())
    site.run("members --all", [PEER, "members", "--all"], every_name("(?!.*(absent|unreachable))"))


def doctor(site):
    """It must check the members, and has only one note: the daemon is relayed."""
    site.peer("doctor", r"\A(?=(?s:.*)^ok +members: 4 of 4)((ok|note +listen:) .*\n)+\Z",
              needs_key=True)


def trace(site):
    site.peer("trace", r"^(\d+) of \1 peers have it\n", line="hello")


def start_agents(site):
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", site.key], check=True)
    site.root.mkdir(0o755)
    (site.shop.directory / "site.target").write_text(
        f"path = {site.root}/site\nhealth = test -s {site.root}/site\n")
    for machine in site.machines:
        machine.start_agent(site.key, site.root)
    wait_until(lambda: len(site.shop.values("seedpeer.deploy.ready.*") or ()) == len(NAMES), 60,
               "the shop sees the agents")


def push(site):
    data = text(3000)
    (site.shop.directory / "source").write_text(data)
    site.deploy("push", "site.target", "source", "--sign", site.key, output="4 of 4")
    site.expect(all(machine.file("site") == data for machine in site.machines),
                "deploy push: a machine lacks the release")


def run_and_check(site):
    site.deploy("run", f"echo >>{site.root}/runs", "--all", "--sign", site.key, output="4 of 4")
    site.expect(all(len(machine.file("runs")) == site.round for machine in site.machines),
                "deploy run: it has not run exactly once on each machine")
    site.deploy("check", output="4 of 4 machines are fine")


# Each group has a network of its own, so that all can wait at the same time.
@pytest.mark.parametrize("commands", [messages_and_values, files, members, doctor, trace, push,
                                      run_and_check])
@pytest.mark.parametrize("round_trip_ms", [80, 300, 650])
@pytest.mark.parametrize("line", ["lossy", "tcp_proxy"])
def test_no_false_status_or_warning(net, report, line, round_trip_ms, commands):
    with bad_days_fleet.network(net, NAMES) as network:
        site = DistantSite(net, network)
        site.start(round_trip_ms, line)
        if commands in (push, run_and_check):
            start_agents(site)
        for site.round in range(1, ROUNDS + 1):
            commands(site)
        report(f"{line}, {round_trip_ms} ms, median and longest seconds: " + "; ".join(
            f"{name} {statistics.median(times):.1f}, {max(times):.1f}"
            for name, times in site.seconds.items()))
        if site.faults:
            pytest.fail("\n".join(site.faults), pytrace=False)
