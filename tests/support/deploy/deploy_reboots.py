"""Reboots for a deploy agent, with scripts in the place of systemd. Tests need the marker hosts."""

from deploy_crashes import PushRehearsal
from net import wait_until


class Systemd:
    """The step `reboot` makes it report a shutdown, which lasts until the agent's next start.
    logind reports what schedule() has set."""

    def __init__(self, folder, mounts=""):
        self.state, self.logind = folder / "system-state", folder / "logind"
        self.reboot = f"echo stopping >{self.state}"
        self.env = {"PATH": f"{folder}:/usr/bin:/bin"}
        self.enter = ["unshare", "-m", "sh", "-ec", f"""{mounts}
            mount -t tmpfs run /run; mkdir -p /run/systemd/system /run/systemd/seats
            echo running >{self.state}; exec "$@" """, "sh"]
        for name, answer in ("systemctl", self.state), ("busctl", self.logind):
            (folder / name).write_text(f"#!/bin/sh\ncat {answer}\n")
            (folder / name).chmod(0o755)
        self.logind.write_text('b false\n(st) "" 0\n')

    def schedule(self, seconds):
        """Returns a command that schedules a reboot."""
        return (f"""printf 'b false\\n(st) "reboot" %s000000\\n' $(($(date +%s) + {seconds})) """
                f">{self.logind}")

    def start(self, host, **how):
        host.enter = self.enter
        host.start_agent(wait=False, env=self.env, **how)
        return host.agent

    def boot(self, host, **how):
        """Waits until the agent has ended for a reboot, and starts it again."""
        assert host.agent.wait(60) == 0
        assert "continuing after the reboot" in host.agent.err()
        return self.start(host, **how)


class RebootRehearsal(PushRehearsal):
    """Each `reload` reboots, and the power fails at each reboot. `runs` has the calls of each."""

    def adapt(self, target):
        systemd = Systemd(self.work)
        self.host.enter = systemd.enter
        self.env |= systemd.env
        if self.pushed == "bad":  # `health` repeats until the timeout
            target.write_text(target.read_text().replace("timeout = 60", "timeout = 2"))

    def after_load(self):
        return f"echo stopping >{self.work}/system-state"

    def run(self, **fault):
        """Runs the agent until it ends, or the release is over. Returns the calls."""
        before = len(self.traced())
        with self.application():
            agent = self.start(**fault)
            wait_until(lambda: not agent.running() or not fault and self.is_over(), 60, "it ends")
            if agent.running():
                self.host.stop_agent()
        calls = self.traced()[before:]
        self.lose_power()
        return calls

    def finish(self):
        self.runs = []
        while not self.is_over():
            self.runs.append(self.run())
            assert len(self.runs) < 8
        self.recover()
        return super().finish()

    def sweep(self, kinds=None):
        """Kills the agent before each call, or after each of these kinds. Returns how often."""
        points = [(boot, at) for boot, calls in enumerate(self.runs)
                  for at in range(1, len(calls) + 1) if not kinds or calls[at - 2][0] in kinds]
        for boot, at in points:
            self.reset()
            for _ in range(boot):
                self.run()
            self.run(fault="kill", at=at)
            self.finish()
        return len(points)
