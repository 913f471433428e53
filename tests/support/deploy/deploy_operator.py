"""A fleet whose pushes run in the background, and can be held at each stage."""

import contextlib
import os
import subprocess

from deploy_fleet import DeployFleet, Outcome
from net import SLOW, freeze, wait_until
from procfs import children


def finish(process):
    """Waits for a command, and returns its Outcome."""
    status = process.wait(90)
    return Outcome(subprocess.CompletedProcess([], status, process.out(), process.err().encode()))


def signal_family(pid, number):
    """Signals a process and its descendants. Each is stopped first, so that it starts no more."""
    with contextlib.suppress(ProcessLookupError):
        freeze(pid)
        for child in children(pid):
            signal_family(child, number)
        os.kill(pid, number)


class OperatedFleet(DeployFleet):
    """Its target `app` fails the check for "bad", and on a machine with the file `broken`."""

    def __init__(self, *arguments, **how):
        super().__init__(*arguments, **how)
        self.app = self.target(
            "app", check=f"cd {self.root}; if grep -qs bad app; then exit 1; fi; test ! -e broken",
            reload=f"cd {self.root}; while cmp -s hold app; do touch held; sleep 0.05; done")

    def begin(self, text, *words, on=None, target=None, prefix=()):
        """Starts a push of this content, and returns the process."""
        source = self.work / f"source-{self.net.count}"
        source.write_text(text)
        argv = (on or self.first).argv("push", "--json", "--sign", self.key, "--wait", 60 * SLOW,
                                       target or self.app, source, *words)
        return self.net.start(["env", "--default-signal", *prefix, *argv], "push", expect=None)

    def release(self, text, *words, **how):
        return finish(self.begin(text, *words, **how))

    @contextlib.contextmanager
    def held_at(self, host, text, *words, **how):
        """Yields a push while this machine's `reload` runs."""
        (host.files / "held").unlink(missing_ok=True)
        (host.files / "hold").write_text(text)
        try:
            push = self.begin(text, *words, **how)
            wait_until((host.files / "held").exists, 30, f"{host.name} reloads")
            yield push
        finally:
            (host.files / "hold").unlink()

    def wait_files(self, *texts, name="app"):
        wait_until(lambda: self.read(name) == list(texts), 30, f"the machines have {texts}")

    def offered(self):
        """Returns the first line of each release, and checks that exactly these have content."""
        releases = self.first.stored("release")
        assert releases.keys() == self.first.stored("content").keys()
        return [text.partition("\n")[0] for text in releases.values()]

    def values(self):
        """Returns all values of deployments, with their versions."""
        return self.first.ask("values", "seedpeer.deploy.>", "file~>")
