"""Tests for the node card widgets: order, layout, links and stale values."""

import re
from itertools import pairwise
from pathlib import Path

import pytest
from PySide6.QtCore import QEvent, QPoint
from PySide6.QtWidgets import QApplication, QLabel, QScrollArea, QWidget
from pytestqt.qtbot import QtBot

from helios_desktop.core.model.member_colours import member_colours
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_desktop.qt.status.card_text import Card, CardValue
from helios_desktop.qt.status.node_cards import CardShape, NodeCard, NodeCards
from helios_desktop.qt.style.style_sheet import PAD
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.widgets.labels import Symbol
from helios_gateway.simulation.engine.faults import Partition, Start, Stop
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.qt.rings import Ring
from tests.support.fakes import FakeCluster
from tests.support.qt.fakes import show, view_of
from tests.support.qt.simulated import FakeDemoCluster
from tests.support.qt.user import click
from tests.support.recordings import NODES, advance_cluster, start_recorded_cluster


@pytest.fixture
def nodes(qtbot: QtBot, view: ViewContext) -> NodeCards:
    """Return a visible row of node cards."""
    cards = NodeCards(view)
    cards.stack(None)
    qtbot.addWidget(cards)
    cards.resize(1280, 80)
    cards.show()
    return cards


def test_leader_card_without_observed_election(nodes: NodeCards, view: ViewContext, live: FakeCluster) -> None:
    """The card does not say since when the node has been leader."""
    show(view, live.monitor)
    nodes.refresh()

    assert list(nodes.cards) == ["node1", "node2", "node3"]
    leader = nodes.cards["node1"].card
    assert leader.state == "Leader"
    assert not leader.is_lost
    assert (
        " ".join(leader.text.split())
        == "node1: Leader, Term 4, Commit 104,221, Applied 104,221, Lag 0, Uptime —, Last snapshot —"
    )


@pytest.mark.slow
@pytest.mark.parametrize(("fault", "state"), [(Stop, "Down"), (Partition, "Partitioned")])
async def test_lost_leader_keeps_position_and_values(
    nodes: NodeCards, view: ViewContext, fault: type[Stop | Partition], state: str
) -> None:
    cluster = FakeDemoCluster()
    await cluster.run(60)
    leader = cluster.leader

    await cluster.fault(Stop(leader) if fault is Stop else Partition((leader,)))
    await cluster.run(30)
    show(view, cluster.fake.monitor)
    nodes.refresh()

    assert list(nodes.cards) == ["node1", "node2", "node3"]
    old_leader = nodes.cards[leader]
    new_leader = nodes.cards[cluster.leader]
    assert old_leader.card.node == leader
    assert old_leader.card.state == state
    assert old_leader.card.is_lost
    assert old_leader.card.cause.startswith("since")
    assert old_leader.card.values[0].text.isdigit()
    assert old_leader.card.values[0].is_old is (fault is Stop)  # a partitioned node still reports
    assert new_leader.card.state == "Leader"
    assert "since" in new_leader.card.note
    assert ("Uptime —" in old_leader.card.text) is (fault is Stop)

    # Once reports stop, both cards show their last known state.
    for node in nodes.cards:
        cluster.fake.sent_subscribe(node, frozenset())
    cluster.fake.wait(42)
    show(view, cluster.fake.monitor)
    nodes.refresh()
    assert old_leader.card.state == ("was unreachable" if fault is Stop else "was partitioned")
    assert new_leader.card.state == "was leader"


def test_stale_card_shows_last_role_and_age(nodes: NodeCards, view: ViewContext, live: FakeCluster) -> None:
    live.wait(42)

    show(view, live.monitor)
    nodes.refresh()

    card = nodes.cards["node1"].card
    assert card.state == "was leader"
    assert card.is_past
    assert card.note == "42\xa0s ago"
    assert card.values[0] == CardValue("Term", "4", is_old=True)


def test_click_toggles_node_selection(nodes: NodeCards, view: ViewContext, live: FakeCluster) -> None:
    show(view, live.monitor)
    nodes.refresh()
    card = nodes.cards["node2"]

    click(card)
    assert view.node == "node2"

    click(card)
    assert view.node is None


def test_many_cards_wrap_without_overlap(nodes: NodeCards, view: ViewContext) -> None:
    cluster = FakeDemoCluster(nodes=9)
    show(view, cluster.fake.monitor)
    nodes.refresh()

    nodes.resize(nodes.width(), nodes.sizeHint().height())
    QApplication.processEvents()

    rects = [card.geometry() for card in nodes.cards.values()]
    assert len(rects) == 9
    assert not any(rect.intersects(other) for index, rect in enumerate(rects) for other in rects[index + 1 :])
    assert max(rect.bottom() for rect in rects) < nodes.height()


def test_unsubscribed_value_is_a_link(qtbot: QtBot, nodes: NodeCards, view: ViewContext, live: FakeCluster) -> None:
    show(view, live.monitor)
    live.sent_subscribe("node1", ALL_TOPICS - {Topic.UPTIME})
    nodes.refresh()
    (link,) = (link for link in nodes.cards["node2"].links if link.isVisible())

    with qtbot.waitSignal(view.subscriptions_requested):
        click(link)
    assert link.accessibleName() == "Uptime of node2: turned off"
    assert view.node is None

    live.sent_subscribe("node1", ALL_TOPICS)
    nodes.refresh()
    assert link.isHidden()


async def test_restart_discards_old_uptime() -> None:
    cluster = FakeDemoCluster()
    await cluster.run(31)
    node = cluster.leader

    await cluster.fault(Stop(node))
    await cluster.run(11)
    await cluster.fault(Start(node))

    for _second in range(12):
        await cluster.run(1)
        state = cluster.fake.monitor.state
        assert state.health.members[node].is_lost or (state.nodes[node].uptime_ns or 0) <= 13 * 10**9


def texts_on(card: QWidget) -> list[str]:
    """Return the card's visible texts, asserting that none is clipped."""
    for _level in range(5):  # each nested layout needs its own pass
        QApplication.sendPostedEvents()
    labels = [label for label in card.findChildren(QLabel) if label.isVisible() and label.text()]
    clipped_texts = [
        label.text() for label in labels if label.fontMetrics().horizontalAdvance(label.text()) > label.width()
    ]
    assert clipped_texts == []
    return [label.text() for label in labels]


@pytest.mark.slow
def test_cards_adapt_to_width_and_members(nodes: NodeCards, view: ViewContext, live: FakeCluster) -> None:
    show(view, Ring(names=tuple(letter * 60 for letter in "abc")).fake.monitor)

    # Narrower cards show fewer values.
    counts = []
    for width in (*range(1_600, 850, -50), 500):
        nodes.resize(width, 300)
        counts.append(len(texts_on(nodes.cards["b" * 60])))
    assert counts == sorted(counts, reverse=True)
    assert counts[0] == 2 + 2 * 6 > counts[-1]

    show(view, Ring(names=tuple("abcdefghijk")).fake.monitor)
    nodes.resize(900, 300)
    assert texts_on(nodes.cards["b"]) == ["b", "Follower"], "three rows have only titles"

    # Switching clusters removes the previous cluster's cards.
    show(view, live.monitor)
    nodes.refresh()
    assert [card.card.node for card in nodes.findChildren(NodeCard) if card.isVisible()] == ["node1", "node2", "node3"]

    # The leader's star uses the member's colour.
    (symbol,) = nodes.cards["node1"].findChildren(Symbol)
    star = symbol.pixmap().toImage()
    assert star.pixelColor(star.rect().center()).name() == member_colours({}, nodes.cards)["node1"].dark


@pytest.mark.parametrize(
    ("shape", "expected"),
    [
        (
            CardShape(900, {}, 80),
            ["3 s ago", "slow  ·  its disk needs far more time for each write than it usually does"],
        ),
        (
            CardShape(900, {"Term": 30}, 80),
            ["slow  ·  its disk needs far more time for each write than it usually does", "Term", "4"],
        ),
        (CardShape(250, {}, 26), ["slow"]),
    ],
)
def test_cause_is_shortened_to_fit(qtbot: QtBot, view: ViewContext, shape: CardShape, expected: list[str]) -> None:
    card = NodeCard(view)
    cause = ("slow", "its disk needs far more time for each write than it usually does")
    qtbot.addWidget(card)
    card.resize(shape.text_px + 2 * PAD, 80)
    card.show()

    card.show_card(Card("a", "dot", "Follower", "3 s ago", (CardValue("Term", "4"),), cause), DARK.text, shape)

    assert texts_on(card) == ["a", "Follower", *expected]


@pytest.mark.parametrize(
    ("width", "expected"),
    [(400, "Not responding, was leader"), (200, "Not responding"), (168, "Not responding"), (130, "Not.*…")],
)
def test_state_is_elided_before_name(qtbot: QtBot, view: ViewContext, width: int, expected: str) -> None:
    card = NodeCard(view)
    qtbot.addWidget(card)
    card.resize(width + 2 * PAD, 80)
    card.show()

    content = Card("node1", "cross", "Not responding", state_detail="was leader")
    card.show_card(content, DARK.text, CardShape(width, {}, 80))

    assert re.fullmatch(f"node1 {expected}", " ".join(texts_on(card)))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("count", "width", "rows"), [(5, 640, 2), (5, 800, 1), (6, 1_280, 2), (6, 1_366, 2), (6, 1_920, 1)]
)
def test_row_count_depends_on_width(nodes: NodeCards, view: ViewContext, count: int, width: int, rows: int) -> None:
    show(view, Ring(count).fake.monitor)

    nodes.resize(width, 300)
    QApplication.sendPostedEvents()

    assert len({card.y() for card in nodes.cards.values()}) == rows


def test_long_name_is_not_elided_if_it_fits(nodes: NodeCards, view: ViewContext) -> None:
    show(view, Ring(names=("amsterdam-primary", "berlin", "cork")).fake.monitor)
    nodes.refresh()

    assert texts_on(nodes.cards["amsterdam-primary"])[0] == "amsterdam-primary"


async def test_subscription_link_disabled_in_replay(nodes: NodeCards, view: ViewContext, tmp_path: Path) -> None:
    fake = await start_recorded_cluster(tmp_path / "off.journal")
    fake.go_live()
    fake.sent_subscribe("node1", ALL_TOPICS - {Topic.UPTIME})
    await fake.monitor.close_recording()

    show(view, await open_replay(tmp_path / "off.journal", fake.monitor.config))
    nodes.refresh()

    assert [link.isEnabled() for link in nodes.cards["node2"].links if link.isVisible()] == [False]


def test_cards_show_same_commit_immediately(qtbot: QtBot, live: FakeCluster) -> None:
    """The cards agree as soon as all nodes have reported the same index."""
    advance_cluster(live, 20)
    qtbot.addWidget(cards := NodeCards(view_of(live)))

    for node in NODES:
        live.status(node, commit=104_300)
    cards.refresh()

    assert [widget.card.values[1].text.split() for widget in cards.cards.values()] == [["104,300"]] * 3


def test_narrow_cards_keep_numbers_apart(nodes: NodeCards, view: ViewContext, live: FakeCluster) -> None:
    show(view, live.monitor)

    for width in range(600, 900, 20):
        nodes.resize(width, 80)
        for _level in range(5):  # each nested layout needs its own pass
            QApplication.sendPostedEvents()
        card = nodes.cards["node1"]
        numbers = [label for label in card.findChildren(QLabel) if label.isVisible() and label.text()[:1].isdigit()]
        assert len(numbers) > 1
        for left, right in pairwise(numbers):
            distance = right.mapToGlobal(QPoint()).x() - left.mapToGlobal(QPoint()).x()
            assert distance - left.sizeHint().width() >= 13, width


def test_removed_cards_disappear(nodes: NodeCards, view: ViewContext, live: FakeCluster) -> None:
    show(view, live.monitor)
    nodes.refresh()

    show(view, Ring(names=("node1", "other")).fake.monitor)
    nodes.refresh()
    assert [card.card.node for card in nodes.findChildren(NodeCard) if card.isVisible()] == ["node1", "other"]

    QApplication.sendPostedEvents(None, QEvent.Type.DeferredDelete)
    assert len(nodes.findChildren(NodeCard)) == 2


def count_in_view(nodes: NodeCards) -> int:
    """Return the number of cards that can be seen without scrolling."""
    texts_on(nodes)
    (area,) = nodes.findChildren(QScrollArea)
    return sum(card.geometry().bottom() < area.height() for card in nodes.cards.values())


def test_compact_cards_scroll_and_name_losses(nodes: NodeCards, view: ViewContext) -> None:
    ring = Ring(8)
    ring.down = frozenset({"node8"})
    ring.fake.phase("node8", Phase.BACKOFF, Cause.REFUSED, attempt=1)
    ring.beat(2)
    nodes.resize(420, 400)
    nodes.stack(300)
    show(view, ring.fake.monitor)
    assert count_in_view(nodes) == 8
    assert nodes.losses.text() == ""

    nodes.stack(150)
    assert count_in_view(nodes) == 4
    assert nodes.sizeHint().height() <= 150
    assert nodes.losses.isVisible()
    assert nodes.losses.text() == "node8 unreachable"

    nodes.stack(150, reserve_px=200)
    assert count_in_view(nodes) == 7


def test_compact_cards_share_column_titles(nodes: NodeCards, view: ViewContext, live: FakeCluster) -> None:
    nodes.stack(100)
    show(view, live.monitor)
    heading = nodes.losses.parentWidget()
    assert heading is not None

    counts = []
    for width in range(360, 210, -15):
        nodes.resize(width, 100)
        titles = texts_on(heading)
        name, state, *values = texts_on(nodes.cards["node1"])
        assert (name, state) == ("node1", "Leader")
        assert values == [{"Term": "4", "Commit": "104,221", "Lag": "0"}[title] for title in titles]
        assert left_edges(heading) == left_edges(nodes.cards["node1"])[2:]
        counts.append(len(titles))
    assert counts[0] == 3 > counts[-1]

    nodes.stack(600)
    assert not heading.isVisible()
    assert "Term" in texts_on(nodes.cards["node1"])


def left_edges(widget: QWidget) -> list[int]:
    labels = (label for label in widget.findChildren(QLabel) if label.isVisible() and label.text())
    return [label.mapToGlobal(QPoint()).x() for label in labels]
