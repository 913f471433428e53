#!/usr/bin/python3
"""Finds source files that depend on each other in a cycle.

usage: scripts/check-cycles.py BUILD
       scripts/check-cycles.py --self-test

A file depends on the headers that it includes and on the files whose functions
or variables it uses. The latter are read from the objects of the build BUILD,
for example build/gcc.
exit status: 0 none, 1 a cycle (its files are printed), 2 wrong usage or no build.
"""
import re
import subprocess
import sys
import tempfile
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

INCLUDE = re.compile(r'^[ \t]*#[ \t]*include[ \t]*"([^"]+)"', re.MULTILINE)
Uses = dict[str, set[str]]  # file: the files it depends on


def includes(root: Path) -> Uses:
    files = [file for top in ("include", "src")
             for file in (root / top).rglob("*.[ch]")]
    by_name = {str(file.relative_to(root)).partition("/")[2]:
               str(file.relative_to(root)) for file in files}
    return {str(file.relative_to(root)):
            {by_name[name] for name in INCLUDE.findall(file.read_text())
             if name in by_name}
            for file in files}


def calls(build: Path, sources: list[str]) -> Uses:
    """Runs nm only once, because each start loads the compilers' plugins."""
    by_object = {str(Path(source).relative_to("src").with_suffix(".o")): source
                 for source in sources}
    listing = subprocess.run(["nm", "-APg", *by_object], check=True, cwd=build,
                             capture_output=True, text=True).stdout
    defined: dict[str, str] = {}
    used: Uses = {source: set() for source in sources}
    for line in listing.splitlines():
        name, symbol, kind = line.split()[:3]
        source = by_object[name.removesuffix(":")]
        if kind == "U":
            used[source].add(symbol)
        elif kind in "TDBR":
            defined[symbol] = source
    return {source: {defined[symbol] for symbol in symbols if symbol in defined}
            for source, symbols in used.items()}


def cycle(root: Path, build: Path) -> list[str]:
    """Returns the files of one cycle, with the first repeated at the end, or an empty list."""
    uses = includes(root)
    sources = [file for file in uses if file.endswith(".c")]
    for file, others in calls(build, sources).items():
        uses[file] |= others
    try:
        TopologicalSorter(uses).prepare()
    except CycleError as error:
        return list(reversed(error.args[1]))
    return []


def self_test() -> int:
    """Checks that a one-way dependency passes, and that a mutual one is a cycle."""
    user = '#include "x/b.h"\nint a(void) { return b(); }'
    used = ("int b(void) { return 0; }",
            "int a(void);\nint b(void) { return a(); }")
    with tempfile.TemporaryDirectory() as directory:
        root = Path(directory)
        (root / "src/x").mkdir(parents=True)
        (root / "build/x").mkdir(parents=True)
        (root / "src/x/b.h").write_text("int b(void);")
        (root / "src/x/a.c").write_text(user)
        found = []
        for text in used:
            (root / "src/x/b.c").write_text(text)
            for name in "a", "b":
                subprocess.run(["cc", "-I", root / "src", "-c", "-o",
                                root / f"build/x/{name}.o",
                                root / f"src/x/{name}.c"], check=True)
            found.append(set(cycle(root, root / "build")))
    passed = found == [set(), {"src/x/a.c", "src/x/b.c"}]
    print("check-cycles: self-test", "passed" if passed else f"failed: {found}")
    return 0 if passed else 1


def main() -> int:
    if len(sys.argv) != 2:
        print("usage: scripts/check-cycles.py BUILD | --self-test",
              file=sys.stderr)
        return 2
    if sys.argv[1] == "--self-test":
        return self_test()
    try:
        found = cycle(Path(__file__).resolve().parent.parent,
                      Path(sys.argv[1]).resolve())
    except subprocess.CalledProcessError as error:
        print(f"check-cycles: {error.stderr.strip()}; build all first",
              file=sys.stderr)
        return 2
    except FileNotFoundError as error:
        print(f"check-cycles: {error.filename} is missing", file=sys.stderr)
        return 2
    if found:
        print("check-cycles: each of these depends on the next one:", *found,
              sep="\n  ")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
