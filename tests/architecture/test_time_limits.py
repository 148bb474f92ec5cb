"""A time limit in a test only ends what hangs, so it is long: a busy machine must not fail a test."""

import ast
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

pytestmark = pytest.mark.slow

TESTS: Final = Path(__file__).parents[1]
LEAST_S: Final = 30


def short_limits(source: str) -> list[str]:
    """Return the calls whose time limit is a shorter number, unless the code around them expects a `TimeoutError`."""
    return [f"{call.lineno}: {ast.unparse(call)}" for call in _calls(ast.parse(source)) if _is_short(call)]


def _calls(node: ast.AST) -> Iterator[ast.Call]:
    if isinstance(node, ast.With | ast.AsyncWith):
        handled = [ast.unparse(item.context_expr) for item in node.items]
    else:
        handled = [ast.unparse(handler.type) for handler in getattr(node, "handlers", ()) if handler.type]
    if any("TimeoutError" in expected for expected in handled):
        return
    if isinstance(node, ast.Call):
        yield node
    for child in ast.iter_child_nodes(node):
        yield from _calls(child)


def _is_short(call: ast.Call) -> bool:
    name = call.func.attr if isinstance(call.func, ast.Attribute) else ""
    limits = [keyword.value for keyword in call.keywords if keyword.arg == "timeout"]
    if name in {"timeout", "wait_for"}:
        limits += call.args[-1:]
    # Those of pytest-qt are in milliseconds.
    least = LEAST_S * 1_000 if name in {"waitSignal", "waitUntil"} else LEAST_S
    numbers = [limit.value for limit in limits if isinstance(limit, ast.Constant)]
    return any(isinstance(number, int | float) and number < least for number in numbers)


def test_no_test_has_a_short_time_limit() -> None:
    sources = {path.relative_to(TESTS): path.read_text("utf-8") for path in TESTS.rglob("*.py")}
    assert Path("architecture", Path(__file__).name) in sources
    found = {str(path): limits for path, source in sources.items() if (limits := short_limits(source))}
    assert found == {}


@pytest.mark.parametrize(
    "line",
    [
        "asyncio.timeout(5)",
        "asyncio.wait_for(process.communicate(), 10)",
        "asyncio.wait_for(process.communicate(), timeout=10)",
        "socket.receive_json(timeout=5)",
        "subprocess.run(command, timeout=20)",
        "qtbot.waitUntil(is_shown, timeout=20000)",
    ],
)
def test_short_time_limit_is_found(line: str) -> None:
    assert short_limits(f"import asyncio\n{line}") == [f"2: {line}"]


def test_time_limit_that_is_expected_to_pass_may_be_short() -> None:
    assert short_limits("with pytest.raises(TimeoutError):\n    socket.receive(timeout=0.1)") == []
