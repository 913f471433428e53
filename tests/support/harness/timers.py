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

    def slowed(self):
        """Their timers last ten times as long during the block. Use it once."""
        return self._changed("")

    def stopped(self):
        """No timer of theirs runs out during the block. Use it once, and instead of slowed()."""
        return self._changed("stopped")

    @contextlib.contextmanager
    def _changed(self, text):
        draft = self.path.with_suffix(".new")  # the programs must not see the file without its text
        draft.write_text(text)
        draft.rename(self.path)
        try:
            yield
        finally:
            self.path.unlink()
