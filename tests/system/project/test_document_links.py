"""Links in the documents resolve. The pages for users have one set of names and no releases."""
import functools
import re
from pathlib import Path

ROOT = Path(__file__).parents[3]
FENCED = re.compile(r"^```.*?^```$", re.M | re.S)
HEADING = re.compile(r"^#+ (.+)$", re.M)
RELATIVE_LINK = re.compile(r"\]\((?![a-z]+:)([^)\s]+)\)")
TERM_LINK = re.compile(r"\[[*`]*([\w-]{4,})[*`]*\]\(([^:#)]*)#([^)\s]+)\)")
RELEASE = re.compile(r"(?<![\d.])0\.\d+\.\d+(?!\.?\d)")  # but not a part of 0.0.0.0
UNPREFIXED = re.compile(r"(?<![\w/.-])(?:peer|seed)(?: --?[a-z]|@|\([18]\))"
                        r"|(?:`|^    |[$#] )peer [a-z]")
# An error message, JSON, a log line, a row of a table, or a setting.
OUTPUT_OR_SETTING = re.compile(r'    (peer: |\{"|\d{4}-\d\d-|\w+  |[\w/]+ = )')
REFERENCE = {"protocol", "rules", "formats", "results", "development", "metrics"}
USER_PAGES = [page for page in sorted((ROOT / "docs").rglob("*.md")) if page.stem not in REFERENCE]
SCENARIOS = [ROOT / "scripts/systemd.sh", *ROOT.glob("tests/soak/containers/*.sh")]


def prose(page):
    return FENCED.sub("", page.read_text(encoding="utf-8"))


def fenced_lines(page):
    return [line for block in FENCED.findall(page.read_text(encoding="utf-8"))
            for line in block.splitlines()[1:-1]]


def code_lines(page):
    return re.findall(r"(?m)^    .*", prose(page)) + fenced_lines(page)


@functools.cache
def sections(page):
    """Maps the anchors that GitHub derives from the headings to their text, with subsections."""
    text, found = prose(page).lower(), {}
    for heading in HEADING.finditer(text):
        level = heading[0].index(" ")
        body = re.split(rf"(?m)^#{{1,{level}}} ", text[heading.end():])[0]
        found.setdefault(re.sub(r"[^\w -]", "", heading[1]).replace(" ", "-"), heading[1] + body)
    return found


def broken_links(page):
    for link in RELATIVE_LINK.findall(prose(page)):
        path, _, anchor = link.partition("#")
        target = page.parent / path if path else page
        if not target.exists() or (anchor and anchor not in sections(target)):
            yield link


def moved_terms(page):
    """Yields the links of one word that its section lacks, although the page has it elsewhere.
    The first letters stand for a word's forms. A link may also name the page, or its subject."""
    for term, path, anchor in TERM_LINK.findall(prose(page)):
        target, stem = page.parent / path if path else page, term.lower().rstrip("s")[:5]
        text = prose(target).lower()
        known = [target.stem, text.partition("\n")[0], sections(target).get(anchor, text)]
        if stem in text and not any(stem in place for place in known):
            yield f"{term} ({path}#{anchor})"


def test_all_relative_links_resolve():
    pages = [ROOT / "README.md", ROOT / "CHANGELOG.md", ROOT / "tests/README.md",
             *sorted((ROOT / "docs").rglob("*.md"))]
    broken = [f"{page.name}: {link}" for page in pages for link in broken_links(page)]
    assert not broken, "\n".join(broken)


def test_the_index_links_to_every_page():
    linked = set(RELATIVE_LINK.findall(prose(ROOT / "docs/README.md")))
    assert {page.name for page in ROOT.glob("docs/*.md")} - linked == {"README.md"}


def test_missing_files_and_anchors_are_detected(tmp_path):
    page = tmp_path / "a.md"
    page.write_text("## 1. The `key`\n```\n# code\n```\n"
                    "[a](#1-the-key) [b](a.md#code) ![c](b.png) [d](https://example.org)\n")
    assert list(broken_links(page)) == ["a.md#code", "b.png"]


def test_a_linked_term_is_still_in_its_section():
    pages = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
    moved = [f"{page.name}: {link}" for page in pages for link in moved_terms(page)]
    assert not moved, "\n".join(moved)


def test_a_term_that_has_moved_is_detected(tmp_path):
    (tmp_path / "b.md").write_text("# B\n## Old\n### Part\nIt evicts.\n## New\nIt is complete.\n")
    page = tmp_path / "a.md"
    page.write_text("[*complete*](b.md#old) [complete](b.md#new) [evicted](b.md#old)\n")
    assert list(moved_terms(page)) == ["complete (b.md#old)"]


def test_no_recipe_edits_the_configuration_with_a_command():
    """An appended key may be in the file already, which is an error, and sed may not find it."""
    edit = re.compile(r"(?:>> *|tee -a |sed -\w*i .* )\S*\.ini\b")
    for line in "echo a >>/etc/config.ini", "tee -a config.ini", "sed -Ei s/a/b/ config.ini":
        assert edit.search(line)
    assert not [line for page in USER_PAGES for line in code_lines(page) if edit.search(line)]


def is_too_long(line):
    """A web page shows 95 characters of code. Output and INI settings cannot be wrapped."""
    return len(line.removeprefix("    ")) > (146 if OUTPUT_OR_SETTING.match(line) else 95)


def test_the_lines_of_recipes_are_short_enough_to_read():
    assert is_too_long("    $ " + "x" * 94) and not is_too_long("    peer: " + "x" * 94)
    long = [f"{page.name}: {line}" for page in [ROOT / "README.md", *USER_PAGES]
            for line in code_lines(page)
            if is_too_long(line) or (len(line) > 95 and line in fenced_lines(page))]
    assert not long, "\n".join(long)


def test_indented_and_fenced_lines_are_code(tmp_path):
    page = tmp_path / "a.md"
    page.write_text("Text\n\n    a\n\n```sh\nb\n```\n* An item\n  goes on.\n")
    assert code_lines(page) == ["    a", "b"]


def test_the_systemd_scenarios_name_sections_that_exist():
    """They run only in a soak, so a moved section would otherwise be noticed late."""
    lookup = re.compile(r"\b(?:section|documented|shown|saved|merged) ([a-z/]+) ('.*?'|[A-Z]\w+)")
    named = {(page, heading.strip("'")) for script in SCENARIOS
             for page, heading in lookup.findall(script.read_text())}
    assert ("operating", "2. Create the network") in named
    assert not [(page, heading) for page, heading in named
                if not re.search(f"(?m)^#+ {heading}$", prose(ROOT / f"docs/{page}.md"))]


def test_no_two_functions_of_the_systemd_scenarios_share_a_name():
    """One shell reads them all, so the later function would replace the earlier."""
    names = [name for script in SCENARIOS
             for name in re.findall(r"(?m)^(\w+)\(\)", script.read_text())]
    assert "eventually" in names
    assert not {name for name in names if names.count(name) > 1}


def test_the_pages_for_users_have_the_names_of_the_package():
    assert UNPREFIXED.findall("bin/peer -l, seedpeer-seed@a, `peer --get`, 'seed@*'") == [
        "peer --g", "seed@"]
    assert UNPREFIXED.findall("a peer gets `peer get`") == ["`peer g"]
    named = [f"{page.name}: {line}" for page in USER_PAGES
             for line in page.read_text(encoding="utf-8").splitlines() if UNPREFIXED.search(line)]
    assert not named, "\n".join(named)


def test_each_rule_has_one_section():
    numbers = re.findall(r"^### R(\d+) ", prose(ROOT / "docs/rules.md"), re.M)
    assert sorted(map(int, numbers)) == list(range(1, max(len(numbers), 27) + 1))


def test_the_pages_for_users_name_no_release():
    """What differs between releases belongs in CHANGELOG.md and docs/formats.md."""
    assert RELEASE.findall("Since 0.3.0. Use 0.0.0.0:80, 10.0.2.15 or 127.0.0.1.") == ["0.3.0"]
    pages = [ROOT / "README.md", *USER_PAGES, *sorted((ROOT / "docs/man").iterdir())]
    named = [f"{page.name}: {line}" for page in pages
             for line in page.read_text(encoding="utf-8").splitlines() if RELEASE.search(line)]
    assert not named, "\n".join(named)
