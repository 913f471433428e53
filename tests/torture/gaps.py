"""Judges what a reader has printed. Pure; a message is a pair of origin and seq.

A gap is false if a witness holds one of its messages once all is quiet: the witness then held
it, or had yet to fetch it, when the gap was reported. Witnesses are the reader's daemon and that
daemon's neighbors at the time; for a program without a daemon, all daemons that were running.

One exception: a daemon never waits for a reader, and may evict what one that is over half a store
behind has not read. Only that daemon is a witness then.
"""

from collections import namedtuple

Gap = namedtuple("Gap", "origin first last witnesses")


def witnesses(daemon, neighbors, running, is_behind):
    if daemon is None:
        return set(running)
    return {daemon} if is_behind else {daemon, *neighbors}


def unread(arrived, lost, printed, reported):
    """Counts the messages that a daemon has received, and its reader has not got past. The daemon
    has given up `lost` others, which are among the `reported` ones of the reader's gaps."""
    return arrived - printed - max(0, reported - lost)


def messages_of(gap):
    return {(gap.origin, seq) for seq in range(gap.first, gap.last + 1)}


def refutation(gap, store_of):
    """Returns why the gap is false, or None. store_of(name) is the set of a daemon's messages."""
    for name in sorted(gap.witnesses):
        if held := messages_of(gap) & store_of(name):
            return (f"false gap {gap.origin} seq {gap.first} to {gap.last}: "
                    f"{name} holds {len(held)} of them")
    return None


class Account:
    """What one reader got. It is owed the seqs above those in `start`, by origin."""

    def __init__(self, start, ordered):
        self.start, self.ordered = dict(start), ordered
        self.printed, self.reported, self.latest = set(), set(), {}

    def add_message(self, origin, seq):
        """Returns what is wrong with it, or None."""
        if (origin, seq) in self.printed:
            return f"got {origin} seq {seq} twice"
        self.printed.add((origin, seq))
        before, self.latest[origin] = self.latest.get(origin, 0), seq
        if self.ordered and seq < before:
            return f"got {origin} seq {seq} after {before}"
        return None

    def add_gap(self, gap):
        """Returns the part of the gap that the reader was owed. It may be empty."""
        self.reported |= messages_of(gap)
        return gap._replace(first=max(gap.first, self.start.get(gap.origin, 0) + 1))

    def unaccounted(self, sent, checked):
        """Counts the owed messages after `checked` that are neither printed nor in a gap."""
        return sum((origin, seq) not in self.printed and (origin, seq) not in self.reported
                   for origin, last in sent.items()
                   for seq in range(max(self.start.get(origin, 0), checked.get(origin, 0)) + 1,
                                    last + 1))
