"""Every abbreviation of an option that a release accepts still means the same option."""

import re
from functools import partial

import pytest
from releases import NEW, OLD

OPTION = re.compile(r"^  (?:-\w,|   ) --([\w-]+)( \S)?", re.M)


class Program:
    """Tells the options of one version apart, by command lines that start nothing."""

    def __init__(self, releases, version, name, options):
        self.run, self.options = partial(releases.run, version, name), options
        endings = [("--check",), ("--print-config",), ("--to", "help")]
        if name == "peer":
            endings += [("--list", "--print-config"), ("--count", "1", "--check")]
        self.results = {option: {ending: self.result(option, option, ending) for ending in endings}
                        for option in options}
        assert len({tuple(results.values()) for results in self.results.values()}) == len(options)

    def result(self, word, option, ending):
        done = self.run(f"--{word}", *["?"] * bool(self.options[option]), *ending)
        return done.returncode, re.sub(rb"^\S{43}=$", b"KEY", done.stdout), done.stderr

    def means(self, word, option):
        """One ending suffices if no other option has the same result with it."""
        own = self.results[option]
        telling = [ending for ending in own
                   if sum(other[ending] == own[ending] for other in self.results.values()) == 1]
        return all(self.result(word, option, ending) == own[ending]
                   for ending in telling[:1] or own)


@pytest.mark.slow
@pytest.mark.parametrize("program", ["seed", "peer"])
def test_every_abbreviation_means_the_same(net, releases, program):
    net.set_up(1)
    options = dict(OPTION.findall(releases.full_help(OLD, program)))
    old, new = (Program(releases, version, program, options) for version in (OLD, NEW))
    prefixes = [(name[:n], name) for name in options for n in range(1, len(name))]
    refused = [pair for pair in prefixes if not new.means(*pair)]
    assert len(prefixes) - len(refused) > 2 * len(options) and old.means("vers", "version")
    assert [pair for pair in refused if old.means(*pair)] == []
