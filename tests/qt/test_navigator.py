"""Replays in the window while monitoring continues: seeking, markers, and isolation from the live cluster."""

import asyncio
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
from PySide6.QtCore import QMimeData, QPoint, QPointF, Qt, QUrl
from PySide6.QtGui import QDropEvent
from PySide6.QtTest import QSignalSpy, QTest
from PySide6.QtWidgets import QAbstractButton, QFileDialog, QLineEdit

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.recordings.example import write_example
from helios_desktop.core.recordings.replay import Replay, open_replay
from helios_desktop.qt import navigator
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.window.main_window import MainWindow
from tests.qt.graphs.driver import drawn
from tests.qt.user import choose_action, click, opened, press
from tests.qt.window.steps import click_event
from tests.support.fakes import NS, FakeCluster, FakeDemo, FakeHost, SpyMonitor, show
from tests.support.recordings import events_of, written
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
async def replaying(window: MainWindow, fake: FakeCluster) -> MainWindow:
    """Give the same, gone back to the middle of the second run."""
    window.view.navigator.seek(fake.now_ns - 30 * NS)
    await until(lambda: window.view.replay is not None)
    return window


def replay_of(window: MainWindow) -> Replay:
    """Give the replay that is shown."""
    replay = window.view.replay
    assert replay is not None
    return replay


def is_at(window: MainWindow, at_ns: int) -> bool:
    """The replay shows that instant."""
    return replay_of(window).now_ns() == at_ns


# Into the past, and back


@pytest.mark.slow
async def test_scrubbing_shows_the_past_while_live_goes_on(replaying: MainWindow, fake: FakeCluster) -> None:
    assert replaying.view.source is replay_of(replaying)
    assert replaying.view.live is fake.monitor
    assert replay_of(replaying).state.health.leader == "node1"
    assert fake.monitor.state.health.leader == "node2"
    fake.now_s += 5
    fake.status("node2", leader="node2", term=5, commit=900_000)
    replaying.pacer.refresh()
    assert replaying.panels.nodes.cards["node1"].card.state == "Leader"
    assert replaying.panels.header.live.text().startswith("Now: node1 does not respond")


@pytest.mark.slow
async def test_a_replay_is_marked_in_words_in_colour_and_in_the_title(replaying: MainWindow) -> None:
    assert replaying.windowTitle() == "REPLAY · Demo [DEMO] · Helios"
    header = replaying.panels.header
    assert header.badge.text() == "REPLAY"
    assert header.grab().toImage().pixelColor(2, 2) == DARK.accent_fill


@pytest.mark.slow
async def test_the_instant_is_shown_with_its_date_and_zone(replaying: MainWindow, fake: FakeCluster) -> None:
    at_ns = fake.now_ns - 12 * NS
    replaying.view.navigator.seek(at_ns)
    await until(lambda: is_at(replaying, at_ns))
    replaying.pacer.refresh()
    assert replaying.panels.header.time.text() == "2023-11-14 22:15:20.000 UTC"


@pytest.mark.slow
@pytest.mark.parametrize("way", ["key", "button", "menu"])
async def test_three_ways_lead_back_to_live(replaying: MainWindow, fake: FakeCluster, way: str) -> None:
    match way:
        case "key":
            press(replaying, "Ctrl+L")
        case "button":
            assert replaying.panels.header.pause.text() == "Go live"
            click(replaying.panels.header.pause)
        case "menu":
            choose_action(replaying.commands["view.live"])
    assert replaying.view.source is fake.monitor
    assert replaying.windowTitle() == "Demo [DEMO] · Helios"
    assert replaying.panels.header.badge.text() == "DEMO"


@pytest.mark.slow
async def test_going_live_cancels_a_replay_that_is_being_opened(
    window: MainWindow, fake: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    opened = watch_opening(monkeypatch)
    window.view.navigator.seek(fake.now_ns - 30 * NS)
    await until(lambda: opened.begun == 1)
    press(window, "Ctrl+L")
    opened.may_end.set()
    await until(lambda: opened.closed == 1)
    assert window.view.source is fake.monitor
    # The history bar dragged back to its end means the present, too.
    opened.may_end.clear()
    window.view.navigator.seek(fake.now_ns - 30 * NS)
    await until(lambda: opened.begun == 2)
    window.view.navigator.seek(fake.now_ns)
    opened.may_end.set()
    await until(lambda: opened.closed == 2)
    assert window.view.source is fake.monitor


@pytest.mark.slow
async def test_seek_while_a_replay_is_being_opened_is_applied(
    window: MainWindow, fake: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    opened = watch_opening(monkeypatch)
    window.view.navigator.seek(fake.now_ns - 30 * NS)
    await until(lambda: opened.begun == 1)
    window.view.navigator.seek(fake.now_ns - 10 * NS)
    opened.may_end.set()
    await until(lambda: window.view.replay is not None and is_at(window, fake.now_ns - 10 * NS))


@pytest.mark.slow
async def test_selection_stays_when_entering_and_leaving_a_replay(window: MainWindow, fake: FakeCluster) -> None:
    def chosen() -> tuple[int | None, str]:
        panel, shown = window.panels.timeline, window.panels.inspector.shown
        row = panel.rows.current
        return row.event if row else None, "" if shown is None else shown.type

    assert fake.monitor.recording_path is not None
    lost, elected = (events_of(fake.monitor.recording_path, name)[-1] for name in ("leader_lost", "leader_change"))
    await click_event(window, lost)
    await until(lambda: chosen() == (lost, "leader_lost"))
    window.view.navigator.seek(fake.now_ns - 30 * NS)
    await until(lambda: window.view.replay is not None)
    await until(lambda: chosen() == (lost, "leader_lost"))
    assert is_at(window, fake.now_ns - 30 * NS)
    await click_event(window, elected)
    await until(lambda: chosen() == (elected, "leader_change"))
    press(window, "Ctrl+L")
    await until(lambda: chosen() == (elected, "leader_change"))
    assert window.view.source is fake.monitor
    assert not window.view.is_paused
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
async def test_a_replay_continues_when_a_new_monitor_records_the_same_journal(
    replaying: MainWindow, fake: FakeCluster
) -> None:
    successor = SameJournal(fake.monitor.config, lambda: fake.now_ns)
    successor.journal = fake.monitor.recording_path
    replay = replay_of(replaying)
    cluster = replaying.view.navigator.cluster
    assert cluster is not None
    cluster.monitor = successor
    replaying.view.navigator.follow_clusters([cluster])
    assert (replaying.view.source, replaying.view.live) == (replay, successor)
    choose_action(replaying.commands["view.live"])
    assert replaying.view.source is successor


@pytest.mark.slow
async def test_switching_clusters_leaves_the_replay(replaying: MainWindow) -> None:
    other = FakeCluster(name="other", environment="")
    show(replaying.view, other.monitor)
    assert replaying.view.replay is None
    assert replaying.windowTitle() == "other · Helios"


# Moving


@pytest.mark.slow
async def test_of_many_seeks_the_latest_is_shown(replaying: MainWindow, fake: FakeCluster) -> None:
    replay, moves = replay_of(replaying), QSignalSpy(replaying.view.navigator.moved)
    first_ns, last_ns = replay.first_ns, fake.now_ns - 5 * NS
    for part in range(200, -1, -1):
        replaying.view.navigator.seek(first_ns + (last_ns - first_ns) * part // 200)
    await until(lambda: is_at(replaying, first_ns))
    assert moves.count() <= 3


@pytest.mark.slow
async def test_arrow_keys_select_a_time_and_leave_the_range(replaying: MainWindow) -> None:
    replay, graphs = replay_of(replaying), drawn(replaying.panels.charts)
    graphs.setFocus()
    replaying.pacer.refresh()
    before_ns, visible = replay.now_ns(), graphs.visible_ns()
    QTest.keyClick(graphs, Qt.Key.Key_Left)
    await until(lambda: replay.now_ns() == replaying.view.navigator.selected_ns)
    assert (replay.now_ns() < before_ns, drawn(graphs).visible_ns()) == (True, visible)


@pytest.mark.slow
async def test_choosing_a_row_moves_the_replay_there(replaying: MainWindow) -> None:
    number = replay_of(replaying).log.first
    at_ns = replay_of(replaying).log[number].at_ns
    await click_event(replaying, number)
    await until(lambda: is_at(replaying, at_ns))
    await until(lambda: replaying.panels.inspector.shown is not None)
    assert replaying.panels.inspector.shown is not None
    assert replaying.panels.inspector.shown.at_ns == at_ns


# What it cannot do


@pytest.mark.slow
async def test_no_control_of_a_replay_reaches_the_cluster(
    replaying: MainWindow, host: FakeHost, fake: FakeCluster, demo: FakeDemo
) -> None:
    assert not replaying.panels.demo.isVisible()
    for action in (
        replaying.commands["cluster.reconnect"],
        replaying.commands["cluster.disconnect"],
    ):
        assert not action.isEnabled()
        assert action.toolTip() == "Not available in a replay: it is not connected to a cluster."
    assert replaying.panels.header.subscriptions.isHidden()
    assert not replaying.commands["subscriptions.status"].isEnabled()
    header = replaying.panels.header
    for panel in (replaying.panels.banner, header, replaying.panels.nodes):
        for button in panel.findChildren(QAbstractButton):
            if button.isVisible() and button not in (header.pause, header.range, header.cluster, header.search):
                click(button)
    press(replaying, "Ctrl+R")
    assert replaying.view.replay is not None
    assert (fake.monitor.asked, fake.monitor.reconnects, fake.monitor.disconnects) == ([], 0, 0)
    assert (demo.faults, host.configs, host.demos) == ([], [], 0)


@pytest.mark.slow
async def test_past_connection_problem_is_shown_without_actions(window: MainWindow, fake: FakeCluster) -> None:
    for node in ("node1", "node2", "node3"):
        fake.phase(node, Phase.REJECTED, Cause.BAD_CREDENTIALS)
    fake.now_s += 5
    fake.tick()
    await written(fake)
    window.view.navigator.seek(fake.now_ns - 3 * NS)
    await until(lambda: window.view.replay is not None)
    window.pacer.refresh()
    assert window.panels.banner.isVisible()
    assert not window.panels.banner.sign_in.isVisible()
    assert not window.panels.banner.reconnect.isVisible()
    window.view.navigator.go_live()
    window.pacer.refresh()
    assert window.panels.header.sign_in.isVisible()


@pytest.mark.slow
async def test_cluster_that_opens_behind_a_file_does_not_keep_it_from_its_incident(
    window: MainWindow, host: FakeHost, fake: FakeCluster, tmp_path: Path
) -> None:
    incident = write_example(path := tmp_path / "example.helios")
    window.view.navigator.open_file(await open_replay(path, fake.monitor.config))
    window.view.navigator.open_worst_incident()
    window.view.navigator.follow_clusters([host.open(FakeCluster(name="other"))])
    await until(lambda: window.view.incident == incident)


# Opening


@pytest.mark.slow
async def test_files_are_opened_by_drop(window: MainWindow, host: FakeHost, tmp_path: Path) -> None:
    paths = [tmp_path / "cp1.log", tmp_path / "cp2.log"]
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
    replaying: MainWindow, fake: FakeCluster
) -> None:
    path = replay_of(replaying).recording_path
    await fake.monitor.close_recording()
    spoil(path)
    replaying.view.navigator.seek(0)
    await until(replaying.panels.banner.isVisible)
    assert path.name in replaying.panels.banner.text
    replaying.view.navigator.go_live()
    assert replaying.view.source is fake.monitor


class Opening:
    """How many replays were begun to be opened, and how many closed; `may_end` lets them be shown."""

    def __init__(self) -> None:
        self.begun = self.closed = 0
        self.may_end = asyncio.Event()


def watch_opening(monkeypatch: pytest.MonkeyPatch) -> Opening:
    """Let replays be opened when the test says so."""
    opening, close = Opening(), Replay.close

    async def open_late(path: Path, config: ClusterConfig, at_ns: int | None = None) -> Replay:
        opening.begun += 1
        await opening.may_end.wait()
        return await open_replay(path, config, at_ns)

    async def count_close(replay: Replay) -> None:
        await close(replay)
        opening.closed += 1

    monkeypatch.setattr(navigator, "open_replay", open_late)
    monkeypatch.setattr(Replay, "close", count_close)
    return opening


def spoil(path: Path) -> None:
    """Overwrite all of it but the header. A change lets readers drop the pages that they have in memory."""
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute("UPDATE run SET program = program")
    for part in (path, Path(f"{path}-wal")):
        if part.exists():
            part.write_bytes(part.read_bytes()[:100].ljust(part.stat().st_size, b"\xff"))
