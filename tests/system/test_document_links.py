"""Relative links and anchors in README.md and docs/ resolve."""
import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
FENCED = re.compile(r"^```.*?^```$", re.M | re.S)
HEADING = re.compile(r"^#+ (.+)$", re.M)
RELATIVE_LINK = re.compile(r"\]\((?![a-z]+:)([^)\s]+)\)")


def prose(page):
    return FENCED.sub("", page.read_text(encoding="utf-8"))


def anchors(page):
    """Returns the anchors that GitHub derives from the headings."""
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")
            for title in HEADING.findall(prose(page))}


def broken_links(page):
    for link in RELATIVE_LINK.findall(prose(page)):
        path, _, anchor = link.partition("#")
        target = page.parent / path if path else page
        if not target.exists() or (anchor and anchor not in anchors(target)):
            yield link


def test_all_relative_links_resolve():
    pages = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
    broken = [f"{page.name}: {link}" for page in pages for link in broken_links(page)]
    assert not broken, "\n".join(broken)


def test_missing_files_and_anchors_are_detected(tmp_path):
    page = tmp_path / "a.md"
    page.write_text("## 1. The `key`\n```\n# code\n```\n"
                    "[a](#1-the-key) [b](a.md#code) ![c](b.png) [d](https://example.org)\n")
    assert list(broken_links(page)) == ["a.md#code", "b.png"]
