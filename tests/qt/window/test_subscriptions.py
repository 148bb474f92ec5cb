"""Subscriptions: the switches apply at once, and what is turned off disturbs nothing else."""

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from pytestqt.qtbot import QtBot

from helios_desktop.core.alerts.conditions import Alerts, check_alerts, find_conditions
from helios_desktop.core.cluster.history.series import SeriesKey
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import Phase
from helios_desktop.core.model.topics import ALL_TOPICS, Topic
from helios_desktop.core.monitor.feeds import RelayedFeed
from helios_desktop.qt.style.theme import theme_of
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.window.header import Header
from helios_desktop.qt.window.subscriptions import traffic_text
from helios_desktop.qt.wording.connection_text import connection_summary
from helios_gateway.simulation.engine.faults import Stop
from tests.qt.simulated import SimulatedFake
from tests.qt.user import click
from tests.support.captured_cluster import RealCluster
from tests.support.fakes import FakeCluster, view_of


def header_of(qtbot: QtBot, view: ViewContext) -> Header:
    header = Header(view, bool, bool)
    qtbot.addWidget(header)
    header.resize(1280, 124)
    header.show()
    header.refresh()
    return header


def test_switches_apply_at_once_and_only_escape_closes_the_popover(qtbot: QtBot, live: FakeCluster) -> None:
    header = header_of(qtbot, view_of(live))
    click(header.subscriptions)
    popover = header.subscriptions.popover
    click(popover.switches[Topic.UPTIME])
    assert live.monitor.topics == ALL_TOPICS - {Topic.UPTIME}
    assert header.subscriptions.accessibleName() == "Subscriptions, 6 of 7"
    live.sent_subscribe("node1", live.monitor.topics)
    click(popover.none)
    assert not any(switch.isChecked() for switch in popover.switches.values())
    assert popover.switches[Topic.UPTIME].traffic == "off since 22:13"
    click(popover.all)
    assert (live.monitor.topics, popover.isVisible()) == (ALL_TOPICS, True)
    QTest.keyClick(popover, Qt.Key.Key_Escape)
    assert not popover.isVisible()


@pytest.mark.parametrize("by_keyboard", [False, True])
def test_first_switch_has_a_focus_ring_only_for_the_keyboard(
    qtbot: QtBot, live: FakeCluster, by_keyboard: bool
) -> None:
    header = header_of(qtbot, view_of(live))
    header.setAttribute(Qt.WidgetAttribute.WA_KeyboardFocusChange, by_keyboard)
    click(header.subscriptions)
    switch = header.subscriptions.popover.switches[Topic.STATUS]
    qtbot.waitUntil(switch.hasFocus)
    assert (switch.grab().toImage().pixelColor(1, switch.height() // 2) == theme_of(switch).accent) is by_keyboard
    header.subscriptions.popover.close()


def test_etcd_has_no_subscriptions(qtbot: QtBot, fake: FakeCluster) -> None:
    fake.phase("10.0.0.1:2379", Phase.CONNECTING, source="etcd")
    assert header_of(qtbot, view_of(fake)).subscriptions.isHidden()


def test_switches_are_disabled_if_the_gateway_passes_on_everything(qtbot: QtBot, live: FakeCluster) -> None:
    live.monitor.feed = RelayedFeed(live.monitor)
    header = header_of(qtbot, view_of(live))
    click(header.subscriptions)
    assert not any(switch.isEnabled() for switch in header.subscriptions.popover.switches.values())


def test_data_that_a_gateway_never_pushes_counts_as_arriving() -> None:
    cluster = RealCluster("node-3")
    cluster.open()
    cluster.run(18)
    state, now_ns = cluster.fake.monitor.state, cluster.fake.now_ns
    assert traffic_text(state, Topic.LATENCY, now_ns) == "last 1\xa0s ago"
    assert traffic_text(state, Topic.STATUS, now_ns).endswith(" per minute")
    assert traffic_text(state, Topic.PEER_CHANGES, now_ns) == "no messages yet"


@pytest.mark.slow
@pytest.mark.parametrize("topic", Topic)
async def test_topic_that_is_off_disturbs_nothing_else(topic: Topic) -> None:
    made = SimulatedFake()
    monitor = made.fake.monitor
    await made.run(20)
    first, follower = monitor.log.end, next(node for node in monitor.state.members if node != made.leader)
    alerts = Alerts()
    for topics in (ALL_TOPICS - {topic}, ALL_TOPICS):
        made.subscribe(topics)
        for _second in range(20):
            await made.run(1)
            assert monitor.state.health.level is Health.HEALTHY or topic is Topic.STATUS
            assert connection_summary(monitor.state, made.fake.now_ns).text == "Live"
            alerts, began = check_alerts(alerts, find_conditions(monitor.state), made.fake.now_ns)
            assert not began
    state = monitor.state
    assert (state.health.level, state.gaps, state.blind_spans, state.recent_findings) == (Health.HEALTHY, (), (), ())
    events = [monitor.log[number] for number in range(first, monitor.log.end)]
    assert [event.type for event in events if event.severity > Severity.INFO] == ["subscription"] * 2
    for key, own in (
        (SeriesKey("commit_rate", "", "value"), Topic.STATUS),
        (SeriesKey("peer", follower, "p99"), Topic.LATENCY),
    ):
        series = monitor.series.get(key)
        assert series is not None
        assert len(series.breaks_s) == (topic is own)


async def test_status_off_is_the_headline_and_a_fault_is_found_when_it_is_on_again(qtbot: QtBot) -> None:
    made = SimulatedFake()
    await made.run(10)
    leader, monitor = made.leader, made.fake.monitor
    made.subscribe(ALL_TOPICS - {Topic.STATUS})
    header = header_of(qtbot, view_of(made.fake))
    assert header.headline == ("Status is turned off", "", "Health is unknown until you turn it on.")
    await made.fault(Stop(leader))
    await made.run(15)
    assert not monitor.state.open_incidents
    assert (header.turn_on.isVisible(), header.why.isVisible()) == (True, False)
    click(header.turn_on)
    made.subscribe(monitor.topics)
    await made.run(8)
    assert [incident.nodes for incident in monitor.state.open_incidents] == [(leader,)]
