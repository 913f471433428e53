"""Sets the keys of an INI block in a file, as the manual tells its reader to.

usage: merge_ini.py FILE BLOCK
"""

import sys
from pathlib import Path


def keyed_lines(text):
    """Yields each line with its (section, key), or with None if it sets no key."""
    section = None
    for line in text.splitlines():
        name, equals, _ = line.strip().lower().partition("=")
        if name.startswith("["):
            section = name
        yield line, (section, name.strip()) if equals else None


def merge(path, block):
    replaced = {key for _, key in keyed_lines(block) if key}
    kept = [line for line, key in keyed_lines(path.read_text()) if key not in replaced]
    path.write_text("\n".join([*kept, *block.splitlines(), ""]))


if __name__ == "__main__":
    merge(Path(sys.argv[1]), sys.argv[2])
