"""One machine with a deploy agent, and releases that are written without `push`."""

import hashlib
import json
import os
import subprocess
import time

from deploy_fleet import DeployFleet, Outcome
from net import SLOW, wait_until


def snapshot(root):
    """Returns the mode, and the bytes or the link, of everything below root."""
    def data(path):
        return os.readlink(path) if path.is_symlink() else path.is_file() and path.read_bytes()
    return {str(path.relative_to(root)): (path.lstat().st_mode, data(path))
            for path in root.rglob("*")}


def folder(path, **files):
    path.mkdir(0o755, exist_ok=True)
    for name, text in files.items():
        (path / name).write_text(text)
        (path / name).chmod(0o644)
    return path


def entry(kind, path, data="", mode="755"):
    return f"{kind} {mode} {len(data)} {path}\0{data}".encode()


def public(key):
    return key.with_suffix(".pub").read_text()


class Release:
    def __init__(self, target, content, key, serial=None, namespace="seedpeer-deploy"):
        self.name, self.content = target.stem, content
        self.serial = serial or time.time_ns() // 1000
        self.text = (f"seedpeer-release 1\nname = {self.name}\nserial = {self.serial}\n"
                     f"content = {hashlib.sha256(content).hexdigest()} {len(content)}\n\n"
                     f"{target.read_text()}")
        self.text += subprocess.check_output(
            ["ssh-keygen", "-q", "-Ysign", "-n", namespace, "-f", key], input=self.text, text=True)

    def __bytes__(self):
        return self.text.encode() + self.content


class Solo(DeployFleet):
    def __init__(self, net, **settings):
        super().__init__(net, "a", settings={"a": settings})
        self.app, self.signers = self.root / "app", self.first.directory / "signers"

    def note(self, text):
        """Returns a command that adds a word to notes()."""
        return f"echo {text} >> {self.work}/notes"

    def notes(self):
        path = self.work / "notes"
        return " ".join(path.read_text().split()) if path.exists() else ""

    def send(self, what, source=None, key=None):
        """Pushes a target with a path, a text or "--remove"; or a bundle alone."""
        if source is None:
            return Outcome(self.first.deploy("push", "-", "--json", "--wait", 60 * SLOW,
                                             input=bytes(what)))
        if isinstance(source, str) and source != "--remove":
            source = self.source(source)
        return self.push(what, source, key=key)

    def applies(self, *what, **how):
        return self.send(*what, **how).expect("0 applied")["a"]

    def fails(self, *what, **how):
        """Asserts that a push fails and leaves the files as they were. Returns the error."""
        before = snapshot(self.root)
        error = self.send(*what, **how).expect("1 failed")["a"]["error"]
        assert snapshot(self.root) == before
        return error

    def offer(self, release, stage="stable"):
        """Writes a release as any member can."""
        for key, data in (("file~seedpeer.deploy.content", release.content),
                          ("seedpeer.deploy.release", f"{stage}\n{release.text}".encode())):
            (self.work / "offered").write_bytes(data)
            done = self.first.run("--put", f"{key}.{release.name}.{release.serial}",
                                  "--file", str(self.work / "offered"))
            assert done.returncode == 0, done.stderr

    def withdraw(self):
        assert self.first.run("--delete", "--matching", "seedpeer.deploy.release.>").returncode == 0

    def wait_error(self, release):
        def error():
            result = json.loads(self.first.stored("result").get(f"{release.name}.a", "{}"))
            assert result.get("serial") != str(release.serial), "it was installed"
            return result.get("failed_serial") == str(release.serial) and result["error"]
        return wait_until(error, 30, "the release fails")

    def restart_agent(self, *options, prefix=(), **how):
        self.first.stop_agent()
        self.first.enter = list(map(str, prefix))
        self.first.start_agent(*options, **how)
