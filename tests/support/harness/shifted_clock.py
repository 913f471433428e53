"""Moves the clocks of running programs, through tests/support/shims/clock_shim.c."""

import struct

from fixtures import preloaded

OFFSETS = struct.Struct("q8xq")  # the skipped field stops the date; the fixture `clock` sets it


class ShiftedClock:
    """The clocks of all programs that were started with `env`.

    `date` and `uptime` say by how many seconds CLOCK_REALTIME and CLOCK_BOOTTIME are ahead.
    `shim` is the result of `preloaded`, if the programs need the library in another directory.
    """

    def __init__(self, directory, shim=None):
        self.path = directory / "clock"
        self.path.touch()
        self.env = {**(shim or preloaded("clock_shim", directory)), "CLOCK_SHIM": str(self.path)}
        self.set()

    def set(self, *, date=0, uptime=0):
        self.date, self.uptime = date, uptime
        with self.path.open("r+b") as file:  # truncating a mapped file would crash the programs
            file.write(OFFSETS.pack(date, uptime))

    def skip(self, seconds):
        """Lets time pass for the programs' timers. The date stays."""
        self.set(date=self.date, uptime=self.uptime + seconds)


def movable_clock(host):
    """Returns a function that lets seconds pass for the host's next daemon."""
    clock = ShiftedClock(host.directory)
    host.env = clock.env
    return clock.skip
