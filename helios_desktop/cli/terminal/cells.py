"""Lines of character cells: colours, columns, boxes, and their ASCII form.

All text passes through `line`, which parses no markup and removes what could control a terminal.
"""

import math
from collections.abc import Iterable, Sequence
from typing import Final

from textual.content import Content

BACKGROUND: Final = "#0f1114"
TEXT: Final = "#eceef0"
BOLD: Final = "bold"
MUTED: Final = "#a6acb4"
FAINT: Final = "#838a93"
BORDER: Final = "#565d67"
ACCENT: Final = "#7aadff"
WARNING: Final = "#ffc14d"
CRITICAL: Final = "#ff8a80"
RAISED: Final = "on #2a2f36"
"""The colours are those of the window's dark theme."""
BOX_MARGIN: Final = 4
"""A box needs this many columns for itself."""
BRAILLE: Final = 0x2800
"""This is the empty pattern. Each of the eight dots adds one bit."""

_ASCII: Final = str.maketrans("╱╭╮╰╯─│━┃→★●▲◆✕·›…—−µ×≈↑↓“”’", '/++++-|=|>*o!+x.>~--ux~^v""\'') | {
    BRAILLE + dots: ord(" _-=#"[math.ceil(dots.bit_count() / 2)]) for dots in range(256)
}

Part = str | tuple[str, str] | Content
"""A text, a text with its style, or a finished line."""


def line(*parts: Part) -> Content:
    """Join the parts to one line."""
    return Content("").join(map(_content, parts))


def _content(part: Part) -> Content:
    if isinstance(part, Content):
        return part
    text, style = (part, "") if isinstance(part, str) else part
    if not text.isprintable():
        text = "".join(
            character if character.isprintable() or character == "\N{NO-BREAK SPACE}" else " " for character in text
        )
    return Content.styled(text, style) if style and text else Content(text)


def left(part: Part, width: int) -> Content:
    """Return exactly `width` cells: padded on the right, or cut with "…"."""
    if width <= 0:
        return line()
    content = _content(part)
    if content.cell_length > width:
        content = content.truncate(width, ellipsis=True)
    return line(content, " " * (width - content.cell_length))


def right(part: Part, width: int) -> Content:
    """Return exactly `width` cells: padded on the left, or cut with "…"."""
    content = _content(part)
    return left(line(" " * (width - content.cell_length), content), width)


def spread(first: Part, last: Part, width: int) -> Content:
    """Return `first` on the left and `last` on the right. If there is no room for both, `first` is cut."""
    end = _content(last)
    return line(left(first, width - end.cell_length - 2), "  ", end) if end.plain else left(first, width)


def wrapped(content: Content, width: int, indent: Part = "") -> list[Content]:
    """Break a line between words. `indent` begins the first line, and as many spaces begin the others."""
    start = _content(indent)
    room = max(1, width - start.cell_length)
    rows = list[Content]()
    while content.cell_length > room:
        fitting = len(content.truncate(room).plain.rstrip(" "))
        space = content.plain.rfind(" ", 1, fitting + 1)
        if space > 0:
            rows.append(content[:space])
            content = content[space + 1 :]
        else:
            end = max(1, fitting)
            rows.append(content[:end])
            content = content[end:]
    return [line(" " * start.cell_length if number else start, row) for number, row in enumerate([*rows, content])]


def box(title: str, note: str, rows: Sequence[Content], width: int, height: int, sides: str = "│") -> list[Content]:
    """Return `height` lines: a frame with a title, around as many rows as fit."""
    heading = line(" ", (title, BOLD), (f" {note} " if note else " ", FAINT))
    heading = left(heading, min(heading.cell_length, width - BOX_MARGIN))
    top = line(("╭─", BORDER), heading, ("─" * (width - heading.cell_length - 3) + "╮", BORDER))
    inside = [*rows, *[line()] * height][: max(0, height - 2)]
    body = [line((sides, BORDER), " ", left(row, width - BOX_MARGIN), " ", (sides, BORDER)) for row in inside]
    return [top, *body, line((f"╰{'─' * (width - 2)}╯", BORDER))]


def widest(parts: Iterable[Part]) -> int:
    """Return the number of cells that the longest part needs."""
    return max((_content(part).cell_length for part in parts), default=0)


def as_ascii(text: str) -> str:
    """Return a text of the same width that any terminal can show."""
    text = text.translate(_ASCII).replace("\N{NO-BREAK SPACE}", " ")
    if text.isascii():
        return text
    return "".join(character if character.isascii() else "?" * widest([character]) for character in text)
