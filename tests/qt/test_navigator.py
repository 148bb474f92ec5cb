"""Selected times and files in the window, while monitoring continues."""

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
from helios_desktop.qt.navigator import UNREADABLE, Navigator
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import NS, FakeCluster, FakeDemo, FakeHost, SpyMonitor, open_cluster, show
from tests.support.qt.graphs import drawn
from tests.support.qt.steps import arrived, click_event
from tests.support.qt.user import choose_action, click, opened, press
from tests.support.recordings import events_of, go_on, written
from tests.support.systems import linux_proc
from tests.support.waiting import until


@pytest.fixture
def fake(recorded: FakeCluster) -> FakeCluster:
    """Give a recorded cluster that has had an election."""
    return recorded


@pytest.fixture
async def window(fake: FakeCluster, demo: FakeDemo, window: MainWindow) -> MainWindow:
    """Give a window that watches it."""
    show(window.view, fake.monitor, demo)
    return window


@pytest.fixture
async def past(window: MainWindow, fake: FakeCluster) -> MainWindow:
    """Give the same, gone back to the middle of the second run."""
    window.view.navigator.select_time(fake.now_ns - 30 * NS)
    await arrived(window)
    return window


# Into the past, and back


@pytest.mark.slow
async def test_selected_time_shows_the_past_while_live_goes_on(past: MainWindow, fake: FakeCluster) -> None:
    assert past.view.live is fake.monitor
    assert past.view.state.health.leader == "node1"
    assert fake.monitor.state.health.leader == "node2"
    fake.now_s += 5
    fake.status("node2", leader="node2", term=5, commit=900_000)
    past.throttle.refresh()
    assert past.panels.nodes.cards["node1"].card.state == "Leader"
    assert past.panels.header.live.text().startswith("Now: node1 is not responding")


@pytest.mark.slow
async def test_a_selected_time_is_marked_in_words_and_in_colour(past: MainWindow) -> None:
    header = past.panels.header
    assert header.badge.text() == "DEMO"
    assert header.time.text() == "as it was at 22:15:02"
    assert header.grab().toImage().pixelColor(2, 2) == DARK.accent_fill


@pytest.mark.slow
@pytest.mark.parametrize("way", ["key", "button", "menu"])
async def test_three_ways_lead_back_to_live(past: MainWindow, fake: FakeCluster, way: str) -> None:
    match way:
        case "key":
            press(past, "Ctrl+L")
        case "button":
            assert past.panels.header.pause.text() == "Go live"
            click(past.panels.header.pause)
        case "menu":
            choose_action(past.commands["view.live"])
    assert past.view.is_present
    assert past.windowTitle() == "Demo [DEMO] · Helios"
    assert past.panels.header.badge.text() == "DEMO"


@pytest.mark.slow
async def test_selection_stays_at_another_time_but_not_in_another_cluster(
    window: MainWindow, fake: FakeCluster
) -> None:
    def chosen() -> tuple[int | None, str]:
        panel = window.panels.timeline
        shown = window.panels.inspector.shown
        row = panel.rows.current
        return row.event if row else None, "" if shown is None else shown.type

    assert fake.monitor.recording_path is not None
    lost, elected = (events_of(fake.monitor.recording_path, name)[-1] for name in ("leader_lost", "leader_change"))
    await click_event(window, lost)
    await until(lambda: chosen() == (lost, "leader_lost"))
    window.view.navigator.select_time(fake.now_ns - 30 * NS)
    await arrived(window)
    await until(lambda: chosen() == (lost, "leader_lost"))
    assert window.view.now_ns == fake.now_ns - 30 * NS
    await click_event(window, elected)
    await until(lambda: chosen() == (elected, "leader_change"))
    # Numbers of another file are of other events.
    show(window.view, FakeCluster(name="other").monitor)
    assert chosen() == (None, "")
    show(window.view, fake.monitor)
    assert chosen() == (None, "")


@pytest.mark.slow
async def test_a_recording_without_anything_live_is_closed_instead(
    window: MainWindow, fake: FakeCluster, tmp_path: Path
) -> None:
    show(window.view, None)
    assert fake.monitor.recording_path is not None
    window.view.navigator.open_file(await open_replay(fake.monitor.recording_path, fake.monitor.config))
    assert window.panels.header.pause.text() == "Close recording"
    click(window.panels.header.pause)
    assert window.pages.currentWidget() is window.start_page
    assert window.view.source is None


class SameJournal(SpyMonitor):
    """A monitor that continues the journal of the one before, as after a new password."""

    journal: Path | None = None

    @property
    def recording_path(self) -> Path | None:
        """The journal."""
        return self.journal


@pytest.mark.slow
async def test_selected_time_stays_when_a_new_monitor_records_the_same_journal(
    past: MainWindow, fake: FakeCluster
) -> None:
    successor = SameJournal(fake.monitor.config, lambda: fake.now_ns)
    successor.journal = fake.monitor.recording_path
    cluster = past.view.navigator.cluster
    assert cluster is not None
    cluster.monitor = successor
    past.view.navigator.follow_clusters([cluster])
    assert past.view.now_ns == fake.now_ns - 30 * NS
    assert past.view.live == successor
    choose_action(past.commands["view.live"])
    assert past.view.source is successor


@pytest.mark.slow
async def test_switching_clusters_leaves_the_selected_time(past: MainWindow) -> None:
    other = FakeCluster(name="other", environment="")
    show(past.view, other.monitor)
    assert past.view.is_present
    assert past.windowTitle() == "other · Helios"


@pytest.mark.slow
async def test_key_of_all_clusters_also_leads_back_to_the_selected_time(past: MainWindow, fake: FakeCluster) -> None:
    press(past, "Ctrl+Shift+A")
    assert past.view.is_covered
    press(past, "Ctrl+Shift+A")
    assert (past.view.is_covered, past.view.now_ns) == (False, fake.now_ns - 30 * NS)


@pytest.mark.slow
@linux_proc
async def test_file_is_held_open_only_while_a_time_is_selected(fake: FakeCluster, tmp_path: Path) -> None:
    """On Windows, an open file can be neither moved nor deleted."""

    def is_open() -> bool:
        return str(path) in map(os.path.realpath, Path("/proc/self/fd").iterdir())

    incident = write_example(path := tmp_path / "example.helios")
    navigator = Navigator()
    navigator.open_file(await open_replay(path, fake.monitor.config))
    navigator.select_time(incident.worst_ns)
    await until(is_open)
    navigator.go_back()
    await until(lambda: not is_open())
    navigator.select_time(incident.worst_ns)
    await until(is_open)
    await navigator.shut_down()
    assert not is_open()


async def test_what_has_just_happened_can_be_selected_before_it_is_saved(fake: FakeCluster) -> None:
    navigator = Navigator()
    navigator.show(open_cluster(fake.monitor))
    go_on(fake, 4, leader="node3", term=6)
    navigator.select_time(fake.now_ns - NS)
    await until(lambda: navigator.selected and navigator.selected.state)
    selected = navigator.selected
    await navigator.shut_down()
    assert (selected and selected.state and selected.state.health.leader) == "node3"


# Moving


@pytest.mark.slow
async def test_arrow_keys_select_a_time_and_leave_the_range(past: MainWindow) -> None:
    view = past.view
    graphs = drawn(past.panels.charts)
    graphs.setFocus()
    past.throttle.refresh()
    before_ns = view.now_ns
    visible = graphs.visible_ns()
    QTest.keyClick(graphs, Qt.Key.Key_Left)
    await arrived(past)
    assert (view.now_ns < before_ns) is True
    assert drawn(graphs).visible_ns() == visible


@pytest.mark.slow
async def test_choosing_a_row_selects_its_time(past: MainWindow, fake: FakeCluster) -> None:
    number = fake.monitor.log.first
    at_ns = fake.monitor.log[number].at_ns
    await click_event(past, number)
    await until(lambda: past.view.now_ns == at_ns)
    await until(lambda: past.panels.inspector.shown is not None)
    assert past.panels.inspector.shown is not None
    assert past.panels.inspector.shown.at_ns == at_ns


# What it cannot do


@pytest.mark.slow
async def test_no_control_of_a_replay_reaches_the_cluster(
    past: MainWindow, host: FakeHost, fake: FakeCluster, demo: FakeDemo, tmp_path: Path
) -> None:
    write_example(path := tmp_path / "example.helios")
    show(past.view, await open_replay(path, fake.monitor.config))
    assert not past.panels.demo.isVisible()
    for action in (
        past.commands["cluster.reconnect"],
        past.commands["cluster.disconnect"],
    ):
        assert not action.isEnabled()
        assert action.toolTip() == "Not available in a recording: it is not connected to a cluster."
    assert past.panels.header.subscriptions.isHidden()
    assert not past.commands["subscriptions.status"].isEnabled()
    header = past.panels.header
    for panel in (past.panels.banner, header, past.panels.nodes):
        for button in panel.findChildren(QAbstractButton):
            if button.isVisible() and button not in (header.pause, header.range, header.cluster, header.search):
                click(button)
    press(past, "Ctrl+R")
    assert past.view.replay is not None
    assert fake.monitor.asked == []
    assert fake.monitor.reconnects == 0
    assert fake.monitor.disconnects == 0
    assert demo.faults == []
    assert host.configs == []
    assert host.demos == 0


@pytest.mark.slow
async def test_cluster_that_opens_behind_a_file_does_not_keep_it_from_its_incident(
    window: MainWindow, host: FakeHost, fake: FakeCluster, tmp_path: Path
) -> None:
    incident = write_example(path := tmp_path / "example.helios")
    window.view.navigator.open_file(await open_replay(path, fake.monitor.config))
    unloaded = structs.replace(incident, subject="not in memory", is_closed=False)
    window.view.navigator.open_incident(unloaded)
    window.view.navigator.follow_clusters([host.open(FakeCluster(name="other"))])
    await until(lambda: window.view.incident == unloaded)


# Opening


@pytest.mark.slow
async def test_files_are_opened_by_drop(window: MainWindow, host: FakeHost, tmp_path: Path) -> None:
    paths = [tmp_path / "night.helios"]
    files = [QUrl.fromLocalFile(str(path)) for path in paths]
    for dropped, is_taken in ((files, True), ([QUrl("https://example.com/a.helios")], False)):
        data = QMimeData()
        data.setUrls(dropped)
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
    dialog = await opened(window, QFileDialog)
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
async def test_a_file_that_breaks_while_it_is_replayed_is_shown_and_live_stays(
    past: MainWindow, fake: FakeCluster
) -> None:
    path = await written(fake)
    await fake.monitor.close_recording()
    show(past.view, await open_replay(path, fake.monitor.config))
    spoil(path)
    past.view.navigator.select_time(fake.now_ns - 35 * NS)
    await until(past.panels.banner.isVisible)
    assert path.name in past.panels.banner.text
    await until(lambda: past.view.missing == UNREADABLE)
    past.view.navigator.go_live()
    assert past.view.is_present


def spoil(path: Path) -> None:
    """Overwrite all of it but the header. A change lets readers drop the pages that they have in memory."""
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute("UPDATE run SET program = program")
    for part in (path, Path(f"{path}-wal")):
        if part.exists():
            part.write_bytes(part.read_bytes()[:100].ljust(part.stat().st_size, b"\xff"))
