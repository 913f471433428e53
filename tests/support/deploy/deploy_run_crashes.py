"""`deploy run` on two machines, repeated with a kill after a chosen call of one process."""

import collections
import contextlib
import os
import shutil
import time

from deploy_fleet import DeployFleet
from deploy_operator import finish
from fixtures import preloaded
from net import SLOW, wait_until
from procfs import family, has_ended

# The machine and the role in step_shim.c. The operator works on a, so that daemon serves both
# the command and an agent.
VICTIMS = {"command": ("a", "command"), "own_daemon": ("a", "daemon"), "daemon": ("b", "daemon"),
           **{role: ("b", role) for role in ("messenger", "responder", "worker")}}
DID_NOT_RUN = {"refused", "no-answer", "absent", "no-agent", "unsupported", "duplicate"}
LONG_WAIT = 60 * SLOW
REPLAY_LANE = "replay.run0"
# What the script has written on a machine.
PROGRESS = {"": "not begun", "begin\n": "cut short", "begin\nend\n": "ran"}


class Run:
    """One `deploy run --all`, whose script records its begin and its end on each machine."""

    def __init__(self, rehearsal, wait):
        fleet = rehearsal.fleet
        self.folder = fleet.work / f"run-{len(rehearsal.runs)}"
        self.folder.mkdir()
        self.results, self.label = {}, rehearsal.label
        script = (f"exec 3>>{self.folder}/${{MACHINE%-*}}; echo begin >&3; echo output; "
                  "sleep 0.05; echo end >&3")
        env = rehearsal.env(fleet.first, "command") | {
            "PATH": f"{rehearsal.tools}:{os.environ['PATH']}",
            "SIGNED_COPY": str(self.folder / "question")}
        argv = fleet.first.argv("run", script, "--all", "--json", "--sign", fleet.key,
                                "--wait", wait)
        self.process = fleet.net.start(argv, "run", env=env, expect=None)
        rehearsal.runs.append(self)

    def read(self, name):
        path = self.folder / name
        return path.read_text() if path.exists() else ""

    def progress(self):
        texts = {name: self.read(name) for name in "ab"}
        assert set(texts.values()) <= PROGRESS.keys(), f"{self.label}: it ran twice: {texts}"
        return {name: PROGRESS[text] for name, text in texts.items()}

    def finish(self):
        """Waits for the command, and checks what it has reported."""
        outcome = finish(self.process)
        self.status = outcome.status
        self.results = {row["name"][0]: row["result"] for row in outcome.rows}
        self.verify()
        assert all(row["output"] == "output\n" for row in outcome.rows if row["result"] == "ok")
        succeeded = self.results == {"a": "ok", "b": "ok"}
        assert self.status == -9 or (self.status == 0) == succeeded, (self.label, outcome.summary)
        return self

    def verify(self):
        """Checks that the results are true. They must stay so forever."""
        progress = self.progress()
        for name, result in self.results.items():
            claim = f"{self.label}: {name} is '{result}', but the script is '{progress[name]}'"
            if result not in ("unknown", "timeout"):
                assert result == "ok" or result in DID_NOT_RUN, claim
                assert progress[name] == ("ran" if result == "ok" else "not begun"), claim


class RunRehearsal:
    def __init__(self, net, short_wait=2 * SLOW, installing=False):
        """short_wait: the --wait of the runs that may have to wait in vain. With `installing`,
        each kill happens during an installation."""
        self.short_wait, self.installing, self.push = short_wait, installing, None
        # A lane's lock is named after the machine, and tests that run at once share all locks.
        # With its own name, this one always gets the lane that a killed command has left.
        self.fleet = DeployFleet(net, f"a-{os.getpid()}", "b")
        self.hosts = dict(zip("ab", self.fleet.hosts))
        self.shim = preloaded("step_shim", self.fleet.work)
        self.runs, self.label = [], "no kill"
        self.kills, self.outcomes = collections.Counter(), collections.Counter()
        self.keep_signed_questions()
        for host in self.fleet.hosts:
            host.stop_agent()
            host.env = self.env(host, "daemon")
            host.restart()
            self.start_agent(host)
        self.assert_works()

    def keep_signed_questions(self):
        """Wraps the command's ssh-keygen, which appends the signature to its input."""
        self.tools = self.fleet.work / "tools"
        self.tools.mkdir()
        (self.tools / "ssh-keygen").write_text(
            f'#!/bin/sh -e\n{shutil.which("ssh-keygen")} "$@"\n'
            'cat /proc/self/fd/0 >"$SIGNED_COPY"\n')
        (self.tools / "ssh-keygen").chmod(0o755)

    def env(self, host, role):
        return self.shim | {"STEP_FOLDER": str(host.directory), "STEP_ROLE": role}

    def start_agent(self, host):
        host.start_agent(env=self.env(host, "root"), expect=None)
        wait_until(lambda: len(family(host.agent.pid)) >= 5, what="the agent's children start")
        host.helpers = family(host.agent.pid)[1:5]  # keeper, courier, responder and messenger

    def begin_installation(self):
        """Offers a release whose `reload` hangs on b until the agent there is to restart."""
        host, hold = self.hosts["b"], self.fleet.work / "hold"
        hold.write_text("")
        target = self.fleet.target(
            "app", timeout=3600,
            reload=f"echo held >>{hold}; while [ -s {hold} ]; do sleep 0.1; done")
        argv = self.fleet.first.argv("push", target, self.fleet.source(str(len(self.runs))),
                                     "--machine", host.name, "--sign", self.fleet.key)
        self.push = self.fleet.net.start(argv, "push", expect=None)
        wait_until(hold.read_text, 30, "the reload begins")

    def end_installation(self, host):
        if self.push:
            (self.fleet.work / "hold").write_text("")
            wait_until(lambda: host.record("app")["phase"] == "0", 30, "the release ends")
            self.push.ends()
            self.push = None

    def restart(self, host, role):
        """Does what systemd would. It leaves workers alone, as KillMode=process does."""
        if role == "daemon":
            assert host.process.wait() == -9
            host.process.killed = True
            host.up()
        elif role in ("messenger", "responder"):
            self.end_installation(host)
            if role == "messenger":  # the shim would take its successor for a worker
                host.agent.popen.terminate()
            assert host.agent.wait(30) == (role == "responder")
            wait_until(lambda: all(map(has_ended, host.helpers)), 30, "the old agent ends")
            self.start_agent(host)

    @staticmethod
    def leftovers(host):
        return host.stored("question") | host.stored("answer")

    def await_workers(self):
        for host in self.fleet.hosts:
            pids = (host.directory / "workers").read_text().split()
            wait_until(lambda: all(map(has_ended, pids)), 30, "the workers end")

    def replay(self, run):
        """Delivers the signed question again. A daemon that has lost an answer does the same,
        but only if the kill wins a race."""
        text, host = run.read("question"), self.fleet.first
        if not text:
            return
        header, *machines = text.partition("\n\n")[0].splitlines()
        keys = [f"{REPLAY_LANE}.{line.split()[0]}" for line in machines]

        def is_answered():
            answers = host.stored("answer")
            return all(answers.get(key, "").startswith(header.split()[3]) for key in keys)

        assert host.run("put", f"seedpeer.deploy.question.{REPLAY_LANE}", text).returncode == 0
        wait_until(is_answered, 30, f"{self.label}: the repeated question is answered")
        assert host.run("delete", f"seedpeer.deploy.question.{REPLAY_LANE}").returncode == 0

    def assert_works(self):
        """Checks that a run succeeds, and leaves no value. Until the news of a restart has
        arrived, it may report that it did not run."""
        def succeeds():
            run = Run(self, LONG_WAIT).finish()
            assert set(run.results.values()) <= DID_NOT_RUN | {"ok"}, (self.label, run.results)
            return run.status == 0

        wait_until(succeeds, 30, f"{self.label}: the next run works")
        wait_until(lambda: not any(map(self.leftovers, self.fleet.hosts)), 30,
                   f"{self.label}: the output is deleted")
        self.await_workers()
        for host in self.fleet.hosts:
            (host.directory / "workers").write_text("")  # their IDs will be reused

    def run_with_kill(self, victim, call, number, wait, late):
        """Returns the run, and the call after which the victim was killed, or None."""
        name, role = VICTIMS[victim]
        host, other = self.hosts[name], self.hosts["b" if name == "a" else "a"]
        plan, steps = host.directory / "plan", host.directory / "steps"
        steps.write_text("")
        plan.symlink_to(f"{role} {call} {number}")
        run = Run(self, wait)
        wait_until(lambda: not plan.is_symlink() or not run.process.running(), 90)
        if late or role == "messenger" or plan.is_symlink():
            run.finish()
        # Asking the victim's daemon would add steps without end.
        wait_until(lambda: not plan.is_symlink() or not self.leftovers(other), 30)
        with contextlib.suppress(FileNotFoundError):
            plan.unlink()
            return run, None
        if late:
            Run(self, self.short_wait).finish()
        self.restart(host, role)
        run.finish()
        assert (run.status == -9) == (victim == "command")
        return run, steps.read_text().split()[number - 1]

    def crash(self, victim, call, number, wait=None, late=False):
        """Kills the victim after that call, and checks all promises. With `late`, the restart
        follows only after this run and another one have ended.

        Returns the outcome on the victim's machine, such as "unknown, ran", or None if the
        victim has made fewer calls."""
        self.label = f"{victim} after {call} {number}" + ", late restart" * late
        wait = wait or self.short_wait
        if self.installing and not self.push:
            self.begin_installation()
        run, last_call = self.run_with_kill(victim, call, number, wait, late)
        abandoned = run.status not in (0, 1)
        if abandoned:  # its question may remain, and the next run would overwrite it
            time.sleep(wait)
        self.await_workers()
        progress = run.progress()
        self.replay(run)
        assert not abandoned or run.progress() == progress, f"{self.label}: it began too late"
        self.assert_works()
        for recent in self.runs[self.runs.index(run):]:
            recent.verify()
        if last_call is None:
            return None
        name = VICTIMS[victim][0]
        outcome = f"{run.results.get(name, 'no result')}, {progress[name]}"
        self.kills[last_call] += 1
        self.outcomes[outcome] += 1
        return outcome

    def sweep(self, victim, first=1, stride=1, late=False):
        """Kills the victim after each call in turn. Their number varies with the timing, so
        this ends only after three runs in a row that had fewer."""
        number, misses = first, 0
        while misses < 3:
            hit = self.crash(victim, "any", number, late=late)
            number, misses = (number + stride, 0) if hit else (number, misses + 1)

    def conclude(self):
        """Checks all runs again after the short tickets have expired, and returns a summary."""
        progress = [run.progress() for run in self.runs]
        time.sleep(self.short_wait)
        assert [run.progress() for run in self.runs] == progress
        self.end_installation(self.hosts["b"])
        for run in self.runs:
            run.verify()
        results = collections.Counter(
            result for run in self.runs for result in run.results.values())
        return (f"{sum(self.kills.values())} kills after {dict(self.kills)}; outcomes "
                f"{dict(self.outcomes)}; results of all runs {dict(results)}")
