"""Tests for the subscription switches and the effects of turning a topic off."""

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
from helios_desktop.qt.widgets.heading import Headline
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


def test_switches_apply_immediately(qtbot: QtBot, live: FakeCluster) -> None:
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

    # The popover stays open until Escape is pressed.
    assert popover.isVisible()
    QTest.keyClick(popover, Qt.Key.Key_Escape)
    assert not popover.isVisible()


@pytest.mark.parametrize("by_keyboard", [False, True])
def test_focus_ring_only_for_keyboard(qtbot: QtBot, live: FakeCluster, by_keyboard: bool) -> None:
    header = header_of(qtbot, view_of(live))
    header.setAttribute(Qt.WidgetAttribute.WA_KeyboardFocusChange, by_keyboard)

    click(header.subscriptions)
    switch = header.subscriptions.popover.switches[Topic.STATUS]
    qtbot.waitUntil(switch.hasFocus)

    assert (switch.grab().toImage().pixelColor(1, switch.height() // 2) == theme_of(switch).accent) is by_keyboard
    header.subscriptions.popover.close()


def test_popover_position_and_live_updates(qtbot: QtBot, live: FakeCluster) -> None:
    view = view_of(live)
    header = header_of(qtbot, view)
    button = header.subscriptions
    popover = header.subscriptions.popover
    (timer,) = popover.findChildren(QTimer, options=Qt.FindChildOption.FindDirectChildrenOnly)
    timer.setInterval(1)

    # The popover opens below its button, aligned to the right.
    click(button)
    corner = button.mapToGlobal(button.rect().bottomRight())
    assert popover.geometry().right() == pytest.approx(corner.x(), abs=4)
    assert popover.y() > corner.y()
    assert popover.testAttribute(Qt.WidgetAttribute.WA_NoMouseReplay)

    # Return toggles the first switch.
    press(popover, "Return")
    assert live.monitor.topics == ALL_TOPICS - {Topic.STATUS}

    # The traffic text updates while the popover is open.
    for index in (900, 950, 990):
        live.frame("node2", "snapshot", {"index": index, "size_bytes": 1})
        live.wait(3)
    qtbot.waitUntil(lambda: popover.switches[Topic.SNAPSHOT].traffic == "last 3\xa0s ago")

    # Closing the cluster closes the popover and stops its timer.
    show(view, None)
    qtbot.waitUntil(popover.isHidden)
    assert not timer.isActive()


def disabled_reasons(header: Header) -> list[str]:
    """Return why the popover action and the first topic's action are disabled ("" if enabled)."""
    return [action.needs(ActionContext(is_connected=True)) for action in header.subscriptions.create_actions()[:2]]


def test_action_toggles_topic(qtbot: QtBot, live: FakeCluster) -> None:
    header = header_of(qtbot, view_of(live))
    header.setFixedWidth(900)
    status = header.subscriptions.create_actions()[1]
    assert disabled_reasons(header) == ["", ""]
    assert status.is_on is not None

    # In a narrow header, the button shows a count only while a topic is off.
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
    assert disabled_reasons(header) == ["Only Helios gateways have subscriptions."] * 2


def test_relayed_feed_disables_switches(qtbot: QtBot, live: FakeCluster) -> None:
    live.monitor.subscribe(frozenset())
    live.monitor.feed = RelayedFeed(live.monitor)
    header = header_of(qtbot, view_of(live))

    click(header.subscriptions)
    popover = header.subscriptions.popover
    press(popover, "Return")

    assert all(switch.isChecked() and not switch.isEnabled() for switch in popover.switches.values())
    assert not popover.all.isVisible()
    assert not popover.none.isVisible()
    assert disabled_reasons(header) == ["", popover.note.text()]


def test_traffic_text_includes_polled_data() -> None:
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
async def test_unsubscribing_has_no_side_effects(topic: Topic) -> None:
    cluster = FakeDemoCluster()
    monitor = cluster.fake.monitor
    await cluster.run(20)
    first_event = monitor.log.end
    follower = next(node for node in monitor.state.members if node != cluster.leader)
    alerts = Alerts()

    # Turn the topic off for 20 seconds, then on again.
    for topics in (ALL_TOPICS - {topic}, ALL_TOPICS):
        cluster.subscribe(topics)
        for _second in range(20):
            await cluster.run(1)
            assert monitor.state.health.level is Health.HEALTHY or topic is Topic.STATUS
            assert connection_summary(monitor.state, cluster.fake.now_ns).text == "Live"
            alerts, new_alerts = check_alerts(alerts, find_conditions(monitor.state), cluster.fake.now_ns)
            assert not new_alerts

    state = monitor.state
    assert state.health.level == Health.HEALTHY
    assert state.gaps == ()
    assert state.blind_spans == ()
    assert state.recent_findings == ()
    events = [monitor.log[number] for number in range(first_event, monitor.log.end)]
    assert [event.type for event in events if event.severity > Severity.INFO] == ["subscription"] * 2

    # Only the topic's own series has a break.
    for key, series_topic in (
        (SeriesKey("commit_rate", "", "value"), Topic.STATUS),
        (SeriesKey("peer", follower, "p99"), Topic.LATENCY),
    ):
        series = monitor.series.get(key)
        assert series is not None
        assert len(series.breaks_s) == (topic is series_topic)


async def test_status_off_shows_warning(qtbot: QtBot) -> None:
    cluster = FakeDemoCluster()
    await cluster.run(10)

    cluster.subscribe(ALL_TOPICS - {Topic.STATUS})
    header = header_of(qtbot, view_of(cluster.fake))

    explanation = "Until you turn it on, health is unknown, and an outage raises no alert."
    assert header.headline == Headline(text="Status is turned off", duration="", sentence=explanation, warning="")


async def test_resubscribe_detects_fault(qtbot: QtBot) -> None:
    cluster = FakeDemoCluster()
    await cluster.run(10)
    leader = cluster.leader
    monitor = cluster.fake.monitor
    cluster.subscribe(ALL_TOPICS - {Topic.STATUS})
    header = header_of(qtbot, view_of(cluster.fake))

    # The failure goes undetected while status updates are off.
    await cluster.fault(Stop(leader))
    await cluster.run(15)
    assert not monitor.state.open_incidents
    assert header.turn_on.isVisible()
    assert not header.why.isVisible()

    click(header.turn_on)
    cluster.subscribe(monitor.topics)
    await cluster.run(8)

    assert [incident.nodes for incident in monitor.state.open_incidents] == [(leader,)]
