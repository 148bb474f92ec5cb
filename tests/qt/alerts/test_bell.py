"""The bell counts and lists open alerts. The tray icon shows the worst health of all clusters."""

from collections.abc import Iterator
from typing import Any

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QAbstractItemModelTester, QSignalSpy, QTest
from PySide6.QtWidgets import QApplication
from pytestqt.qtbot import QtBot

from helios_desktop.core.alerts.alert import Alert
from helios_desktop.core.config.settings import AlertKind
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import Health
from helios_desktop.core.monitor.fleet import OpenCluster
from helios_desktop.qt.alerts.alerting import ClusterAlert
from helios_desktop.qt.alerts.bell import AlertBell, AlertsModel
from helios_desktop.qt.alerts.tray import SIZES_PX, Tray, _line, level_icon
from tests.qt.scene import NS, START_S, Story, view_of

START_NS = START_S * NS


class AlertSet:
    """Alerts of one cluster, and a bell that lists them."""

    def __init__(self, qtbot: QtBot) -> None:
        self.opened = OpenCluster(Story(name="prod <eu>").monitor.config)
        self.alerts: tuple[ClusterAlert, ...] = ()
        self.bell = AlertBell(view_of(Story()))
        self.bell.now_ns = lambda: START_NS + 130 * NS
        qtbot.addWidget(self.bell)

    def add(self, kind: AlertKind, *, until_s: int | None = None, after_s: int = 0, **more: Any) -> None:
        """Add an alert that began at the start."""
        until_ns = None if until_s is None else START_NS + until_s * NS
        alert = Alert(
            len(self.alerts) + 1,
            kind,
            "",
            more.get("text", "<b>So</b> it is."),
            more.get("severity", Severity.CRITICAL),
            START_NS,
            START_NS + after_s * NS,
            until_ns,
            more.get("times", 1),
        )
        self.alerts = (*self.alerts, ClusterAlert(self.opened, alert, 7, more.get("is_seen", False)))
        self.bell.show_alerts(self.alerts)


@pytest.fixture
def alert_set(qapp: QApplication, qtbot: QtBot) -> AlertSet:
    return AlertSet(qtbot)


def test_bell_counts_active_and_unseen_alerts(alert_set: AlertSet) -> None:
    assert (alert_set.bell.text(), alert_set.bell.accessibleName()) == ("", "No open alerts")
    width = alert_set.bell.width()
    alert_set.add("incident", is_seen=True)
    alert_set.add("not_recording", until_s=12)
    alert_set.add("observer_lost", until_s=12, is_seen=True)
    assert (alert_set.bell.text(), alert_set.bell.accessibleName()) == ("2", "2 open alerts")
    assert alert_set.bell.width() == width


def test_each_alert_has_its_duration_or_a_bound_if_its_end_was_missed(alert_set: AlertSet) -> None:
    alert_set.add("incident", times=4)
    alert_set.add("not_recording", until_s=12, after_s=11)
    alert_set.add("observer_lost", until_s=100, after_s=11)
    alerts = alert_set.bell.list
    alerts.refresh()
    where = "prod <eu>  ·  22:13:20"
    assert [alerts.model.parts(one) for one in alerts.model.alerts] == [
        ("Outage  4 times", where, "2\xa0min 10\xa0s"),
        ("Recording failed", where, "12\xa0s"),
        ("Connection lost", where, "up to 1\xa0min 40\xa0s"),
    ]
    text = alerts.model.data(alerts.model.index(1), Qt.ItemDataRole.AccessibleTextRole)
    assert text == f"Recording failed, resolved. <b>So</b> it is. {where}, 12\xa0s"


def test_enter_goes_to_the_selected_alert_and_all_can_be_marked_as_seen(alert_set: AlertSet) -> None:
    chosen, seen = QSignalSpy(alert_set.bell.chosen), QSignalSpy(alert_set.bell.seen)
    alert_set.add("incident")
    alert_set.add("not_recording")
    alert_set.bell.click()
    alerts = alert_set.bell.list
    assert alerts.isVisible()
    alerts.mark.click()
    QTest.keyClick(alerts.list, Qt.Key.Key_Down)
    QTest.keyClick(alerts.list, Qt.Key.Key_Return)
    assert (chosen.count(), chosen.at(0), seen.count()) == (1, [alert_set.alerts[1]], 1)
    assert not alerts.isVisible()


def test_long_sentence_has_more_lines(alert_set: AlertSet) -> None:
    alert_set.add("incident")
    alert_set.add("incident", text="node3 was partitioned, and node1 took over after 0.4 to 2.1 s. " * 2)
    alerts = alert_set.bell.list
    alerts.open()
    short, long = (alerts.list.visualRect(alerts.model.index(row)).height() for row in range(2))
    assert long > short
    assert alerts.list.height() >= short + long
    alerts.close()


def test_double_click_goes_to_the_alert_once(alert_set: AlertSet) -> None:
    alert_set.add("incident")
    alert_set.bell.show()
    alerts = alert_set.bell.list
    alerts.open()
    chosen = QSignalSpy(alert_set.bell.chosen)
    place = alerts.list.visualRect(alerts.model.index(0)).center()
    QTest.mouseClick(alerts.list.viewport(), Qt.MouseButton.LeftButton, pos=place)
    QTest.mouseDClick(alerts.list.viewport(), Qt.MouseButton.LeftButton, pos=place)
    assert chosen.count() == 1


def test_empty_list_says_so_and_why_there_are_no_notifications(alert_set: AlertSet) -> None:
    alert_set.bell.problem = "This desktop shows no notifications."
    alert_set.bell.click()
    assert alert_set.bell.list.note.text() == f"No alerts.\n{alert_set.bell.problem}"
    alert_set.bell.list.close()


def test_model_follows_the_rules_of_qt(alert_set: AlertSet) -> None:
    model = AlertsModel(view_of(Story()))
    tester = QAbstractItemModelTester(model, QAbstractItemModelTester.FailureReportingMode.Fatal)
    alert_set.add("incident")
    model.show(alert_set.alerts, START_NS)
    alert_set.add("not_recording", until_s=3)
    model.show(alert_set.alerts, START_NS)
    model.show(alert_set.alerts, START_NS + NS)
    model.show((), START_NS)
    assert tester.model() is model


@pytest.fixture
def tray(qapp: QApplication, live: Story) -> Iterator[Tray]:
    opened = OpenCluster(live.monitor.config)
    opened.monitor = live.monitor
    made = Tray(lambda: (opened,), lambda: 2)
    yield made
    made.set_enabled(False)


def test_name_is_no_markup_in_the_tray(live: Story) -> None:
    assert "<" not in _line(OpenCluster(live.monitor.config), Health.DEGRADED, "<b>x is unreachable")


def test_the_tray_shows_the_worst_cluster_by_shape_and_colour(tray: Tray, live: Story) -> None:
    tray.refresh()
    levels = [tray.level]
    assert tray.icon.toolTip() == "2 alerts\n● Demo: Healthy"
    live.frame("node1", "error", {"error": "Failed to retrieve cluster status", "node_stopped": True})
    tray.refresh()
    assert [*levels, tray.level] == [Health.HEALTHY, Health.DEGRADED]
    pictures = {level: level_icon(level).pixmap(22, 22).toImage() for level in Health}
    shapes = {
        level: [picture.pixelColor(x, y).lightness() > 90 for x in range(22) for y in range(22)]
        for level, picture in pictures.items()
    }
    assert len({tuple(shape) for shape in shapes.values()}) == len(Health)
    assert {size.width() for size in level_icon(Health.HEALTHY).availableSizes()} == set(SIZES_PX)


def test_tray_menu_offers_each_cluster_and_quit(tray: Tray) -> None:
    asked: list[object] = []
    tray.cluster_requested.connect(asked.append)
    tray.quit_requested.connect(lambda: asked.append("quit"))
    tray.refresh()
    tray.menu.aboutToShow.emit()
    actions = [action for action in tray.menu.actions() if not action.isSeparator()]
    assert [action.text() for action in actions] == [
        "Show Helios Desktop",
        "● Demo: Healthy",
        "Quit",
    ]
    actions[1].trigger()
    actions[2].trigger()
    assert isinstance(asked[0], OpenCluster)
    assert asked[1:] == ["quit"]
