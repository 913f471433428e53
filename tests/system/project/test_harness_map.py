"""The rules of tests/README.md hold, and what it names exists."""

import re
from collections import defaultdict
from pathlib import Path

ROOT = Path(__file__).parents[3]
TESTS = ROOT / "tests"
TEST_IMPORT = re.compile(r"^\s*(?:from|import) (?:[\w.]*\.|[\w., ]*, )?(?:test|soak)_\w+"
                         r"|(?:run_path|run_module|import_module)\(.*[\"/](?:test|soak)_\w+", re.M)
CLASS = re.compile(r"^ *class (\w+)[(:]", re.M)
PATH = re.compile(r"`(\w[\w/]*(?:/|\.(?:py|c|h|txt)))`")
NAME_IN_FILE = re.compile(r"`(\w+)` in `([\w/]+\.py)`")


def sources():
    return {str(path.relative_to(ROOT)): path.read_text(encoding="utf-8")
            for path in sorted(TESTS.rglob("*.py"))}


def readme():
    return (TESTS / "README.md").read_text(encoding="utf-8")


def test_no_file_imports_from_a_test_file():
    name = "test_a"
    for line in f"from {name} import b", f"  import os, {name}", f'run_path(D / "{name}.py")':
        assert TEST_IMPORT.search(line)
    found = [f"{path}: {line.strip()}" for path, text in sources().items()
             for line in TEST_IMPORT.findall(text)]
    assert not found, "move what is shared into tests/support:\n" + "\n".join(found)


def test_no_two_classes_have_one_name():
    """The files that are exempt from the linters are also exempt from renames."""
    exempt = (ROOT / "scripts/lint-exempt.txt").read_text().splitlines()
    places = defaultdict(list)
    for path, text in sources().items():
        if path not in exempt:
            for name in CLASS.findall(text):
                places[name].append(path)
    assert places["JournalHost"]
    shared = [f"{name}: {', '.join(paths)}" for name, paths in places.items() if len(paths) > 1]
    assert not shared, "\n".join(shared)


def test_the_files_and_folders_of_the_readme_exist():
    paths = PATH.findall(readme())
    assert {"unit/", "unit/test.h", "quick.txt"} <= set(paths)
    assert [path for path in paths if not (TESTS / path).exists()] == []


def test_the_classes_and_functions_of_the_readme_are_where_it_says():
    placed = NAME_IN_FILE.findall(readme())
    assert set(re.findall(r"`([A-Z][a-z]\w+)`", readme())) <= {name for name, _ in placed}
    assert [(name, path) for name, path in placed
            if not re.search(rf"(?m)^(class|def) {name}\b", (TESTS / path).read_text())] == []
