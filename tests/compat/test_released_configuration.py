"""Configuration files, settings, variables and options of the released version still work."""

import re
import sys
from pathlib import Path

import pytest
from net import PEER
from releases import NEW, OLD, VERSIONS, settings, since

PROGRAMS = pytest.mark.parametrize("program", ["seed", "peer"])
# Sample values, by a word in the released version's error for an invalid one.
FORMS = {"duration": ["250ms", "1.5s", "20", "2m", "1h"], "number": ["7"],
         "size": ["524288", "512K", "1M"], "a name or": ["web-1.a_b"],
         "KEY=VALUE": ["role=web,zone=b"], "names or": ["a.example b.example"],
         "topics or": ["a.* b.>"], "patterns of files": ["file~a.>", "none"]}
ADDRESSES = ["127.0.0.1:7001", "[::1]:7001", "some-host:7001"]
TEXTS = ["some/where", "sh -c 'a  b'"]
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


def told(done):
    assert done.returncode == 0, done.stderr.decode()
    return settings(done.stdout.decode())


def lost_settings(old, new, chosen=()):
    """The default of max_age rose in 0.9.0. A value that was chosen must stay."""
    if old.get("store.max_age") == "168h" and "store.max_age" not in chosen:
        old = {**old, "store.max_age": "720h"}
    return {key: (value, new.get(key)) for key, value in old.items() if new.get(key) != value}


@PROGRAMS
@pytest.mark.parametrize("released, file", [*((version, "config.ini") for version in VERSIONS),
                                            ("0.1.0", "packaging/config.ini")],
                         indirect=["released"])
def test_a_released_configuration_file_is_taken_whole(net, releases, released, program, file):
    options = ["-c", str(released / file)]
    for done in releases.run_both(program, *options, "--check"):
        assert done.returncode == 0, done.stderr.decode()
    old, new = map(told, releases.run_both(program, *options, "--print-config"))
    assert len(old) > 50 and lost_settings(old, new) == {}


# --- every key ------------------------------------------------------------------


def possible_values(releases, key, default):
    """Returns values of each form, and the ends of the range. Both come from the released version's
    error message; a key without an error takes any text."""
    done = releases.run(OLD, "peer", "--set", f"{key}=!", "--print-config")
    if done.returncode == 0:
        return [default, *TEXTS]
    reason = done.stderr.decode().partition(" must be ")[2].rpartition(", not ")[0]
    if "HOST:PORT" in reason:
        return [default, *ADDRESSES]
    for form, values in FORMS.items():
        if form in reason:
            return [default, *values, *re.findall(r"\d+\w*", reason)]
    return re.split(", | or ", reason)


def taken(releases, wanted):
    """Returns the settings that the released version accepts together, and the resulting
    configuration. Its error names the setting to drop."""
    chosen = dict(wanted)
    while True:
        options = [word for key, value in chosen.items() for word in ("--set", f"{key}={value}")]
        done = releases.run(OLD, "peer", *options, "--print-config")
        if done.returncode == 0:
            return chosen, settings(done.stdout.decode())
        del chosen[re.search(r"--set (\S+?): ", done.stderr.decode())[1]]


def rounds(releases, values):
    """Groups the settings so that every value is tried. Values that contradict others get a second
    round without those."""
    while any(values.values()):
        wanted = {key: left.pop() for key, left in values.items() if left}
        chosen, result = taken(releases, wanted)
        yield chosen, result
        if left := wanted.keys() - chosen.keys():
            yield taken(releases, {key: wanted[key] for key in left})


def file_of(chosen):
    """The text of a configuration file; a section may come more than once. It may have only one
    name of the relay setting, and gets the one that prevails among options."""
    return "".join("[{}]\n{} = {}\n".format(*key.split("."), value)
                   for key, value in chosen.items()
                   if key != "peer.relay" or "store.use_relay" not in chosen)


def test_every_key_takes_the_values_it_took(net, releases):
    net.set_up(1)
    defaults = told(releases.run(OLD, "peer", "--print-config"))
    assert lost_settings(defaults, told(releases.run(NEW, "peer", "--print-config"))) == {}
    seeds = {key: defaults.pop(key) for key in list(defaults) if key.startswith("seeds.")}
    values = {key: possible_values(releases, key, default) for key, default in defaults.items()}
    tried = set()
    for chosen, expected in rounds(releases, values):
        tried |= chosen.items()
        options = [word for key, value in chosen.items() for word in ("--set", f"{key}={value}")]
        variables = {"SEEDPEER_" + key.replace(".", "_").upper(): value
                     for key, value in chosen.items()}
        (net.directory / "all.ini").write_text(file_of({**seeds, **chosen}))
        for done in (releases.run(NEW, "peer", *options, "--print-config"),
                     releases.run(NEW, "peer", "--print-config", env=variables),
                     releases.run(NEW, "seed", "-c", "all.ini", "--print-config")):
            assert lost_settings(expected, told(done), chosen) == {}
    assert {key for key, _ in tried} == defaults.keys()
    assert len(tried) > 3 * len(defaults)


@since("0.11.0")
@PROGRAMS
def test_a_release_accepts_a_printed_file_that_uses_nothing_new(net, releases, program):
    net.set_up(1)
    net.config.write_bytes(releases.run(NEW, program, "--print-config").stdout)
    done = releases.run(OLD, program, "--check")
    assert done.returncode == 0, done.stderr.decode()


@pytest.mark.parametrize("key, value", [("hooks.message_retry_for", "5m"), ("http.survey", "5m"),
                                        ("store.compress", "yes"), ("hooks.post_retry_for", "5m")])
def test_a_printed_file_keeps_a_new_key_that_is_used(net, key, value):
    net.set_up(1)
    net.config.write_bytes(net.run(PEER, "--set", f"{key}={value}", "print-config").stdout)
    assert told(net.run(PEER, "print-config"))[key] == value


@since("0.5.0")
def test_no_new_key_stops_a_released_library(net, releases, released):
    """A program may carry its own library and read the daemon's file. If this fails for a new key,
    move it to a section that libraries skip."""
    net.start_seeds(1)
    printed = releases.run(NEW, "peer", "--print-config").stdout.decode()
    every = settings(printed)
    del every["peer.relay"]  # the older name of store.use_relay
    new = every.keys() - told(releases.run(OLD, "peer", "--print-config")).keys()
    # A library that runs a seed needs all of [seed].
    assert {key for key in new if key.startswith("seed.")} <= {"seed.max_relayed"}
    # An unknown key with an address looks like a misplaced seed.
    addresses = re.findall(r"^# HOST:PORT.*\n#?(\w+) =", printed, re.M)
    every |= {key: ADDRESSES[0] for key in new if key.partition(".")[2] in addresses}
    variables = {"SEEDPEER_" + key.replace(".", "_").upper(): every[key] for key in new}
    for text, env in (printed, {}), (file_of(every), variables):
        net.config.write_text(text)
        done = net.run(sys.executable, "-Bc", "import seedpeer; seedpeer.Peer().close()",
                       env={"PYTHONPATH": str(released / "bin/lib"), **env})
        assert done.returncode == 0, done.stderr.decode()


@pytest.mark.parametrize("name", ["relay", "use_relay"])
def test_a_printed_file_can_be_edited_under_either_name_of_relay(net, name):
    net.set_up(1)
    printed = net.run(PEER, "print-config").stdout.decode()
    assert re.findall(rf"^{name} = (.*)", printed, re.M) == ["auto"]
    net.config.write_text(re.sub(rf"^{name} = .*", f"{name} = no", printed, flags=re.M))
    edited = told(net.run(PEER, "print-config"))
    assert edited["store.use_relay"] == "no" and "queries.relay" not in edited


# --- options and variables --------------------------------------------------------


def options_of(releases, version, program):
    """{name: (letter, value)} of the help."""
    text = releases.full_help(version, program)
    return {name: (letter, value) for letter, name, value in OPTION.findall(text)}


@PROGRAMS
def test_every_option_is_taken_and_sets_the_same(net, releases, program):
    """Those that go with --to are in test_daemons.py. --init, --join, --update and --here set up
    the machine, so the release's own tests cover them."""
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


def test_every_variable_is_still_read(releases, released):
    """Besides those that set a key."""
    source = "".join(path.read_text() for path in (released / "src").rglob("*.c"))
    names = {name + "\0" for name in re.findall(r'"([A-Z]+_[A-Z_]+=?)"', source)}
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
