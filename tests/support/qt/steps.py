"""Multi-step user interactions with the main window."""

from PySide6.QtWidgets import QApplication, QMenu

from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.node_values import Panel
from helios_desktop.qt.navigation.navigator import LOADING
from helios_desktop.qt.timeline.panel import TimelinePanel
from helios_desktop.qt.window.gateway_offer import GatewayDialog
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.qt import user
from tests.support.qt.graphs import ensure_drawn, pixel_at_time
from tests.support.qt.user import choose, click, click_row, point
from tests.support.waiting import until


def is_loaded(timeline: TimelinePanel) -> bool:
    """Return whether the timeline has loaded its rows and counts. The periodic message count arrives last."""
    is_counting = timeline.isVisible() and timeline.header.message.text() == "Searching…"
    return not timeline.is_loading and not is_counting


async def wait_for_timeline(window: MainWindow) -> None:
    """Wait until the timeline is up to date."""
    await until(lambda: not window.panels.timeline.is_loading)
    window.throttle.refresh()
    await until(lambda: is_loaded(window.panels.timeline))


async def wait_for_selection(window: MainWindow) -> None:
    """Wait until a time is selected and its data has loaded."""
    await until(lambda: window.view.navigator.selected is not None and window.view.missing != LOADING)


def click_time(window: MainWindow, at_s: float) -> None:
    """Click a time in the first graph, and move the cursor away."""
    charts = ensure_drawn(window.panels.charts)
    click(charts, pixel_at_time(charts, at_s, round(charts.drawn[0].area.center().y())))
    point(window.panels.header.cluster)


async def click_event(window: MainWindow, number: int) -> None:
    """List the rows of an event's type, then click the event's row, expanding its group if needed."""
    timeline = window.panels.timeline
    event = timeline.read(number)
    assert event is not None
    timeline.header.choose(EventFilter(types=frozenset({event.type})))
    await wait_for_timeline(window)
    while True:
        lines = [line for line in timeline.model.lines if not line.heading and not line.is_open]
        line = next(line for line in lines if number in [row.event for row in line.grouped or (line.row,)])
        click_row(timeline.rows, timeline.model.index(timeline.model.places[line.key]))
        if not line.grouped:
            return


def choose_cluster_action(window: MainWindow, row: int, title: str) -> None:
    """Choose an item from a saved cluster's menu on the start page."""
    click(window.start_page.saved_clusters[row].manage)
    menu = QApplication.activePopupWidget()
    assert isinstance(menu, QMenu)
    choose(menu, title)


async def add_gateway(window: MainWindow, address: str) -> GatewayDialog:
    """Enter only `address` in the *Add addresses* dialog, and press Return."""
    panels = window.panels.nodes.panels
    await until(lambda: Panel.PEERS in panels and panels[Panel.PEERS].isVisible() and panels[Panel.PEERS].card.note)
    user.click(panels[Panel.PEERS])
    dialog = await user.wait_for_child(window, GatewayDialog)
    first, *others = dialog.fields.values()
    for field in others:
        field.clear()
    user.fill(first, address)
    user.press(first, "Return")
    return dialog
