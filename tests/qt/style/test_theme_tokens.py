"""Colours and font sizes are defined only in the design tokens."""

import re
from pathlib import Path
from typing import Final

import pytest

from helios_desktop import qt

QT: Final = Path(qt.__path__[0])
TOKENS: Final = {"style/theme.py", "style/style_sheet.py"}
NAMED: Final = re.compile(
    r"""\#(?:[0-9a-f]{3,4}|[0-9a-f]{6}|[0-9a-f]{8})\b | \brgba?\( | \bhsla?\( | GlobalColor\.(?!transparent\b)
    | QColor\(\s*["'\d] | QColor\.from\w+\(\s*\d | setPointSize | setPixelSize | font-size | \bfont:\s*\d
    | \bui_font\(\s*\d | QFont\([^()]*,\s*\d""",
    re.IGNORECASE | re.VERBOSE,
)


def hard_coded(source: str) -> list[str]:
    """Return the lines that hard-code a colour or a font size."""
    return [f"{number}: {line.strip()}" for number, line in enumerate(source.splitlines(), 1) if NAMED.search(line)]


def test_no_hard_coded_colours_or_font_sizes() -> None:
    violations = {
        path.relative_to(QT).as_posix(): lines
        for path in QT.rglob("*.py")
        if (lines := hard_coded(path.read_text(encoding="utf-8")))
    }
    assert {file: lines for file, lines in violations.items() if file not in TOKENS} == {}
    assert violations.keys() == TOKENS, "these do name colours, so the search does not see every file"


@pytest.mark.parametrize(
    "line",
    [
        'pen = QColor("#ff0000")',
        "pen = QColor(255, 0, 0)",
        'pen = QColor("red")',
        "pen = QColor.fromRgb(255, 0, 0)",
        "painter.fillRect(room, Qt.GlobalColor.red)",
        'label.setStyleSheet(f"border: {width}px solid #abc")',
        'label.setStyleSheet("color: rgb(255, 0, 0)")',
        'label.setStyleSheet("font-size: 12pt")',
        'label.setStyleSheet("font: 12pt Inter")',
        "font.setPointSizeF(12)",
        "font.setPixelSize(12)",
        "label.setFont(ui_font(12))",
        'label.setFont(QFont("Inter", 12))',
    ],
)
def test_hard_coded_colour_or_font_size_is_found(line: str) -> None:
    assert hard_coded(f"import something\n{line}\n") == [f"2: {line}"]
