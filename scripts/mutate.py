#!/usr/bin/python3
"""Plants faults in the lines of src that changed since BASE, and lists those that no test notices.

A fault skips a statement, or drops one operand of a condition. All faults are compiled into one
build, in build/mutants, and switched on one at a time. A first run without any notes which tests
reach each fault. Only those are repeated, the quickest first. Some faults change nothing that a
user sees, so read the list; it is no score.

The tests run in a PID namespace, so a fault can neither signal other processes nor leave any
behind. It can still harm files, like any other bug.

exit status: 0 all were noticed, 1 some were not, 2 wrong usage, or no way to build or test."""

import argparse
import fcntl
import hashlib
import mmap
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

WORK = Path("build/mutants")
LOGS = WORK / "logs"
TEST_FILE = re.compile(r"tests/(unit/(.*/)?test_\w+\.c|(.*/)?test_\w+\.py)")
FIRST_RUN_SECONDS = 600  # for each file of tests
KILLED = 128 + signal.SIGKILL

# The switch is a string in the programs' files, so it works for any user and environment. It holds
# the name of the active fault, or the path of the pipe that notes which test reaches which fault.
MARK, SWITCH_BYTES = "planted fault: ", 256
PRELUDE = f"""#ifndef PLANTED
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
#define PLANTED(name) ({{ static const char *noted_; is_planted(name, &noted_); }})
static int is_planted(const char *name, const char **noted)
{{
    static char text[{len(MARK) + SWITCH_BYTES}] = "{MARK}";
    char *volatile setting = text + {len(MARK)};
    if (*setting != '/')
        return strcmp(setting, name) == 0;
    const char *test = getenv("PYTEST_CURRENT_TEST") ?: "";
    if (*noted != test) {{ /* raw system calls, because tests count and fail those of libc */
        char line[1000];
        int error = errno;
        long fd = syscall(SYS_openat, AT_FDCWD, setting, O_WRONLY | O_APPEND | O_CLOEXEC);
        if (syscall(SYS_write, fd, line, sprintf(line, "%s %.900s\\n", name, test)) > 0)
            *noted = test;
        syscall(SYS_close, fd);
        errno = error;
    }}
    return 0;
}}
#endif
#line 1
"""
EFFECTS = {"skipped": 'if (PLANTED("{name}")) {{}} else {code}',
           "always true": '(({code}) || PLANTED("{name}"))',
           "never true": '(({code}) && !PLANTED("{name}"))'}
NOT_CODE = re.compile(r"""(?P<literal> "(\\.|[^"\\])*" | '(\\.|[^'\\])*' )
    | /\*.*?\*/ | //[^\n]* | ^\#(\\\n|[^\n])*""", re.S | re.M | re.X)
# Not a plain assignment to a variable, which would often leave it uninitialized.
STATEMENT = re.compile(r"""(?: [;{})] | else | case\ \w+: | default: ) \s*\n\t+
    (?= ( (?:\(void\)!?)? [a-z]\w*
          (?: \(                              # a call
            | (?:\.|->|\[)\S+\ =\             # an assignment to a field or element
            | \S* (?:\ [-+|&]=\ |\+\+|--) )   # an update
          [^;{}]*; ) )""", re.X)
# Sanitizers and the compiler watch these.
CLEANUP = re.compile(r"(\(void\))?((\w+_)?(free|close|destroy|lock|unlock|assert)|va_\w+)\(")


class Failure(Exception):
    """The faults cannot be judged."""


class Fault(NamedTuple):
    path: str
    line: int
    start: int
    code: str
    effect: str
    name: str  # survives edits elsewhere, so that a later run draws the same sample

    def __str__(self) -> str:
        return f"{self.path}:{self.line}: {self.effect}: {' '.join(self.code.split())}"


def say(text: str) -> None:
    print(f"mutate.py: {text}", file=sys.stderr)


def digest(*parts: object) -> str:
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:12]


def git(*words: str) -> str:
    done = subprocess.run(["git", "-c", f"safe.directory={Path.cwd()}", *words],
                          capture_output=True, text=True, errors="replace")
    if done.returncode != 0:
        raise Failure(f"git: {done.stderr.strip()}")
    return done.stdout


def files(*paths: str) -> list[str]:
    """Returns the existing files that git tracks or would add."""
    names = git("ls-files", "-zco", "--exclude-standard", "--", *paths).split("\0")
    return sorted({name for name in names if os.path.isfile(name)})


def changed_lines(base: str) -> dict[str, list[range]]:
    diff = git("diff", "-U0", "-M", "--no-prefix", "--no-color", "--no-ext-diff",
               "--diff-filter=d", "--end-of-options", base, "--")
    changes = {}
    for part in diff.split("\n+++ ")[1:]:
        hunks = re.findall(r"^@@ \S+ \+(\d+),?(\d*)", part, re.M)
        changes[part.split("\n")[0]] = [range(int(at), int(at) + int(n or 1)) for at, n in hunks]
    for path in git("ls-files", "-zo", "--exclude-standard").split("\0"):
        changes[path] = [range(sys.maxsize)]
    return changes


def select(paths: list[str], changed: list[str]) -> tuple[list[str], list[str]]:
    """Returns the sources and the files of tests."""
    def is_source(path: str) -> bool:
        return path.startswith("src/") and path.endswith(".c")

    for path in paths:
        if not any(is_source(p) or TEST_FILE.fullmatch(p) for p in files(path)):
            raise Failure(f"{path} has neither C sources nor tests")
    named = files(*paths) if paths else []
    sources = list(filter(is_source, named)) or list(filter(is_source, files("src")))
    sources = [p for p in sources if p in changed]
    namesakes = {f"test_{Path(p).name}" for p in sources}
    related = [p for p in files("tests") if p in changed or Path(p).name in namesakes]
    tests = list(filter(TEST_FILE.fullmatch, named)) or list(filter(TEST_FILE.fullmatch, related))
    return sources, tests


# --- planting

def masked(text: str) -> str:
    """Replaces comments and directives by spaces, and literals by digits."""
    return NOT_CODE.sub(lambda m: re.sub(".", "0" if m["literal"] else " ", m[0]), text)


def outermost(code: str) -> str:
    """Returns the expression that begins the code, with all that is in brackets masked."""
    depth, expression = 0, ""
    for char in code:
        depth += (char in "([{") - (char in ")]}")
        if depth < 0 or char == ";":
            break
        expression += char if depth == 0 else "_"
    return expression


def places(code: str) -> Iterator[tuple[int, int, str]]:
    """Yields the start, end and effect of each possible fault."""
    for m in STATEMENT.finditer(code):
        is_loop_macro = re.search(r"\)\s*\n", outermost(m[1]))
        if not is_loop_macro and not CLEANUP.match(m[1]):
            yield m.start(1), m.end(1), "skipped"
    for m in re.finditer(r"\bif \(|\breturn ", code):
        start = m.end()
        expression = outermost(code[start:])
        weakest = "&&" if "&&" in expression and "||" not in expression else "||"
        if "?" in expression or (m[0] == "return " and weakest not in expression):
            continue
        for operand in expression.split(weakest):
            yield (start + len(operand) - len(operand.lstrip()), start + len(operand.rstrip()),
                   "always true" if weakest == "&&" else "never true")
            start += len(operand) + len(weakest)


def candidates(path: str, changed: list[range]) -> Iterator[Fault]:
    text = Path(path).read_text()
    seen: Counter[str] = Counter()
    for start, end, effect in places(masked(text)):
        code, first = text[start:end], text.count("\n", 0, start) + 1
        seen[code] += 1
        if any(first + i in hunk for hunk in changed for i in range(code.count("\n") + 1)):
            yield Fault(path, first, start, code, effect, digest(path, code, seen[code]))


def planted(path: str, faults: list[Fault]) -> bytes:
    own = [f for f in faults if f.path == path]
    if not own:
        return Path(path).read_bytes()
    text = Path(path).read_text()
    for f in sorted(own, reverse=True):
        faulty = EFFECTS[f.effect].format(code=f.code, name=f.name)
        text = text[:f.start] + faulty + text[f.start + len(f.code):]
    return (PRELUDE + text).encode()


def copy_sources(faults: list[Fault]) -> None:
    """Writes only the files that differ, so that make keeps the other objects."""
    wanted = {WORK / path: planted(path, faults)
              for path in files("Makefile", "src", "include", "tests")}
    for folder in "src", "include", "tests":
        for copy in (WORK / folder).rglob("*"):
            if copy.is_file() and copy not in wanted:
                copy.unlink()
    for copy, content in wanted.items():
        if not copy.exists() or copy.read_bytes() != content:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(content)


def set_switch(program: Path, setting: str) -> None:
    before = program.stat()
    with open(program, "r+b") as file, mmap.mmap(file.fileno(), 0) as content:
        for at in [m.end() for m in re.finditer(MARK.encode(), content)]:
            content[at:at + SWITCH_BYTES] = setting.encode().ljust(SWITCH_BYTES, b"\0")
    os.utime(program, ns=(before.st_atime_ns, before.st_mtime_ns))  # for make


# --- running

def run(command: list[str], log: Path, seconds: float = 0) -> int:
    """All its descendants end with the command, at the time limit, or with this program."""
    user = [] if os.geteuid() == 0 else ["--map-current-user"]
    with open(log, "w") as output:
        return subprocess.call(
            ["setpriv", "--pdeathsig=KILL", "unshare", *user, "--pid", "--mount-proc",
             "--kill-child", "sh", "-c", 'ulimit -c 0; "$@"; exit', "sh",  # sh reaps the orphans
             "timeout", "-sKILL", str(seconds), *command],
            stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True)


def is_unit(test: str) -> bool:
    return test.startswith("tests/unit/")


def unit_program(test: str) -> str:
    return "build" + test.removeprefix("tests").removesuffix(".c")


def build(tests: list[str]) -> None:
    """Uses the paths and flags of a plain make, so that ccache has the files without faults."""
    targets = [unit_program(test) for test in tests if is_unit(test)]
    if not all(map(is_unit, tests)):
        targets += ["all", "library-tests"]
    log = LOGS / "build"
    if run(["make", "-sC", str(WORK), f"-j{os.cpu_count()}", "BUILD=build", "BIN=bin", "WERROR=",
            "INVARIANTS=yes", f"CFLAGS={os.environ.get('CFLAGS', '-O0 -pipe')}", *targets],
           log) != 0:
        raise Failure(f"the build failed:\n{log.read_text(errors='replace')[-2000:]}")


def run_unit(test: str, setting: str, log: Path, seconds: float) -> int:
    program = WORK / unit_program(test)
    set_switch(program, setting)
    return run(["env", f"PYTEST_CURRENT_TEST={test}", str(program)], log, seconds)


def run_pytest(words: list[str], setting: str, log: Path, seconds: float) -> int:
    """The tests run in the real tree, of which they may need any file."""
    for program in (WORK / "bin").rglob("*"):
        if program.is_file() and program.stat().st_size > 0:
            set_switch(program, setting)
    with tempfile.TemporaryDirectory() as folder:
        status = run(["env", f"SEEDPEER_BIN={WORK.resolve()}/bin", sys.executable, "-m", "pytest",
                      "-p", "no:cacheprovider", "--color=no", f"--basetemp={folder}", *words],
                     log, seconds)
    if status in (2, 3, 4, 5):
        raise Failure(f"pytest cannot run the tests; see {log}")
    return status


def time_units(tests: list[str], notes: str) -> dict[str, float]:
    costs = {}
    for test in tests:
        log, start = LOGS / Path(test).stem, time.monotonic()
        if run_unit(test, notes, log, FIRST_RUN_SECONDS) == 0:
            costs[test] = time.monotonic() - start
        else:
            say(f"{test} fails without a fault, and is left out; see {log}")
    return costs


def time_process_tests(tests: list[str], notes: str) -> dict[str, float]:
    if not tests:
        return {}
    log = LOGS / "pytest"
    if run_pytest(["-n3", "-rpfE", "--durations=0", "--durations-min=0", *tests], notes, log,
                  FIRST_RUN_SECONDS * len(tests)) != 0:
        say(f"some process tests fail without a fault, and are left out; see {log}")
    report = log.read_text(errors="replace")
    costs = {test: 0.0 for test in re.findall(r"^PASSED (.*)", report, re.M)
             if not re.search(rf"^ERROR {re.escape(test)}( |$)", report, re.M)}
    for seconds, name in re.findall(r"^([\d.]+)s (?:setup|call|teardown) +(.*)", report, re.M):
        if f"tests/{name}" in costs:
            costs[f"tests/{name}"] += float(seconds)
    return costs


def first_run(tests: list[str]) -> tuple[dict[str, float], str]:
    """Returns the seconds of each test that passes without a fault, and the programs' notes."""
    with tempfile.TemporaryDirectory(dir="/tmp") as folder, ThreadPoolExecutor() as pool:
        pipe = Path(folder, "notes")
        os.mkfifo(pipe)  # tests limit the size of files
        os.chmod(folder, 0o711)  # and start programs as other users
        pipe.chmod(0o622)
        notes = pool.submit(pipe.read_text, errors="replace")
        with pipe.open("w"):  # keeps the reader from ending between two notes
            costs = time_units([t for t in tests if is_unit(t)], str(pipe))
            costs |= time_process_tests([t for t in tests if not is_unit(t)], str(pipe))
    if not costs:
        raise Failure("no test passes without a fault")
    return costs, notes.result()


def reaching(fault: Fault, costs: dict[str, float], notes: str) -> list[str]:
    """Returns the tests that reach the fault, and then those that may, each the quickest first."""
    names = set(re.findall(rf"^{fault.name} (?:tests/)?(.*?)(?: \(\w+\))?$", notes, re.M))
    ordered = sorted(costs, key=lambda test: costs[test])
    certain = [test for test in ordered if test.removeprefix("tests/") in names]
    # A daemon that tests share names only the first; one with a cleared environment names none.
    sharing = tuple(path for path in {test.split("::")[0] for test in certain}
                    if 'scope="module"' in Path(path).read_text())
    others = [test for test in ordered if test not in certain and not is_unit(test)]
    return certain + [test for test in others if "" in names or test.startswith(sharing)]


def affordable(tests: list[str], costs: dict[str, float], seconds: float) -> Iterator[str]:
    for test in tests:
        yield test
        seconds -= costs[test]
        if seconds <= 0:
            return


def try_fault(fault: Fault, tests: list[str], costs: dict[str, float]) -> int:
    """Returns the status of the first run that fails, or 0."""
    log = LOGS / f"{Path(fault.path).name}-{fault.line}-{fault.name}"
    for test in filter(is_unit, tests):
        if status := run_unit(test, fault.name, log, 5 + 5 * costs[test]):
            return status
    # Growing batches, because pytest is slow to start, and runs the slow tests of a batch first.
    left, size = [test for test in tests if not is_unit(test)], 4
    while left:
        batch, left, size = left[:size], left[size:], 4 * size
        if status := run_pytest(["-qx", *batch], fault.name, log,
                                30 + 5 * sum(costs[test] for test in batch)):
            return status
    return 0


def print_survivors(faults: list[Fault], test_files: list[str], seconds: float) -> int:
    """Returns their number."""
    costs, notes = first_run(test_files)
    survivors = 0
    for fault in faults:
        tests = reaching(fault, costs, notes)
        tried = list(affordable(tests, costs, seconds))
        status = try_fault(fault, tried, costs)
        if status == 0:
            survivors += 1
            reach = f"ran {len(tried)} of {len(tests)} tests" if tests else "no test reaches it"
            print(f"{fault} ({reach})", flush=True)
        elif status == KILLED:
            say(f"noticed by the time limit: {fault}")
    return survivors


def mutate(args: argparse.Namespace) -> int:
    changes = changed_lines(args.base)
    sources, tests = select(args.paths, list(changes))
    found = [fault for path in sources for fault in candidates(path, changes[path])]
    faults = sorted(sorted(found, key=lambda f: digest(args.seed, f.name))[:args.count])
    if not faults:
        print(f"no line that changed since {args.base} can take a fault")
        return 0
    if not tests:
        raise Failure("no test has changed; name the tests to run")
    LOGS.mkdir(parents=True, exist_ok=True)
    with open(WORK / "lock", "w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Failure(f"another run uses {WORK}") from None
        for log in LOGS.iterdir():
            log.unlink()
        if run(["true"], LOGS / "unshare") != 0:
            raise Failure(f"cannot create a PID namespace; see {LOGS}/unshare")
        say(f"{len(faults)} faults, {len(tests)} files of tests; the logs are in {LOGS}")
        copy_sources(faults)
        build(tests)
        missed = print_survivors(faults, tests, args.seconds)
    print(f"{len(faults) - missed} of {len(faults)} faults were noticed; {len(found)} are possible")
    return 1 if missed else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("base", metavar="BASE", help="the commit before the change")
    parser.add_argument("paths", metavar="PATH", nargs="*", default=[],
                        help="only these sources, or these tests; a file or a folder. The default "
                        "tests are the changed ones, and test_NAME.c for each source NAME.c")
    parser.add_argument("--count", type=int, default=40, help="the size of the sample (40)")
    parser.add_argument("--seed", type=int, default=1, help="selects the sample (1)")
    parser.add_argument("--seconds", type=int, default=60,
                        help="run tests for about this long on each fault (60)")
    args = parser.parse_intermixed_args()
    if args.count < 1 or args.seconds < 1:
        parser.error("--count and --seconds must be at least 1")
    args.paths = [os.path.abspath(path) for path in args.paths]
    os.chdir(Path(__file__).resolve().parents[1])
    for number in signal.SIGINT, signal.SIGTERM:  # an exit removes the temporary files
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    try:
        return mutate(args)
    except (Failure, OSError) as error:
        say(str(error))
        return 2


if __name__ == "__main__":
    sys.exit(main())
