"""The colour of each member's line and name, the same in the window, the terminal and the report."""

from collections.abc import Iterable
from itertools import cycle
from typing import Final, Literal, NamedTuple

from helios_protocol.names import sorted_names

Stroke = Literal["solid", "dashed", "dotted"]


class MemberColour(NamedTuple):
    """A colour as `#rrggbb` for a dark and for a light background, and how the line is drawn."""

    dark: str
    light: str
    stroke: Stroke


_COLOURS: Final = (
    ("#2fb3ae", "#087c80"),
    ("#c592f0", "#8a3fc7"),
    ("#b9e8a0", "#587a00"),
    ("#ff8fc0", "#c2257f"),
    ("#7c7cff", "#2a2aa8"),
    ("#c4ecff", "#4a5a70"),
    ("#45b649", "#14501a"),
)
"""No member is amber or red, because those colours stand for problems."""
_STROKES: Final[tuple[Stroke, ...]] = ("solid", "dashed", "dotted")


def member_colours(names: Iterable[str]) -> dict[str, MemberColour]:
    """Return the colour of each member, by sorted name. After seven members, the lines are dashed, then dotted.

    Args:
        names: All members, including removed members, so that the others keep their colours.
    """
    colours = cycle(MemberColour(dark, light, stroke) for stroke in _STROKES for dark, light in _COLOURS)
    return dict(zip(sorted_names(set(names)), colours, strict=False))
