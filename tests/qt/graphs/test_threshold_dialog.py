"""Setting a threshold from a graph's menu, and the migration of those that 0.13.0 only drew."""

import json
from dataclasses import replace
from pathlib import Path

import pytest
from PySide6.QtCore import QSettings
from PySide6.QtWidgets import QApplication, QDialog, QLabel
from pytestqt.qtbot import QtBot

from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.model.threshold import Threshold
from helios_desktop.core.text.formatting import TimeStyle
from helios_desktop.qt.graphs.actions import GraphActions
from helios_desktop.qt.graphs.panel import GraphsPanel
from helios_desktop.qt.graphs.threshold_dialog import ThresholdDialog
from helios_desktop.qt.live_settings import LiveSettings
from helios_desktop.qt.navigation.navigator import Navigator
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_desktop.qt.style.theme import DARK
from helios_system.tasks import Tasks
from tests.support.captured_cluster import FakeGoCluster
from tests.support.fakes import FakeCluster
from tests.support.qt import user
from tests.support.qt.fakes import show
from tests.support.qt.graphs import ensure_drawn, graph, run

pytestmark = pytest.mark.slow

P99 = "latency:append_entries:p99"


@pytest.fixture
def stored(tmp_path: Path) -> LiveSettings:
    return LiveSettings(SettingsFile(tmp_path), tmp_path / "journals")


@pytest.fixture
def view(qapp: QApplication, stored: LiveSettings, live: FakeCluster) -> ViewContext:
    live.monitor.config = replace(live.monitor.config, saved_id="prod")
    run(live, 12)
    view = ViewContext(Navigator(), DARK, TimeStyle.UTC, live_settings=stored)
    show(view, live.monitor)
    return view


def open_dialog(actions: GraphActions, panel: GraphsPanel) -> QDialog:
    user.choose_in(actions.menu(graph(panel)), "Threshold")
    (dialog,) = (dialog for dialog in panel.findChildren(QDialog) if dialog.isVisible())
    return dialog


def open_form(actions: GraphActions, panel: GraphsPanel) -> ThresholdDialog:
    dialog = open_dialog(actions, panel)
    assert isinstance(dialog, ThresholdDialog)
    return dialog


def test_set_edit_and_remove(panel: GraphsPanel, actions: GraphActions, stored: LiveSettings) -> None:
    dialog = open_form(actions, panel)
    assert not dialog.remove.isEnabled()
    user.fill(dialog.duration, "5")
    user.fill(dialog.value, "3,5\r")
    assert stored.current.alerts.thresholds == {"prod": {P99: Threshold(above=3.5, for_s=5)}}
    assert graph(panel).reading.is_high

    dialog = open_form(actions, panel)
    assert dialog.value.text() == "3.5"
    user.click(dialog.direction.buttons["below"])
    dialog.notify.click()
    user.fill(dialog.value, "0.00005\r")
    assert stored.current.alerts.thresholds == {"prod": {P99: Threshold(below=0.00005, for_s=5, notify=False)}}

    user.click(open_form(actions, panel).remove)
    assert graph(panel).definition.custom_threshold is None


@pytest.mark.parametrize(
    ("value", "duration", "advice"),
    [("25,000", "0", "Type 25000"), ("1.5 s", "0", "Type 1500"), ("50", "2 min", "Type 120"), ("", "0", "is empty")],
)
def test_refused_number_saves_nothing(
    panel: GraphsPanel, actions: GraphActions, stored: LiveSettings, value: str, duration: str, advice: str
) -> None:
    dialog = open_form(actions, panel)

    user.fill(dialog.value, value)
    user.fill(dialog.duration, f"{duration}\r")

    assert dialog.error.isVisible()
    assert advice in dialog.error.text()
    assert (dialog.value.text(), dialog.duration.text()) == (value, duration)
    assert dialog.focusWidget() is (dialog.value if duration == "0" else dialog.duration)
    assert stored.current.alerts.thresholds == {}


def test_threshold_is_per_cluster(panel: GraphsPanel, stored: LiveSettings) -> None:
    ensure_drawn(panel)
    stored.file.put_threshold(["prod"], "lag", Threshold(above=5))
    stored.reload()
    assert graph(panel, "lag").definition.custom_threshold == Threshold(above=5)

    show(panel.view, FakeCluster().monitor)

    assert graph(panel, "lag").definition.custom_threshold is None


def test_failed_save_keeps_dialog_open(panel: GraphsPanel, actions: GraphActions, stored: LiveSettings) -> None:
    stored.file.path.write_text("[window", encoding="utf-8")
    dialog = open_form(actions, panel)

    user.fill(dialog.value, "3\r")

    assert dialog.error.isVisible()
    assert "line 1" in dialog.error.text()


@pytest.mark.parametrize(
    ("problem", "command", "warns"), [("No service.", "", True), ("No service.", "page", False), ("", "", False)]
)
def test_warns_without_any_channel(
    panel: GraphsPanel, actions: GraphActions, stored: LiveSettings, problem: str, command: str, warns: bool
) -> None:
    panel.view.notification_problem = lambda: problem
    stored.put(("alerts", "command"), command)

    dialog = open_form(actions, panel)
    assert dialog.warning.isVisible() is warns

    dialog.notify.click()
    assert not dialog.warning.isVisible()


def test_recorder_has_its_own_thresholds(
    panel: GraphsPanel, actions: GraphActions, stored: LiveSettings, live: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(type(live.monitor), "is_relayed", True)
    stored.file.put_threshold(["prod"], P99, Threshold(above=1))
    stored.reload()

    text = " ".join(label.text() for label in open_dialog(actions, panel).findChildren(QLabel))

    assert "settings.toml on the recorder's machine" in text
    assert f'"{P99}" = ' in text
    assert graph(panel).definition.custom_threshold is None


def launch(qtbot: QtBot, view: ViewContext, settings: QSettings) -> object:
    """Draw a new panel, and return the thresholds that remain in `window.ini`."""
    panel = GraphsPanel(view, settings, Tasks())
    qtbot.addWidget(panel)
    panel.show()
    ensure_drawn(panel)
    return json.loads(str(settings.value("graphs"))).get("thresholds")


def test_old_thresholds_migrate(qtbot: QtBot, view: ViewContext, settings: QSettings, stored: LiveSettings) -> None:
    stored.file.put_threshold(["prod"], "term", Threshold(above=99))
    old = {
        "prod": {"latency": 20.5, "metric:gauge:gone": 3, "term": 7},
        "raft1:8443 + 2": {"lag": 10, "latency": 30},
        "raft1:8443 + 2 (simulated)": {"lag": 11},
    }
    settings.setValue("graphs", json.dumps({"thresholds": old}))

    remaining = launch(qtbot, view, settings)

    assert stored.current.alerts.thresholds == {
        "prod": {
            "term": Threshold(above=99),
            P99: Threshold(above=20.5, notify=False),
            "metric:gauge:gone": Threshold(above=3, notify=False),
        },
        "raft1:8443": {"lag": Threshold(above=10, notify=False)},
    }
    assert remaining == {"raft1:8443 + 2": {"latency": 30}}  # its statistic is known once that cluster is shown


@pytest.mark.parametrize(("has_rest", "rpc"), [(True, "append_entries"), (False, "all RPCs")])
def test_old_latency_threshold_waits_for_the_lasting_rpc_type(
    qtbot: QtBot, view: ViewContext, settings: QSettings, stored: LiveSettings, has_rest: bool, rpc: str
) -> None:
    """A Go gateway's status has only the mix of all RPC types, and arrives before its first REST response."""
    settings.setValue("graphs", json.dumps({"thresholds": {"prod": {"latency": 20}}}))
    cluster = FakeGoCluster()
    cluster.fake.monitor.config = replace(cluster.fake.monitor.config, saved_id="prod")
    if not has_rest:
        cluster.answer = lambda _node, _call: None
    cluster.open()
    cluster.status("node-3")
    cluster.fake.tick()
    show(view, cluster.fake.monitor)
    assert launch(qtbot, view, settings) == {"prod": {"latency": 20}}

    cluster.run(40)

    assert launch(qtbot, view, settings) is None
    assert stored.current.alerts.thresholds == {"prod": {f"latency:{rpc}:p99": Threshold(above=20, notify=False)}}


def test_old_threshold_outlasts_failed_write(
    qtbot: QtBot, view: ViewContext, settings: QSettings, stored: LiveSettings
) -> None:
    settings.setValue("graphs", json.dumps({"thresholds": {"prod": {"lag": 10}}}))
    stored.file.path.write_text("[window", encoding="utf-8")
    assert launch(qtbot, view, settings) == {"prod": {"lag": 10}}

    stored.file.path.unlink()

    assert launch(qtbot, view, settings) is None
    assert stored.current.alerts.thresholds == {"prod": {"lag": Threshold(above=10, notify=False)}}
