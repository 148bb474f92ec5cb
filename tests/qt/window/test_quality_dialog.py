"""The data-quality ledger beside the window: what is counted, what is estimated, and what cannot be known."""

import json
from collections.abc import AsyncIterator

import pytest
from PySide6.QtCore import QModelIndex, QSettings, Qt
from PySide6.QtTest import QAbstractItemModelTester, QSignalSpy, QTest
from PySide6.QtWidgets import QApplication
from pytestqt.qtbot import QtBot

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.observation import Kind, Observation, Phase
from helios_desktop.core.sources.helios.rest import RestCall
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.window.main_window import MainWindow
from helios_desktop.qt.window.quality_dialog import QualityDialog, QualityModel, quality_rows
from tests.qt.real_cluster import GATEWAYS, RAFT_OFF, RealCluster
from tests.qt.recordings import Until
from tests.qt.scene import NS, FakeHost, Story, view_of

pytestmark = pytest.mark.qt_log_ignore("propagateSizeHints", "raise", extend=True)


@pytest.fixture
def cluster() -> RealCluster:
    """Give two real gateways of which one missed two beats and refused a call."""
    made = RealCluster("node-1", "node-3")
    made.open()
    made.run(20)
    made.down = frozenset({"node-1"})
    made.run(10)
    made.down = frozenset()
    made.run(5)
    made.story.rest(GATEWAYS["node-1"], RestCall.STATUS, RAFT_OFF, status=503)
    made.story.frame(GATEWAYS["node-1"], "peer_change", {"event": "added", "peer_id": "node-4", "address": ""})
    made.story.frame(GATEWAYS["node-3"], "gossip", {})
    return made


def cells(state: ClusterState) -> dict[str, tuple[str, ...]]:
    return {row.title: row.cells for row in quality_rows(state, state.now_ns)}


@pytest.fixture
async def window(qapp: QApplication, host: FakeHost, settings: QSettings) -> AsyncIterator[MainWindow]:
    """Give a window that is shown and watches nothing."""
    made = MainWindow(host, qapp, settings, theme=DARK)
    made.show()
    yield made
    made.close()
    await made.shut_down()
    made.deleteLater()


def test_each_observer_has_its_own_count_of_everything(cluster: RealCluster) -> None:
    found = cells(cluster.story.monitor.state)
    assert found["Node"] == ("node-1", "node-3")
    assert found["Protocol"] == ("Go gateway API", "Go gateway API")
    assert found["status_update"] == ("5", "7")
    assert found["peer_change"] == ("1", "0")
    assert found["Dropped"] == ("≈ 2 (estimated)", "≈ 0 (estimated)")
    assert (found["Malformed"], found["Unknown type"], found["Out of order"]) == (("0", "0"), ("0", "1"), ("0", "0"))
    assert found["Clock skew"] == ("+4.90\N{NO-BREAK SPACE}ms",) * 2
    assert found["Pushed"] == ("1", "0")
    assert found["REST errors"] == ("1", "0")
    assert int(found["REST responses"][1]) > int(found["REST responses"][0]) > 1


def test_what_cannot_be_known_is_a_dash_and_never_a_zero(live: Story) -> None:
    found = cells(live.monitor.state)
    assert (found["Dropped"], found["Clock skew"]) == (("—",) * 3, ("—",) * 3)
    assert found["Protocol"] == ("documented API",) * 3


def test_no_data_is_no_table(story: Story) -> None:
    assert quality_rows(story.monitor.state, story.now_ns) == ()


def test_every_row_says_what_it_means(qtbot: QtBot, cluster: RealCluster) -> None:
    model = QualityModel(view_of(cluster.story))
    QAbstractItemModelTester(model, QAbstractItemModelTester.FailureReportingMode.Fatal, model)
    model.show(cluster.story.monitor.state, cluster.story.now_ns)
    role = Qt.ItemDataRole
    for row in range(model.rowCount()):
        if not model.index(row, 1).data():
            continue  # a heading
        tips = {model.index(row, column).data(role.ToolTipRole) for column in range(model.columnCount())}
        tips = {tip.splitlines()[-1] for tip in tips}  # below the whole value
        assert len(tips) == 1
        assert len(tips.pop()) > 20
    at = model.index(2, 1)
    assert model.data(at, role.AccessibleTextRole) == "10.20.0.11:8443, Node: node-1"
    heads = [model.headerData(column, Qt.Orientation.Horizontal) for column in range(3)]
    assert heads == ["", "10.20.0.11:8443", "10.20.0.13:8443"]
    assert model.rowCount(model.index(0, 0)) == model.columnCount(model.index(0, 0)) == 0
    assert model.data(QModelIndex()) is None


def test_growing_figures_move_nothing_and_a_new_type_is_a_new_row(qtbot: QtBot, cluster: RealCluster) -> None:
    model = QualityModel(view_of(cluster.story))
    QAbstractItemModelTester(model, QAbstractItemModelTester.FailureReportingMode.Fatal, model)
    state = cluster.story.monitor.state
    model.show(state, state.now_ns)
    resets, changes = QSignalSpy(model.modelReset), QSignalSpy(model.dataChanged)
    model.show(state, state.now_ns)
    assert (resets.count(), changes.count()) == (0, 0)
    cluster.run(5)
    model.show(cluster.story.monitor.state, cluster.story.now_ns)
    assert (resets.count(), changes.count()) == (0, 1)
    cluster.story.frame(GATEWAYS["node-3"], "rumour", {})
    model.show(cluster.story.monitor.state, cluster.story.now_ns)
    assert resets.count() == 1


async def test_it_opens_by_key_and_from_the_header(window: MainWindow, cluster: RealCluster) -> None:
    window.show_monitor(cluster.story.monitor)
    dialog = window.panels.quality
    QTest.keyClick(window, Qt.Key.Key_I, Qt.KeyboardModifier.ControlModifier)
    assert dialog.isVisible()
    assert not dialog.isModal()
    assert dialog.model.rowCount() > 10
    dialog.close()
    window.panels.header.live.click()
    assert dialog.isVisible()
    assert not window.view.is_paused


def test_connection_of_each_gateway_is_listed(live: Story) -> None:
    live.phase("node1", Phase.LIVE, token_expires_at_ns=live.now_ns + 13 * 60 * NS)
    live.now_s += 4
    state = live.monitor.state
    found = {row.title: row.cells for row in quality_rows(state, live.now_ns)}
    assert found["State"] == ("Live",) * 3
    assert found["Last status"] == ("4 s ago",) * 3
    assert found["Session"] == ("expires in 12 min 56 s", "—", "—")
    assert found["Round trip"] == ("—",) * 3


def test_missing_numbers_count_as_dropped_messages(story: Story) -> None:
    for number, seq in enumerate((7, 9)):
        data = {"node_id": "node1", "state": "Leader", "term": 1}
        envelope = {"boot": "b", "seq": seq, "prev": 6 if not number else 8}
        text = json.dumps({"type": "status", "timestamp": "", "data": data, **envelope})
        story.see(Observation("node1", 1, story.now_ns, Kind.FRAME, text))
    assert cells(story.monitor.state)["Dropped"] == ("1",)


async def test_it_follows_once_a_second_while_it_is_seen_and_never_else(
    window: MainWindow, cluster: RealCluster, until: Until
) -> None:
    window.show_monitor(cluster.story.monitor)
    dialog = window.panels.quality
    assert dialog.model.rowCount() == 0
    window.commands["quality.show"].trigger()
    rows = dialog.model.rowCount()
    cluster.story.frame(GATEWAYS["node-3"], "rumour", {})
    await until(lambda: dialog.model.rowCount() == rows + 1)
    dialog.close()
    cluster.story.frame(GATEWAYS["node-3"], "hearsay", {})
    window.pacer.refresh()
    assert dialog.model.rowCount() == rows + 1
    window.commands["quality.show"].trigger()
    assert dialog.model.rowCount() == rows + 2


def test_without_any_gateway_it_says_what_to_do(qtbot: QtBot, story: Story) -> None:
    view = view_of(story)
    window = QualityDialog(view)
    qtbot.addWidget(window)
    window.show()
    assert window.empty.isVisible()
    assert window.recording.text() == "Nothing is recorded."
    story.go_live()
    view.show(story.monitor)
    assert (window.empty.isVisible(), window.table.isVisible()) == (False, True)
    assert window.table.accessibleName()


async def test_it_closes_with_the_window(window: MainWindow) -> None:
    window.commands["quality.show"].trigger()
    window.close()
    assert not window.panels.quality.isVisible()
