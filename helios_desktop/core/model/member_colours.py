"""The colour of each member's line and name, the same in the window and the report."""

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
    ("#3fbfe4", "#08749c"),
    ("#c592f0", "#8a3fc7"),
    ("#d3dcea", "#2b2f36"),
    ("#ff8fc0", "#c2257f"),
    ("#7c7cff", "#2a2aa8"),
    ("#b9e8a0", "#587a00"),
    ("#2fb3ae", "#14501a"),
)
"""No member is amber or red, which stand for problems. Green stands for a healthy cluster, so it comes last."""
_STROKES: Final[tuple[Stroke, ...]] = ("solid", "dashed", "dotted")
_MEMBERS_PER_STROKE: Final = 3


def member_colours(names: Iterable[str], former_names: Iterable[str] = ()) -> dict[str, MemberColour]:
    """Return the colour of each member, by sorted name. After three members, the lines are dashed, then dotted.

    Args:
        names: All members of the latest run, including removed members, so that the others keep their colours.
        former_names: Members of earlier runs. They get the next colours, in the given order.
    """
    members = dict.fromkeys([*sorted_names(set(names)), *former_names])
    strokes = cycle(stroke for stroke in _STROKES for _member in range(_MEMBERS_PER_STROKE))
    return {name: MemberColour(*colour, stroke) for name, colour, stroke in zip(members, cycle(_COLOURS), strokes)}
