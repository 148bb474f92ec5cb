"""The title and the geometry of the window, how its parts share the height, and the order of the Tab key."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from PySide6.QtCore import QByteArray, QPoint, QSettings, Qt
from PySide6.QtWidgets import QMainWindow, QScrollArea, QWidget

from helios_desktop.core.monitor.cluster_source import ClusterSource, environment_of
from helios_desktop.core.recordings.replay import Replay
from helios_desktop.qt.style.measures import Measures
from helios_desktop.qt.widgets.dialogs import resize_to_screen

SIZE: Final = (1280, 800)
MINIMUM: Final = (640, 480)
MIN_GRAPH: Final = 90
MAX_GRAPH: Final = 150
MIN_ROWS: Final = 3
ROWS_WITH_ADDED_GRAPH: Final = 2
"""A third graph gets one more row, so that it fits on a screen of 768 pixels, below a title bar."""
WANTED_ROWS: Final = 8
MORE_ROWS: Final = 10
INCIDENT_ROWS: Final = 6
_GOOD_GRAPH: Final = 110
"""The lists get `MORE_ROWS` before the graphs grow beyond this height."""
AXIS: Final = 34
"""The time axis, and the space between lanes and graphs."""
_GAP: Final = 16
_GRAPH_LIST_FROM_PX: Final = 1_200
_GRAPH_LIST_SHARE: Final = 0.343
_MAX_GRAPH_LIST_PX: Final = 560
_VERSION: Final = 4
_LINE_PX: Final = 10
"""Widgets whose tops differ by less are in one line."""


def window_title(source: ClusterSource | None, alerts: int = 0) -> str:
    """Return the title: number of active alerts, cluster, environment, and whether it is a replay."""
    if alerts:
        return f"({alerts}) {window_title(source)}"
    if source is None:
        return "Helios"
    environment = environment_of(source)
    name = source.config.name + (f" [{environment}]" if environment else "")
    if isinstance(source, Replay):
        return f"REPLAY · {name} · Helios"
    return f"{name} · Helios"


class Heights(NamedTuple):
    """How many graphs are shown, and the height of each in pixels."""

    graphs: int
    graph: int


def graphs_px(graphs: int, graph: int) -> int:
    """Return the height that graphs take below the lanes, with their time axis."""
    return AXIS + graphs * (graph + _GAP)


def fit_graphs(room: int, wanted: int) -> Heights:
    """Fill the height below the lanes with as many of the wanted graphs as fit."""
    graphs = max(0, min(wanted, (room - AXIS) // (MIN_GRAPH + _GAP)))
    return Heights(graphs, (room - AXIS) // graphs - _GAP if graphs else 0)


def share_height(room: int, graphs: int, measures: Measures, *, is_incident: bool = False) -> Heights:
    """Share the height below the lanes until the user does. Graphs are left out so that the timeline keeps some rows.

    is_incident: the graphs explain an incident. They get all but six rows, and only two of them can take more
    """
    header = measures.row + 6
    free = room - AXIS - header
    while graphs and free - graphs * (MIN_GRAPH + _GAP) < _least_rows(graphs, is_incident=is_incident) * measures.row:
        graphs -= 1
    if not graphs:
        return Heights(0, 0)
    wanted = (INCIDENT_ROWS, INCIDENT_ROWS) if is_incident else (WANTED_ROWS, MORE_ROWS)
    graph, with_more_rows = ((free - rows * measures.row) // graphs - _GAP for rows in wanted)
    graph = min(graph, max(with_more_rows, _GOOD_GRAPH))
    return Heights(graphs, min(max(graph, MIN_GRAPH), 2 * MAX_GRAPH if is_incident else MAX_GRAPH))


def _least_rows(graphs: int, *, is_incident: bool) -> int:
    if is_incident and graphs > 2:
        return INCIDENT_ROWS
    return ROWS_WITH_ADDED_GRAPH if graphs == 3 else MIN_ROWS


def graph_list_width(width: int) -> int:
    """Return the width of *Custom metrics* and *More graphs* in a window of this width; 0 if there is no room."""
    return 0 if width < _GRAPH_LIST_FROM_PX else min(round(width * _GRAPH_LIST_SHARE), _MAX_GRAPH_LIST_PX)


def save_geometry(settings: QSettings, window: QMainWindow) -> None:
    """Save position and size of the window."""
    settings.setValue("version", _VERSION)
    settings.setValue("geometry", window.saveGeometry())


def restore_geometry(settings: QSettings, window: QMainWindow) -> None:
    """Restore position and size, on a screen that exists. The first window fits the screen."""
    resize_to_screen(window, *SIZE)
    geometry = settings.value("geometry")
    if settings.value("version", 0, int) == _VERSION and isinstance(geometry, QByteArray):
        window.restoreGeometry(geometry)


def scroll_area(content: QWidget) -> QScrollArea:
    """Return a transparent area that scrolls `content` vertically, and is no tab stop."""
    content.setProperty("kind", "ground")
    area = QScrollArea()
    area.setWidgetResizable(True)
    area.setFocusPolicy(Qt.FocusPolicy.NoFocus)
    area.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
    area.setWidget(content)
    return area


def tab_stops(parts: Sequence[QWidget]) -> list[QWidget]:
    """Return the widgets that Tab visits: part by part, and within a part line by line.

    Qt's own order is the one in which the widgets were created.
    """
    return [stop for part in parts if part.isVisible() for stop in _by_line(part)]


def _by_line(part: QWidget) -> list[QWidget]:
    stops = [
        widget
        for widget in (part, *part.findChildren(QWidget))
        if _takes_tab(widget) and widget.window() is part.window()
    ]
    places = sorted(((widget.mapTo(part, QPoint(0, 0)), widget) for widget in stops), key=lambda placed: placed[0].y())
    lines: list[tuple[int, int, QWidget]] = []
    top = 0
    for at, stop in places:
        if not lines or at.y() > top + _LINE_PX:
            top = at.y()
        lines.append((top, at.x(), stop))
    return [stop for _top, _x, stop in sorted(lines, key=lambda placed: placed[:2])]


def _takes_tab(widget: QWidget) -> bool:
    is_stop = bool(widget.focusPolicy().value & Qt.FocusPolicy.TabFocus.value)
    return is_stop and widget.isVisible() and widget.isEnabled() and widget.focusProxy() is None
