"""Scripts that query, watch or stop daemons get the same results as with released ones."""

import json
import re
import signal
import socket
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from net import DEADLINE, SLOW, free_port, wait_until
from releases import NEW, OLD, lost, lost_lines

PROGRAMS = pytest.mark.parametrize("program", ["seed", "peer"])
TIMEOUT = DEADLINE * SLOW
PROSE = ("help", "why")  # commands whose text may change, except with --json
# Of two neighbors one dialed the other, and only that one knows the round trip.
BY_CHANCE = re.compile(r"\b(?:dialed|accepted) |(?<=rtt ).*")


def start(starter, net, version, *options, **how):
    """Starts a daemon that serves HTTP."""
    web = f"{net.host}:{free_port(net.host)}"
    daemon = starter(version, *options, settings={"http.listen": web}, **how)
    daemon.web = web
    return daemon


class House:
    """A seed and a peer of each version, in one network; both peers know two messages."""

    def __init__(self, net, releases):
        self.net, self.releases = net, releases
        net.set_up(2)
        self.seeds = {version: start(releases.seed, net, version, i)
                      for i, version in enumerate((OLD, NEW))}
        self.peers = {version: start(releases.peer, net, version, "--receive", wait=True)
                      for version in (OLD, NEW)}
        net.wait_connected(list(self.peers.values()), 30)
        for version, other in (OLD, NEW), (NEW, OLD):
            self.ask(version, "peer", "send", "hello")
            wait_until(self.peers[other].lines, what="the message")
        wait_until(lambda: all(len(known) == 2 for known in net.lists()), what="both lists")

    def daemons(self, program):
        """The old one and the new one."""
        of = self.seeds if program == "seed" else self.peers
        return of[OLD], of[NEW]

    def name(self, version, program):
        """Returns the name by which --to finds the daemon."""
        if program == "seed":
            return self.net.names[(OLD, NEW).index(version)]
        return self.peers[version].address.rpartition(":")[2]

    def ask(self, version, program, *command, by=None):
        """What --to prints, and its exit status."""
        done = self.releases.run(by or version, program, "-c", str(self.net.config), "--to",
                                 self.name(version, program), *command)
        return done.returncode, BY_CHANCE.sub("", done.stdout.decode())


@pytest.fixture
def house(net, releases):
    return House(net, releases)


# --- commands -----------------------------------------------------------------------


def commands(house, program):
    """Returns [name, ..., argument if any] for each command of the released version."""
    _, text = house.ask(OLD, program, "help", "--json")
    known = [re.split(r", | (?![a-z])", json.loads(line)["command"]) for line in text.splitlines()]
    assert len(known) > 5
    return known


def has_argument(words):
    return words[-1].strip("[]").isupper()


@PROGRAMS
def test_every_command_answers_as_before(house, program):
    """Also when one version asks a daemon of the other, as right after an update."""
    id_ = json.loads(house.ask(OLD, "peer", "messages", "--json")[1].splitlines()[0])["id"]
    values = {"ID": id_, "TEXT": "hello again", "[L]": "debug"}
    for words in commands(house, program):
        argument = words.pop() if has_argument(words) else None
        if words[-1] == "exit":
            continue
        for options in [], ["--json"]:
            answers = []
            for version, by in (OLD, OLD), (NEW, NEW), (OLD, NEW), (NEW, OLD):
                other = house.peers[NEW if version == OLD else OLD].address
                value = [values.get(argument, other)] if argument else []
                answers.append(house.ask(version, program, *words[-1].split(), *value, *options,
                                         by=by))
            if words[-1] == "forget":
                del answers[2:]  # the second time there is nothing to forget
            status, text = answers[0]
            for new_status, new_text in answers[1:]:
                assert new_status == status, (words, new_text)
                assert bool(new_text) == bool(text), words
                if options or words[-1] not in PROSE:
                    assert lost_lines(text, new_text) == [], words


def test_the_prompt_knows_every_command(house):
    """Each exit command ends a peer that has first run all other commands."""
    known = commands(house, "peer")
    lines = [f"{name} x" if has_argument(words) else name for words in known
             for name in words if name.islower() or name.isdigit()]
    leaving, = (words for words in known if "exit" in words)
    help_ = house.ask(OLD, "peer", "help")[1]
    leaving += re.search(r"\(also (\w+), (\w+)", help_).groups()
    others = "".join(f"{line}\n" for line in lines if line not in leaving)

    def run(word):
        return house.releases.run(NEW, "peer", "-l", f"{house.net.host}:0", "--set",
                                  "log.directory=logs", input=f"{others}{word}\n".encode())
    assert len(leaving) == 4 and others.count("\n") > 8
    with ThreadPoolExecutor() as pool:
        for done in pool.map(run, leaving):
            assert done.returncode == 0 and b"unknown command" not in done.stdout


# --- programs that end by themselves ------------------------------------------------


def test_what_is_printed_once_has_the_same_form(house):
    for options in (["--version"], ["--check"], ["--genkey"], ["--list"], ["--list", "--json"],
                    ["--doctor", "--json"], ["--receive", "--count", "2"], ["--send"]):
        old, new = house.releases.run_both("peer", "-c", "config.ini", *options, input=b"hello\n")
        assert (old.returncode, new.returncode) == (0, 0), (options, new.stderr)
        assert bool(old.stdout) == bool(new.stdout), options
        if options == ["--genkey"]:
            assert len(old.stdout) == len(new.stdout)
        else:
            assert lost_lines(old.stdout.decode(), new.stdout.decode()) == [], options


def test_exit_statuses_are_the_same(net, releases):
    """Covers every status that the help lists, except 3: the release's tests of posts have it."""
    net.set_up(1)
    help_ = releases.run(OLD, "peer", "--help").stdout.decode()
    told = re.search(r"Exit status: .*?(?=\nExample)", help_, re.S)[0] + \
        re.search(r"\d+(: there is something|: a fault was found|( if a)? problem)", help_)[0]
    seen = set()
    with socket.create_server((net.host, 0)) as taken, open("/dev/full", "wb") as full:
        listen = ["-l", f"{net.host}:{taken.getsockname()[1]}"]
        common = [(["--version"], {}), (["--version"], {"stdout": full}), (["--unknown"], {}),
                  (listen, {}), (["--set", "log.level=x"], {}), (["--to", "status"], {})]
        cases = {"seed": [*common, (["nobody"], {})],
                 "peer": [*common, (["--list"], {}), (["--doctor"], {}),
                          (["--send", "--wait", "0.1"], {"input": b"hello\n"})]}
        for program, options, how in ((name, *case) for name in cases for case in cases[name]):
            old, new = releases.run_both(program, *options, **how)
            assert old.returncode == new.returncode, (program, options)
            seen.add(old.returncode)
    assert seen == set(map(int, re.findall(r"\d+", told))) - {3}


# --- HTTP, signals, files -------------------------------------------------------------


def get(daemon, path):
    """Status, type and text."""
    try:
        with urllib.request.urlopen(f"http://{daemon.web}{path}", timeout=TIMEOUT) as answer:
            return answer.status, answer.headers["Content-Type"], answer.read().decode()
    except urllib.error.HTTPError as answer:
        with answer:
            return answer.code, answer.headers["Content-Type"], answer.read().decode()


@PROGRAMS
def test_pages_and_metrics_are_still_there(house, program):
    old, new = house.daemons(program)
    paths = re.findall(r"/\w+", get(old, "/")[2])
    assert {"/metrics", "/healthz", "/status"} <= set(paths)
    for path in paths:
        *old_head, old_text = get(old, path)
        *new_head, new_text = get(new, path)
        assert new_head == old_head == [200, old_head[1]], path
        lines = [line for line in old_text.splitlines() if not line.startswith("# HELP ")]
        assert lines and lost_lines("\n".join(lines), new_text) == [], path


def test_trouble_is_shown_the_same(net, releases):
    """No seed runs."""
    net.set_up(1)
    peers = [start(releases.peer, net, version, wait="answers") for version in (OLD, NEW)]
    wait_until(lambda: get(peers[0], "/healthz")[0] != 200, what="the old peer is not well")
    for path in "/healthz", "/nothing":
        status = get(peers[0], path)[:2]
        wait_until(lambda: get(peers[1], path)[:2] == status, what=f"{path} answers {status}")
    for options in ["--doctor"], ["--list"]:
        old, new = releases.run_both("peer", "-c", "config.ini", *options, "--json")
        assert old.returncode == new.returncode != 0
        assert lost_lines(old.stdout.decode(), new.stdout.decode()) == []


@PROGRAMS
def test_signals_and_files_are_the_same(house, program):
    old, new = house.daemons(program)
    assert lost(old.status(), new.status()) == []
    names = [house.name(version, program) for version in (OLD, NEW)]
    files = [path for path in house.net.directory.rglob(f"*[_-]{names[0]}.*")
             if path.suffix in (".log", ".sock")]
    assert len(files) == 2
    for path in files:
        same = path.with_name(path.name.replace(*names))
        assert same.exists()
        if same.suffix == ".sock":
            assert house.releases.run(OLD, program, "--to", str(same), "status").returncode == 0
    new.log_path.rename(house.net.directory / "rotated")
    new.send_signal(signal.SIGHUP)
    wait_until(new.log_path.exists, what="a new log")
