"""Draws the history of a recording: how much happened when, what is missing, and what was critical."""

from collections.abc import Sequence
from typing import Final, NamedTuple

import numpy as np
from PySide6.QtCore import QLineF, QPointF, QRectF, Qt
from PySide6.QtGui import QBrush, QColor, QFontMetricsF, QPainter, QPen

from helios_desktop.core.graphs.time_axis import TimeScale, time_ticks
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import STATUS_PERIOD_NS
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.recordings.overview import RecordingOverview
from helios_desktop.qt.playback.history_text import critical_in_view
from helios_desktop.qt.style.measures import measures_for
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.wording.event_text import incident_symbol, lasting_colour

_TOP: Final = 10.0
_TICK_PX: Final = 300
_BASELINE: Final = 30.0
_KNOB_PX: Final = 5.0
_BAR_PX: Final = 4
"""A bar and the gap after it."""

Range = tuple[int, int]


class HistoryScene(NamedTuple):
    """What the history bar shows.

    graphs: the range of the graphs
    chosen: the range that the user selected, None if there is none
    """

    view: ViewContext
    scale: TimeScale
    overview: RecordingOverview
    notes: Sequence[Note]
    graphs: Range
    chosen: Range | None
    incidents: Sequence[Incident]


def paint_history(painter: QPainter, scene: HistoryScene) -> None:
    """Draw how much happened, what is missing, critical events, bookmarks and the time axis, from (0, 0) on."""
    theme, scale, overview = scene.view.theme, scene.scale, scene.overview
    visible = [scale.clip(at_ns) for at_ns in scene.graphs]
    heights = _heights(overview, scale)
    columns = np.flatnonzero(heights)
    # Qt takes three times as long with numpy's scalars as with floats.
    lines = [
        QLineF(x + 0.5, _BASELINE - height, x + 0.5, _BASELINE)
        for x, height in zip(columns.tolist(), np.maximum(2.0, heights[columns]).tolist(), strict=True)
    ]
    has_position = scene.view.has_position
    later = scale.x_of(scene.view.now_ns) if has_position else float(scale.width_px)
    for colour, begin, end in (
        (theme.mark, 0.0, later),
        (theme.hairline, later, scale.width_px + 1.0),
        (theme.text_tertiary, visible[0], min(visible[1], later)),
    ):
        painter.setPen(QPen(colour, 1))
        painter.drawLines([line for line in lines if begin <= line.x1() < end])
    missing = [(period.since_ns, period.until_ns) for period in overview.missing_periods]
    for since_ns, until_ns in (*missing, (scale.since_ns, overview.first_ns)):
        since, until = max(0.0, scale.x_of(since_ns)), min(float(scale.width_px), scale.x_of(until_ns))
        if until > since:
            box = QRectF(since, _TOP, max(2.0, until - since), _BASELINE - _TOP)
            painter.fillRect(box, theme.background)
            painter.fillRect(box, QBrush(theme.mark, Qt.BrushStyle.BDiagPattern))
    _paint_marks(painter, scene, has_position=has_position)
    painter.fillRect(QRectF(0, _BASELINE, scale.width_px, 1), theme.hairline)
    if not has_position:
        painter.fillRect(QRectF(visible[0], _BASELINE, max(2.0, visible[1] - visible[0]), 2), theme.accent)
    for note in scene.notes:
        x = round(scale.x_of(note.at_ns))
        if 0 <= x <= scale.width_px:
            painter.fillRect(QRectF(x - 2, 2, 5, 5), theme.text_secondary)
            painter.fillRect(QRectF(x, 2, 1, _BASELINE - 2), theme.text_secondary)
    _paint_axis(painter, scene)
    if scene.chosen is not None:
        since, until = (scale.clip(at_ns) for at_ns in scene.chosen)
        fill = QColor(theme.accent)
        fill.setAlpha(60)
        painter.fillRect(QRectF(since, 0, max(1.0, until - since), _BASELINE), fill)
    if has_position and scale.since_ns <= scene.view.now_ns <= scale.until_ns:
        x = round(scale.x_of(scene.view.now_ns))
        painter.fillRect(QRectF(x - 0.5, 0, 1, _BASELINE), theme.accent)
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        painter.setPen(Qt.PenStyle.NoPen)
        painter.setBrush(theme.accent)
        painter.drawEllipse(QPointF(x, _BASELINE), _KNOB_PX, _KNOB_PX)


def _paint_marks(painter: QPainter, scene: HistoryScene, *, has_position: bool) -> None:
    """Draw where incidents began, and critical events. The incident that the window shows has its colour."""
    view, theme, scale = scene.view, scene.view.theme, scene.scale
    lasting = min((incident.since_ns for incident in view.state.open_incidents), default=None)
    marks = [(incident.since_ns, theme.text_secondary) for incident in scene.incidents]
    for at_ns in critical_in_view(scene.overview, scale):
        # An incident can begin a little after the first event that belongs to it.
        is_lasting = has_position or (lasting is not None and at_ns >= lasting - STATUS_PERIOD_NS)
        marks.append((at_ns, theme.critical if is_lasting else theme.text_secondary))
    if view.incident is not None:
        marks.append((view.incident.since_ns, lasting_colour(incident_symbol(view.incident), theme)))
    for at_ns, colour in marks:
        if scale.since_ns <= at_ns <= scale.until_ns:
            painter.fillRect(QRectF(round(scale.x_of(at_ns)) - 1, _TOP + 1, 3, _BASELINE - _TOP - 1), colour)


def _heights(overview: RecordingOverview, scale: TimeScale) -> np.ndarray[tuple[int], np.dtype[np.float64]]:
    """Return the height of the bar in each pixel column."""
    density, heights = overview.density, np.zeros(scale.width_px + 1)
    has_events = np.flatnonzero(density.counts)
    starts_ns = density.since_ns + has_events * density.width_ns
    left = np.floor((starts_ns - scale.since_ns) / scale.span_ns * scale.width_px)
    right = np.ceil((starts_ns + density.width_ns - scale.since_ns) / scale.span_ns * scale.width_px)
    in_view = (right > 0) & (left < scale.width_px)
    # A time slice of many pixels spreads its events over them, so that heights stay comparable.
    for begin, end, count in zip(
        np.clip(left[in_view], 0, scale.width_px).astype(int).tolist(),
        np.clip(right[in_view], 1, scale.width_px).astype(int).tolist(),
        density.counts[has_events][in_view].tolist(),
        strict=True,
    ):
        heights[begin:end] += count / max(1, end - begin)
    # Bars with gaps look calmer than a solid area. They belong to times, so that they do not change while they move.
    first = scale.since_ns * scale.width_px // scale.span_ns % _BAR_PX
    columns = np.zeros(-(-(first + len(heights)) // _BAR_PX) * _BAR_PX)
    columns[first : first + len(heights)] = heights
    columns = np.repeat(columns.reshape(-1, _BAR_PX).sum(axis=1), _BAR_PX)
    columns[np.arange(len(columns)) % _BAR_PX >= _BAR_PX / 2] = 0
    heights = columns[first : first + len(heights)]
    top = float(heights.max())
    # The square root keeps quiet hours visible beside a burst.
    return np.sqrt(heights / top) * (_BASELINE - _TOP - 6) if top > 0 else heights


def _paint_axis(painter: QPainter, scene: HistoryScene) -> None:
    view, scale = scene.view, scene.scale
    font = ui_font(measures_for(0).axis)
    metrics = QFontMetricsF(font)
    painter.setFont(font)
    painter.setPen(view.theme.text_tertiary)
    start_s, end_s = scale.since_ns / NS, scale.until_ns / NS
    now = "" if view.is_replay else "now"
    right = scale.width_px - metrics.horizontalAdvance(now)
    room_s = (end_s - start_s) * _TICK_PX / max(scale.width_px, _TICK_PX)
    for at_s, text in time_ticks(start_s, end_s, room_s, view.times, end_s).items():
        width = metrics.horizontalAdvance(text)
        x = (at_s - start_s) / (end_s - start_s) * scale.width_px - width / 2
        if x >= 0 and x + width < right - 8:
            painter.drawText(QPointF(x, _BASELINE + 15), text)
    painter.setPen(view.theme.text)
    painter.drawText(QPointF(right, _BASELINE + 15), now)
