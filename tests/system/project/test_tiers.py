"""No process test is left out of scripts/test.sh and scripts/soak.sh."""

import re
import sys
from pathlib import Path

import pytest
from tiers import QUICK_FILES

ROOT = Path(__file__).parents[3]


def test_a_script_names_every_file_with_tests():
    in_ci = (ROOT / "scripts/test.sh").read_text()
    folders = {folder for named in re.findall(r"\btests/\{?([a-z,]+)", in_ci)
               for folder in named.split(",")}
    soak = (ROOT / "scripts/soak.sh").read_text()
    files = [path.relative_to(ROOT) for path in ROOT.glob("tests/**/*.py")
             if re.search(r"^def test_", path.read_text(), re.M)]
    assert len(files) > 50
    assert [path for path in files if str(path) not in soak and
            not (path.parts[1] in folders and path.name.startswith("test_"))] == []


def test_the_quick_files_exist_and_cover_every_subject():
    assert [path for path in QUICK_FILES if not path.is_file()] == []
    subjects = {path.parent for path in ROOT.glob("tests/system/*/test_*.py")}
    assert subjects <= {path.parent for path in QUICK_FILES}


@pytest.mark.parametrize("options, status", [([], 0), (["--no-skips"], 1)])
def test_a_skipped_test_fails_with_no_skips(net, options, status):
    (net.directory / "conftest.py").write_text("from fixtures import *")
    (net.directory / "test_skip.py").write_text("import pytest\ndef test(): pytest.skip('no')")
    # Without --basetemp, pytest also deletes the large folders of earlier runs.
    done = net.run(sys.executable, "-m", "pytest", "--basetemp=scratch", "test_skip.py", *options,
                   env={"PYTHONPATH": ":".join(map(str, ROOT.glob("tests/support/*"))),
                        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"})
    assert done.returncode == status, done.stdout
