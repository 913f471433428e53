"""A run of scripts/test.sh reports its failed stages, and fails if there is one."""

import os
import re
import shlex
import shutil

import pytest
from build_helpers import ROOT, once

pytestmark = once


def run_stages(net, script):
    """Returns the status, the output before the summary, and the stages that are called failed."""
    done = net.run("bash", "-c", 'set -euo pipefail; cd "$0"; . scripts/stages.sh\n'
                   f"{script}\nawait; summary", str(ROOT))
    output, _, failed = done.stdout.decode().partition("FAILED:")
    return done.returncode, output, [line.strip() for line in failed.strip().splitlines()]


def test_the_first_failure_ends_a_plain_run(net):
    status, output, failed = run_stages(net, "stage a false; stage b echo reached")
    assert (status, failed) == (1, ["a"]) and "reached" not in output


def test_a_run_that_keeps_going_lists_each_failed_stage_once(net):
    status, output, failed = run_stages(net, """keep_going=yes
        background broken false; background built true; background lint false
        stage a false
        after broken stage b echo without-build
        after built stage c echo with-build
        stage d false""")
    assert (status, failed) == (1, ["a", "broken (background)", "d", "lint (background)"])
    assert "with-build" in output and "without-build" not in output and "0 failed" not in output


@pytest.mark.parametrize("keep_going", ["", "yes"])
def test_a_run_without_a_failure_passes(net, keep_going):
    status, output, failed = run_stages(
        net, f"keep_going={keep_going}; background a true; stage b true")
    assert (status, failed) == (0, []) and "0 failed" in output


def test_the_inputs_of_all_fuzz_targets_run_after_a_failure(net):
    status, output, _ = run_stages(net, "wrap=(false); stage inputs replay none")
    assert status == 1
    assert {pack.stem for pack in ROOT.glob("tests/fuzz/corpus/*.pack")} < set(output.split())


def test_a_failed_unit_program_fails_the_run_and_stops_no_other(net):
    status, output, failed = run_stages(net, """keep_going=yes wrap=(sh -c 'exit 255')
        stage units unit none test_{1..12}""")
    assert (status, failed) == (1, ["units"]) and output.count("exit status 255") == 12


def test_a_failed_pytest_fails_the_run(net):
    status, _, failed = run_stages(net, """keep_going=yes
        python=false stage a processes none
        python=true stage b processes none""")
    assert (status, failed) == (1, ["a"])


def test_a_leftover_process_fails_only_its_own_stage(net):
    status, _, failed = run_stages(net, """keep_going=yes
        leak() { sleep 100 & until ! none_marked; do :; done; (wait_for() { false; }; "$@"); }
        stage a leak nothing_left
        stage b nothing_left""")
    assert (status, failed) == (1, ["a"])


@pytest.mark.skipif(not os.path.exists("/usr/lib/ccache/gcc"), reason="needs Debian's ccache")
@pytest.mark.parametrize("writable", [True, False])
def test_ccache_is_used_only_if_it_can_write(net, writable):
    status, output, _ = run_stages(net, f"""unset XDG_RUNTIME_DIR "${{!CCACHE_@}}"
        export PATH=/usr/bin:/bin CCACHE_DIR={"$logs/cache" if writable else "/proc"}
        export CCACHE_TEMPDIR=$CCACHE_DIR/tmp
        use_ccache; command -v gcc""")
    assert status == 0 and ("ccache/gcc" in output) == writable


def test_a_background_stage_that_leaves_no_status_blocks_no_other(net):
    status, output, failed = run_stages(net, """keep_going=yes
        background killed sleep 100; background next echo reached
        kill -KILL -- "-${background_pids[0]}" """)
    assert (status, failed) == (1, ["killed (background)"]) and "reached" in output


# An adoption that ends after the copying, before it has adapted the dependencies.
INTERRUPTED = '(find() { [ $1 = src ] && command find "$@"; }; ! adopt_objects quick)'


@pytest.mark.parametrize("how, change, adopted", [
    ("", "", "ab"), ("WERROR=1", "", "ab"), ("", "touch src/base/a.h", "b"),
    ("", "touch src/base/b.c", "a"), ("", "rm build/base/a.d", "b"), ("", "touch Makefile", ""),
    ("", "make -s CFLAGS=-O1 build/flags; make -s build/flags", ""),
    ("CFLAGS=-g", "", ""), ("", "export CFLAGS=-O1", ""), ("", "rm -r build", ""),
    ("", ": >build/base/b.o", "a"), ("", 'logs+="/a b"; mkdir "$logs"', "ab"),
    ("", "export CPPFLAGS=-DOTHER", ""), ("", "mkdir build/quick", ""),
    ("", f"{INTERRUPTED}; touch src/base/a.h", "b")])
def test_the_quick_build_adopts_only_current_objects_of_a_plain_make(net, how, change, adopted):
    tree = net.directory / "tree"
    (tree / "src/base").mkdir(parents=True)
    shutil.copy(ROOT / "Makefile", tree)
    for name in "ab":
        (tree / f"src/base/{name}.h").write_text(f"extern int {name};\n")
        (tree / f"src/base/{name}.c").write_text(f'#include "base/{name}.h"\nint {name} = 1;\n')
    status, output, _ = run_stages(net, f"""cd {shlex.quote(str(tree))}
        set +m # or a paused make would count as ended
        unset CC CFLAGS CPPFLAGS LDFLAGS MAKEFLAGS WERROR; SEEDPEER_WERROR=
        objects() {{ echo "$1"/base/{{a,b}}.o; }}
        make -s {how} $(objects build); sleep 0.05; {change}
        stage adopt adopt_objects quick; stage build build quick gcc '' $(objects build/quick)
        for name in a b; do
            ! cmp -s build/{{,quick/}}base/$name.o || echo "adopted $name"
        done""")
    assert status == 0 and "".join(re.findall(r"adopted (\w)", output)) == adopted
    assert not list(tree.glob("build/**/*.draft"))
