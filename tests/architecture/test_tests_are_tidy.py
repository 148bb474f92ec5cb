"""Shared helpers have modules of their own, and the tests of the window are about the window."""

import re
from pathlib import Path

TESTS = Path(__file__).parents[1]


def test_no_file_imports_from_a_test() -> None:
    imports = re.compile(r"^\s*(from|import) tests\S*(\.| import )test_", re.MULTILINE)
    assert [path for path in TESTS.rglob("*.py") if imports.search(path.read_text("utf-8"))] == []


def test_tests_of_the_window_use_it() -> None:
    imports = re.compile(r"(helios_desktop|tests)(\.| import )qt\b")
    assert [path for path in (TESTS / "qt").rglob("test_*.py") if not imports.search(path.read_text("utf-8"))] == []
