"""The seven topics: a switch subscribes, and its symbol says whether messages arrive."""

import pytest
from pytestqt.qtbot import QtBot

from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.model.topics import Topic
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.timeline.topic_switches import TopicSwitches
from helios_desktop.qt.view import ViewContext
from tests.qt.real_cluster import RealCluster
from tests.qt.recorded import Recorded
from tests.qt.scene import Story


def switches_of(qtbot: QtBot, view: ViewContext) -> TopicSwitches:
    made = TopicSwitches(view)
    qtbot.addWidget(made)
    return made


def arriving(topics: TopicSwitches) -> set[Topic]:
    """Return the topics whose switch has a filled dot."""
    return {topic for topic, switch in topics.switches.items() if switch._symbol == "dot"}


def state_of(topics: TopicSwitches, topic: Topic) -> str:
    """What a screen reader says, without the name of the topic."""
    return topics.switches[topic].accessibleName().partition(": ")[2]


@pytest.fixture
def topics(qtbot: QtBot, live: Story) -> TopicSwitches:
    """Give the switches of a cluster that is live."""
    view = ViewContext(DARK, TimeStyle.UTC)
    view.show(live.monitor)
    return switches_of(qtbot, view)


def test_switch_unsubscribes_and_subscribes_again(live: Story, topics: TopicSwitches) -> None:
    assert all(switch.isChecked() for switch in topics.switches.values())
    topics.switches[Topic.UPTIME].click()
    assert live.monitor.asked == [frozenset(Topic) - {Topic.UPTIME}]
    assert state_of(topics, Topic.UPTIME) == "off"
    topics.menu.actions()[list(Topic).index(Topic.UPTIME)].trigger()
    assert live.monitor.asked[-1] == frozenset(Topic)


def test_topic_without_messages_says_so_until_one_arrives(live: Story, topics: TopicSwitches) -> None:
    assert state_of(topics, Topic.UPTIME) == "no messages yet"
    for node in ("node1", "node2", "node3"):
        live.frame(node, "uptime", {"current_uptime": "24h30m0s", "total_sessions": 5, "total_uptime": "720h15m30s"})
    live.now_s += 4
    topics.refresh()
    assert state_of(topics, Topic.UPTIME) in ("0.3 per second", "last 4\xa0s ago")
    assert state_of(topics, Topic.PEER_CHANGES) == "no messages yet"


def test_data_that_a_gateway_never_pushes_counts_as_arriving(qtbot: QtBot) -> None:
    cluster = RealCluster("node-3")
    cluster.open()
    cluster.run(18)
    view = ViewContext(DARK, TimeStyle.UTC)
    view.show(cluster.story.monitor)
    topics = switches_of(qtbot, view)
    assert state_of(topics, Topic.LATENCY) == "last 1\xa0s ago"
    assert arriving(topics) == set(Topic) - {Topic.STATE_CHANGES, Topic.PEER_CHANGES}
    cluster.lose("node-3", Cause.SERVER_CLOSED)
    topics.refresh()
    assert not arriving(topics)


def test_topics_of_a_replay_cannot_be_changed(qtbot: QtBot, live: Story) -> None:
    view = ViewContext(DARK, TimeStyle.UTC)
    replayed = Recorded(live.monitor.config, None)
    replayed.state = live.monitor.state
    view.show(replayed)
    topics = switches_of(qtbot, view)
    assert not any(switch.isEnabled() for switch in topics.switches.values())
    assert "replay" in topics.switches[Topic.STATUS].toolTip()
