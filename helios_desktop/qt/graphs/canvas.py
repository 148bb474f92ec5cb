"""Draws the lanes, the selected graphs and the time axis, between the gutter at the left and the legends."""

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from PySide6.QtCore import (
    QCoreApplication,
    QEvent,
    QPointF,
    QRect,
    QRectF,
    QSettings,
    QSize,
    Qt,
    Signal,
)
from PySide6.QtGui import QColor, QPainter, QPaintEvent, QPen, QResizeEvent, QShowEvent
from PySide6.QtWidgets import QComboBox, QWidget

from helios_desktop.core.cluster.history.series import SeriesKey
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.graphs.bands import bands
from helios_desktop.core.graphs.definitions import (
    LAG,
    LATENCY,
    standard_graphs,
)
from helios_desktop.core.graphs.graph import GraphRow, IncidentFocus, VisibleData
from helios_desktop.core.graphs.periods import IncidentMark, Period
from helios_desktop.core.graphs.query import start_of
from helios_desktop.core.graphs.samples import Span
from helios_desktop.core.graphs.time_axis import TimeScale, axis_title
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.model.event import one_line
from helios_desktop.core.model.event_types import SUBSCRIPTIONS
from helios_desktop.core.model.formatting import clock_style, count_days, day_text, point_text
from helios_desktop.core.model.health import Writes
from helios_desktop.core.model.member_colours import member_colours
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.model.topics import Topic
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.recordings.replay import Replay
from helios_desktop.qt.graphs.lanes import BELOW_LINE_PX, Lane, Lanes, blind_since_ns
from helios_desktop.qt.graphs.legend import (
    AXIS_PX,
    GAP_PX,
    MENU_PX,
    NAME_GAP_PX,
    TICKS_PX,
    GraphStyle,
    Legend,
    Marker,
    overhang_px,
    paint_outages,
    spread,
)
from helios_desktop.qt.graphs.legend_table import LegendTable, table_px
from helios_desktop.qt.graphs.painting import draw_marker, draw_text
from helios_desktop.qt.graphs.sample_loader import SampleLoader
from helios_desktop.qt.graphs.selection import GraphSelection, RpcDelegate
from helios_desktop.qt.graphs.time_range import VisibleRange
from helios_desktop.qt.style.measures import WIDE_PX, Measures, measures_for, scaled
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.flat_button import FlatButton
from helios_desktop.qt.widgets.painting import measure_text
from helios_desktop.qt.wording.absences import graph_absence
from helios_desktop.qt.wording.event_text import incident_symbol, lasting_colour

if TYPE_CHECKING:
    from helios_desktop.qt.graphs.stack import GraphStack

_Flag = tuple[QRectF, str, QColor, QColor]
"""A time on the axis: its place, text, background and colour."""
_LANES_GAP_PX: Final = 6
_WIDER_GUTTER_PX: Final = 40
"""For the menus of the latency beside the value axis."""
_NOTE_CHARACTERS: Final = 30
_MARKS_PX: Final = 24
_MARK_PX: Final = 16
_MIN_GRAPH_PX: Final = 90
_OTHERS_SHARE: Final = 0.8
"""The graphs below the first one have this share of the average height."""
_MIN_PLOT_PX: Final = 200
"""A narrower plot gets the room of the names."""
_NODE_LANES_WIDTH: Final = 1_440
"""From this width of the window on, each node has a lane."""
_MAX_NODE_LANES: Final = 7
_REDRAW_NS: Final = 900_000_000
"""Values come once per second, so drawing more often would only cost time."""
_CALM_REDRAW_NS: Final = 4_900_000_000
"""The time between two statuses of a node."""
_CALM_STEPS: Final = 60
"""While the cluster is calm, the graphs are still drawn at least this many times per visible range."""


class GraphCanvas(QWidget):
    """Shows the cluster of the view in the time range `range`.

    The parent assigns space with `set_heights`. The canvas emits `heights_changed` when it needs a different amount.
    """

    heights_changed = Signal()
    sample_opened = Signal(object, object, object)
    """See `LegendTable`."""
    updated = Signal()
    """`data` is new, or other graphs are shown."""

    def __init__(self, view: ViewContext, settings: QSettings) -> None:
        super().__init__()
        self.view = view
        self.range = VisibleRange(settings)
        self.range.setParent(self)  # so that its connections to functions end with the canvas
        self.selection = GraphSelection(standard_graphs(), settings)
        self.lanes = Lanes()
        self.scale = TimeScale(0, NS, 1)
        self.marks: Sequence[tuple[IncidentMark, Marker]] = ()
        self.pointed_ns: int | None = None
        self.pinned_ns: int | None = None
        self.notes: Sequence[Note] = ()
        self.focus: IncidentFocus | None = None
        self.data = VisibleData((), self.scale, 0, view.state)
        """What the graphs were last drawn from. `GraphRow.update` computes any other graph from it."""
        self._loader = SampleLoader(self.redraw)
        self._style = GraphStyle(view.theme, self._measures, view.times, view.names, {}, (), ())
        self.drawn: Sequence[Legend] = ()
        self.tables: list[LegendTable] = []
        self.enlarged: str | None = None
        self._buttons: dict[Topic, FlatButton] = {}
        self._max_graphs, self._graph_px = 2, 100
        self._lanes_px = self._graph_count = self._overhang_px = 0
        self._drawn_ns = 0
        self._is_stale = False
        self._follower: str | None = None
        self.stack: GraphStack | None = None
        self.rpc_menu, self.statistic_menu = self._menu("Kind of RPC"), self._menu("Statistic")
        self.rpc_menu.setItemDelegate(RpcDelegate(self, lambda rpc: self.selection.peak_text(rpc, self.data)))
        self.setAccessibleName("Graphs")
        view.source_changed.connect(self._show_source)
        view.appearance_changed.connect(self.redraw)
        view.node_changed.connect(self._show_node)

    # Which graphs

    def _menu(self, name: str) -> QComboBox:
        menu = QComboBox(self)
        menu.setAccessibleName(name)
        menu.setProperty("kind", "graph")
        menu.hide()
        menu.activated.connect(self._read_menus)
        return menu

    def _read_menus(self) -> None:
        self.choose_latency(self.rpc_menu.currentText(), self.statistic_menu.currentText())

    def choose_latency(self, rpc: str, statistic: str) -> None:
        """Let the latency graph show one of `selection.latencies`."""
        self.selection.choose_latency(rpc, statistic)
        self.selection.graphs[LATENCY].isolated = None
        self.redraw()

    def show_incident(self, focus: IncidentFocus | None) -> None:
        """Show the time range, the graphs and the marks of an incident; None for the user's own graphs again.

        It lasts until the next call, also through the jumps of a replay.
        """
        if focus is not None and (self.focus is None or self.focus.incident.key != focus.incident.key):
            self._show_all_lines()  # a hidden line may be the one that explains it
        had_range, self.focus = self.focus and self.focus.range_ns, focus
        if had_range or (focus and focus.range_ns):
            self._select_focus()
        self.heights_changed.emit()

    def _show_all_lines(self, except_in: Sequence[GraphRow] = ()) -> None:
        for graph in self.selection.graphs.values():
            if graph not in except_in:
                graph.isolated = None

    def _select_focus(self) -> None:
        if self.focus is None or self.focus.range_ns is None:
            self.range.reset()
        else:
            self.range.select(*(at_ns / NS for at_ns in self.focus.range_ns))

    @property
    def _is_past_incident(self) -> bool:
        return self.focus is not None and self.focus.range_ns is not None

    @property
    def shown_keys(self) -> list[str]:
        """The keys of the graphs that the user or the incident selected, from top to bottom."""
        if not self.view.has_graphs:
            return []
        if self.focus is not None:
            return self.selection.available(self.focus.keys)
        return self.selection.shown(3 if self.window().width() >= WIDE_PX else 2)

    def is_shown(self, key: str) -> bool:
        """Return whether this graph is selected. `selection.titles` has all keys."""
        return key in self.shown_keys

    def toggle(self, key: str) -> None:
        """Add a graph below the others, or remove it. The last one stays."""
        shown = self.shown_keys
        keys = [shown_key for shown_key in shown if shown_key != key] if key in shown else [*shown, key]
        if keys and self.view.has_graphs:
            self.show_graphs(keys)

    def show_graphs(self, keys: Sequence[str]) -> None:
        """Show these graphs. The choice is stored, unless it is about an incident."""
        self.enlarged = None
        if self.focus is None:
            self.selection.show(keys)
        else:
            self.focus = self.focus._replace(keys=keys)
        self.heights_changed.emit()
        self.redraw()

    # Layout

    @property
    def _measures(self) -> Measures:
        measures = measures_for(self.window().width())
        return measures._replace(gutter=measures.gutter + scaled(_WIDER_GUTTER_PX))

    @property
    def wanted_graphs(self) -> int:
        """How many graphs the user wants to see."""
        return len(self._wanted)

    @property
    def lanes_px(self) -> int:
        """The height of the lanes, and of the numbered marks above them."""
        return self.marks_px + self._measures.lane * len(self.lane_rows)

    @property
    def marks_px(self) -> int:
        """The height of the numbered marks."""
        return 0 if self.focus is None else _MARKS_PX

    def set_heights(self, graphs: int, graph_px: int) -> None:
        """Show at most this many graphs of this average height. The first one is higher than the others."""
        self._max_graphs, self._graph_px = graphs, graph_px
        self.setFixedHeight(self.lanes_px + _LANES_GAP_PX + graphs * (graph_px + GAP_PX) + AXIS_PX)
        self.redraw()

    @property
    def graphs(self) -> list[GraphRow]:
        """The graphs that are shown, from top to bottom."""
        fitting = self._fitting
        return [graph for graph in fitting if graph.definition.key == self.enlarged] or fitting

    def enlarge(self, key: str | None) -> None:
        """Give one graph the room of all; None to show all again."""
        self.enlarged = key
        self.setFocus()  # for Esc
        self.redraw()

    @property
    def _fitting(self) -> list[GraphRow]:
        """The graphs that have room. The last one stays: it is the effect, or was just added."""
        wanted, most = self._wanted, self._max_graphs
        return [*wanted[: most - 1], wanted[-1]] if 1 < most < len(wanted) else wanted[:most]

    @property
    def _wanted(self) -> list[GraphRow]:
        keys = self.shown_keys if self._follower is None else (LAG, self.selection.latency)
        return [self.selection.graphs[key] for key in keys]

    @property
    def axis_area(self) -> QRectF:
        """The time axis, with the zone in the gutter."""
        return QRectF(0, self.height() - AXIS_PX, self.gutter + self._plot_px, AXIS_PX)

    @property
    def gutter(self) -> int:
        """The width of the gutter. It grows for long labels of a value axis."""
        return self._measures.gutter + self._overhang_px

    @property
    def _plot_px(self) -> int:
        room = self.width() - self.gutter
        return max(1, min(room, _MIN_PLOT_PX), room - self._names_px)

    @property
    def _names_px(self) -> int:
        """The width of the legends. It grows for long names, up to a limit."""
        if not self.view.has_graphs:
            return 0
        measures, names, px = self._measures, self.view.names, self._measures.axis + 1
        lines = [shown.line for shown in self.selection.graphs[LATENCY].all_lines]
        texts = {*map(names.of, (*self.view.state.members, *(line.name for line in lines)))}
        texts |= {f"from {names.of(line.sender)}" for line in lines if line.sender}
        widest = max((measure_text(text, px) for text in texts), default=0)
        needed = table_px(widest, self.graphs, px, self._style) + NAME_GAP_PX
        return min(max(measures.names, needed), measures.names + measures.gutter // 2)

    @property
    def _has_node_lanes(self) -> bool:
        has_room = self.window().width() >= _NODE_LANES_WIDTH or self.focus is not None
        return has_room and 0 < len(self.view.state.nodes) <= _MAX_NODE_LANES

    # Data

    def visible_ns(self) -> tuple[int, int]:
        """The visible time range in epoch nanoseconds; the end is not included."""
        return self.scale.since_ns, self.scale.until_ns + 1

    @property
    def known_s(self) -> Span:
        """From the first data to the present, in seconds since the epoch."""
        return self._first_s(), self.view.now_ns / NS

    @property
    def is_loading(self) -> bool:
        """Whether the visible range is still being read, or is not drawn yet."""
        return self._loader.is_loading or self._is_stale

    def close_files(self) -> None:
        """Close the recording."""
        self._loader.close()

    def refresh(self) -> None:
        """Draw what changed, at most once per second, and more rarely for a calm cluster or a long range."""
        view = self.view
        if not self.isVisible() or view.source is None:
            return
        period_ns = _REDRAW_NS
        # The nodes show their lag too, and the two values must agree.
        if _lags(view.state) == _lags(self.data.state):
            steps = _CALM_STEPS if view.is_calm else max(1, round(self.scale.width_px))
            period_ns = max(period_ns, min(_CALM_REDRAW_NS, self.scale.span_ns // steps))
        if self._is_stale or abs(view.now_ns - self._drawn_ns) >= period_ns:
            self._update(view.source)

    def redraw(self) -> None:
        """Draw before the next paint, and only once: a click can change source, range and size, each several times."""
        self._is_stale = True
        QCoreApplication.postEvent(self, QEvent(QEvent.Type.LayoutRequest))  # Qt delivers it before it paints

    def event(self, event: QEvent) -> bool:
        """Draw if that is due. The keys act on what is drawn, so they need it too."""
        if (event.type() is QEvent.Type.LayoutRequest or event.isInputEvent()) and self._is_stale:
            self.refresh()
        return super().event(event)

    def show_notes(self, notes: Sequence[Note]) -> None:
        """Mark these notes on the graphs."""
        if notes != self.notes:
            self.notes = notes
            self.redraw()

    def pin(self, at_ns: int | None) -> None:
        """Mark this time in all graphs, and show its values while it is in the time range; None for no time."""
        self.pinned_ns = at_ns
        self.redraw()

    def visible_time(self, at_ns: int | None) -> int | None:
        """Return this time if it is in the time range, otherwise None."""
        return at_ns if at_ns is not None and self.scale.since_ns <= at_ns <= self.scale.until_ns else None

    @property
    def _read_ns(self) -> int | None:
        return self.pointed_ns or self.visible_time(self.pinned_ns)

    def read(self, at_ns: int | None) -> None:
        """Show the values at this time; None for the pinned or the latest ones."""
        self.pointed_ns = at_ns
        for graph in self.graphs:
            graph.read(self._read_ns)
        self._fill_tables()
        self._show_times()
        self.update()

    def _show_source(self) -> None:
        source = self.view.source
        self._loader.open(None if source is None else source.recording_path)
        self.pointed_ns = None
        self._select_focus()
        self.redraw()

    def _show_node(self) -> None:
        self._follower = None
        self.heights_changed.emit()
        self.redraw()

    def _first_s(self) -> float:
        source = self.view.source
        if source is None:
            return 0.0
        known_ns = start_of(source.series, self.view.now_ns)
        return min(known_ns, self._loader.first_ns or known_ns) / NS

    def _update(self, source: ClusterSource) -> None:
        view, now_ns = self.view, self.view.now_ns
        self._drawn_ns = now_ns
        width, focus = self._plot_px, self.focus
        self.range.recorded = (source.first_ns / NS, source.last_ns / NS) if isinstance(source, Replay) else None
        start_s, end_s = self.range.visible(now_ns, self._first_s(), width)
        self.scale = TimeScale(round(start_s * NS), round(end_s * NS), width)
        periods = self._loader.known(view, source, self.scale)
        keys: set[SeriesKey] = {key for period in periods for key in period.series.keys()}  # noqa: SIM118 - no mapping
        self.selection.update_source(keys, view.state)
        # The leader reports about its followers. If it has no data about the node, the cluster's graphs say more.
        has_graphs = any(key.kind in ("lag", "peer") and key.name == view.node for key in keys)
        self._follower = view.node if has_graphs and view.node != view.health.leader and focus is None else None
        self.lanes.update(periods, view.health, self.scale, None if focus is None else focus.incident)
        if self.lanes_px != self._lanes_px or self.wanted_graphs != self._graph_count:
            self._lanes_px, self._graph_count = self.lanes_px, self.wanted_graphs
            self.heights_changed.emit()
        self._is_stale = False
        self.marks = list(self._find_markers(periods, view.theme))
        self.data = self._visible_data(periods)
        self._style = self._style_of(periods)
        self._show_all_lines(except_in=self._wanted)
        explained: set[str] = set()
        for graph in self.graphs:
            graph.update(self.data)
            if graph.absence and self._loader.is_loading:
                graph.absence = "Loading…"
            elif graph.absence and graph.absence in explained:
                graph.absence = "No data"
            explained.add(graph.absence)
        self._overhang_px = max((overhang_px(graph, self._measures) for graph in self.graphs), default=0)
        if self._plot_px != width:  # other names or labels need another width
            self.redraw()
        text = "; ".join(graph.text for graph in self.graphs)
        if text != self.accessibleDescription():
            self.setAccessibleDescription(text)
        self._lay_out()
        self.update()
        self.updated.emit()

    def _visible_data(self, periods: Sequence[Period]) -> VisibleData:
        view, focus = self.view, self.focus
        if focus is not None and self._is_past_incident:
            # It is shown whole, also the part after the time of a replay.
            now_ns = max(self._drawn_ns, periods[-1].until_ns)
            since_ns, outage = focus.incident.since_ns, focus.incident.outage
            since_ns = since_ns if outage is None else min(since_ns, outage.began_ns[0])
            focus_s = since_ns / NS, (focus.incident.over_ns or now_ns) / NS
            data = VisibleData(periods, self.scale, now_ns, view.state, focus_s=focus_s, pointed_ns=self._read_ns)
            return data._replace(affected=focus.incident.nodes)
        stopped = "no leader" if view.health.has_leader is False else "writes stopped"
        return VisibleData(
            periods,
            self.scale,
            self._drawn_ns,
            view.state,
            stopped if view.health.writes is Writes.STOPPED else "",
            self.range.selected,
            self._read_ns,
            self._follower,
            blind_since_ns(view.state),
            absence=graph_absence,
        )

    def _style_of(self, periods: Sequence[Period]) -> GraphStyle:
        view, scale = self.view, self.scale
        markers = [marker for _mark, marker in self.marks]
        if self.focus is not None:
            visible = (at_ns for at_ns in self.focus.marks_ns if scale.since_ns <= at_ns <= scale.until_ns)
            markers = [Marker(at_ns, view.theme.mark) for at_ns in visible]
        markers += [
            Marker(
                note.at_ns,
                view.theme.text_tertiary,
                one_line(note.text, _NOTE_CHARACTERS) or "Bookmark",
            )
            for note in self.notes
            if self.visible_time(note.at_ns)
        ]
        states = (view.state, *(period.state for period in periods))
        colours = member_colours(name for state in states for name in state.role_spans)
        shaded = bands(periods, scale.since_ns, scale.until_ns)
        return GraphStyle(
            view.theme, self._measures._replace(names=self._names_px), view.times, view.names, colours, shaded, markers
        )

    def _lay_out(self) -> None:
        """Draw the plots, and place tables, menus, and one button for each topic that is turned off."""
        if self.stack is None:
            return
        graphs, lane_px, lanes_px = self.graphs, self._measures.lane, self.lanes_px + _LANES_GAP_PX
        others_px = min(self._graph_px, max(_MIN_GRAPH_PX, round(self._graph_px * _OTHERS_SHARE))) + GAP_PX
        size = QSize(self.gutter + self._plot_px, self.height())
        areas = self.stack.arrange(size, self.gutter, lanes_px, len(graphs), others_px)
        self.drawn = [Legend(graph, area, self._style) for graph, area in zip(graphs, areas, strict=True)]
        self.stack.box.setYRange(-self.marks_px / lane_px, (self.axis_area.top() - self.marks_px) / lane_px)
        self.stack.draw(self.drawn, self.scale, self._style, self._drawn_ns)
        self._show_times()
        shown: list[FlatButton] = []
        for graph, area in zip(graphs, areas, strict=True):
            topic = graph.definition.topic
            button = self._button(topic) if topic is not None and graph.is_off and not self.view.is_replay else None
            if button is not None and button not in shown:
                button.adjustSize()
                button.move(round(area.right()) + NAME_GAP_PX, round(area.center().y() - button.height() / 2))
                shown.append(button)
        for button in self._buttons.values():
            button.setVisible(button in shown)
        self._place_menus()
        self._fill_tables()

    def _fill_tables(self) -> None:
        view, at_ns = self.view, self._read_ns
        if at_ns is None and view.has_position:  # the values of a replay are those of its position
            at_ns = self.visible_time(self.data.now_ns)
        while len(self.tables) < len(self.drawn):
            self.tables.append(LegendTable(self))
            self.tables[-1].isolated.connect(self.redraw)
            self.tables[-1].sample_opened.connect(self.sample_opened)
        zone = clock_style(view.times)
        when = "at the end" if at_ns is None else f"at {point_text(at_ns, zone)}"
        if self._read_ns is not None and count_days(zone, self._read_ns, view.present_ns) > 1:
            when = f"{day_text(self._read_ns, zone)}\n{when}"
        at_ns = at_ns or min(self.data.now_ns, self.scale.until_ns)
        leader = next((lead.leader for lead in self.lanes.leads if lead.since_ns <= at_ns < lead.until_ns), None)
        if at_ns == self._drawn_ns:
            leader = view.health.leader
        left = self.gutter + self._plot_px + NAME_GAP_PX
        for number, table in enumerate(self.tables):
            legend = self.drawn[number] if number < len(self.drawn) else None
            # The button that turns a topic on takes the place of the table.
            if legend is None or not legend.graph.lines or (legend.graph.is_off and not view.is_replay):
                table.hide()
            else:
                area = legend.area.toRect()
                place = QRect(left, area.top() - GAP_PX // 2, self.width() - left, area.height() + GAP_PX)
                table.show_rows(legend, place, when, leader, has_titles=not number or self.tables[0].isHidden())

    def _place_menus(self) -> None:
        selection = self.selection
        area = next((legend.area for legend in self.drawn if legend.graph.definition.key == LATENCY), None)
        menus = (
            (self.rpc_menu, list(selection.latencies), selection.rpc),
            (self.statistic_menu, selection.latencies.get(selection.rpc, []), selection.statistic),
        )
        for row, (menu, texts, current) in enumerate(menus):
            menu.setVisible(area is not None and bool(texts))
            if area is not None and not menu.view().isVisible():  # an open list stays as it is
                if texts != [menu.itemText(at) for at in range(menu.count())]:
                    menu.clear()
                    menu.addItems(texts)
                    menu.view().setMinimumWidth(menu.view().sizeHintForColumn(0) + GAP_PX)
                menu.setCurrentText(current)
                # A large font makes the menus higher, but not the graph.
                step = min(scaled(MENU_PX), (round(area.height()) + GAP_PX // 2 - scaled(20)) // 2)
                top, width = round(area.top()) + scaled(20) + row * step, self._measures.gutter - scaled(TICKS_PX)
                menu.setGeometry(0, top, width, step - 3)

    def _button(self, topic: Topic) -> FlatButton:
        if topic not in self._buttons:
            button = self._buttons[topic] = FlatButton("Turn on")
            button.setParent(self)
            button.setAccessibleName(f"Turn on {SUBSCRIPTIONS[topic].name}")
            button.clicked.connect(lambda: self.view.subscribe([topic]))
        theme = self.view.theme
        self._buttons[topic].set_colours(theme.text, theme.text_secondary, theme.accent, theme.dialog_button)
        return self._buttons[topic]

    def _find_markers(self, periods: Sequence[Period], theme: Theme) -> Iterator[tuple[IncidentMark, Marker]]:
        """Yield the visible incidents. One that is over is grey."""
        now_ns = self._drawn_ns  # the clock of a live view has moved on since the periods were read
        for period in periods:
            for mark in period.incidents:
                incident = mark.incident
                if self.scale.since_ns <= incident.since_ns < self.scale.until_ns:
                    until_ns = period.until_ns if incident.until_ns is None else incident.until_ns
                    is_over = incident.since_ns > now_ns or until_ns < now_ns
                    colour = lasting_colour(incident_symbol(incident), theme)
                    yield mark, Marker(incident.since_ns, theme.mark if is_over else colour)

    # Drawing

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw what is around the plots."""
        painter = QPainter(self)
        theme = self.view.theme
        painter.fillRect(self.rect(), theme.background)
        if self.view.source is None:
            return
        if self.stack is None:  # the first import of pyqtgraph after an installation takes seconds
            draw_text(
                painter, self.width() / 2, self.height() / 2, "Loading…", theme.text_tertiary, self._measures.axis
            )
            return
        if not self.view.has_graphs:
            area = QRectF(self.gutter, self.marks_px, self._plot_px, self.axis_area.top() - self.marks_px)
            paint_outages(painter, self._style, self.scale, area)
        self._paint_marks(painter)
        self._paint_lanes(painter)
        for graph in self.drawn:
            graph.paint(painter)
        self._paint_axis(painter)
        if self.hasFocus() and self.window().testAttribute(Qt.WidgetAttribute.WA_KeyboardFocusChange):
            painter.setPen(QPen(theme.accent, 2))
            painter.drawRect(QRectF(self.gutter - 1, 1, self._plot_px, self.axis_area.top() - 2))

    def _paint_marks(self, painter: QPainter) -> None:
        """Draw the numbers of an incident's timeline. Those that are close together stand side by side."""
        if self.focus is None:
            return
        theme, px, scale = self.view.theme, self._measures.axis, self.scale
        middle, radius = _MARKS_PX / 2 - 2, _MARK_PX / 2
        marks = [
            (self.gutter + scale.x_of(at_ns), number)
            for number, at_ns in enumerate(self.focus.marks_ns, 1)
            if scale.since_ns <= at_ns <= scale.until_ns
        ]
        places = spread([x for x, _number in marks], _MARK_PX + 2, self.gutter, self.gutter + scale.width_px)
        room = min(places, default=self.width()) - _MARK_PX
        draw_text(painter, 0, middle, self.view.names.label, theme.text_tertiary, px, max_width=room)
        for (x, number), place in zip(marks, places, strict=True):
            draw_marker(painter, x, _MARKS_PX, self.axis_area.top() - _MARKS_PX, theme.mark)
            painter.setRenderHint(QPainter.RenderHint.Antialiasing)
            painter.setPen(theme.mark)
            painter.setBrush(theme.mark)
            painter.drawLine(QPointF(place, middle + radius), QPointF(round(x) + 0.5, _MARKS_PX))
            painter.drawEllipse(QPointF(place, middle), radius, radius)
            painter.setRenderHint(QPainter.RenderHint.Antialiasing, False)
            draw_text(painter, place - measure_text(str(number), px) / 2, middle, str(number), theme.text, px)
        painter.setBrush(Qt.BrushStyle.NoBrush)

    def _paint_lanes(self, painter: QPainter) -> None:
        view, theme, measures = self.view, self.view.theme, self._measures
        is_past = self.data.blind_ns is not None and not view.is_replay
        # Beside another time, the star of the present leader would look like a second one.
        has_role = self.range.selected is None
        for number, lane in enumerate(self.lane_rows, 1):
            y = self.marks_px + number * measures.lane - BELOW_LINE_PX
            if lane is None:
                draw_text(painter, 0, y, "Leader", theme.text_secondary, measures.body)
            else:
                self.lanes.paint_name(painter, self._style, lane, y, has_role=has_role, is_past=is_past)
            painter.save()
            painter.translate(self.gutter, y)
            painter.setClipRect(QRectF(0, BELOW_LINE_PX - measures.lane, self.scale.width_px, measures.lane))
            self.lanes.paint(painter, self._style, lane, is_past=is_past)
            painter.restore()
        if view.has_position:
            now_x = self.scale.clip(self.view.now_ns)
            later = QColor(theme.background)
            later.setAlphaF(0.7)
            height = self.lanes_px + _LANES_GAP_PX
            painter.fillRect(QRectF(self.gutter + now_x, 0, self.scale.width_px - now_x, height), later)

    @property
    def lane_rows(self) -> Sequence[Lane | None]:
        """The lane of each node, or None for the one of the cluster."""
        if self.view.node is not None and self.focus is None:
            return [lane for lane in self.lanes.lanes if lane.node == self.view.node] or (None,)
        if not self.view.has_graphs:  # the lanes are all there is
            return (None, *self.lanes.lanes[: 2 * _MAX_NODE_LANES])
        return self.lanes.lanes if self._has_node_lanes and self.lanes.lanes else (None,)

    def _paint_axis(self, painter: QPainter) -> None:
        view, area, px = self.view, self.axis_area, self._measures.axis
        middle = area.center().y()
        draw_text(painter, 0, middle, axis_title(self.scale, view.times, view.present_ns), view.theme.text_tertiary, px)
        for place, text, fill, colour in self._flags():
            painter.fillRect(place, fill)
            draw_text(painter, place.center().x() - measure_text(text, px) / 2, middle, text, colour, px)

    def _show_times(self) -> None:
        if self.stack is not None:
            replay_ns = self.view.now_ns if self.view.has_position else None
            self.stack.box.show_times((replay_ns, self.pointed_ns, self.pinned_ns), self.view.theme)
            self.stack.axis.avoid([place.adjusted(-4, 0, 4, 0) for place, *_ in self._flags()])

    def _time_text(self, at_ns: int) -> str:
        view, scale = self.view, self.scale
        days = count_days(view.times, at_ns, scale.since_ns, scale.until_ns, view.present_ns)
        return point_text(at_ns, view.times, with_day=days > 1)

    def _flags(self) -> list[_Flag]:
        """Return the times of the replay, the pointer and the present, except those that a later one covers."""
        view, theme, scale, area = self.view, self.view.theme, self.scale, self.axis_area

        def flag(at_ns: int, text: str, fill: QColor, colour: QColor, padding: int = GAP_PX) -> _Flag:
            width = measure_text(text, self._measures.axis) + padding
            left = min(self.gutter + max(0.0, scale.clip(at_ns) - width / 2), area.right() - width)
            return QRectF(left, area.top() + 1, width, area.height() - 2), text, fill, colour

        flags, now = list[_Flag](), self._time_text(view.now_ns)
        if view.has_position:
            flags.append(flag(view.now_ns, now, theme.accent_fill, theme.on_accent))
        if pinned_ns := self.visible_time(self.pinned_ns):
            fill, ink = (theme.mark, theme.text) if view.has_position else (theme.accent_fill, theme.on_accent)
            flags.append(flag(pinned_ns, self._time_text(pinned_ns), fill, ink))
        if (pointed_ns := self.visible_time(self.pointed_ns)) and pointed_ns != pinned_ns:
            flags.append(flag(pointed_ns, self._time_text(pointed_ns), theme.surface, theme.text))
        if self.range.selected is None and not view.is_replay:
            flags.insert(0, flag(scale.until_ns, now if view.is_paused else "now", theme.background, theme.text, 0))
        return [
            flag for at, flag in enumerate(flags, 1) if not any(flag[0].intersects(later[0]) for later in flags[at:])
        ]

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Draw for the new size."""
        super().resizeEvent(event)
        self.redraw()

    def showEvent(self, event: QShowEvent) -> None:
        """Draw what changed while the graphs were hidden."""
        super().showEvent(event)
        self.redraw()


def _lags(state: ClusterState) -> list[int | None]:
    return [node.lag for node in state.nodes.values()]
