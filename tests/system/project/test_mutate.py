"""scripts/mutate.py, on a tiny repository."""

import fcntl
import os
import shutil
import subprocess
import sys

import pytest
from build_helpers import ROOT

SOURCE = """int total;
void add(int n)
{
\tif (n == 99)
\t\treturn;
%s}
"""
CHANGE = """\t/* if (comment) */
\tif (n > 0 &&
\t    n != ';')
\t\ttotal += n;
\tif (n == 7)
\t\ttotal--;
"""
FILES = {
    ".gitignore": "build\n__pycache__\n",
    "Makefile": """all library-tests: bin/sum
bin/sum: tests/sum.c
build/unit/test_sum: tests/unit/test_sum.c
bin/sum build/unit/test_sum: $(wildcard src/*.c)
\tmkdir -p $(@D) && $(CC) -O2 -o $@ $^
""",
    "src/sum.c": SOURCE % "",
    "src/old.c": "int old;\n",
    "tests/pytest.ini": "[pytest]\n",
    "tests/sum.c": "extern int total; void add(int); int main(void) { add(7); return total; }\n",
    "tests/unit/test_sum.c": """extern int total; void add(int);
int main(void) { add(-1); add(2); return total != 2; }
"""}
PROCESS_TESTS = """import os, resource, subprocess
def forbid_files():
    resource.setrlimit(resource.RLIMIT_FSIZE, (0, 0))
def test_as_another_user_without_environment_or_files():
    with open(os.environ["SEEDPEER_BIN"] + "/sum") as program:
        os.fchmod(program.fileno(), 0o755)
        assert subprocess.call("/proc/self/fd/0", stdin=program, env={}, preexec_fn=forbid_files,
                               user=os.geteuid() or 65534) == 6
def test_broken():
    assert False
"""
HANGING_TEST = """#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>
extern int total; void add(int);
int main(void) {
    flock(open("Makefile", O_RDONLY), LOCK_SH);
    if (fork() == 0) { setsid(); return sleep(100); }
    add(1);
    return total == 1 ? 0 : sleep(100);
}
"""


@pytest.fixture
def mutate(tmp_path):
    """mutate(files, word, ...) writes these files, and runs the script."""
    def write(files):
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)

    def run(files, *words):
        write(files)
        return subprocess.run([sys.executable, "scripts/mutate.py", *words], cwd=tmp_path, env=env,
                              capture_output=True, text=True)

    user = "-c" if os.geteuid() else ""
    if not shutil.which("git") or os.system(f"unshare {user} -pf --mount-proc true") != 0:
        pytest.skip("needs git and a PID namespace")
    env = {name: os.environ[name] for name in ("PATH", "CC") if name in os.environ}
    write({**FILES, "scripts/mutate.py": (ROOT / "scripts/mutate.py").read_text()})
    subprocess.run("git init -q && git add . && git -c user.name=a -c user.email=a@b commit -qm a",
                   shell=True, cwd=tmp_path, env=env, check=True)
    return run


def test_it_lists_the_survivors_in_changed_lines(mutate, tmp_path):
    done = mutate({"src/sum.c": SOURCE % CHANGE}, "HEAD")
    assert (done.returncode, done.stdout.splitlines()) == (1, [
        "src/sum.c:8: always true: n != ';' (no test reaches it)",
        "src/sum.c:10: never true: n == 7 (no test reaches it)",
        "src/sum.c:11: skipped: total--; (no test reaches it)",
        "2 of 5 faults were noticed; 5 are possible"]), done.stderr
    program = tmp_path / "build/mutants/build/unit/test_sum"
    built = program.stat().st_mtime_ns
    assert mutate({}, "HEAD").stdout == done.stdout
    assert program.stat().st_mtime_ns == built
    assert "of 2 faults" in mutate({}, "HEAD", "--count", "2").stdout

    (tmp_path / "src/old.c").unlink()
    done = mutate({"src/new.c": "int old;\nvoid f(void)\n{\n\told++;\n}\n"}, "HEAD", "src/new.c",
                  "tests/unit")
    assert done.stdout.splitlines() == ["src/new.c:4: skipped: old++; (no test reaches it)",
                                        "0 of 1 faults were noticed; 1 are possible"], done.stderr


@pytest.mark.slow
def test_process_tests_count_only_if_they_pass_without_a_fault(mutate):
    done = mutate({"src/sum.c": SOURCE % "\ttotal += 6;\n\tn++;\n",
                   "tests/system/test_it.py": PROCESS_TESTS}, "HEAD", "tests/system")
    assert done.stdout.splitlines() == ["src/sum.c:7: skipped: n++; (ran 1 of 1 tests)",
                                        "1 of 2 faults were noticed; 2 are possible"], done.stderr
    assert "fail without a fault" in done.stderr


@pytest.mark.slow
def test_a_fault_that_hangs_is_noticed_and_leaves_no_process(mutate, tmp_path):
    done = mutate({"src/sum.c": SOURCE % "\ttotal++;\n", "tests/unit/test_sum.c": HANGING_TEST},
                  "HEAD")
    assert done.returncode == 0 and "time limit: src/sum.c:6" in done.stderr, done.stderr
    with open(tmp_path / "Makefile") as locked_by_the_test:
        fcntl.flock(locked_by_the_test, fcntl.LOCK_EX | fcntl.LOCK_NB)


def test_it_says_why_it_judges_nothing(mutate):
    for change, words, status, text in (
            ("", ["HEAD"], 0, "no line that changed"),
            ("", ["nowhere"], 2, "nowhere"),
            (CHANGE, ["HEAD", "src/typo.c"], 2, "neither C sources nor tests"),
            ("\tunknown++;\n", ["HEAD"], 2, "the build failed"),
            ("\ttotal--;\n", ["HEAD"], 2, "no test passes")):
        done = mutate({"src/sum.c": SOURCE % change}, *words)
        assert done.returncode == status and text in done.stdout + done.stderr, done
