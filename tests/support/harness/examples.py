"""Commands that the documents and manual pages print, run as a reader would type them."""

import os
import re
import signal
import socket
import struct
import subprocess
from pathlib import Path

from net import SLOW, wait_until

T = 30 * SLOW


def stays(command):
    """Returns whether the command runs until it is stopped."""
    command = re.sub(r"\bpeer (?=[a-z])", "peer --", command)  # a task is also an option

    def has(tasks):
        return re.search(rf"(--|peer )({tasks})\b", command)

    if has("receive"):
        return "--count" not in command
    if has("members|values"):
        return "--follow" in command
    ends = has("send|query|list|check|doctor|map|trace|print-config|genkey|to|applied|put|get"
               "|delete|forget|status|help|upload|download|files")
    return not ends and re.search(r"\b(seed|peer)(\s|$)", command)


class Example:
    """A command in a shell. A long-running one is ready when the constructor returns."""

    def __init__(self, net, command, path, stdin=subprocess.DEVNULL):
        self.command = command
        name = str(net.directory / f"notify{net.count}")
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify:
            notify.bind(name)
            notify.settimeout(T)
            notify.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
            self.shell = net.start(["bash", "-o", "pipefail", "-c", command], "example",
                                   env={"PATH": path, "NOTIFY_SOCKET": name}, stdin=stdin,
                                   expect=None)
            if stays(command):
                said, ((_, _, who),), _, _ = notify.recvmsg(100, socket.CMSG_SPACE(12))
                assert said == b"READY=1", command
                self.program = struct.unpack("iII", who)[0]

    def ends(self, *statuses):
        """Waits for its end, by itself or by Ctrl-C. A pipeline's reader may have another
        status."""
        if stays(self.command):
            os.kill(self.program, signal.SIGTERM)
            if self.shell.popen.stdin:
                self.shell.popen.stdin.close()
            statuses = (0, 1) if "|" in self.command else (0,)
        wait_until(lambda: not self.shell.running(), 20, f"the end of {self.command}")
        assert self.shell.popen.returncode in (statuses or (0,)), (
            f"{self.command}: {self.shell.err()}")
        return self.shell.out().decode()


def unwrapped(page):
    """Returns the page with each command after a prompt on one line. As in a shell, a backslash
    at the end of a line continues the command, except within single quotes."""
    command = r"""(?m)^ *[$#] (?:\\[\s\S]|'[^'\n]*'|"(?:\\[\s\S]|[^"\\\n])*"|[^'"\\\n])*"""
    return re.sub(command, lambda typed: re.sub(r" *\\\n +", " ", typed[0]), page)


def recipes(name):
    """Returns the operator's commands in docs/NAME.md with their output, by heading."""
    page = (Path(__file__).parents[3] / f"docs/{name}.md").read_text(encoding="utf-8")
    return {section.partition("\n")[0]: [
        (command, re.sub("(?m)^    ", "", output)) for command, output in
        re.findall(r"^    [$] (.*)\n((?:    [^$].*\n)*)", section, re.M)]
        for section in re.split(r"(?m)^#+ ", unwrapped(page)) if "\n    $ " in section}
