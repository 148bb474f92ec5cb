"""Explains the health of the cluster: the cause, what to do, its history, and which nodes are connected."""

import asyncio
from collections.abc import Mapping
from functools import partial
from math import cos, pi, sin
from pathlib import Path
from typing import Final

import numpy as np
from PySide6.QtCore import QPointF, QRectF, QSize, Qt
from PySide6.QtGui import QColor, QFontMetricsF, QImage, QPainter, QPen

from helios_desktop.core.cluster.advice import cluster_steps
from helios_desktop.core.cluster.health import ClusterHealth, Health, MemberHealth
from helios_desktop.core.cluster.replication import Link, LinkHealth, find_links
from helios_desktop.core.cluster.series import SeriesKey
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.export.incident_story import STORY_TYPES, RecordedPart, compared, read_story
from helios_desktop.core.export.incident_story import lines as story_lines
from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.formatting import amount_text, clock_style, latency_text
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.recordings.state_at import EmptyError, state_then
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.core.system.threads import in_thread
from helios_desktop.qt.inspector.details_page import (
    DetailLine,
    DetailsPage,
    lines,
    paragraph,
    section,
    short_time,
    steps,
    table,
)
from helios_desktop.qt.style.icons import ICON_PX, ROLE_SYMBOLS, draw_symbol
from helios_desktop.qt.style.measures import MARGIN
from helios_desktop.qt.style.theme import Theme, ui_font
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.wording.connection_text import node_name_of

MAX_NODES: Final = 7
"""With more nodes, the lines would cross the names."""
_GAP: Final = 10
_LINE_PX: Final = 32
MAX_REASONS: Final = 16
"""The most severe reasons come first, so a large cluster loses only the least important ones."""
_BEFORE_NS: Final = 2 * NS
"""The state before an incident is from this time before it began."""
_FIRST_EVENTS_NS: Final = 15 * NS
"""The first events of an incident can precede its known beginning by this much."""


def find_pairs(state: ClusterState) -> Mapping[tuple[str, str], Link]:
    """Return the worst link between two nodes, for each pair with a report. The ids of a pair are sorted."""
    pairs: dict[tuple[str, str], Link] = {}
    for link in find_links(state):
        pair = (min(link.source, link.target), max(link.source, link.target))
        if pair not in pairs or link.health is LinkHealth.BROKEN:
            pairs[pair] = link
    return pairs


def connectivity_text(state: ClusterState) -> str:
    """Return the drawing in words."""
    texts = {
        LinkHealth.BROKEN: "{source} does not reach {target}.",
        LinkHealth.UNKNOWN: "Whether {source} reaches {target} is unknown.",
    }
    reached = "{source} reaches {target}."
    links = find_pairs(state).values()
    return " ".join(texts.get(one.health, reached).format(source=one.source, target=one.target) for one in links)


def draw_connectivity(
    state: ClusterState, health: ClusterHealth, theme: Theme, width: int, ratio: float
) -> QImage | None:
    """Draw the nodes and the links between them; None if there are too few or too many nodes, or no reports."""
    nodes = sorted(state.nodes, key=lambda node: (not _is_lost(node, health), node))
    pairs = find_pairs(state)
    if not pairs or not 2 <= len(nodes) <= MAX_NODES:
        return None
    positions = _positions(nodes, width)
    size = QSize(width, round(max(place.y() for place in positions.values())) + _LINE_PX // 2)
    image = QImage(size * ratio, QImage.Format.Format_ARGB32_Premultiplied)
    image.setDevicePixelRatio(ratio)
    image.fill(theme.surface)
    painter = QPainter(image)
    painter.setRenderHint(QPainter.RenderHint.Antialiasing)
    painter.setFont(ui_font())
    for (first, second), link in pairs.items():
        if first in positions and second in positions:
            _draw_link(painter, link, positions[first], positions[second], theme)
    for node, place in positions.items():
        _draw_node(painter, health.members.get(node) or MemberHealth(node), place, theme)
    painter.end()
    return image


def _is_lost(node: str, health: ClusterHealth) -> bool:
    return node in health.members and health.members[node].is_lost


def _positions(nodes: list[str], width: int) -> dict[str, QPointF]:
    """Place the first node at the top and the others around, clockwise."""
    count = len(nodes)
    if count == 2:
        return {node: QPointF(width * (0.2 + 0.6 * number), _LINE_PX / 2) for number, node in enumerate(nodes)}
    radius_px = 52 if count == 3 else 26 + 16 * count
    angles = [2 * pi * number / count for number in range(count)]
    return {
        node: QPointF(width * (0.5 + 0.36 * sin(angle)), radius_px - radius_px * cos(angle) + _LINE_PX / 2)
        for node, angle in zip(nodes, angles, strict=True)
    }


def _draw_link(painter: QPainter, link: Link, start: QPointF, end: QPointF, theme: Theme) -> None:
    is_broken = link.health is LinkHealth.BROKEN
    pen = QPen(theme.critical if is_broken else theme.text_tertiary, 0)
    if is_broken or link.health is LinkHealth.UNKNOWN:
        pen.setDashPattern([4.0, 4.0])
    painter.setPen(pen)
    painter.drawLine(start, end)
    if link.health in (LinkHealth.HEALTHY, LinkHealth.DEGRADED) and link.latency_ms is not None:
        _draw_text(painter, latency_text(link.latency_ms), (start + end) / 2, theme.text_secondary, theme.surface)


def _draw_node(painter: QPainter, member: MemberHealth, place: QPointF, theme: Theme) -> None:
    metrics = QFontMetricsF(painter.font())
    shown = metrics.elidedText(member.id, Qt.TextElideMode.ElideMiddle, 110)
    shift = QPointF((ICON_PX + 6) / 2, 0)
    left = place.x() - (metrics.horizontalAdvance(shown) + ICON_PX + 6) / 2
    painter.fillRect(QRectF(left - _GAP, place.y() - 12, ICON_PX + _GAP, 24), theme.surface)
    _draw_text(painter, shown, place + shift, theme.text, theme.surface)
    symbol, colour = (
        ("cross", theme.critical) if member.is_lost else (ROLE_SYMBOLS[member.role], theme.role_colour(member.role))
    )
    draw_symbol(painter, symbol, QPointF(left + ICON_PX / 2, place.y()), colour)


def _draw_text(painter: QPainter, text: str, middle: QPointF, colour: QColor, background: QColor) -> None:
    """Draw a text on a background that hides the line behind it."""
    width = QFontMetricsF(painter.font()).horizontalAdvance(text) + 2 * _GAP
    box = QRectF(middle.x() - width / 2, middle.y() - 10, width, 20)
    painter.fillRect(box, background)
    painter.setPen(colour)
    painter.drawText(box, Qt.AlignmentFlag.AlignCenter, text)


class HealthDetails(DetailsPage):
    """Explains the health of the cluster at the time that the window shows."""

    def __init__(self, view: ViewContext, tasks: Tasks) -> None:
        super().__init__(view)
        self._tasks = tasks
        self._picture = QImage()
        self._picture_number = 0
        self._before: ClusterState | None = None
        self._loaded: tuple[Path, int] | None = None
        self._loading: asyncio.Task[None] | None = None

    def make_body(self) -> str:
        """Return the sections."""
        view, source = self._view, self._view.source
        state, health, now_ns = view.state, view.health, view.now_ns
        at = short_time(now_ns, now_ns, clock_style(view.times), tenths=True)
        self.title = f"At {at}" if view.is_replay else health.headline
        if source is None:
            return ""
        since_ns = min((one.since_ns for one in state.open_incidents), default=None)
        # The incident of a member that is back can still be open.
        causes = [one.sentence for one in state.open_incidents if one.back_ns is None]
        if view.is_replay:
            start = paragraph(f"{health.headline}.", " ".join(causes))
            start += section("What it means", paragraph("", health.detail))
        else:
            start = paragraph(" ".join(causes), health.detail)
            if health.level is not Health.HEALTHY:
                start += section("What to do", steps(cluster_steps(state, self.clock_text)))
        return "".join(
            (
                start,
                section("What cannot be seen", paragraph("", health.blind_spot) if health.blind_spot else ""),
                section("Connectivity", self._drawing()),
                section("How it came to this", lines(self._events(source, since_ns))),
                section("What changed", self._changes(source, since_ns)),
                section("Evidence", lines(self._evidence(now_ns))),
            )
        )

    def _drawing(self) -> str:
        view, width = self._view, self.text.viewport().width() - 2 * MARGIN
        ratio = self.devicePixelRatioF()
        image = draw_connectivity(view.state, view.health, view.theme, max(width, 200), ratio)
        self.text.setAccessibleDescription(connectivity_text(view.state))
        if image is None:
            return ""
        if image != self._picture:
            # Under another name, so that the text is laid out again.
            self._picture, self._picture_number = image, self._picture_number + 1
        name, size = f"connectivity{self._picture_number}", image.deviceIndependentSize().toSize()
        self.text.images = {name: image}
        return f'<div class="picture"><img src="{name}" width="{size.width()}" height="{size.height()}"></div>'

    def _events(self, source: ClusterSource, since_ns: int | None) -> list[DetailLine]:
        """Return what happened since the first open incident began."""
        if since_ns is None:
            return []
        view, since_ns = self._view, since_ns - _FIRST_EVENTS_NS
        wanted = EventFilter(types=STORY_TYPES, since_ns=since_ns, until_ns=view.now_ns + 1)
        events = [source.log[number] for number in source.log.select(wanted, source.log.first)]
        part = RecordedPart(since_ns, view.now_ns, self._before or ClusterState(), view.state, events)
        return [
            DetailLine(short_time(line.at_ns, view.now_ns, view.times, tenths=True), line.what, line.more)
            for line in story_lines(read_story([part], []))
        ]

    def _evidence(self, now_ns: int) -> list[DetailLine]:
        view = self._view
        found = []
        for number, reason in enumerate(view.health.reasons[:MAX_REASONS]):
            link = below = who = ""
            if (observation := reason.evidence) is not None:
                who = node_name_of(observation.observer, view.state)
                link, below = self.message(f"{number}", observation.text)
            at = short_time(reason.at_ns, now_ns, view.times)
            texts = ("", reason.text) if reason.level is Health.HEALTHY else (reason.text, "")
            found.append(DetailLine(who, *texts, at, link, below))
        return found

    # What changed

    def _changes(self, source: ClusterSource, since_ns: int | None) -> str:
        if since_ns is None or source.history is None:
            return ""
        wanted = source.history, since_ns - _BEFORE_NS
        if wanted != self._loaded:
            self._loaded, self._before = wanted, None
            if self._loading is not None:
                self._loading.cancel()
            self._loading = self._tasks.start(self._load(*wanted))
        if self._before is None:
            return ""
        view = self._view
        states = [self._before, view.state]
        rows = compared(states, [_commit_rate(source, state.now_ns) for state in states])
        rows.append(("Commit index", [amount_text(_commit_index(state)) for state in states]))
        now = short_time(view.now_ns, view.now_ns, view.times) if view.is_replay else "now"
        head = short_time(self._before.now_ns, view.now_ns, view.times), now
        return table(head, [(name, *values) for name, values in rows])

    async def _load(self, path: Path, at_ns: int) -> None:
        """Read the state before the incident from the journal."""
        self._before = await in_thread(partial(_read_state, path, at_ns))
        self.redraw()


def _read_state(path: Path, at_ns: int) -> ClusterState | None:
    try:
        with JournalReader(path) as reader:
            state = state_then(reader, at_ns)
    except (*FAILURES, EmptyError):
        return None
    return state if state.now_ns <= at_ns + NS else None


def _commit_index(state: ClusterState) -> int | None:
    """Return the commit index of the leader; None without one."""
    leader = state.nodes.get(state.health.leader or "")
    return None if leader is None else leader.commit_index


def _commit_rate(source: ClusterSource, at_ns: int) -> float | None:
    """Return the commit rate at this time; None if no sample is near."""
    series = source.series.get(SeriesKey("commit_rate", "", "value"))
    if series is None or not len(series):
        return None
    place = int(np.searchsorted(series.times_s, at_ns / NS, side="right")) - 1
    is_near = place >= 0 and at_ns / NS - series.times_s[place] <= 15
    return float(series.values[place]) if is_near else None
