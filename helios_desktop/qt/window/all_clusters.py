"""All open clusters side by side, the most severe first."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from PySide6.QtCore import QPointF, QRectF, Qt, Signal
from PySide6.QtGui import QPainter, QPaintEvent, QPen, QResizeEvent
from PySide6.QtWidgets import QAbstractButton, QWidget

from helios_desktop.core.cluster.history.series import SeriesKey
from helios_desktop.core.cluster.incidents.rows import IncidentRow, incident_row
from helios_desktop.core.cluster.state import assess
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.formatting import (
    clock_style,
    rate_text,
    row_time_text,
    split_unit,
)
from helios_desktop.core.model.health import Health, Writes
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.incident_list import INCIDENT_TYPES
from helios_desktop.core.monitor.cluster_source import ClusterSource, environment_of
from helios_desktop.core.monitor.fleet import OpenCluster
from helios_desktop.qt.clusters.open_clusters import WORST_FIRST
from helios_desktop.qt.host import AppInterface
from helios_desktop.qt.style.icons import draw_symbol
from helios_desktop.qt.style.measures import MARGIN, OUTDENT, measures_for
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.flat_button import PADDING, FlatButton, RowButton
from helios_desktop.qt.widgets.labels import make_label, show_tip
from helios_desktop.qt.widgets.painting import (
    MEDIUM,
    SEMIBOLD,
    draw_background,
    draw_focus,
    draw_graph,
    draw_label,
    draw_paragraph,
    draw_text,
    draw_text_before,
    enlarge,
    fit_name,
    fitting_size,
    is_production,
    measure_text,
    round_axis_top,
    scale_of,
)
from helios_desktop.qt.window.header import Headline, headline_of
from helios_desktop.qt.window.layout import scroll_area
from helios_desktop.qt.wording.connection_text import ProblemTracker, active_observers
from helios_desktop.qt.wording.event_text import incident_symbol, lasting_colour
from helios_desktop.qt.wording.tile_text import Tile, tiles_of

_COMMITS: Final = SeriesKey("commit_rate", "", "value")
_VALID_S: Final = 15.0
"""A rate is no longer current after three status messages are missing."""
_INCIDENTS: Final = EventFilter(types=INCIDENT_TYPES)
_MAX_INCIDENTS: Final = 30
_INCIDENT_PX: Final = 26
_SPAN_S: Final = 900.0
_MIN_SPAN_S: Final = 120.0
"""A graph shows the last `_SPAN_S`, or less if there is less."""
_MAX_NODES: Final = 5
_MIN_WIDTH_PX: Final = 360
_GAP: Final = 8
_NODE_PX: Final = 26
_NODES_AT: Final = 160
_GRAPH_PX: Final = 62


class ClusterSummary(NamedTuple):
    """The contents of a cluster's card.

    commits: entries per second; None if that is unknown
    """

    name: str
    environment: str
    level: Health
    headline: Headline
    nodes: tuple[Tile, ...] = ()
    commits: float | None = None

    @property
    def text(self) -> str:
        """Everything on the card, for screen readers."""
        headline = self.headline
        parts = (self.name, self.environment, f"{headline.text} {headline.duration}".strip(), headline.sentence)
        return ". ".join(part for part in (*parts, *(tile.text for tile in self.nodes)) if part)


class AllClusters(QWidget):
    """A page with a card for each open cluster."""

    chosen = Signal(object)
    """The user wants to see this `OpenCluster`."""
    event_chosen = Signal(object, object)
    """The user wants to see an event. Emitted with the `OpenCluster` and the number of the event."""

    def __init__(self, view: ViewContext, host: AppInterface) -> None:
        super().__init__()
        self._view = view
        self._host = host
        self.cluster = FlatButton("All clusters", opens=True)
        self.search = FlatButton("Search", "search", "Ctrl K")
        self.cards: dict[OpenCluster, ClusterCard] = {}
        self.incidents: list[IncidentButton] = []
        self._listed: list[ClusterIncident] = []
        self._heading = make_label("Incidents", kind="heading")
        self._content = QWidget()
        self._scroll = scroll_area(self._content)
        self._build()
        view.appearance_changed.connect(self.refresh)

    def refresh(self) -> None:
        """Update the cards, the worst cluster first, and the incidents."""
        theme = self._view.theme
        self.cluster.set_colours(theme.text, theme.text_secondary, theme.accent)
        self.search.set_colours(theme.text_secondary, theme.text_tertiary, theme.accent)
        opened = self._host.opened
        for gone in self.cards.keys() - set(opened):
            self.cards.pop(gone).deleteLater()
        for cluster in opened:
            if cluster not in self.cards:
                card = self.cards[cluster] = ClusterCard(self._content, self._view, cluster)
                card.clicked.connect(lambda _is_checked, chosen=cluster: self.chosen.emit(chosen))
                card.show()
            self.cards[cluster].refresh()
        order = sorted(opened, key=lambda cluster: WORST_FIRST.index(self.cards[cluster].summary.level))
        self.cards = {cluster: self.cards[cluster] for cluster in order}
        self._list_incidents(opened)
        self._place()

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Share the width between the cards."""
        super().resizeEvent(event)
        self._place()

    def _list_incidents(self, opened: Sequence[OpenCluster]) -> None:
        incidents = (incident for cluster in opened for incident in incidents_of(cluster))
        listed = sorted(incidents, key=lambda row: row.incident.since_ns, reverse=True)[:_MAX_INCIDENTS]
        if listed != self._listed:
            self._listed = listed
            for row in self.incidents:
                row.deleteLater()
            self.incidents = [IncidentButton(self._content, self._view, incident) for incident in listed]
            for row, incident in zip(self.incidents, listed, strict=True):
                row.clicked.connect(lambda _is_checked, chosen=incident: self.event_chosen.emit(*chosen[:2]))
                row.show()
            self._heading.setVisible(bool(listed))
        for row in self.incidents:
            row.update()  # the duration of an active incident grows

    def _place(self) -> None:
        measures = measures_for(self.window().width())
        for button, x in (
            (self.cluster, MARGIN - PADDING),
            (self.search, self.width() - MARGIN + PADDING - self.search.sizeHint().width()),
        ):
            size = button.sizeHint()
            button.setGeometry(x, (measures.top_bar - size.height()) // 2, size.width(), size.height())
        self._scroll.setGeometry(0, measures.top_bar, self.width(), self.height() - measures.top_bar)
        cards = list(self.cards.values())
        if not cards:
            return
        room = self.width() - 2 * (MARGIN - OUTDENT) + _GAP
        columns = max(1, min(max(len(cards), 2), room // _MIN_WIDTH_PX))
        height = max(card.wanted_height for card in cards)
        for number, card in enumerate(cards):
            row, column = divmod(number, columns)
            left = MARGIN - OUTDENT + column * room // columns
            right = MARGIN - OUTDENT + (column + 1) * room // columns - _GAP
            card.setGeometry(left, row * (height + _GAP), right - left, height)
        top = -(-len(cards) // columns) * (height + _GAP) + 6
        row_px = round(_INCIDENT_PX * scale_of(self))
        self._heading.setGeometry(MARGIN, top, 200, row_px)
        for incident in self.incidents:
            top += row_px
            incident.setGeometry(0, top, self.width(), row_px)
        self._content.setMinimumHeight(top + row_px)

    def _build(self) -> None:
        for part in (self._scroll, self.cluster, self.search):
            part.setParent(self)
        self.cluster.set_font_size(13, SEMIBOLD)
        self._heading.setParent(self._content)
        self._heading.hide()
        self.setAccessibleName("All clusters")


class ClusterIncident(NamedTuple):
    """An incident in one of the clusters, with the number of the last event about it."""

    opened: OpenCluster
    number: int
    incident: Incident

    @property
    def row(self) -> IncidentRow:
        """The row of the incident at present."""
        monitor, incident = self.opened.monitor, self.incident
        if monitor is not None and any(other.key == incident.key for other in monitor.state.open_incidents):
            return incident_row(incident, monitor.now_ns(), is_open=True)
        return incident_row(incident, incident.active_ns)


class IncidentButton(RowButton):
    """A row with the time, cluster, description and duration of an incident."""

    def __init__(self, parent: QWidget, view: ViewContext, listed: ClusterIncident) -> None:
        super().__init__(_INCIDENT_PX)
        self._view = view
        self._listed = listed
        self.setText(listed.opened.names.shorten(listed.row.sentence))
        show_tip(self, listed.row.sentence)
        self.setAccessibleName(f"{listed.opened.shown_config.name}: {self.text()}")
        self.setParent(parent)

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the incident in grey if it is over."""
        painter, theme = QPainter(self), self._view.theme
        opened, _number, incident = self._listed
        if self.underMouse():
            fills = QRectF(self.rect()).adjusted(MARGIN - OUTDENT, 0, OUTDENT - MARGIN, 0)
            draw_background(painter, fills, theme.surface)
        width, height = enlarge(painter, self, MARGIN)
        middle = height / 2
        now_ns = incident.since_ns if opened.monitor is None else opened.monitor.now_ns()
        row = self._listed.row
        when = row_time_text(incident.since_ns, now_ns, clock_style(self._view.times))
        draw_text(painter, QPointF(MARGIN, middle), when, theme.text_secondary)
        symbol = incident_symbol(incident)
        colour = lasting_colour(symbol, theme) if row.is_open else theme.text_tertiary
        draw_symbol(painter, symbol, QPointF(152, middle), colour)
        draw_text(painter, QPointF(168, middle), opened.shown_config.name, theme.text_secondary, width=88)
        right = draw_text_before(painter, QPointF(width - MARGIN, middle), row.duration, theme.text_secondary)
        draw_text(painter, QPointF(264, middle), self.text(), theme.text, weight=MEDIUM, width=right - 280)
        draw_focus(painter, self, theme)


class ClusterCard(QAbstractButton):
    """The state of one cluster, its nodes and its commits. The amount of colour is the severity."""

    def __init__(self, parent: QWidget, view: ViewContext, opened: OpenCluster) -> None:
        super().__init__(parent)
        self._view = view
        self._opened = opened
        self._problems = ProblemTracker()
        self.summary = ClusterSummary("", "", Health.UNKNOWN, Headline("", "", ""))
        self.setCursor(Qt.CursorShape.PointingHandCursor)
        self.setAttribute(Qt.WidgetAttribute.WA_Hover)

    @property
    def wanted_height(self) -> int:
        """The height that the card needs for its nodes."""
        height = _NODES_AT + min(len(self.summary.nodes), _MAX_NODES) * _NODE_PX + 132
        return round(height * scale_of(self))

    def refresh(self) -> None:
        """Update what has changed."""
        summary = summary_of(self._opened, self._problems, self._view)
        if summary != self.summary:
            self.summary = summary
            self.setText(summary.name)
            self.setAccessibleName(summary.text)
            show_tip(self, "\n".join(tile.node for tile in summary.nodes))
        self.update()

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the card."""
        painter, theme, summary = QPainter(self), self._view.theme, self.summary
        band = theme.band(summary.level)
        is_plain = summary.level is Health.HEALTHY
        if not is_plain or self.underMouse():
            draw_background(painter, QRectF(self.rect()), theme.surface if is_plain else band.fill, 8)
        width, _height = enlarge(painter, self, OUTDENT)
        left, right = float(OUTDENT), width - OUTDENT
        ink = theme.text if is_plain else band.text
        end = draw_text(painter, QPointF(left, 25), summary.name, ink, 13, SEMIBOLD)
        fill = (theme.mark if is_plain else band.button) if is_production(summary.environment) else None
        end = draw_label(painter, QPointF(end + 8, 25), summary.environment, ink, fill) + 12
        draw_text(painter, QPointF(end, 25), self._opened.names.label, band.quiet, width=right - end)
        headline = summary.headline
        px = fitting_size(headline.text, right - left, 28, 22, 17, weight=MEDIUM)
        end = draw_text(painter, QPointF(left, 66), headline.text, band.strong, px, MEDIUM, right - left)
        end += 12
        if end < right - 60:
            draw_text(painter, QPointF(end, 66), headline.duration, band.quiet, px, width=right - end)
        room = QRectF(left, 87, right - left, 48)
        draw_paragraph(painter, room, headline.sentence, band.text, 17, max_lines=2)
        y = self._draw_nodes(painter, left, right)
        self._draw_commits(painter, QRectF(left, y + 4, right - left, _GRAPH_PX + 50))
        draw_focus(painter, self, theme, 8)

    def _draw_nodes(self, painter: QPainter, left: float, right: float) -> float:
        """Draw one line per node. Return the y coordinate of the middle of the next line."""
        theme, summary = self._view.theme, self.summary
        band, y = theme.band(summary.level), float(_NODES_AT)
        ink = theme.text if summary.level is Health.HEALTHY else band.text
        is_critical = summary.level is Health.CRITICAL
        names = self._opened.names
        for tile in summary.nodes[:_MAX_NODES]:
            colour = band.strong if is_critical else theme.role_colour(tile.role)
            draw_symbol(painter, tile.symbol, QPointF(left + 8, y), colour)
            name = fit_name(names, tile.node, 13, (right - left) / 2)
            end = draw_text(painter, QPointF(left + 24, y), name, ink, weight=SEMIBOLD)
            end = draw_text(painter, QPointF(max(end + 12, left + 96), y), tile.state, band.quiet)
            if end + 8 + measure_text(tile.brief) <= right:
                draw_text_before(painter, QPointF(right, y), tile.brief, band.quiet)
            y += _NODE_PX
        hidden = len(summary.nodes) - _MAX_NODES
        if hidden > 0:
            draw_text(painter, QPointF(left + 24, y), f"and {hidden} more", band.quiet)
        return y

    def _draw_commits(self, painter: QPainter, room: QRectF) -> None:
        theme, summary = self._view.theme, self.summary
        band = theme.band(summary.level)
        ink = theme.text if summary.level is Health.HEALTHY else band.text
        middle = room.top() + 14
        draw_text(painter, QPointF(room.left(), middle), "Commits", band.quiet)
        number, unit = split_unit(rate_text(summary.commits))
        before = draw_text_before(painter, QPointF(room.right(), middle), unit, band.quiet, 17)
        draw_text_before(painter, QPointF(before - 4, middle), number, ink, 17)
        graph = QRectF(room.left(), room.bottom() - _GRAPH_PX, room.width(), _GRAPH_PX)
        line = theme.on_critical_hairline if summary.level is Health.CRITICAL else theme.mark
        painter.fillRect(QRectF(graph.left(), graph.bottom(), graph.width(), 1), line)
        source = self._opened.monitor
        series = None if source is None else source.series.get(_COMMITS)
        if source is None or series is None or not len(series):
            return
        until = source.now_ns() / 1e9
        times, values = series.times_s, series.values
        since = min(max(float(times[0]), until - _SPAN_S), until - _MIN_SPAN_S)
        first = int(times.searchsorted(since))
        top = round_axis_top(float(values[first:].max(initial=1.0)))
        samples = zip(times[first:].tolist(), values[first:].tolist(), strict=True)
        draw_graph(painter, graph, samples, series.breaks_s.tolist(), (since, until), top, QPen(ink, 0))


def incidents_of(opened: OpenCluster) -> list[ClusterIncident]:
    """Return the incidents that are in memory, oldest first."""
    if opened.monitor is None:
        return []
    log = opened.monitor.log
    found: dict[tuple[str, int], ClusterIncident] = {}
    for number in log.select(_INCIDENTS, log.first):
        event = log[number]
        if isinstance(event.body, Incident):
            found[event.body.key] = ClusterIncident(opened, number, event.body)
    return list(found.values())


def summary_of(opened: OpenCluster, problems: ProblemTracker, view: ViewContext) -> ClusterSummary:
    """Return the current contents of a cluster's card."""
    source = opened.monitor
    if source is None:
        headline = Headline("Unknown", "", opened.message or "Connecting…")
        return ClusterSummary(opened.shown_config.name, opened.shown_config.environment, Health.UNKNOWN, headline)
    state, now_ns = source.state, source.now_ns()
    health = assess(state, now_ns)
    problem = problems.update(active_observers(state), now_ns)
    return ClusterSummary(
        opened.shown_config.name,
        environment_of(source),
        health.level,
        headline_of(state, health, problem, now_ns),
        tuple(tiles_of(state, health, now_ns, view.times)),
        _current_commits(source, is_stopped=health.writes is Writes.STOPPED),
    )


def _current_commits(source: ClusterSource, *, is_stopped: bool) -> float | None:
    """Return the entries that are committed per second now; None if that is unknown."""
    if is_stopped:
        return 0.0
    series = source.series.get(_COMMITS)
    if series is None or not len(series) or source.now_ns() / 1e9 - series.last_s > _VALID_S:
        return None
    return float(series.values[-1])
