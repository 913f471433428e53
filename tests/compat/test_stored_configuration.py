"""A configuration that any release has shipped, printed or accepted still loads, and means the
same."""

import re

import pytest
from releases import NEW, OLD, VERSIONS, lost_settings, settings, since, told

PROGRAMS = pytest.mark.parametrize("program", ["seed", "peer"])
# Sample values, by a word in the released version's error for an invalid one.
FORMS = {"duration": ["250ms", "1.5s", "20", "2m", "1h"], "number": ["7"],
         "size": ["524288", "512K", "1M"], "a name or": ["web-1.a_b"],
         "KEY=VALUE": ["role=web,zone=b"], "names or": ["a.example b.example"],
         "topics or": ["a.* b.>"], "patterns of files": ["file~a.>", "none"]}
ADDRESSES = ["127.0.0.1:7001", "[::1]:7001", "some-host:7001"]
TEXTS = ["some/where", "sh -c 'a  b'"]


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


@since("0.1.0")
@PROGRAMS
def test_a_printed_configuration_is_taken_whole(net, releases, program):
    net.set_up(1)
    printed = releases.run(OLD, program, "--print-config")
    net.config.write_bytes(printed.stdout)
    done = releases.run(NEW, program, "--check")
    assert done.returncode == 0 and b"hole_wait is obsolete" in done.stderr, done.stderr
    new = told(releases.run(NEW, program, "--print-config"))
    assert lost_settings(told(printed), new, chosen=told(printed)) == {}
    assert "queries.relay" not in new


@since("0.6.0")
def test_a_printed_configuration_keeps_an_edited_relay(net, releases):
    """Some releases print that line in [queries], where it must not become a query."""
    net.set_up(1)
    printed = releases.run(OLD, "peer", "--print-config").stdout.decode()
    key = "relay" if "\nrelay = auto\n" in printed else "use_relay"
    net.config.write_text(printed.replace(f"\n{key} = auto\n", f"\n{key} = no\n"))
    new = told(releases.run(NEW, "peer", "--print-config"))
    assert new["store.use_relay"] == "no" and "queries.relay" not in new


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


@since("0.1.0")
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
