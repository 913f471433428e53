"""docs/library.md names every call and class of the Python module, and seedpeer(3) those of C."""

import ast
import re
from pathlib import Path

ROOT = Path(__file__).parents[3]
PAGE = (ROOT / "docs" / "library.md").read_text(encoding="utf-8")
MODULE = ast.parse((ROOT / "src" / "library" / "seedpeer.py").read_text(encoding="utf-8"))
CLASSES = {node.name: node.body for node in MODULE.body if isinstance(node, ast.ClassDef)}


def test_every_call_is_named():
    calls = {node.name for node in CLASSES["Peer"] + CLASSES["AsyncPeer"] + CLASSES["Query"]
             if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef))}
    assert {name for name in calls
            if not name.startswith("_") and not re.search(rf"[`.]{name}\(", PAGE)} == set()


def test_the_manual_page_declares_every_function_of_the_header():
    header = (ROOT / "include" / "seedpeer.h").read_text(encoding="utf-8")
    manual = (ROOT / "docs" / "man" / "seedpeer.3").read_text(encoding="utf-8")
    synopsis = manual.partition(".Sh DESCRIPTION")[0]
    assert set(re.findall(r"^\.F[no] (\w+)", synopsis, re.M)) == set(
        re.findall(r"^\w[^(\n]*\b(seedpeer_\w+)\(", header, re.M))


def test_events_are_shown_with_their_fields():
    for name in ("Message", "Lost", "Member", "Value", "Sent", "Result", "Results"):
        fields = [node.target.id for node in CLASSES[name] if isinstance(node, ast.AnnAssign)]
        assert f"`{name}({', '.join(fields)})`" in PAGE
