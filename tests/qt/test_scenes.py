"""Snapshot tests of a user session on a cluster with recent faults. Each step stores only the panels it changes."""

import sys
from collections.abc import AsyncIterator
from difflib import unified_diff
from pathlib import Path

import pytest
from PySide6.QtCore import QPoint, Qt
from PySide6.QtWidgets import QApplication, QMenu, QWidget

from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.recordings.loader import RecordingLoader
from helios_desktop.core.text.formatting import TimeStyle, time_text
from helios_desktop.core.timeline.row import RowKind
from helios_desktop.qt.graphs.plot import Plot
from helios_desktop.qt.graphs.time_range import RangeDialog
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_desktop.qt.style.theme import DARK, LIGHT
from helios_desktop.qt.timeline.export_dialog import ExportDialog
from helios_desktop.qt.window.main_window import MainWindow
from helios_protocol.timestamps import NS
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.qt.scenes import check_picture, check_scene, check_text, matches_picture, scene_lines
from tests.qt.settling import settle
from tests.support.fakes import START_S, FakeCluster
from tests.support.qt import user
from tests.support.qt.fakes import show
from tests.support.qt.graphs import hover_text, legend_cell, pixel_at_time
from tests.support.recordings import NODES, start_recorded_cluster, wait_until_written
from tests.support.reports import real_recording

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="other systems draw and measure letters differently")
SPIKE_S = START_S + 125


def report(fake: FakeCluster, seconds: int, leader: str = "node2", slow_ms: float = 0, but: str = "") -> None:
    """Send reports every 5 s from all nodes except `but`. node1 leads in term 4, and node2 in term 5."""
    for _period in range(seconds // 5):
        fake.wait(5)
        age_s = round(fake.now_s - START_S)
        peers = {}
        for number, node in ((number, node) for number, node in enumerate(NODES) if node != but):
            commit = 1_000 + 20 * age_s + age_s % 3 * 9
            fake.status(node, leader=leader, term=4 + NODES.index(leader), commit=commit, unapplied=2)
            fake.frame(node, "uptime", {"current_uptime": f"{3_600 * (number + 1) + age_s}s"})
            metrics = {"requests": ("counter", 7 * age_s), "sessions": ("gauge", number + age_s % 20)}
            fake.frame(
                node,
                "custom_metrics",
                {name: {"type": kind, "value": value} for name, (kind, value) in metrics.items()},
            )
            ms = slow_ms if slow_ms and node == "node3" else 3 + number + age_s % 3 / 2
            shares = {"min": 0.1, "p50": 0.5, "avg": 0.6, "p90": 0.8, "p99": 1, "max": 1.5}
            stats = {"count": age_s} | {f"{name}_value_ms": share * ms for name, share in shares.items()}
            peers[node] = {"peer_id": node, "append_entries": stats}
        del peers[leader]
        fake.frame(leader, "latency", {"aggregated": {"append_entries": stats}, "peers": peers})
        fake.tick()


@pytest.fixture
async def night(hidden_window: MainWindow, tmp_path: Path) -> AsyncIterator[FakeCluster]:
    """Show a cluster with a lost leader, an election, repeated errors, snapshots and a spike."""
    fake = await start_recorded_cluster(tmp_path / "night.journal")
    for node in NODES:
        fake.phase(node, Phase.LIVE)
        fake.sent_subscribe(node, ALL_TOPICS)
    report(fake, 30, "node1")
    fake.phase("node1", Phase.BACKOFF, Cause.REFUSED, attempt=1)
    for old, new, pause_s in (("Follower", "Candidate", 5), ("Candidate", "Leader", 0)):
        fake.frame("node2", "state_change", {"old_state": old, "new_state": new, "term": 5})
        fake.wait(pause_s)
    report(fake, 25, but="node1")
    fake.phase("node1", Phase.LIVE)
    for node in NODES:
        report(fake, 20)
        fake.frame("node3", "error", {"error": "disk full"})
        fake.frame(node, "snapshot", {"index": 2_000, "size_bytes": 5_000_000, "duration_ms": 80})
    report(fake, 10, slow_ms=900)
    report(fake, 30)
    fake.wait(1)
    await wait_until_written(fake)
    hidden_window.view.set_appearance(DARK, TimeStyle.UTC)
    hidden_window.resize(1_280, 800)
    hidden_window.show()
    hidden_window.panels.charts.range.length_s = 180  # the data fill the plots
    show(hidden_window.view, fake.monitor)
    await settle(hidden_window)
    yield fake
    await fake.monitor.close_recording()


async def check(window: MainWindow, name: str, *panels: QWidget, keeps_pointer: bool = False) -> None:
    """Compare the text of the panels that the last step changed."""
    if not keeps_pointer:
        user.point(window.panels.header.cluster)
    await settle(window)
    check_scene(name, *panels)


def check_menu(name: str) -> QMenu:
    menu = QApplication.activePopupWidget()
    assert isinstance(menu, QMenu)
    check_scene(name, menu)
    return menu


def click_row(window: MainWindow, fragment: str) -> None:
    model = window.panels.timeline.model
    number = next(number for number, line in enumerate(model.lines) if fragment in line.row.text)
    user.click_row(window.panels.timeline.rows, model.index(number))


@pytest.mark.slow
@pytest.mark.usefixtures("night")
async def test_first_view(window: MainWindow) -> None:
    panels = window.panels
    await check(window, "first", panels.header.range, panels.nodes, panels.charts, panels.timeline, panels.graph_list)
    check_picture("first", panels.charts.grab().toImage())


@pytest.mark.slow
@pytest.mark.usefixtures("night")
@pytest.mark.parametrize("step", ["_draw_regions", "_draw_lines"])
async def test_picture_notices_what_is_missing(window: MainWindow, monkeypatch: pytest.MonkeyPatch, step: str) -> None:
    async def matches_after_redraw() -> bool:
        for theme in (LIGHT, DARK):
            window.view.set_appearance(theme, TimeStyle.UTC)
            await settle(window)
        return matches_picture("first", window.panels.charts.grab().toImage())

    user.point(window.panels.header.cluster)
    assert await matches_after_redraw()
    monkeypatch.setattr(Plot, step, lambda _plot, _layout: None)
    assert not await matches_after_redraw()


@pytest.mark.slow
@pytest.mark.usefixtures("night")
async def test_from_a_spike_to_its_message(window: MainWindow) -> None:
    charts = window.panels.charts
    user.click(charts, pixel_at_time(charts, SPIKE_S, 150))
    await settle(window)
    user.point(charts, pixel_at_time(charts, START_S + 80, 150))
    await check(window, "pointer", charts, keeps_pointer=True)
    table = charts.labels.tables[0]
    user.point(table)
    user.click_row(table, legend_cell(table, 2, 1))
    await settle(window)
    assert '"p99_value_ms": 900' in window.panels.inspector.text.plain_text
    size = window.size()
    window.view.navigator.open_page(None)
    window.resize(850, size.height())  # too narrow for the list of metrics
    await settle(window)
    user.click(window.panels.timeline.header.more_graphs)
    user.choose(check_menu("graph-menu"), "sessions")
    window.resize(size)
    await settle(window)
    user.click_row(table, legend_cell(table, 0, 0))
    await check(window, "isolated", charts)


@pytest.mark.slow
async def test_selection_survives_new_rows_and_export(
    window: MainWindow, night: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", "/home/example")  # the export dialog shows the folder
    header = window.panels.timeline.header
    click_row(window, "3 times")
    user.press(window, "Down")
    night.frame("node1", "peer_change", {"event_type": "promoted", "peer_id": "node3"})
    await check(window, "group", window.panels.timeline)
    user.click(window.panels.side.close_)
    header.focus_search()
    user.fill(header.search, "node3 -snapshot")
    user.press(window, "Return")
    await settle(window)
    user.click(header.chips.buttons[RowKind.ERRORS])
    await check(window, "filter", window.panels.timeline)
    user.click(header.export)
    dialog = await user.wait_for_child(window, ExportDialog)
    user.fill(dialog.path, "night.csv")
    user.press(dialog, "Tab")
    await settle(window)
    check_scene("export", dialog)
    dialog.reject()


@pytest.mark.slow
async def test_silent_node_and_topic_that_is_off_do_not_look_live(window: MainWindow, night: FakeCluster) -> None:
    button = window.panels.subscriptions
    for topic in (Topic.LATENCY, Topic.UPTIME):
        user.click(button.switches[topic])
    for node in NODES:
        night.sent_subscribe(node, night.monitor.topics)
    report(night, 25, but="node3")
    button.refresh()
    check_scene("subscriptions", button)
    await check(window, "silent", window.panels.nodes, window.panels.graph_list)
    night.wait(40)
    window.resize(1_500, 900)
    await check(window, "no-data", window.panels.nodes)
    check_picture("no-data", window.panels.charts.grab().toImage())


@pytest.mark.slow
@pytest.mark.usefixtures("night")
async def test_node_range_and_past_incident(window: MainWindow) -> None:
    charts = window.panels.charts
    user.click(window.panels.nodes.cards["node3"])
    await check(window, "node", charts)
    user.click(window.panels.nodes.cards["node3"])
    await settle(window)
    user.click(charts, pixel_at_time(charts, SPIKE_S, 150), user.RIGHT)
    check_menu("context-menu").close()
    user.click(window.panels.header.range)
    user.choose(check_menu("range-menu"), "Custom range")
    dialog = await user.wait_for_child(window, RangeDialog)
    check_scene("range", dialog)
    user.press(dialog, "Esc")
    click_row(window, "the leader")
    await check(window, "incident", window.panels.header.range, window.panels.nodes)


class Tour:
    """Recorder of the changes in `panels` after each user action, for a single comparison at the end."""

    def __init__(self, window: MainWindow, *panels: QWidget) -> None:
        self.window = window
        self.lines: list[str] = []
        self._panels = panels
        QApplication.clipboard().clear()
        self._shown = self._read()

    async def after(self, step: str) -> None:
        """Record a completed step and its effect."""
        await settle(self.window)
        before, self._shown = self._shown, self._read()
        changes = list(unified_diff(before, self._shown, n=0))[2:]
        self.lines += [f"## {step}", *(line for line in changes if not line.startswith("@"))]

    async def press(self, *all_keys: str) -> None:
        """Press each key combination as a separate step."""
        for keys in all_keys:
            user.press(self.window, keys)
            await self.after(keys)

    async def choose(self, title: str) -> None:
        """Record the open menu's contents and click an entry."""
        menu = QApplication.activePopupWidget()
        assert isinstance(menu, QMenu)
        self.lines.append(f"menu: {'; '.join(map(str.strip, scene_lines(menu)))}")
        user.choose(menu, title)
        await self.after(title)

    def point_everywhere(self) -> None:
        """Record the tooltips of the lanes and the first graph, excluding the graph's values."""
        charts = self.window.panels.charts
        top = round(charts.drawn[0].area.top()) if charts.drawn else round(charts.axis_area.top())
        for y in range(12, top + 20, 16):
            tips = (
                hover_text(charts, QPoint(charts.gutter + x, y)) for x in range(5, round(charts.scale.width_px), 90)
            )
            self.lines += [f"tip: {text!r}" for text in dict.fromkeys(tips) if f"tip: {text!r}" not in self.lines]
        user.point(self.window.panels.header.cluster)

    def _read(self) -> list[str]:
        panels = self.window.panels
        charts = panels.charts
        rows = panels.timeline.rows
        since, until, selected_time = (
            at_ns and time_text(at_ns, TimeStyle.UTC) for at_ns in (*charts.visible_ns(), charts.pinned_ns)
        )
        return [
            " | ".join(panels.header.headline[:4]),  # only a live cluster that was away has `changes`
            *scene_lines(panels.header.range, panels.header.pause, *self._panels),
            f"graphs from {since} to {until}, selected {selected_time}",
            f"top row {rows.verticalScrollBar().value()}",
            f"focus on {type(self.window.focusWidget()).__name__}",
            f"clipboard {QApplication.clipboard().text()[:300]!r}",
        ]


@pytest.mark.slow
@pytest.mark.usefixtures("night")
async def test_tour_of_the_graphs(window: MainWindow) -> None:
    charts = window.panels.charts
    tour = Tour(window, charts)
    tour.point_everywhere()
    user.click(charts, pixel_at_time(charts, SPIKE_S, 150))
    user.point(window.panels.header.cluster)
    await tour.press("Left", "Right", "Ctrl+C", "Esc", "+", "Shift+Left", "-", "Esc")
    for title in ("Enlarge", "Show all", "Remove"):
        user.click(charts, charts.drawn[0].area.center().toPoint(), user.RIGHT)
        await tour.choose(title)
    user.point(window.panels.header.cluster)
    for label in ("append_entries p50", "requests", "Last 5 min"):
        user.press(window, "Ctrl+K")
        field = QApplication.focusWidget()
        assert field is not None
        user.fill(field, label)
        user.press(field, "Return")
        await tour.after(f"search for {label}")
    table = charts.labels.tables[0]
    table.setFocus(Qt.FocusReason.TabFocusReason)
    await tour.press("Right", "Right", "Right", "Space", "Return", "Ctrl+Shift+C")
    check_picture("copied-graph", QApplication.clipboard().image())
    check_text("graphs-tour", tour.lines)


@pytest.mark.slow
async def test_tour_of_the_timeline(window: MainWindow, night: FakeCluster) -> None:
    timeline = window.panels.timeline
    tour = Tour(window, timeline)
    header = timeline.header
    rows = timeline.rows
    click_row(window, "3 times")
    await tour.press("Left", "Right", "Down", "Shift+Down", "Ctrl+C", "Esc")
    for title in ("Exclude latency_rise", "Copy raw", "Show only node"):
        user.click_row(rows, rows.indexAt(QPoint(5, 5)), user.RIGHT)
        await tour.choose(title)
    for text in ("severity:loud", "nothing", ""):
        user.press(window, "Ctrl+F")
        user.fill(header.search, text)
        await tour.press("Return")
    await tour.press("Ctrl+F")
    user.click(header.nodes)
    await tour.choose("node2")
    user.click(header.nodes)
    await tour.after("all nodes")
    click_row(window, "3 times")  # so that there is something to scroll
    user.turn_wheel(rows.viewport(), -1)
    night.frame("node1", "error", {"error": "out of memory"})
    await tour.after("a row arrives while the list is scrolled")
    user.click(rows.corner.newer)
    await tour.after("show the new row")
    check_text("timeline-tour", tour.lines)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["go-leader-and-two-of-five-killed", "etcd-third-restart"])
async def test_tour_of_a_real_recording(
    hidden_window: MainWindow, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    monkeypatch.setattr(ViewContext, "present_ns", 1_900_000_000 * NS)  # the date of today would be left out
    window = hidden_window
    tour = Tour(window, window.panels.nodes, window.panels.timeline)
    window.view.set_appearance(DARK, TimeStyle.UTC)
    window.resize(1_280, 800)
    window.show()
    replay, _warning = await RecordingLoader(tmp_path).open(real_recording(tmp_path, name), 0)
    window.view.navigator.open_file(replay)
    await tour.after("open")
    tour.point_everywhere()
    await tour.press("Ctrl+Shift+G", "Ctrl+Shift+G", "Ctrl+G")
    check_picture(name, window.panels.charts.grab().toImage())
    check_text(f"{name}-tour", tour.lines)
