"""Subscriptions: the switches apply at once, and what is turned off disturbs nothing else."""

import pytest
from PySide6.QtCore import Qt, QTimer
from PySide6.QtTest import QTest
from pytestqt.qtbot import QtBot

from helios_desktop.core.alerts.conditions import Alerts, check_alerts, find_conditions
from helios_desktop.core.cluster.history.series import SeriesKey
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import Phase
from helios_desktop.core.monitor.feeds import RelayedFeed
from helios_desktop.qt.commands.actions import ActionContext
from helios_desktop.qt.status.header import Header
from helios_desktop.qt.style.theme import theme_of
from helios_desktop.qt.subscriptions.toggles import traffic_text
from helios_desktop.qt.view_context import ViewContext
from helios_desktop.qt.wording.connection_text import connection_summary
from helios_gateway.simulation.engine.faults import Stop
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.support.captured_cluster import FakeGoCluster
from tests.support.fakes import FakeCluster, show, view_of
from tests.support.qt.simulated import FakeDemoCluster
from tests.support.qt.user import click, press


def header_of(qtbot: QtBot, view: ViewContext) -> Header:
    header = Header(view)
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
    assert header.subscriptions.accessibleName() == f"Subscriptions, {len(Topic) - 1} of {len(Topic)}"
    live.sent_subscribe("node1", live.monitor.topics)
    click(popover.none)
    assert not any(switch.isChecked() for switch in popover.switches.values())
    assert popover.switches[Topic.UPTIME].traffic == "off since 22:13"
    click(popover.all)
    assert live.monitor.topics == ALL_TOPICS
    assert popover.isVisible() is True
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


def test_popover_is_below_its_button_and_follows_the_cluster_while_it_is_open(qtbot: QtBot, live: FakeCluster) -> None:
    view = view_of(live)
    header = header_of(qtbot, view)
    button = header.subscriptions
    popover = header.subscriptions.popover
    (timer,) = popover.findChildren(QTimer, options=Qt.FindChildOption.FindDirectChildrenOnly)
    timer.setInterval(1)
    click(button)
    corner = button.mapToGlobal(button.rect().bottomRight())
    assert popover.geometry().right() == pytest.approx(corner.x(), abs=4)
    assert popover.y() > corner.y()
    assert popover.testAttribute(Qt.WidgetAttribute.WA_NoMouseReplay)
    press(popover, "Return")
    assert live.monitor.topics == ALL_TOPICS - {Topic.STATUS}
    for index in (900, 950, 990):
        live.frame("node2", "snapshot", {"index": index, "size_bytes": 1})
        live.wait(3)
    qtbot.waitUntil(lambda: popover.switches[Topic.SNAPSHOT].traffic == "last 3\xa0s ago")
    show(view, None)
    qtbot.waitUntil(popover.isHidden)
    assert not timer.isActive()


def refusals(header: Header) -> list[str]:
    """Return why the command for the popover, and that for the first switch, are not available."""
    return [action.needs(ActionContext(is_connected=True)) for action in header.subscriptions.create_actions()[:2]]


def test_command_toggles_a_topic_and_a_narrow_button_counts_only_if_one_is_off(qtbot: QtBot, live: FakeCluster) -> None:
    header = header_of(qtbot, view_of(live))
    header.setFixedWidth(900)
    status = header.subscriptions.create_actions()[1]
    assert refusals(header) == ["", ""]
    assert status.is_on is not None
    for is_on, text in ((False, f"{len(Topic) - 1} of {len(Topic)}"), (True, "")):
        status.run()
        assert (Topic.STATUS in live.monitor.topics) == is_on
        assert status.is_on() == is_on
        assert header.subscriptions.text() == text


def test_etcd_has_no_subscriptions(qtbot: QtBot, fake: FakeCluster) -> None:
    fake.phase("10.0.0.1:2379", Phase.CONNECTING, source="etcd")
    fake.phase("10.0.0.2:2379", Phase.CONNECTING)  # not recognised yet
    header = header_of(qtbot, view_of(fake))
    assert header.subscriptions.isHidden()
    assert refusals(header) == ["Only Helios gateways have subscriptions."] * 2


def test_switches_are_disabled_if_the_gateway_passes_on_everything(qtbot: QtBot, live: FakeCluster) -> None:
    live.monitor.subscribe(frozenset())
    live.monitor.feed = RelayedFeed(live.monitor)
    header = header_of(qtbot, view_of(live))
    click(header.subscriptions)
    popover = header.subscriptions.popover
    press(popover, "Return")
    assert all(switch.isChecked() and not switch.isEnabled() for switch in popover.switches.values())
    assert popover.all.isVisible() is False
    assert popover.none.isVisible() is False
    assert refusals(header) == ["", popover.note.text()]


def test_data_that_a_gateway_never_pushes_counts_as_arriving() -> None:
    cluster = FakeGoCluster("node-3")
    cluster.open()
    cluster.run(18)
    state = cluster.fake.monitor.state
    now_ns = cluster.fake.now_ns
    assert traffic_text(state, Topic.LATENCY, now_ns) == "last 1\xa0s ago"
    assert traffic_text(state, Topic.STATUS, now_ns).endswith(" per minute")
    assert traffic_text(state, Topic.PEER_CHANGES, now_ns) == "no messages yet"


@pytest.mark.slow
@pytest.mark.parametrize("topic", Topic)
async def test_topic_that_is_off_disturbs_nothing_else(topic: Topic) -> None:
    made = FakeDemoCluster()
    monitor = made.fake.monitor
    await made.run(20)
    first = monitor.log.end
    follower = next(node for node in monitor.state.members if node != made.leader)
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
    assert state.health.level == Health.HEALTHY
    assert state.gaps == ()
    assert state.blind_spans == ()
    assert state.recent_findings == ()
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
    made = FakeDemoCluster()
    await made.run(10)
    leader = made.leader
    monitor = made.fake.monitor
    made.subscribe(ALL_TOPICS - {Topic.STATUS})
    header = header_of(qtbot, view_of(made.fake))
    assert header.headline == (
        "Status is turned off",
        "",
        "Until you turn it on, health is unknown, and an outage raises no alert.",
        "",
    )
    await made.fault(Stop(leader))
    await made.run(15)
    assert not monitor.state.open_incidents
    assert header.turn_on.isVisible() is True
    assert header.why.isVisible() is False
    click(header.turn_on)
    made.subscribe(monitor.topics)
    await made.run(8)
    assert [incident.nodes for incident in monitor.state.open_incidents] == [(leader,)]
