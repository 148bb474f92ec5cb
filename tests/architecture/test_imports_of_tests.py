"""Test modules are never imported, and shared test code imports only shared code."""

import ast
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

pytestmark = pytest.mark.slow

TESTS: Final = Path(__file__).parents[1]
SHARED_FOLDERS: Final = ("replays", "support", "tools")


def imported_names(source: str) -> Iterator[str]:
    """Yield the full name of everything that the source imports."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            yield from (f"{node.module}.{alias.name}" for alias in node.names)


def imports_from_tests(folder: Path) -> Iterator[tuple[Path, str]]:
    """Yield `(file, name)` for every import from `tests` in the folder."""
    for path in folder.rglob("*.py"):
        for name in imported_names(path.read_text("utf-8")):
            if name.startswith("tests."):
                yield path, name


def test_no_file_imports_a_test_module() -> None:
    assert [(path, name) for path, name in imports_from_tests(TESTS) if ".test_" in name] == []


@pytest.mark.parametrize("folder", SHARED_FOLDERS)
def test_shared_code_imports_only_shared_code(folder: str) -> None:
    allowed = {*SHARED_FOLDERS, "tiers"}
    imports = list(imports_from_tests(TESTS / folder))
    assert imports
    assert [(path, name) for path, name in imports if name.split(".")[1] not in allowed] == []


@pytest.mark.parametrize("statement", ["import tests.qt.test_loop", "from tests.qt import test_loop as loop"])
def test_import_inside_a_function_is_found(statement: str) -> None:
    assert list(imported_names(f"def helper():\n    {statement}")) == ["tests.qt.test_loop"]
