"""One graph: its lines in the visible time range, its axis, and the current value in the gutter beside it."""

import math
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
from PySide6.QtCore import QRectF
from PySide6.QtGui import QColor, QFont, QPainter

from helios_desktop.core.cluster.series import Sampled
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.formatting import age_text, split_unit
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.timestamps import NS
from helios_desktop.qt.graphs.definitions import COMMIT_RATE, GraphDefinition, GraphLine
from helios_desktop.qt.graphs.history import OutageBand, Period
from helios_desktop.qt.graphs.painting import draw_hatch, draw_horizontal_line, draw_marker, draw_text, text_width
from helios_desktop.qt.graphs.samples import (
    FRESH_S,
    Array,
    Polyline,
    Span,
    growth,
    joined,
    part_of,
    polyline,
    stepped,
    times_without_data,
    value_at,
)
from helios_desktop.qt.graphs.time_axis import AxisRange, TimeScale, axis_range
from helios_desktop.qt.style.measures import Measures
from helios_desktop.qt.style.theme import Theme

if TYPE_CHECKING:
    from helios_desktop.qt.graphs.plot import Plot

POINTER_REACH_S: Final = 7.5
"""The pointer shows the value of a sample that is at most this far away: one and a half status periods."""
_FIGURE_GAP_PX: Final = 10
_SPIKE: Final = 4.0
"""An old spike is cut off if it is this many times higher than nearly all other values."""
_MIN_BAND_PX: Final = 4.0


class IncidentFocus(NamedTuple):
    """What the graphs show of one incident. Times are in epoch nanoseconds.

    incident: its cause is written into the lanes of its members, and the gutter has the extreme value of its time
    range_ns: the time range to show; None for that of the user, which follows the present
    keys:     the graphs from cause to effect. Those that the source does not have are left out
    marks_ns: the times that get the numbers 1, 2, …
    """

    incident: Incident
    range_ns: tuple[int, int] | None
    keys: Sequence[str]
    marks_ns: Sequence[int] = ()


class VisibleData(NamedTuple):
    """What all graphs draw from.

    now_ns:      the time that is shown: data after it is only there in a replay
    stopped:     why nothing is committed now, "" unless writes are proved to be stopped
    is_selected: the user selected the time range
    pointed_ns:  the time under the pointer, None if there is none
    node:        show only the lines of this node
    blind_ns:    since when no server has reported anything, None if one does
    """

    periods: Sequence[Period]
    scale: TimeScale
    now_ns: int
    state: ClusterState
    stopped: str = ""
    is_selected: bool = False
    pointed_ns: int | None = None
    node: str | None = None
    blind_ns: int | None = None


class GraphReading(NamedTuple):
    """The text in the gutter: the value of `line`, and a detail.

    An old value is dimmed; a `high` one is drawn like a warning.
    """

    value: str = ""
    detail: str = ""
    line: str = ""
    is_old: bool = False
    is_high: bool = False
    is_critical: bool = False


class Marker(NamedTuple):
    """A vertical line where an incident began."""

    at_ns: int
    colour: QColor


class GraphRow:
    """One graph. Call `update` when the data or the time range changed, then `paint` and `draw_lines`."""

    def __init__(self, definition: GraphDefinition) -> None:
        self.definition = definition
        self.title = definition.title
        self.is_log = False
        self.plot: Plot | None = None
        self.reading = GraphReading()
        self.axis = AxisRange(0.0, 1.0)
        self.absence = ""
        self._data = VisibleData((), TimeScale(0, NS, 1), 0, ClusterState())
        self._lines: list[tuple[GraphLine, Sampled, Polyline]] = []

    def update(self, data: VisibleData) -> None:
        """Compute the lines, the axis and the reading for the time range."""
        self._data, scale = data, data.scale
        keys = {key for period in data.periods for key in period.series.keys()}  # noqa: SIM118 - not always a mapping
        start_s, end_s = scale.since_ns / NS, scale.until_ns / NS
        self._lines = []
        for line in self.definition.lines(keys, data.state):
            if data.node not in (None, line.name):
                continue
            samples = _samples_of(data, line)
            points = polyline(samples, start_s, end_s, scale.width_px)
            if len(points.x):
                self._lines.append((line, samples, stepped(points) if self.definition.is_stepped else points))
        self.absence = "" if self._lines else self.definition.absence(data.state, data.now_ns)
        if self.absence and data.node is not None:
            self.absence = f"No data about {data.node}"
        self.axis = self._fit_axis(start_s, end_s, data.now_ns / NS)
        self.read(data.pointed_ns)

    def read(self, pointed_ns: int | None) -> None:
        """Read the values at this time, or the latest ones."""
        text = self.definition.quantity.text
        now_s = min(self._data.now_ns, self._data.scale.until_ns) / NS
        at_s = now_s if pointed_ns is None else min(pointed_ns / NS, self._data.now_ns / NS)
        reach_s = math.inf if pointed_ns is None else POINTER_REACH_S
        found = [
            (line.name, samples, value)
            for line, samples, _points in self._lines
            if (value := _value_before(samples, at_s, reach_s)) is not None
        ]
        if self.definition.is_ranked:
            found.sort(key=lambda one: (at_s - one[2][0] > FRESH_S, -one[2][1]))
        if self.definition.key == COMMIT_RATE and pointed_ns is None and self._data.stopped:
            self.reading = GraphReading(text(0.0), self._data.stopped, is_critical=True)
            return
        if not found:
            self.reading = GraphReading(detail="no data" if self._lines else "")
            return
        name, samples, (sample_s, current) = found[0]
        is_high = current > self.definition.high
        if pointed_ns is None and (now_s - sample_s > FRESH_S or self._data.blind_ns is not None):
            detail = f"{age_text(round((self._data.now_ns / NS - sample_s) * NS))} ago"
            self.reading = GraphReading(text(current), detail, name, is_old=True)
            return
        detail = ""
        if self._data.is_selected and pointed_ns is None:
            values = [value for _at_s, line, value in self.values() if line == name]
            if values:
                low, high = text(min(values)), text(max(values))
                detail = f"{_without_unit(low, high)} to {high}"
        elif self.definition.is_ranked:
            detail = f"{name} {self.definition.note(samples, sample_s)}".rstrip() if len(self._lines) > 1 else ""
        elif len(found) > 1:
            detail = f"{found[1][0]} {text(found[1][2][1])}"
        self.reading = GraphReading(text(current), detail, name, is_high=is_high)

    @property
    def text(self) -> str:
        """The reading in one line, for screen readers."""
        parts = (f"{self.title} {self.reading.value}".strip(), self.reading.detail, self.absence)
        return ", ".join(part for part in parts if part)

    def values(self) -> Iterator[tuple[float, str, float]]:
        """Yield all visible samples: seconds since the epoch, line, value."""
        scale = self._data.scale
        for line, samples, _points in self._lines:
            part = part_of(samples, scale.since_ns / NS, scale.until_ns / NS)
            for at_s, value in zip(part.times_s.tolist(), part.values.tolist(), strict=True):
                yield at_s, line.name, value

    # Drawing

    def draw_lines(self, theme: Theme) -> None:
        """Pass the lines to the plot. The one whose value is in the gutter is emphasized."""
        if self.plot is None:
            return
        from helios_desktop.qt.graphs.plot import ColouredLine  # noqa: PLC0415 - imports pyqtgraph

        now_x = self._data.scale.x_of(self._data.now_ns)
        drawn: list[ColouredLine] = []
        ranked = sorted(self._lines, key=lambda one: one[0].name != self.reading.line)
        for number, (_line, _samples, points) in enumerate(ranked):
            colour = theme.text if number == 0 else theme.text_tertiary
            if number == 0 and self.reading.is_high:
                colour = theme.warning
            pixels = self._to_pixels(points, self.plot.width(), self.plot.height())
            is_future = pixels.x > now_x + 1
            if is_future.any():  # only in a replay
                drawn.append(ColouredLine(theme.mark, _only(pixels, is_future)))
                pixels = _only(pixels, ~is_future)
            drawn.append(ColouredLine(colour, pixels))
        self.plot.show_lines(drawn)

    def _to_pixels(self, points: Polyline, width: int, height: int) -> Polyline:
        scale = self._data.scale
        x = (points.x - scale.since_ns / NS) * (width / (scale.span_ns / NS))
        # In the middle of a pixel, a flat line is sharp.
        y = height - 0.5 - np.clip(self.axis.shares(points.y), 0, 1) * (height - 1)
        joins = points.joins
        # A sample without a neighbour is a short dash, because a line needs two points.
        alone = np.flatnonzero(~joins & ~np.concatenate(([False], joins[:-1])))
        if len(alone):
            x, y = np.insert(x, alone + 1, x[alone] + 2), np.insert(y, alone + 1, y[alone])
            joins = np.insert(joins, alone, True)
        return Polyline(x, y, joins)

    def paint(
        self,
        painter: QPainter,
        theme: Theme,
        measures: Measures,
        area: QRectF,
        outages: Sequence[OutageBand],
        markers: Sequence[Marker],
    ) -> None:
        """Draw everything but the lines. `area` is the plot; the gutter is at its left."""
        scale = self._data.scale
        for left, right in self._gaps(outages):
            draw_hatch(painter, QRectF(area.left() + left, area.top(), right - left, area.height()), theme.mark)
        self._paint_outages(painter, theme, measures, area, outages, markers)
        for share in (0.0, 0.5, 1.0):
            y = area.bottom() - 0.5 - share * (area.height() - 1)
            draw_horizontal_line(painter, area.left(), y, area.width(), theme.hairline)
        for marker in markers:
            draw_marker(painter, area.left() + scale.x_of(marker.at_ns), area.top(), area.height(), marker.colour)
        if self.absence:
            y = area.top() + area.height() / 4
            draw_text(painter, area.left(), y, self.absence, theme.text_tertiary, measures.body, max_width=area.width())
        self._paint_gutter(painter, theme, measures, area)

    def _gaps(self, outages: Sequence[OutageBand]) -> Iterator[Span]:
        """Yield the times without data in pixels, except those that an outage explains."""
        if not self._lines:
            return
        scale = self._data.scale
        since_s, now_s = scale.since_ns / NS, min(scale.until_ns, self._data.now_ns) / NS
        lines = [points for _line, _samples, points in self._lines]
        gaps = times_without_data(lines, since_s, now_s, scale.width_px)
        blind_ns = self._data.blind_ns
        if blind_ns is not None and (not gaps or gaps[-1][1] < now_s):
            gaps.append((max(blind_ns / NS, *(float(points.x[-1]) for points in lines)), now_s))
        for start_s, end_s in gaps:
            if not any(
                one.since_ns / NS - start_s < FRESH_S
                and end_s - one.until_ns / NS < FRESH_S
                and one.until_ns / NS > start_s
                for one in outages
            ):
                yield scale.clip(round(start_s * NS)), scale.clip(round(end_s * NS))

    def _paint_gutter(self, painter: QPainter, theme: Theme, measures: Measures, area: QRectF) -> None:
        right = area.left() - _FIGURE_GAP_PX
        room = measures.gutter - _FIGURE_GAP_PX
        if self._lines:
            top, middle, bottom = self.axis.figures(self.definition.quantity.tick)
            for text, y in ((top, area.top() + 5), (middle, area.center().y()), (bottom, area.bottom() - 3)):
                draw_text(painter, right, y, text, theme.text_tertiary, measures.axis, is_right=True)
            room -= math.ceil(text_width(top, measures.axis)) + 4
        draw_text(painter, 0, area.top() + 9, self.title, theme.text_secondary, measures.body, max_width=room)
        reading = self.reading
        y = area.top() + 9 + measures.title + 4
        if reading.value:
            number, unit = reading.value, ""
            if self.definition.quantity.unit:
                number, unit = split_unit(reading.value)
            strong = theme.text_tertiary if reading.is_old else theme.warning if reading.is_high else theme.text
            strong = theme.critical_text if reading.is_critical else strong
            weak = theme.text_tertiary if reading.is_old else theme.text_secondary
            width = draw_text(painter, 0, y, number, strong, measures.title, weight=QFont.Weight.Medium)
            draw_text(painter, width + 4, y, unit, weak, measures.title)
            y += measures.title + 4
        draw_text(painter, 0, y, reading.detail, theme.text_tertiary, measures.body, max_width=measures.gutter - 8)

    def _paint_outages(
        self,
        painter: QPainter,
        theme: Theme,
        measures: Measures,
        area: QRectF,
        outages: Sequence[OutageBand],
        markers: Sequence[Marker],
    ) -> None:
        scale, is_commit_rate = self._data.scale, self.definition.key == COMMIT_RATE
        outages = [one for one in outages if scale.clip(one.until_ns) - scale.clip(one.since_ns) >= _MIN_BAND_PX]
        free = 0.0
        for outage, following in zip(outages, [*outages[1:], None], strict=False):
            left, first, last, right = (scale.clip(at_ns) for at_ns in outage[:4])
            fill, core = (
                (theme.no_leader, theme.no_leader_certain) if is_commit_rate else (theme.surface, theme.surface)
            )
            painter.fillRect(QRectF(area.left() + left, area.top(), right - left, area.height()), fill)
            painter.fillRect(QRectF(area.left() + first, area.top(), last - first, area.height()), core)
            text = outage.text
            width = text_width(text, measures.axis) + 16
            if not is_commit_rate:
                continue
            # A marker must not cross the text.
            inside = max(x for x in (left, *(scale.x_of(one.at_ns) for one in markers)) if x < right)
            is_inside = right - max(left, inside) >= width
            x = right - width if is_inside else left - width if left - width >= free else right
            end = area.width() if following is None else scale.clip(following.since_ns)
            if x + width <= end and x >= free:
                y, colour = area.bottom() - 12, theme.text if is_inside else theme.critical_text
                draw_text(painter, area.left() + x + 8, y, text, colour, measures.axis)
                free = max(right, x + width)

    def _fit_axis(self, start_s: float, end_s: float, now_s: float) -> AxisRange:
        """Make room for the visible values, but not for an old spike."""
        visible = [points.y[(points.x >= start_s) & (points.x <= end_s)] for _line, _samples, points in self._lines]
        values: Array = np.concatenate([part for part in visible if len(part)] or [np.zeros(1)])
        highest = float(values.max())
        # `np.quantile` returns the same, but imports `numpy.ma`, which delays the first picture.
        usual = float(np.interp(0.95 * (len(values) - 1), np.arange(len(values)), np.sort(values)))
        if 0 < usual * _SPIKE < highest:
            latest = (_value_before(samples, now_s, FRESH_S) for _line, samples, _points in self._lines)
            highest = max(2 * usual, *(0.0 if one is None else one[1] for one in latest))
        positive = values[values > 0]
        lowest = float(positive.min()) if len(positive) else 0.0
        is_whole = not self.definition.quantity.unit and bool((values == np.floor(values)).all())
        return axis_range(lowest, highest, is_log=self.is_log, is_whole=is_whole, is_level=self.definition.is_stepped)


def _samples_of(data: VisibleData, line: GraphLine) -> Sampled:
    parts: list[Sampled] = []
    for period in data.periods:
        series = period.series.get(line.key)
        if series is not None:
            series = growth(series) if line.key.kind == "counter" else series
            is_only = len(data.periods) == 1
            parts.append(series if is_only else part_of(series, period.since_ns / NS, period.until_ns / NS))
    return joined(parts)


def _value_before(samples: Sampled, at_s: float, reach_s: float) -> tuple[float, float] | None:
    """Return time and value of the nearest sample within `reach_s`; if that is infinite, the last one until `at_s`."""
    if math.isfinite(reach_s):
        return value_at(samples, at_s, reach_s)
    last = int(np.searchsorted(samples.times_s, at_s, side="right")) - 1
    return None if last < 0 else (float(samples.times_s[last]), float(samples.values[last]))


def _only(points: Polyline, wanted: "np.ndarray[tuple[int], np.dtype[np.bool_]]") -> Polyline:
    joins = points.joins & np.concatenate((wanted[1:], [False]))
    return Polyline(points.x[wanted], points.y[wanted], joins[wanted])


def _without_unit(text: str, other: str) -> str:
    """Return a value without its unit if `other` has the same one."""
    number, unit = split_unit(text)
    return number if unit == split_unit(other)[1] else text
