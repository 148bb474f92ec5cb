"""Draws one graph: its gutter at the left, its lines with their words, and the column of names at the right."""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Final, NamedTuple

import numpy as np
from PySide6.QtCore import QLineF, QPointF, QRectF, Qt
from PySide6.QtGui import QColor, QFont, QPainter, QPen

from helios_desktop.core.model.event import Gap
from helios_desktop.core.model.formatting import TimeStyle, clock_style, split_unit, time_text
from helios_desktop.core.model.member_colours import MemberColour
from helios_desktop.core.model.short_names import ShortNames
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.model.topics import TOPIC_NAMES
from helios_desktop.qt.graphs.definitions import COMMIT_RATE
from helios_desktop.qt.graphs.graph import GraphRow, ShownLine
from helios_desktop.qt.graphs.history import OutageBand
from helios_desktop.qt.graphs.painting import (
    draw_dashes,
    draw_hatch,
    draw_horizontal_line,
    draw_marker,
    draw_text,
)
from helios_desktop.qt.graphs.samples import FRESH_S, Array, Polyline, Span, extents, only, split_at, times_without_data
from helios_desktop.qt.graphs.time_axis import TimeScale
from helios_desktop.qt.style.measures import Measures
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.widgets.painting import fit_name, measure_text

NAME_GAP_PX: Final = 10
_GAP_PX: Final = 10
_MIN_BAND_PX: Final = 3.0
_MIN_TICK_PX: Final = 22
_PEN_STYLES: Final = {"solid": Qt.PenStyle.SolidLine, "dashed": Qt.PenStyle.DashLine, "dotted": Qt.PenStyle.DotLine}


class Marker(NamedTuple):
    """A vertical line where an incident began, or at a numbered mark."""

    at_ns: int
    colour: QColor


class Look(NamedTuple):
    """What all graphs of a window are drawn with."""

    theme: Theme
    measures: Measures
    times: TimeStyle
    names: ShortNames
    colours: Mapping[str, MemberColour]
    outages: Sequence[OutageBand]
    markers: Sequence[Marker]


class Label(NamedTuple):
    """A text in the plot, and the area that it covers."""

    text: str
    area: QRectF
    colour: QColor
    px: int


class GraphPainter:
    """Lays out a graph in `area`, the place of its plot. Make a new one after each update of the graph.

    labels: the words in the plot. No line and no marker passes through one; a word without such a place is left out
    button: where the button belongs that turns its topic on, if that is off
    """

    def __init__(self, graph: GraphRow, area: QRectF, look: Look, button_px: float = 0) -> None:
        self.graph, self.area, self._look = graph, area, look
        self._scale = graph.data.scale
        self._pixels = [self._to_pixels(line.points) for line in graph.lines]
        self._marker_xs = [area.left() + self._scale.x_of(marker.at_ns) for marker in look.markers]
        self._threshold_y = self._y(graph.definition.high) if graph.definition.high < graph.axis.top else None
        self._covered: list[QRectF] = []
        self._named: set[str] = set()
        self.labels: list[Label] = []
        self.button: QPointF | None = None
        for span in graph.off:
            self._label_off(span, button_px)
        self._label_outages()
        self._label_lines()
        self._label_scale()

    # Lines

    def draw_lines(self) -> None:
        """Pass the lines to the plot. The one whose value is in the gutter is on top."""
        graph, theme = self.graph, self._look.theme
        if graph.plot is None:
            return
        from helios_desktop.qt.graphs.plot import ColouredLine  # noqa: PLC0415 - imports pyqtgraph

        drawn: list[ColouredLine] = []
        lines = zip(graph.lines, self._pixels, strict=True)
        for line, whole in sorted(lines, key=lambda pair: pair[0].line.name != graph.reading.line):
            colour, style = self._pen_of(line)
            is_future = whole.x > self._scale.x_of(graph.data.now_ns) + 3  # only in a replay
            parts = [(colour, only(whole, ~is_future))]
            if self._threshold_y is not None:
                high, low = split_at(parts[0][1], self._threshold_y - self.area.top() - 0.01)
                parts = [(theme.warning, high), (colour, low)]
            parts.append((theme.mark, only(whole, is_future)))
            drawn += [ColouredLine(colour, points, style) for colour, points in parts if len(points.x)]
        graph.plot.show_lines(drawn)

    def _pen_of(self, line: ShownLine) -> tuple[QColor, Qt.PenStyle]:
        theme = self._look.theme
        member = self._look.colours.get(line.line.name) if line.line.is_member else None
        if member is None:
            return theme.text_tertiary if line.line.key.is_bound else theme.text, Qt.PenStyle.SolidLine
        return QColor(member.dark if theme.name == "dark" else member.light), _PEN_STYLES[member.stroke]

    def _to_pixels(self, points: Polyline) -> Polyline:
        """Return the line in pixels from the upper left corner of the plot."""
        scale, height = self._scale, self.area.height()
        x = (points.x - scale.since_ns / NS) * (scale.width_px / (scale.span_ns / NS))
        # In the middle of a pixel, a flat line is sharp.
        y = height - 0.5 - self.graph.axis.shares(points.y) * (height - 1)
        joins = points.joins
        # A sample without a neighbour is a short dash, because a line needs two points.
        alone = np.flatnonzero(~joins & ~np.concatenate(([False], joins[:-1])))
        if len(alone):
            x, y = np.insert(x, alone + 1, x[alone] + 2), np.insert(y, alone + 1, y[alone])
            joins = np.insert(joins, alone, True)
        return Polyline(x, y, joins)

    def _x(self, at_ns: int) -> float:
        return self.area.left() + self._scale.clip(at_ns)

    def _y(self, value: float) -> float:
        return self.area.bottom() - 0.5 - self.graph.axis.share(value) * (self.area.height() - 1)

    # Words in the plot

    def _place(
        self,
        text: str,
        colour: QColor,
        px: int,
        places: Iterable[tuple[float, float, bool]],
        avoid: Sequence[QRectF] = (),
    ) -> bool:
        """Add a label at the first free place: x, middle, and whether it ends at x. Return whether there was one."""
        width = measure_text(text, px)
        taken_at = cache(lambda left: self._taken(left, left + width, avoid))  # most places differ only in height
        for x, middle, is_right in places:
            if (taken := taken_at(left := x - width * is_right)) is None:
                continue
            area = QRectF(left, middle - px / 2 - 1, width, px + 2)
            if self.area.contains(area) and not ((taken[0] <= area.bottom() + 1) & (taken[1] >= area.top() - 1)).any():
                self.labels.append(Label(text, area, colour, px))
                self._covered.append(area)
                return True
        return False

    def _taken(self, left: float, right: float, avoid: Sequence[QRectF]) -> Array | None:
        """Return the tops and the bottoms of all that is near this column; None if a marker passes through it."""
        left, right, origin = left - 3, right + 3, self.area.topLeft()
        if any(left <= x <= right for x in self._marker_xs):
            return None
        near = [rect for rect in (*self._covered, *avoid) if rect.left() < right and rect.right() > left]
        spans = [(rect.top(), rect.bottom()) for rect in near]
        if self._threshold_y is not None:
            spans.append((self._threshold_y + 1, self._threshold_y - 1))  # a label may touch it
        lines = [extents(polyline, left - origin.x(), right - origin.x()) + origin.y() for polyline in self._pixels]
        return np.hstack([np.reshape(spans, (-1, 2)).T, *lines])

    def _off_area(self, span: Gap) -> QRectF:
        left, right = self._x(span.since_ns), self._x(span.until_ns or self.graph.data.now_ns)
        return QRectF(left, self.area.top(), right - left, self.area.height())

    def _label_off(self, span: Gap, button_px: float) -> None:
        look, area, topic = self._look, self._off_area(span), self.graph.definition.topic
        name, px = "" if topic is None else TOPIC_NAMES[topic], look.measures.body
        sentence = f"You turned off {name} at {time_text(span.since_ns, clock_style(look.times))}."
        button_px *= span.until_ns is None
        left, middle = area.left() + 2 * _GAP_PX, area.center().y()
        end = left + measure_text(sentence, px) + _GAP_PX
        if end + button_px <= area.right():
            self.labels.append(
                Label(sentence, QRectF(left, middle - px, end - left, 2 * px), look.theme.text_secondary, px)
            )
            self._covered.append(area)
        else:
            end = self.area.right() + _GAP_PX
            before = ((area.left() - _GAP_PX, y, True) for y in self._rows(px))
            inside = [(area.left() + _GAP_PX, middle, False)] * (
                area.width() > measure_text("Turned off", px) + 2 * _GAP_PX
            )
            if not self._place("Turned off", look.theme.text_secondary, px, inside):
                self._place(sentence, look.theme.text_secondary, px, before)
        if button_px:
            self.button = QPointF(end, middle)

    def _rows(self, px: int) -> list[float]:
        """Return the heights at which a label can be, from the bottom up."""
        return [self.area.bottom() - offset for offset in range(px + 1, round(self.area.height()) - px // 2, 4)]

    def _label_outages(self) -> None:
        theme, px = self._look.theme, self._look.measures.axis
        bands = list(self._bands()) if self.graph.definition.key == COMMIT_RATE else []
        areas = [area for _outage, area in bands]
        for outage, area in bands:
            others = [other for other in areas if other is not area]
            width = measure_text(outage.text, px) + 2 * _GAP_PX
            inside = ((area.right() - _GAP_PX, y, True) for y in self._rows(px) if area.width() >= width)
            sides = [(area.left() - gap, True) for gap in (8, 24)] + [(area.right() + gap, False) for gap in (8, 24)]
            beside = ((x, y, is_right) for y in self._rows(px) for x, is_right in sides)
            if not self._place(outage.text, theme.text, px, inside, others):
                self._place(outage.text, theme.critical_text, px, beside, others)

    def _label_lines(self) -> None:
        """Name the line that has an unusual extreme, and each line that ends early where it ends."""
        graph, look, px = self.graph, self._look, self._look.measures.body
        for line in graph.lines:
            name, colour = look.names.of(line.line.name), self._pen_of(line)[0]
            point = graph.reading.point if graph.reading.line == line.line.name else None
            if point is not None and graph.reading.stands_out and len(graph.lines) > 1:
                x, y = self._x(round(point[0] * NS)), self._y(point[1])
                sides = [(x + gap, False) for gap in (14, 40)] + [(x - gap, True) for gap in (14, 40)]
                places = ((at, y + dy, is_right) for dy in (-12, 0, 14, 28) for at, is_right in sides)
                self._place(name, look.theme.warning_text if graph.reading.is_high else colour, px, places)
            if line.has_ended and len(graph.lines) > 1 and line.last[0] * NS >= self._scale.since_ns:
                x, y = self._x(round(line.last[0] * NS)), self._y(line.last[1])
                ends = [(x - 8, y - 14, True), (x - 8, y + 14, True), (x + 8, y, False)]
                ends += [(x - 8, y + sign * dy, True) for dy in (18, 22, 28, 34, 42) for sign in (-1, 1)]
                if self._place(name, colour, px, ends):
                    self._named.add(line.line.name)

    def _label_scale(self) -> None:
        graph, area, px, colour = self.graph, self.area, self._look.measures.axis, self._look.theme.text_tertiary
        if not graph.lines:
            return
        definition = graph.definition
        if self._threshold_y is not None:
            word = "slow" if definition.quantity.unit == "ms" else "high"
            sides = ((area.right(), True), (area.left() + 8, False))
            places = ((x, self._threshold_y + dy, is_right) for dy in (-9, 10) for x, is_right in sides)
            self._place(f"{word} above {definition.quantity.tick(definition.high)}", colour, px, places)
        is_cut = measure_text(definition.title, self._look.measures.body) > self._title_room()
        words = (definition.title if is_cut else "", definition.caption, "Log scale" if graph.axis.is_log else "")
        corners = [(area.left() + 8, y, False) for y in (area.top() + 13, area.bottom() - 10)]
        corners += [(area.right() - 8, y, True) for _x, y, _is_right in corners]
        text = ". ".join(filter(None, words))
        if text and not self._place(text, colour, px, corners) and graph.axis.is_log:
            self._place(words[-1], colour, px, corners)

    # Everything but the lines

    def paint(self, painter: QPainter) -> None:
        """Draw what is below the lines and beside them."""
        graph, area, theme, measures = self.graph, self.area, self._look.theme, self._look.measures
        for left, right in self._gaps():
            draw_hatch(painter, QRectF(left, area.top(), right - left, area.height()), theme.mark)
        is_commit_rate = graph.definition.key == COMMIT_RATE
        for outage, band in self._bands():
            painter.fillRect(band, theme.no_leader if is_commit_rate else theme.surface)
            if is_commit_rate:
                first, last = self._x(outage.first_ns), self._x(outage.last_ns)
                painter.fillRect(QRectF(first, area.top(), last - first, area.height()), theme.no_leader_certain)
        for share, _text in self._ticks():
            y = area.bottom() - 0.5 - share * (area.height() - 1)
            draw_horizontal_line(painter, area.left(), y, area.width(), theme.hairline)
        for span in graph.off:
            painter.fillRect(self._off_area(span), theme.surface)
        for label in self.labels:
            is_off = any(self._off_area(span).intersects(label.area) for span in graph.off)
            if not is_off and not any(band.intersects(label.area) for _outage, band in self._bands()):
                painter.fillRect(label.area.adjusted(-2, 1, 2, -1), theme.background)  # hides the grid
            draw_text(painter, label.area.left(), label.area.center().y(), label.text, label.colour, label.px)
        for x, marker in zip(self._marker_xs, self._look.markers, strict=True):
            draw_marker(painter, x, area.top(), area.height(), marker.colour)
        if self._threshold_y is not None:
            draw_dashes(painter, area.left(), round(self._threshold_y) + 0.5, area.width(), theme.text_tertiary)
        if graph.reading.point is not None and graph.reading.is_high:
            self._paint_peak(painter, *graph.reading.point)
        if graph.absence:
            y, text = area.top() + area.height() / 4, self._look.names.shorten(graph.absence)
            draw_text(painter, area.left(), y, text, theme.text_tertiary, measures.body, max_width=area.width())
        self._paint_gutter(painter)
        self._paint_names(painter)

    def _paint_peak(self, painter: QPainter, at_s: float, value: float) -> None:
        painter.save()
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        painter.setPen(Qt.PenStyle.NoPen)
        painter.setBrush(self._look.theme.warning)
        painter.drawEllipse(QPointF(self._x(round(at_s * NS)), self._y(value)), 3, 3)
        painter.restore()

    def _bands(self) -> Iterator[tuple[OutageBand, QRectF]]:
        for outage in self._look.outages:
            if outage.until_ns > self._scale.since_ns and outage.since_ns < self._scale.until_ns:
                left, right = self._x(outage.since_ns), self._x(outage.until_ns)
                yield outage, QRectF(left, self.area.top(), max(_MIN_BAND_PX, right - left), self.area.height())

    def _gaps(self) -> Iterator[Span]:
        """Yield the times without data in pixels, except those that an outage or a subscription explains."""
        graph, scale, end_s = self.graph, self._scale, self.graph.data.end_s
        if not graph.lines or math.isinf(graph.definition.valid_s):
            return
        lines = [line.points for line in graph.lines]
        gaps = times_without_data(lines, scale.since_ns / NS, end_s, scale.width_px, graph.definition.valid_s)
        blind_ns = graph.data.blind_ns
        if blind_ns is not None and (not gaps or gaps[-1][1] < end_s):
            gaps.append((max(blind_ns / NS, *(float(points.x[-1]) for points in lines)), end_s))
        explained = [(outage.since_ns / NS, outage.until_ns / NS) for outage in self._look.outages]
        explained += [(gap.since_ns / NS, (gap.until_ns or math.inf) / NS) for gap in graph.off]
        for first_s, last_s in gaps:
            if not any(
                since - first_s < FRESH_S and last_s - until < FRESH_S and until > first_s for since, until in explained
            ):
                yield self._x(round(first_s * NS)), self._x(round(last_s * NS))

    def _ticks(self) -> list[tuple[float, str]]:
        return self.graph.axis.ticks(self.graph.definition.quantity.tick, int(self.area.height() // _MIN_TICK_PX) + 1)

    def _title_room(self) -> float:
        measures = self._look.measures
        return (
            measures.gutter - _GAP_PX - (measure_text(self._ticks()[0][1], measures.axis) + 4) * bool(self.graph.lines)
        )

    def _paint_gutter(self, painter: QPainter) -> None:
        graph, area, theme, measures = self.graph, self.area, self._look.theme, self._look.measures
        reading, y, title = graph.reading, area.top() + 9, graph.definition.title
        draw_text(painter, 0, y, title, theme.text_secondary, measures.body, max_width=self._title_room())
        written: list[tuple[float, float]] = []
        y += measures.title + 4
        if reading.value:
            number, unit = split_unit(reading.value) if graph.definition.quantity.unit else (reading.value, "")
            strong = theme.text_tertiary if reading.is_old else theme.warning if reading.is_high else theme.text
            strong = theme.critical_text if reading.is_critical else strong
            weak = theme.text_tertiary if reading.is_old else theme.text_secondary
            x = draw_text(painter, 0, y, number, strong, measures.title, weight=QFont.Weight.Medium) + 4
            x += draw_text(painter, x, y, unit, weak, measures.title) + 6 if unit else 2
            x += draw_text(painter, x, y + 1, reading.extreme, theme.text_tertiary, measures.body)
            written.append((y, x))
            y += measures.title + 4
        detail, room = self._look.names.shorten(reading.detail), measures.gutter - 8
        written.append((y, draw_text(painter, 0, y, detail, theme.text_tertiary, measures.body, max_width=room)))
        right = area.left() - _GAP_PX
        for share, text in self._ticks() if graph.lines else ():
            y = min(max(area.bottom() - share * area.height(), area.top() + 5), area.bottom() - 3)
            left = right - measure_text(text, measures.axis)
            if not any(abs(y - middle) < measures.body and left < end + 8 for middle, end in written):
                draw_text(painter, right, y, text, theme.text_tertiary, measures.axis, is_right=True)

    def _paint_names(self, painter: QPainter) -> None:
        """Name each line at the right, with its value if there is room for that."""
        graph, look, px = self.graph, self._look, self._look.measures.body
        if self.button is not None and self.button.x() > self.area.right():
            return
        left, room, step = self.area.right() + NAME_GAP_PX, look.measures.names - NAME_GAP_PX, px + 3
        # A line that has ended can have a value at the pointer.
        lines = [line for line in graph.lines if line.line.name not in self._named or line.line.name in graph.current]
        lines.sort(key=lambda line: (line.line.name not in graph.current, -line.last[1]))
        del lines[int(self.area.height() // step) + 1 :]
        lines.sort(key=lambda line: -line.last[1])
        values = {name: graph.definition.value_text(value) for name, value in graph.current.items()}
        has_values = len(graph.lines) > 1 and (graph.data.studied is None or graph.reading.point is None)
        for name, value in values.items():
            has_values &= measure_text(look.names.of(name), px) + 6 + measure_text(value, px) <= room
        wanted = [self._y(line.last[1]) for line in lines]
        for line, y in zip(lines, spread(wanted, step, self.area.top() + 4, self.area.bottom() - 4), strict=True):
            colour, style = self._pen_of(line)
            name = fit_name(look.names, line.line.name, px, room, QFont.Weight.Normal)
            width = draw_text(painter, left, y, name, colour if line.line.is_member else look.theme.text_secondary, px)
            if style is not Qt.PenStyle.SolidLine:
                painter.setPen(QPen(colour, 1, style))
                painter.drawLine(QLineF(left, y + px / 2 + 1, left + width, y + px / 2 + 1))
            if has_values:
                value = values.get(line.line.name, "")
                draw_text(painter, left + room, y, value, look.theme.text, px, is_right=True)


def spread(wanted: Sequence[float], step: float, top: float, bottom: float) -> list[float]:
    """Return positions near the `wanted` ones, which ascend, at least `step` apart and not below `bottom`."""
    groups: list[tuple[float, int]] = []  # the first position of names that touch, and their number
    for position in wanted:
        first, count = max(top, position), 1
        while groups and groups[-1][0] + groups[-1][1] * step > min(first, bottom - (count - 1) * step):
            above, more = groups.pop()
            first, count = max(top, (above * more + (first - more * step) * count) / (more + count)), more + count
        groups.append((min(first, bottom - (count - 1) * step), count))
    return [first + number * step for first, count in groups for number in range(count)]


def paint_outages(painter: QPainter, look: Look, scale: TimeScale, area: QRectF) -> None:
    """Shade the outages in an area that has no graph, each with its words at the bottom if there is room."""
    free_x, px = area.left(), look.measures.axis
    for outage in look.outages:
        if outage.until_ns > scale.since_ns and outage.since_ns < scale.until_ns:
            left, right = (area.left() + scale.clip(at_ns) for at_ns in (outage.since_ns, outage.until_ns))
            painter.fillRect(
                QRectF(left, area.top(), max(_MIN_BAND_PX, right - left), area.height()), look.theme.no_leader
            )
            width = measure_text(outage.text, px)
            x = left - width - 6 if left - width - 6 >= free_x else right + 6
            if free_x <= x <= area.right() - width:
                draw_text(painter, x, area.bottom() - px / 2 - 1, outage.text, look.theme.critical_text, px)
                right = max(right, x + width)
            free_x = max(free_x, right + 6)
