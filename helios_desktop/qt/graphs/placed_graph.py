"""The place, the colours and the ticks of a graph. It needs no pyqtgraph."""

import math
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from PySide6.QtCore import QRectF, Qt
from PySide6.QtGui import QColor, QPainter

from helios_desktop.core.graphs.bands import Band, label_order, label_sides
from helios_desktop.core.graphs.definitions import GraphLine
from helios_desktop.core.graphs.graph import GraphRow
from helios_desktop.core.graphs.time_axis import TimeScale
from helios_desktop.core.model.formatting import TimeStyle, latency_text
from helios_desktop.core.model.member_colours import MemberColour
from helios_desktop.core.model.short_names import ShortNames
from helios_desktop.qt.graphs.painting import (
    draw_hatch,
    draw_text,
)
from helios_desktop.qt.style.measures import Measures, scaled
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.widgets.painting import measure_text

AXIS_PX: Final = 20
GAP_PX: Final = 16
"""Between two plots."""
NAME_GAP_PX: Final = 10
MIN_GRAPH_PX: Final = 60
MAX_BAND_LABELS: Final = 10
TITLE_PX: Final = 22
"""The line above each plot."""
MIN_BAND_PX: Final = 3.0
"""Even the shortest outage or gap is drawn this wide."""
_PEN_STYLES: Final = {"solid": Qt.PenStyle.SolidLine, "dashed": Qt.PenStyle.DashLine, "dotted": Qt.PenStyle.DotLine}


class Marker(NamedTuple):
    """A vertical line across the plots: the start of an incident, a numbered step, or a bookmark.

    Attributes:
        at_ns: The time in epoch nanoseconds.
        colour: The colour of the line.
        is_note: The line marks a bookmark, and is dashed.
    """

    at_ns: int
    colour: QColor
    is_note: bool = False


class GraphStyle(NamedTuple):
    """What all graphs of a window are drawn with.

    Attributes:
        theme: The colours of the window.
        measures: The sizes for the width of the window.
        times: The time format.
        names: The short names of the members.
        colours: Colour and stroke by node ID.
        bands: The outages and times without data, which are shaded.
        markers: The vertical lines across all plots.
    """

    theme: Theme
    measures: Measures
    times: TimeStyle
    names: ShortNames
    colours: Mapping[str, MemberColour]
    bands: Sequence[Band]
    markers: Sequence[Marker]

    def colour_of(self, node: str) -> QColor:
        """Return the colour of the member with the ID `node`, as on its card; the accent colour for an unknown ID."""
        member = self.colours.get(node)
        return (
            self.theme.accent if member is None else QColor(member.dark if self.theme.name == "dark" else member.light)
        )

    def label_colour(self, band: Band) -> QColor:
        """Return the colour of a band's label."""
        return self.theme.critical_text if band.proved_ns else self.theme.text_secondary


class PlacedGraph:
    """A graph with its place on the canvas.

    Args:
        graph: The lines and their values.
        area: The rectangle of the plot, without title, axes and legend.
        style: The colours and sizes to draw with.
    """

    def __init__(self, graph: GraphRow, area: QRectF, style: GraphStyle) -> None:
        self.graph, self.area, self.style = graph, area, style

    def pen_of(self, line: GraphLine) -> tuple[QColor, Qt.PenStyle]:
        """Return the colour and the stroke of a line."""
        theme = self.style.theme
        member = self.style.colours.get(line.member) if line.is_member else None
        if member is None:
            is_weak = line.key.is_bound or line.is_faint
            return theme.text_tertiary if is_weak else theme.text, Qt.PenStyle.SolidLine
        colour = self.style.colour_of(line.member)
        colour.setAlphaF(0.5 if line.is_faint else 1)
        return colour, _PEN_STYLES[member.stroke]

    def ticks(self) -> list[tuple[float, str]]:
        """Return (position, label) per tick of the value axis, from 0 at the bottom to 1 at the top.

        The labels are "" if the graph has no lines.
        """
        graph = self.graph
        ticks = graph.axis.ticks(
            graph.definition.quantity.tick, int(self.area.height() // scaled(2 * self.style.measures.axis)) + 1
        )
        return [(share, text if graph.lines else "") for share, text in ticks]


def ticks_px(graph: GraphRow, measures: Measures) -> int:
    """Return the width of the value axis in pixels. It always fits `0000 ms`, so that the plots rarely move."""
    ticks = graph.axis.ticks(graph.definition.quantity.tick) if graph.lines else ()
    texts = "0" + latency_text(100), *(text for _share, text in ticks)
    return math.ceil(max(measure_text(text, measures.axis) for text in texts)) + NAME_GAP_PX


def spread(wanted: Sequence[float], step: float, top: float, bottom: float) -> list[float]:
    """Move positions on one axis apart, so that their labels do not overlap.

    Args:
        wanted: The ideal positions, ascending.
        step: The minimum distance between two positions.
        top: The smallest position. It is not respected if there is no room for all.
        bottom: The largest position.

    Returns:
        One position near each of `wanted`, in the same order.
    """
    groups: list[tuple[float, int]] = []  # the first position of those that touch, and their number
    for position in wanted:
        first, count = max(top, position), 1
        while groups and groups[-1][0] + groups[-1][1] * step > min(first, bottom - (count - 1) * step):
            above, more = groups.pop()
            first, count = max(top, (above * more + (first - more * step) * count) / (more + count)), more + count
        groups.append((min(first, bottom - (count - 1) * step), count))
    return [first + number * step for first, count in groups for number in range(count)]


def paint_outages(painter: QPainter, style: GraphStyle, scale: TimeScale, area: QRectF) -> None:
    """Shade the outages in an area that has no graph, each with its label at the bottom if there is room.

    Args:
        painter: Paints the canvas.
        style: Its `bands` are drawn.
        scale: The visible time range.
        area: The rectangle to shade, which is as wide as `scale`.
    """
    px, taken = style.measures.axis, list[tuple[float, float]]()

    def part(since_ns: int, until_ns: int) -> QRectF:
        left = scale.clip(since_ns)
        return QRectF(area.left() + left, area.top(), max(MIN_BAND_PX, scale.clip(until_ns) - left), area.height())

    for band in reversed(label_order(style.bands)):
        draw_hatch(painter, part(band.since_ns, band.until_ns), style.theme.mark)
        if band.proved_ns:
            painter.fillRect(part(*band.proved_ns), style.theme.no_leader_certain)
    for band in label_order(style.bands)[:MAX_BAND_LABELS]:
        width = measure_text(band.text, px)
        for edge, way in label_sides(band, style.bands, scale, width):
            x = area.left() + edge + 6 * way - width * (way < 0)
            if area.left() <= x <= area.right() - width and all(x > end or x + width < start for start, end in taken):
                draw_text(painter, x, area.bottom() - px / 2 - 1, band.text, style.label_colour(band), px)
                taken.append((x - 6, x + width + 6))
                break
