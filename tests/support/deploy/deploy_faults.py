"""Pushes of two operators under random faults, judged by the files on the machines."""

import collections
import random
import re
import signal
import time

from deploy_operator import OperatedFleet, finish, signal_family
from machine_helpers import switch_off
from net import SLOW, wait_until

OPTIONS = [[], [], ["--all"], ["--batch=1"], ["--batch=2"], ["--at-once"], ["--machine=c"]]


# A fault is a generator. It strikes, yields, and then heals.

def kill_agent(host, push):
    signal_family(host.agent.pid, signal.SIGKILL)
    host.agent.kill()
    yield
    host.start_agent(wait=False)


def freeze_agent(host, push):
    signal_family(host.agent.pid, signal.SIGSTOP)
    yield
    signal_family(host.agent.pid, signal.SIGCONT)


def kill_daemon(host, push):
    host.process.kill()
    yield
    host.up()


def stop_daemon(host, push):
    switch_off(host.net, host)
    yield
    host.up()


def freeze_daemon(host, push):
    host.process.send_signal(signal.SIGSTOP)
    yield
    host.process.send_signal(signal.SIGCONT)


def break_service(host, push):
    (host.files / "broken").touch()
    yield
    (host.files / "broken").unlink()


def kill_command(host, push):
    push.kill()
    yield


def interrupt_command(host, push):
    push.send_signal(signal.SIGINT)
    yield


DAEMON_FAULTS = [kill_daemon, stop_daemon, freeze_daemon]
FAULTS = [kill_agent, freeze_agent, *DAEMON_FAULTS, break_service, kill_command, interrupt_command]


class TroubledFleet(OperatedFleet):
    """Each push has its own content, which a successful `reload` adds to the file `loaded`."""

    def __init__(self, net, seed):
        super().__init__(net, *"abcd")
        self.random, self.counts = random.Random(seed), collections.Counter()

    def begin_as(self, text, *words, **how):
        """Starts a push whose release names its content."""
        target = self.work / text / "app.target"
        target.parent.mkdir()
        target.write_text(f"""# content: {text}
            path = {self.root}/app
            check = cd {self.root}; grep -qv typo app; test ! -e broken
            reload = cd {self.root}; sleep 0.05; grep -v sick app >>loaded\n""")
        return self.begin(text, *words, target=target, **how)

    def begin_any(self):
        self.counts["pushes"] += 1
        kind = self.random.choice(["good"] * 8 + ["typo", "sick"])
        text, options = f"{kind}-{self.counts['pushes']}", self.random.choice(OPTIONS)
        push = self.begin_as(text, *options, "--wait", 3 * SLOW, on=self.random.choice(self.hosts))
        push.text, push.options = text, options
        return push

    def stable_text(self):
        """Returns the content of the newest stable release."""
        releases = [text for text in self.first.stored("release").values()
                    if text.startswith("stable")]
        return re.search(r"# content: (\S+)", releases[-1])[1]

    def judge_push(self, push, texts, may_be_absent):
        outcome = finish(push)
        self.counts[f"push {outcome.status}"] += 1
        print(push.text, push.options, outcome.summary)
        assert outcome.status in (0, 1, 69, -signal.SIGINT, -signal.SIGKILL), outcome.stderr
        if outcome.status != 0:
            return
        for host in self.hosts[2:3] if "--machine=c" in push.options else self.hosts:
            if outcome[host.name]["result"] == "absent":
                assert host is may_be_absent and not {"--all", "--machine=c"} & {*push.options}
            else:
                assert push.text in host.read("loaded").split(), outcome.rows
                assert host.read("app") in texts, host.name

    def judge_status(self):
        """An abandoned trial may be running, so its report gets time to arrive."""
        def is_true():
            text, outcome = self.stable_text(), self.status("--all")
            self.counts[f"status {outcome.status}"] += 1
            if outcome.status != 0:
                return True
            if text == self.stable_text():
                assert all(text in loaded.split() for loaded in self.read("loaded")), outcome.rows
            return set(self.read("app")) == {text}
        wait_until(is_true, what="status 0 matches the files")

    def play(self, fault):
        """Runs one or two pushes. The fault ends during them, or after they are judged."""
        host = self.random.choice(self.hosts)
        print("--", fault.__name__, host.name)
        pushes = [self.begin_any() for _ in range(self.random.choice([1, 1, 2]))]
        time.sleep(self.random.choice([0, 0.15, 0.3]) * self.random.random())
        trouble = fault(host, pushes[0])
        next(trouble)
        try:
            if self.random.random() < 0.7:
                time.sleep(self.random.random() / 2)
                next(trouble, None)
            for push in pushes:
                self.judge_push(push, [p.text for p in pushes], fault in DAEMON_FAULTS and host)
        finally:
            next(trouble, None)
        wait_until(lambda: host.listen in self.net.known(), 30, "the seed lists it")
        for other in self.hosts:
            other.wait_agent(host)
        self.judge_status()

    def converge(self):
        """Checks that no machine stays behind, and that one more push leaves nothing else."""
        wait_until(lambda: not {"behind", "no-agent", "edited"} & {*self.status().summary.split()}
                   and all(text.startswith("good") for text in self.read("app")), 90, "they settle")
        text = f"good-after-{self.counts['pushes']}"
        finish(self.begin_as(text, "--all")).expect("0" + " applied" * 4)
        self.status("--all").expect("0" + " applied" * 4)
        assert self.read("app") == [text] * 4 and self.offered() == ["stable"]
        for host in self.hosts:
            assert {path.name for path in host.files.iterdir()} == {"app", "loaded"}


def run(net, seed, pushes):
    """Plays every fault in turn until there were so many pushes, and returns the counts."""
    fleet = TroubledFleet(net, seed)
    finish(fleet.begin_as("good-0")).expect("0" + " applied" * 4)
    while fleet.counts["pushes"] < pushes:
        for fault in fleet.random.sample(FAULTS, len(FAULTS)):
            fleet.play(fault)
    fleet.converge()
    return fleet.counts
