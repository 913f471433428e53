"""Ways to keep the timers of a daemon out of a test."""

import contextlib

from fixtures import preloaded
from net import SLOW, passed, wait_until

# For a peer that is to be dialed. When two dial each other, one link replaces the other, and for
# a moment there is none.
DIALED = {"overlay.repair_first": "1h", "overlay.repair_max": "1h"}
# For a peer that must not learn of a dead or stopped neighbor by its silence.
PATIENT = {"liveness.interval": "1h", "liveness.busy_interval": "1h", "liveness.timeout": "2h",
           "gossip.slow": "1h"}


def become_history():
    """Waits until earlier messages count as older than a program that starts next. An age is too
    small by its time in transit."""
    wait_until(passed(2 * SLOW))


class SlowClock:
    """Stretches timers that have no setting, in the programs that are started with `env`."""

    def __init__(self, net):
        self.path = net.directory / "slow-clock"
        self.env = {**preloaded("pause_shim", net.directory), "PAUSE_CLOCK": str(self.path)}

    @contextlib.contextmanager
    def slowed(self):
        """Their timers last ten times as long during the block. Use it once."""
        self.path.touch()
        try:
            yield
        finally:
            self.path.unlink()
