"""Only `core/model/formatting.py` formats units and times of day for display."""

import ast
import re
from pathlib import Path
from typing import Final

import pytest

pytestmark = pytest.mark.slow

ROOT: Final = Path(__file__).parents[2]
# The rest of the service writes only logs and protocol errors, which are ASCII.
SOURCES: Final = [
    path
    for path in (ROOT / "helios_desktop").rglob("*.py")
    if not path.is_relative_to(ROOT / "helios_desktop/service") or path.name == "overview.py"
]
FORMATTERS: Final = frozenset({"formatting.py", "timestamps.py"})
_UNIT: Final = re.compile(r"(\{[^{}]*\}|\d)[ ](µs|ms|s|min|h|d|days?|[kKMGT]i?B|B|bytes|%|/s)(?![\w=])|\}\xa0")
_TIME_OF_DAY: Final = re.compile(r"%H:%M(?!:%SZ)")
_GO_LOG_TIME: Final = "%Y/%m/%d %H:%M:%S"


def violations(source: str) -> list[int]:
    """Return the line numbers of strings that format a unit or time directly, ignoring docstrings."""
    nodes = list(ast.walk(ast.parse(source)))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    matches = set()
    for node in nodes:
        if isinstance(node, ast.JoinedStr):
            text = "".join(str(part.value) if isinstance(part, ast.Constant) else "{}" for part in node.values)
        elif isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in docstrings:
            text = node.value
        else:
            continue
        if _UNIT.search(text) or (_TIME_OF_DAY.search(text) and text != _GO_LOG_TIME):
            matches.add(node.lineno)
    return sorted(matches)


def test_units_and_times_are_formatted_in_one_module() -> None:
    assert len(SOURCES) > 100
    violations_by_path = {path: violations(path.read_text("utf-8")) for path in SOURCES if path.name not in FORMATTERS}
    assert [f"{path.relative_to(ROOT)}:{line}" for path, lines in violations_by_path.items() for line in lines] == []


@pytest.mark.parametrize(
    "text", ['f"after {x:.1f} s."', '"{n} MB".format(n=1)', '"within 10 s"', 'f"{at:%H:%M}"', 'f"{x}\\xa0ms"']
)
def test_checker_detects_violation(text: str) -> None:
    assert violations(f'"""Waits 5 s."""\nfine = f"{{n}} seeds, {{n}} members"\ntext = {text}') == [3]
