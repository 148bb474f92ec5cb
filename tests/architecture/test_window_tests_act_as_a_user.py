"""The tests of the window use mouse and keys (`tests/qt/user.py`): a direct call also works on a dead control."""

import ast
from pathlib import Path
from typing import Final

import pytest

TESTS: Final = Path(__file__).parents[1] / "qt"
SHORTCUTS: Final = frozenset({"click", "animateClick", "trigger"})
EXCEPTIONS: Final[dict[str, str]] = {
    "activated.emit": "the tray icon is drawn by the desktop, so no mouse event reaches it",
    "message_clicked.emit": "so is a notification",
    "saved_clusters_changed.emit": "the watcher of a file causes it, not the user",
}
"""The ends of the calls that are allowed, with the reason."""


def direct_calls(source: str) -> list[str]:
    """Return the calls that press a button, trigger an action or emit a signal."""
    return [
        f"{call.lineno}: {ast.unparse(call)}"
        for call in ast.walk(ast.parse(source))
        if isinstance(call, ast.Call)
        and isinstance(call.func, ast.Attribute)
        and (call.func.attr == "emit" or (call.func.attr in SHORTCUTS and not call.args))
        and not ast.unparse(call.func).endswith(tuple(f".{allowed}" for allowed in EXCEPTIONS))
    ]


@pytest.mark.slow
def test_no_test_of_the_window_bypasses_mouse_and_keys() -> None:
    sources = {str(path.relative_to(TESTS)): path.read_text("utf-8") for path in TESTS.rglob("*.py")}
    assert "user.py" in sources
    assert {path: calls for path, source in sources.items() if (calls := direct_calls(source))} == {}


@pytest.mark.parametrize(
    "line", ["page.copy.click()", "commands['view.hold'].trigger()", "text.anchorClicked.emit(url)"]
)
def test_direct_call_is_found(line: str) -> None:
    assert direct_calls(f"user.click(page.copy)\n{line}") == [f"2: {line}"]
