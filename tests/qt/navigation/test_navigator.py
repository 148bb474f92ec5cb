"""Navigation to past times and recordings while monitoring continues."""

import os
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
from msgspec import structs
from PySide6.QtCore import QMimeData, QPoint, QPointF, Qt, QUrl
from PySide6.QtGui import QDropEvent
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QAbstractButton, QFileDialog, QLineEdit

from helios_desktop.core.recordings.example import write_example
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.core.timeline.incident_description import worst_time_ns
from helios_desktop.qt.navigation.navigator import UNREADABLE, Navigator
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fake_demo import FakeDemo
from tests.support.fakes import NS, FakeCluster, SpyMonitor, open_cluster
from tests.support.qt.fakes import FakeHost, show
from tests.support.qt.graphs import ensure_drawn
from tests.support.qt.steps import click_event, wait_for_selection
from tests.support.qt.user import choose_action, click, press, wait_for_child
from tests.support.recordings import advance_cluster, events_of, wait_until_written
from tests.support.systems import linux_proc
from tests.support.waiting import until


@pytest.fixture
def fake(recorded: FakeCluster) -> FakeCluster:
    """Provide a recorded cluster that has had an election."""
    return recorded


@pytest.fixture
async def window(fake: FakeCluster, demo: FakeDemo, window: MainWindow) -> MainWindow:
    """Provide a window that monitors the cluster."""
    show(window.view, fake.monitor, demo)
    return window


@pytest.fixture
async def paused_window(window: MainWindow, fake: FakeCluster) -> MainWindow:
    """Return the window, paused in the middle of the second run."""
    window.view.navigator.select_time(fake.now_ns - 30 * NS)
    await wait_for_selection(window)
    return window


# Into the past, and back


@pytest.mark.slow
async def test_selected_time_shows_history_while_monitoring(paused_window: MainWindow, fake: FakeCluster) -> None:
    assert paused_window.view.live is fake.monitor
    assert paused_window.view.state.health.leader == "node1"
    assert fake.monitor.state.health.leader == "node2"
    fake.now_s += 5
    fake.status("node2", leader="node2", term=5, commit=900_000)
    paused_window.throttle.refresh()
    assert paused_window.panels.nodes.cards["node1"].card.state == "Leader"
    assert paused_window.panels.header.live.text().startswith("Now: node1 is not responding")


@pytest.mark.slow
async def test_selected_time_has_label_and_colour(paused_window: MainWindow) -> None:
    header = paused_window.panels.header
    assert header.badge.text() == "DEMO"
    assert header.time.text() == "as of 22:15:02"
    assert header.grab().toImage().pixelColor(2, 2) == DARK.accent_fill


@pytest.mark.slow
@pytest.mark.parametrize("way", ["key", "button", "menu"])
async def test_three_ways_lead_back_to_live(paused_window: MainWindow, fake: FakeCluster, way: str) -> None:
    match way:
        case "key":
            press(paused_window, "Ctrl+L")
        case "button":
            assert paused_window.panels.header.pause.text() == "Go live"
            click(paused_window.panels.header.pause)
        case "menu":
            choose_action(paused_window.commands["view.live"])
    assert paused_window.view.is_present
    assert paused_window.windowTitle() == "Demo [DEMO] · Helios Desktop"
    assert paused_window.panels.header.badge.text() == "DEMO"


@pytest.mark.slow
async def test_selection_survives_time_but_not_cluster_change(window: MainWindow, fake: FakeCluster) -> None:
    def chosen() -> tuple[int | None, str]:
        panel = window.panels.timeline
        shown_event = window.panels.inspector.shown
        row = panel.rows.current
        return row.event if row else None, "" if shown_event is None else shown_event.type

    assert fake.monitor.recording_path is not None
    loss_event, election_event = (
        events_of(fake.monitor.recording_path, name)[-1] for name in ("leader_lost", "leader_change")
    )
    await click_event(window, loss_event)
    await until(lambda: chosen() == (loss_event, "leader_lost"))
    window.view.navigator.select_time(fake.now_ns - 30 * NS)
    await wait_for_selection(window)
    await until(lambda: chosen() == (loss_event, "leader_lost"))
    assert window.view.now_ns == fake.now_ns - 30 * NS
    await click_event(window, election_event)
    await until(lambda: chosen() == (election_event, "leader_change"))
    # Numbers of another file are of other events.
    show(window.view, FakeCluster(name="other").monitor)
    assert chosen() == (None, "")
    show(window.view, fake.monitor)
    assert chosen() == (None, "")


@pytest.mark.slow
async def test_recording_closes_if_nothing_is_live(window: MainWindow, fake: FakeCluster, tmp_path: Path) -> None:
    show(window.view, None)
    assert fake.monitor.recording_path is not None
    window.view.navigator.open_file(await open_replay(fake.monitor.recording_path, fake.monitor.config))
    assert window.panels.header.pause.text() == "Close recording"
    click(window.panels.header.pause)
    assert window.pages.currentWidget() is window.start_page
    assert window.view.source is None


class SameJournal(SpyMonitor):
    """A monitor that reuses its predecessor's journal, as after a password change."""

    path: Path | None = None

    @property
    def recording_path(self) -> Path | None:
        """Path to the journal."""
        return self.path


@pytest.mark.slow
async def test_selected_time_survives_monitor_replacement(paused_window: MainWindow, fake: FakeCluster) -> None:
    successor = SameJournal(fake.monitor.config, lambda: fake.now_ns)
    successor.path = fake.monitor.recording_path
    cluster = paused_window.view.navigator.cluster
    assert cluster is not None
    cluster.monitor = successor
    paused_window.view.navigator.follow_clusters([cluster])
    assert paused_window.view.now_ns == fake.now_ns - 30 * NS
    assert paused_window.view.live == successor
    choose_action(paused_window.commands["view.live"])
    assert paused_window.view.source is successor


@pytest.mark.slow
async def test_switching_clusters_leaves_the_selected_time(paused_window: MainWindow) -> None:
    other = FakeCluster(name="other", environment="")
    show(paused_window.view, other.monitor)
    assert paused_window.view.is_present
    assert paused_window.windowTitle() == "other · Helios Desktop"


@pytest.mark.slow
async def test_all_clusters_key_returns_to_selected_time(paused_window: MainWindow, fake: FakeCluster) -> None:
    press(paused_window, "Ctrl+Shift+A")
    assert paused_window.view.is_covered
    press(paused_window, "Ctrl+Shift+A")
    assert (paused_window.view.is_covered, paused_window.view.now_ns) == (False, fake.now_ns - 30 * NS)


@pytest.mark.slow
@linux_proc
async def test_file_is_held_open_only_while_a_time_is_selected(fake: FakeCluster, tmp_path: Path) -> None:
    """On Windows, an open file can be neither moved nor deleted."""

    def is_open() -> bool:
        return str(path) in map(os.path.realpath, Path("/proc/self/fd").iterdir())

    incident = write_example(path := tmp_path / "example.helios")
    navigator = Navigator()
    navigator.open_file(await open_replay(path, fake.monitor.config))
    navigator.select_time(worst_time_ns(incident))
    await until(is_open)
    navigator.go_back()
    await until(lambda: not is_open())
    navigator.select_time(worst_time_ns(incident))
    await until(is_open)
    await navigator.shut_down()
    assert not is_open()


@pytest.mark.slow
async def test_recent_time_is_selectable_before_flush(fake: FakeCluster) -> None:
    navigator = Navigator()
    navigator.show(open_cluster(fake.monitor))
    advance_cluster(fake, 4, leader="node3", term=6)
    navigator.select_time(fake.now_ns - NS)
    await until(lambda: navigator.selected and navigator.selected.state)
    selection = navigator.selected
    await navigator.shut_down()
    assert (selection and selection.state and selection.state.health.leader) == "node3"


# Moving


@pytest.mark.slow
async def test_arrow_keys_select_a_time_and_leave_the_range(paused_window: MainWindow) -> None:
    view = paused_window.view
    graphs = ensure_drawn(paused_window.panels.charts)
    graphs.setFocus()
    paused_window.throttle.refresh()
    before_ns = view.now_ns
    visible = graphs.visible_ns()
    QTest.keyClick(graphs, Qt.Key.Key_Left)
    await wait_for_selection(paused_window)
    assert (view.now_ns < before_ns) is True
    assert ensure_drawn(graphs).visible_ns() == visible


@pytest.mark.slow
async def test_choosing_a_row_selects_its_time(paused_window: MainWindow, fake: FakeCluster) -> None:
    number = fake.monitor.log.first
    at_ns = fake.monitor.log[number].at_ns
    await click_event(paused_window, number)
    await until(lambda: paused_window.view.now_ns == at_ns)
    await until(lambda: paused_window.panels.inspector.shown is not None)
    assert paused_window.panels.inspector.shown is not None
    assert paused_window.panels.inspector.shown.at_ns == at_ns


# What it cannot do


@pytest.mark.slow
async def test_no_control_of_a_replay_reaches_the_cluster(
    paused_window: MainWindow, host: FakeHost, fake: FakeCluster, demo: FakeDemo, tmp_path: Path
) -> None:
    write_example(path := tmp_path / "example.helios")
    show(paused_window.view, await open_replay(path, fake.monitor.config))
    assert not paused_window.panels.demo.isVisible()
    for action in (
        paused_window.commands["cluster.reconnect"],
        paused_window.commands["cluster.disconnect"],
    ):
        assert not action.isEnabled()
        assert action.toolTip() == "Not available in a recording: it is not connected to a cluster."
    assert paused_window.panels.subscriptions.isHidden()
    assert not paused_window.commands["subscriptions.status"].isEnabled()
    header = paused_window.panels.header
    for panel in (paused_window.panels.banner, header, paused_window.panels.nodes):
        for button in panel.findChildren(QAbstractButton):
            if button.isVisible() and button not in (header.pause, header.range, header.cluster, header.search):
                click(button)
    press(paused_window, "Ctrl+R")
    assert paused_window.view.replay is not None
    assert fake.monitor.asked == []
    assert fake.monitor.reconnects == 0
    assert fake.monitor.disconnects == 0
    assert demo.faults == []
    assert host.configs == []
    assert host.demos == 0


@pytest.mark.slow
async def test_background_open_does_not_block_file_incident(
    window: MainWindow, host: FakeHost, fake: FakeCluster, tmp_path: Path
) -> None:
    incident = write_example(path := tmp_path / "example.helios")
    window.view.navigator.open_file(await open_replay(path, fake.monitor.config))
    unloaded_incident = structs.replace(incident, subject="not in memory", is_closed=False)
    window.view.navigator.open_incident(unloaded_incident)
    window.view.navigator.follow_clusters([host.open(FakeCluster(name="other"))])
    await until(lambda: window.view.incident == unloaded_incident)


# Opening


@pytest.mark.slow
async def test_files_are_opened_by_drop(window: MainWindow, host: FakeHost, tmp_path: Path) -> None:
    paths = [tmp_path / "night.helios"]
    files = [QUrl.fromLocalFile(str(path)) for path in paths]
    for urls, is_taken in ((files, True), ([QUrl("https://example.com/a.helios")], False)):
        data = QMimeData()
        data.setUrls(urls)
        event = QDropEvent(
            QPointF(QPoint(40, 40)),
            Qt.DropAction.CopyAction,
            data,
            Qt.MouseButton.LeftButton,
            Qt.KeyboardModifier.NoModifier,
        )
        event.setAccepted(False)
        window.dropEvent(event)
        assert event.isAccepted() is is_taken
    await until(lambda: host.recordings == paths)


@pytest.mark.slow
async def test_error_opening_a_recording_is_shown_in_the_window(
    window: MainWindow, host: FakeHost, tmp_path: Path
) -> None:
    host.error = "x.helios is no recording."
    window.playback_controller.open(tmp_path / "x.helios")
    await until(lambda: window.panels.banner.text == host.error)


@pytest.mark.slow
async def test_the_first_page_and_the_menu_ask_for_a_recording(
    window: MainWindow, tmp_path: Path, host: FakeHost
) -> None:
    show(window.view, None)
    click(window.start_page.recording)
    dialog = await wait_for_child(window, QFileDialog)
    path = tmp_path / "a.helios"
    path.write_bytes(b"")
    dialog.setDirectory(str(tmp_path))
    name = dialog.findChild(QLineEdit)
    assert name is not None
    name.setText(path.name)
    await until(lambda: dialog.selectedFiles() == [str(path)])
    dialog.accept()
    await until(lambda: host.recordings == [path])


@pytest.mark.slow
async def test_replay_error_is_shown_and_live_continues(paused_window: MainWindow, fake: FakeCluster) -> None:
    path = await wait_until_written(fake)
    await fake.monitor.close_recording()
    show(paused_window.view, await open_replay(path, fake.monitor.config))
    spoil(path)
    paused_window.view.navigator.select_time(fake.now_ns - 35 * NS)
    await until(paused_window.panels.banner.isVisible)
    assert path.name in paused_window.panels.banner.text
    await until(lambda: paused_window.view.missing == UNREADABLE)
    paused_window.view.navigator.go_live()
    assert paused_window.view.is_present


def spoil(path: Path) -> None:
    """Corrupt everything except the file header. A prior write invalidates the readers' page caches."""
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute("UPDATE run SET program = program")
    for part in (path, Path(f"{path}-wal")):
        if part.exists():
            part.write_bytes(part.read_bytes()[:100].ljust(part.stat().st_size, b"\xff"))
