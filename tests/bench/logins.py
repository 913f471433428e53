"""The rows of `--only ssh`: ssh and scp through `connect` and the relay, on the long line.

A server logs in to the distant machine of long_line.py. It is not the server with the seed, so the
stream takes one more hop. The reference is plain ssh from that server, through a forwarded port.
The copies are repeated on a line like a satellite's.
"""

import shlex
import shutil
import statistics
import subprocess
import time
from argparse import Namespace
from pathlib import Path

from distant_calls import ROUND_TRIP_MS
from distribution import configure_ssh, sshd_command
from long_line import FAR, Bottleneck, Figures, Ours, make_files, measure, run, timed
from network import Failed
from readings import obstacle
from rows import Bar, Row

CALLER, MEGABYTES, LOGINS, KEYSTROKES = 1, 50, 5, 21
SATELLITE, SATELLITE_MEGABYTES = Bottleneck(mbit=8, queue_ms=600, round_trip_ms=600), 10
# Each figure has a title, a unit, and the largest ratio to plain ssh.
FIGURES = {"prompt": ("to the prompt", "round trips", None),
           "echo": ("echo", "ms", 1.05),
           **{f"{way} {unit}": (f"scp {way} the machine", unit, limit)
              for way in ("to", "from") for unit, limit in (("s", 1.1), ("MB", 1.03))},
           **{f"satellite {way} s": (f"scp {way} it at {SATELLITE.round_trip_ms} ms", "s", None)
              for way in ("to", "from")}}


class Relayed(Ours):
    far_settings = "[queries]\nssh = connect:127.0.0.1:22\n"

    def route(self) -> str:
        """Opens the way to the sshd, and returns its line of ssh's configuration."""
        command = self.command(CALLER, "connect", "ssh", "--machine", f"host{FAR}")
        return f"ProxyCommand {shlex.join(map(str, command))}\n"

    def client(self, program: str, *words: str | Path) -> list:
        return [*self.hosts.prefix(CALLER), program, "-qF", "client", *words]

    def type_keys(self, count: int) -> tuple[float, list[float]]:
        """Logs in. Returns the seconds until the prompt, and until the echo of each key."""
        def await_byte(expected: bytes) -> None:
            if shell.stdout.read(1) != expected:
                raise Failed(f"ssh: {self.errors.read_text()[-1000:]}")

        with timed() as login:
            shell = self.spawn(self.client("ssh", "-tt", "shop", "printf $; exec cat >/dev/null"),
                               subprocess.PIPE, subprocess.PIPE)
            await_byte(b"$")
        echoes = []
        for _ in range(count):
            time.sleep(0.1)
            with timed() as echo:
                shell.stdin.write(b"x")
                shell.stdin.flush()
                await_byte(b"x")
            echoes.append(echo["s"])
        shell.communicate(b"\n\x04", timeout=60)
        return login["s"], echoes

    def start_sshd(self) -> None:
        # The plain ssh runs beside the daemons too, so that both carry their idle traffic.
        self.join()
        ping = self.command(CALLER, "query", "ping", "--machine", f"host{FAR}")
        self.wait(lambda: subprocess.run(ping, cwd=self.directory, capture_output=True,
                                         check=False).returncode == 0, "the relay", 0.5)
        configure_ssh(self.directory, self.route())
        self.spawn([*self.hosts.prefix(FAR), *sshd_command()])
        self.wait(lambda: "Server listening" in self.errors.read_text(), "sshd")

    def session(self, megabytes: int) -> Figures:
        self.start_sshd()
        prompts = [self.type_keys(0)[0] for _ in range(LOGINS - 1)]
        prompt, echoes = self.type_keys(KEYSTROKES)
        return {"prompt": statistics.median([*prompts, prompt]) * 1000 / ROUND_TRIP_MS,
                "echo": statistics.median(echoes) * 1000, **self.copies(megabytes)}

    def satellite_session(self, megabytes: int) -> Figures:
        self.start_sshd()
        return {f"satellite {name}": value for name, value in self.copies(megabytes).items()}

    def copies(self, megabytes: int) -> Figures:
        figures: Figures = {}
        source, = make_files(self.directory / "source", 1, megabytes * 10**6)
        copy = self.directory / "copy"
        for way, operands in ("to", (source, f"shop:{copy}")), ("from", (f"shop:{source}", copy)):
            with timed(self.line_bytes) as cost:
                run(self, self.client("scp", *operands))
            run(self, ["cmp", source, copy])
            copy.unlink()
            figures |= {f"{way} {unit}": value for unit, value in cost.items()}
        return figures


class Plain(Relayed):
    def route(self) -> str:
        self.network.forward_port(FAR, 22)
        return f"HostName {self.network.address(FAR)}\n"


def ssh(given: Namespace) -> tuple[list[Row], dict]:
    """Returns the rows, and the figures of all rounds."""
    reason = obstacle("/dev/net/tun")
    # In a user namespace, sshd cannot switch to its unprivileged user.
    if reason or not shutil.which("sshd") or Path("/").owner() != "root":
        return [Row("ssh", "ssh", "", None, note=reason or "needs sshd, and root")], {}
    near, far = (1, 1) if given.quick else (MEGABYTES, SATELLITE_MEGABYTES)
    ours, plain = [], []
    for _ in range(given.rounds):
        for system, rounds in (Relayed, ours), (Plain, plain):
            rounds.append(measure(system, system.session, near, given)
                          | measure(system, system.satellite_session, far, given, SATELLITE))
    rows = [Row("ssh", f"ssh: {title} / plain ssh", unit, None,
                bar=limit and Bar("ratio", "<=", limit), values=[one[name] for one in ours],
                references=[one[name] for one in plain])
            for name, (title, unit, limit) in FIGURES.items()]
    rows.insert(1, Row("ssh", "ssh: to the prompt, more than plain ssh", "round trips", None,
                       bar=Bar("value", "<=", 2.5),
                       values=[a["prompt"] - b["prompt"] for a, b in zip(ours, plain)]))
    return rows, {"ours": ours, "reference": plain}
