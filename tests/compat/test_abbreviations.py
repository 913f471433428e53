"""Every abbreviation of an option that a release accepts still means the same option."""

import re

import pytest
from releases import NEW, OLD

OPTION = re.compile(r"^  (?:-\w,|   ) --([\w-]+)( \S)?", re.M)


def reaction(releases, version, program, word, has_value):
    """Returns the results of command lines that start nothing, and tell all options apart."""
    value = ["?"] if has_value else []
    endings = [["--check"], ["--print-config"], ["--to", "help"]]
    if program == "peer":
        endings += [["--list", "--print-config"], ["--count", "1", "--check"]]
    runs = [releases.run(version, program, f"--{word}", *value, *ending) for ending in endings]
    return tuple((done.returncode, re.sub(rb"^\S{43}=$", b"KEY", done.stdout), done.stderr)
                 for done in runs)


@pytest.mark.slow
@pytest.mark.parametrize("program", ["seed", "peer"])
def test_every_abbreviation_means_the_same(net, releases, program):
    net.set_up(1)
    options = dict(OPTION.findall(releases.run(OLD, program, "--help").stdout.decode()))
    full = {version: {name: reaction(releases, version, program, name, value)
                      for name, value in options.items()} for version in (OLD, NEW)}
    for reactions in full.values():
        assert len(set(reactions.values())) == len(options)
    accepted = {}
    for name, value in options.items():
        for prefix in (name[:n] for n in range(1, len(name))):
            if reaction(releases, OLD, program, prefix, value) == full[OLD][name]:
                accepted[prefix] = name
    print(f"{program}: {len(accepted)} abbreviations of {len(options)} options")
    assert len(accepted) > 2 * len(options)
    assert {prefix: name for prefix, name in accepted.items() if full[NEW][name]
            != reaction(releases, NEW, program, prefix, options[name])} == {}
