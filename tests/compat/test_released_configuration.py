"""The options and variables of the latest release still work, and it reads today's settings."""

import re
import sys
from pathlib import Path

import pytest
from releases import LATEST, NEW, OLD, lost_settings, only, settings, told

PROGRAMS = pytest.mark.parametrize("program", ["seed", "peer"])
# A sample value for each placeholder in the help.
VALUES = {"FILE": "other.ini", "HOST:PORT": "127.0.0.1:7001", "DIR": "some/where",
          "LEVEL": "debug", "SECTION.KEY=VALUE": "overlay.dials=3", "N": "3", "SECONDS": "2",
          "PATH": "other.ini", "TOPIC": "a.b", "NAME": "uptime", "KEY=VALUE": "role=web",
          "DURATION": "1h", "KEY": "a.b", "KEY VALUE": "a.b text", "[PATTERN...]": "a.>",
          "VALUE": "text", "PATTERN...": "a.>", "NAME...": "web1 web2",
          "[MESSAGE...]": "a b", "NAME [DATA]": "uptime a", "COMMAND": "true"}
# Options that are valid only beside others.
NEEDS = {"file": ["--send"], "follow": ["--members"], "confirm": ["--send"],
         "ttl": ["--send"], "all": ["--members"], "no-cancel": ["--query", "uptime"],
         "machine": ["--members"], "current": ["--members", "--follow"],
         "default": ["--get", "a.b"], "matching": ["--delete"], "batch": ["--query", "uptime"],
         "await-restart": ["--query", "uptime"], "previous": ["download", "a"],
         "mirror": ["--delete", "a"], "exec": ["--receive"], "skip-history": ["--receive"],
         **dict.fromkeys(["tag", "expect"], ["--send", "--confirm"]),
         **dict.fromkeys(["json", "count", "since-last", "topic", "ordered"],
                         ["--receive", "--set", "peer.state_dir=state"])}
OPTION = re.compile(r"^  (?:(-\w), |    )--([\w-]+)(?:\[=\w+\])?(?: (\S.*?))?(?:  .*)?$", re.M)


@PROGRAMS
def test_a_release_accepts_a_printed_file_that_uses_nothing_new(net, releases, program):
    net.set_up(1)
    net.config.write_bytes(releases.run(NEW, program, "--print-config").stdout)
    done = releases.run(OLD, program, "--check")
    assert done.returncode == 0, done.stderr.decode()


@only("0.5.0", "0.16.0", LATEST)
def test_no_new_key_stops_a_released_library(net, releases, released):
    """A program may carry its own library and read the daemon's file. If this fails for a new key,
    move it to a section that libraries skip."""
    net.start_seeds(1)
    printed = releases.run(NEW, "peer", "--print-config").stdout.decode()
    every = settings(printed)
    del every["security.edge_queries"]  # whoever sets it has an upgrade step in the changelog
    new = every.keys() - told(releases.run(OLD, "peer", "--print-config")).keys()
    # A library that runs a seed needs all of [seed].
    assert {key for key in new if key.startswith("seed.")} <= {"seed.max_relayed"}
    # An unknown key with an address looks like a misplaced seed.
    addresses = re.findall(r"^# HOST:PORT.*\n#?(\w+) =", printed, re.M)
    every |= {key: "127.0.0.1:7001" for key in new if key.partition(".")[2] in addresses}
    variables = {"SEEDPEER_" + key.replace(".", "_").upper(): every[key] for key in new}
    active = "".join("[{}]\n{} = {}\n".format(*key.split("."), every[key]) for key in every)
    for text, env in (printed, {}), (active, variables):
        net.config.write_text(text)
        done = net.run(sys.executable, "-Bc", "import seedpeer; seedpeer.Peer().close()",
                       env={"PYTHONPATH": str(released / "bin/lib"), **env})
        assert done.returncode == 0, done.stderr.decode()


def options_of(releases, version, program):
    """{name: (letter, value)} of the help."""
    text = releases.full_help(version, program)
    return {name: (letter, value) for letter, name, value in OPTION.findall(text)}


@PROGRAMS
def test_every_option_is_taken_and_sets_the_same(net, releases, program):
    """Those that go with --to are in test_released_daemons.py. --init, --join, --update and
    --here set up the machine, so the tests of the release's manual cover them."""
    net.set_up(1)
    (net.directory / "other.ini").write_text("[seeds]\nelsewhere = 127.0.0.1:7002\n")
    options = options_of(releases, OLD, program)
    assert {"config", "listen", "to", "json", "help"} <= options.keys()
    assert options.keys() <= options_of(releases, NEW, program).keys()
    for name in "to", "init", "join", "update", "here":
        options.pop(name, None)
    if program == "seed":
        del options["json"]
    for name, (letter, value) in options.items():
        needs = NEEDS.get(name, [])
        words = VALUES[value].split() if value else []
        for option in [f"--{name}"] + [letter] * bool(letter):
            old, new = map(told, releases.run_both(program, *needs, option, *words,
                                                   "--print-config"))
            assert lost_settings(old, new) == {}, option


def test_every_variable_is_still_read(net, releases, released):
    """Besides those that set a key."""
    source = "".join(path.read_text() for path in (released / "src").rglob("*.c"))
    names = {name + "\0" for name in re.findall(r'"([A-Z]+_[A-Z_]+=?)"', source)}
    net.set_up(1)
    keys = told(releases.run(OLD, "peer", "--print-config"))
    names -= {f"SEEDPEER_{key.replace('.', '_').upper()}=\0" for key in keys}
    assert {"NOTIFY_SOCKET\0", "NO_COLOR\0", "RUNTIME_DIRECTORY=\0"} <= names
    for program in ("seed", "peer"):
        old, new = (Path(releases.program(version, program)).read_bytes() for version in (OLD, NEW))
        assert [name for name in names if name.encode() in old and name.encode() not in new] == []


@PROGRAMS
def test_a_new_section_tolerates_the_variables_of_other_programs(net, releases, program):
    net.set_up(1)
    printed = releases.run(NEW, program, "--print-config").stdout.decode()
    for section in re.findall(r"^\[(\w+)\]$", printed, re.M):
        for value in "/srv/a", "~/it's":
            variable = {f"SEEDPEER_{section.upper()}_WRAPPER_HOME": value}
            old, new = releases.run_both(program, "--check", env=variable)
            assert new.returncode in (0, old.returncode), variable
