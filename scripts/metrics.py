#!/usr/bin/env python3
"""Rewrites the tables of metrics in docs/metrics.md from the GAUGE and COUNTER rows in src/.

usage: scripts/metrics.py [--check]

With --check, it changes nothing, and exits with 1 if the page is out of date.
"""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
PAGE = ROOT / "docs/metrics.md"
START = "## Metrics of a peer\n"
ROW = re.compile(r'\b(GAUGE|COUNTER)\("(\w*)",\s*"(\w+)",\s*"(.*?)",')


def source(*patterns: str) -> str:
    return "".join(path.read_text(encoding="utf-8") for pattern in patterns
                   for path in sorted((ROOT / "src").glob(pattern)))


def table(code: str, marked: list[str]) -> str:
    macros: dict[str, str] = dict(re.findall(r'#define (\w+) "(.*)"', source("**/*.h")))
    rows = []
    for kind, field, name, text in ROW.findall(code):
        metric = f"`seedpeer_{name}{'_total' if kind == 'COUNTER' else ''}`"
        mark = " †" if name in marked else ""
        meaning = re.sub(r'" (\w+) "', lambda found: macros[found[1]], text)
        rows.append(f"| {metric}{mark} | {f'`{field}`' if field else 'none'} | {meaning} |\n")
    return "\n| metric | field of `status` | meaning |\n|---|---|---|\n" + "".join(sorted(rows))


def main() -> None:
    if sys.argv[1:] not in ([], ["--check"]):
        print(__doc__, end="")
        sys.exit(0 if sys.argv[1] in ("-h", "--help") else 2)
    surveyed = re.findall(r'VITAL\(\w+, "(\w+)"', source("**/*.c"))
    old = PAGE.read_text(encoding="utf-8")
    new = (old.partition(START)[0]
           + START + table(source("engine/**/*.c", "peer/**/*.c", "io/**/*.c"), surveyed)
           + "\n## Metrics of a seed\n" + table(source("seed/**/*.c", "io/**/*.c"), [])
           + "\n## Metrics of the survey\n" + table(source("map/*.c"), []))
    if not sys.argv[1:]:
        PAGE.write_text(new, encoding="utf-8")
    elif new != old:
        sys.exit("docs/metrics.md is out of date; run scripts/metrics.py")


if __name__ == "__main__":
    main()
