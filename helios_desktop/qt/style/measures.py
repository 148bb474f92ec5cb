"""Sizes in device-independent pixels, by the width of the window."""

from typing import Final, NamedTuple

MARGIN: Final = 24
"""From the edge of the window to its text."""
OUTDENT: Final = 16
"""How far the backgrounds of tiles and rows extend into the margin."""
WIDE_PX: Final = 2_560
"""From this width on, the timeline is beside the graphs."""
HISTORY: Final = 54
"""The height of the history bar."""


class Measures(NamedTuple):
    """Font sizes, heights and widths.

    axis, body, title, headline: font sizes
    header:    the area in the colour of the cluster's health, including the top bar
    node:      a tile in a single row of them
    gutter:    left of graphs, lanes and the list, for names, values and times
    names:     right of the graphs, for the names of their lines
    """

    axis: int = 11
    body: int = 13
    title: int = 17
    headline: int = 28
    top_bar: int = 40
    header: int = 124
    node: int = 88
    lane: int = 24
    row: int = 26
    button: int = 30
    gutter: int = 144
    inspector: int = 440
    names: int = 112


_SMALL: Final = Measures()
_LARGE: Final = _SMALL._replace(headline=44, header=157)
_WIDE: Final = Measures(13, 15, 20, 52, 46, 178, 102, 32, 30, 34, 168, 520, 130)


def measures_for(width: int) -> Measures:
    """Return the sizes for a window of this width."""
    return _SMALL if width < 1_920 else _LARGE if width < WIDE_PX else _WIDE
