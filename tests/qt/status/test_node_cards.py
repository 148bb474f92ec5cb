"""Node cards: each keeps its place, and stale values are marked."""

import re
from itertools import pairwise
from pathlib import Path

import pytest
from PySide6.QtCore import QPoint
from PySide6.QtWidgets import QApplication, QLabel
from pytestqt.qtbot import QtBot

from helios_desktop.core.model.member_colours import member_colours
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.qt.status.card_text import Card, CardValue
from helios_desktop.qt.status.node_cards import NodeCard, NodeCards
from helios_desktop.qt.style.style_sheet import PAD
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.view_context import ViewContext
from helios_desktop.qt.widgets.labels import Symbol
from helios_gateway.simulation.engine.faults import Partition, Start, Stop
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.qt.rings import Ring
from tests.support.fakes import FakeCluster, show, view_of
from tests.support.qt.simulated import FakeDemoCluster
from tests.support.qt.user import click
from tests.support.recordings import NODES, begin, go_on


@pytest.fixture
def nodes(qtbot: QtBot, view: ViewContext) -> NodeCards:
    """Give the row of nodes."""
    made = NodeCards(view)
    qtbot.addWidget(made)
    made.resize(1280, 80)
    made.show()
    return made


def test_leader_has_no_time_if_its_election_was_not_seen(
    nodes: NodeCards, view: ViewContext, live: FakeCluster
) -> None:
    show(view, live.monitor)
    nodes.refresh()
    assert list(nodes.cards) == ["node1", "node2", "node3"]
    leader = nodes.cards["node1"].card
    assert leader.state == "Leader"
    assert leader.is_lost is False
    assert (
        " ".join(leader.text.split())
        == "node1: Leader, Term 4, Commit 104 221, Applied 104 221, Lag 0, Uptime —, Last snapshot —"
    )


@pytest.mark.slow
@pytest.mark.parametrize(("fault", "state"), [(Stop, "Down"), (Partition, "Partitioned")])
async def test_the_node_in_trouble_keeps_its_place_and_numbers(
    nodes: NodeCards, view: ViewContext, fault: type[Stop | Partition], state: str
) -> None:
    made = FakeDemoCluster()
    await made.run(60)
    leader = made.leader
    await made.fault(Stop(leader) if fault is Stop else Partition((leader,)))
    await made.run(30)
    show(view, made.fake.monitor)
    nodes.refresh()
    assert list(nodes.cards) == ["node1", "node2", "node3"]
    first = nodes.cards[leader]
    second = nodes.cards[made.leader]
    assert first.card.node == leader
    assert first.card.state == state
    assert first.card.is_lost is True
    assert first.card.cause.startswith("since")
    assert first.card.values[0].text.isdigit()
    assert first.card.values[0].is_old
    assert second.card.state == "Leader"
    assert ("since" in second.card.note) is True
    assert ("Uptime —" in first.card.text) is (fault is Stop)
    for node in nodes.cards:
        made.fake.sent_subscribe(node, frozenset())
    made.fake.wait(42)
    show(view, made.fake.monitor)
    nodes.refresh()
    assert first.card.state == ("was unreachable" if fault is Stop else "was partitioned")
    assert second.card.state == "was leader"


def test_old_reports_show_the_last_known_role_and_their_age(
    nodes: NodeCards, view: ViewContext, live: FakeCluster
) -> None:
    live.wait(42)
    show(view, live.monitor)
    nodes.refresh()
    card = nodes.cards["node1"].card
    assert card.state == "was leader"
    assert card.is_past is True
    assert card.note == "42\xa0s ago"
    assert card.values[0] == CardValue("Term", "4", is_old=True)


def test_click_opens_a_node_and_another_one_closes_it(nodes: NodeCards, view: ViewContext, live: FakeCluster) -> None:
    show(view, live.monitor)
    nodes.refresh()
    card = nodes.cards["node2"]
    click(card)
    assert view.node == "node2"
    click(card)
    assert view.node is None


def test_many_nodes_share_the_width_in_rows(nodes: NodeCards, view: ViewContext) -> None:
    made = FakeDemoCluster(nodes=9)
    show(view, made.fake.monitor)
    nodes.refresh()
    nodes.resize(nodes.width(), nodes.sizeHint().height())
    QApplication.processEvents()
    places = [card.geometry() for card in nodes.cards.values()]
    assert len(places) == 9
    assert not any(place.intersects(other) for at, place in enumerate(places) for other in places[at + 1 :])
    assert max(place.bottom() for place in places) < nodes.height()


def test_value_that_is_turned_off_is_a_link_to_the_subscriptions(
    qtbot: QtBot, nodes: NodeCards, view: ViewContext, live: FakeCluster
) -> None:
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


async def test_uptime_of_the_old_process_is_not_shown_after_a_stop() -> None:
    made = FakeDemoCluster()
    await made.run(31)
    node = made.leader
    await made.fault(Stop(node))
    await made.run(11)
    await made.fault(Start(node))
    for _second in range(12):
        await made.run(1)
        state = made.fake.monitor.state
        assert state.health.members[node].is_lost or (state.nodes[node].uptime_ns or 0) <= 13 * 10**9


def texts_on(card: NodeCard) -> list[str]:
    """Return the visible texts, and fail if one of them is cut."""
    for _level in range(3):  # of nested layouts
        QApplication.sendPostedEvents()
    labels = [label for label in card.findChildren(QLabel) if label.isVisible() and label.text()]
    assert [
        label.text() for label in labels if label.fontMetrics().horizontalAdvance(label.text()) > label.width()
    ] == []
    return [label.text() for label in labels]


@pytest.mark.slow
def test_cards_leave_out_what_does_not_fit_and_go_with_their_nodes(
    nodes: NodeCards, view: ViewContext, live: FakeCluster
) -> None:
    show(view, Ring(names=tuple(letter * 60 for letter in "abc")).fake.monitor)
    counts = []
    for width in (*range(1_600, 850, -50), 500):
        nodes.resize(width, 300)
        counts.append(len(texts_on(nodes.cards["b" * 60])))
    assert counts == sorted(counts, reverse=True)
    assert counts[0] == 2 + 2 * 6 > counts[-1]
    show(view, Ring(names=tuple("abcdefghijk")).fake.monitor)
    nodes.resize(900, 300)
    assert texts_on(nodes.cards["b"]) == ["b", "Follower"], "three rows have only titles"
    show(view, live.monitor)
    nodes.refresh()
    assert [card.card.node for card in nodes.findChildren(NodeCard) if card.isVisible()] == ["node1", "node2", "node3"]
    (symbol,) = nodes.cards["node1"].findChildren(Symbol)
    star = symbol.pixmap().toImage()
    assert star.pixelColor(star.rect().center()).name() == member_colours({}, nodes.cards)["node1"].dark


@pytest.mark.parametrize(
    ("labels", "room", "expected"),
    [
        (set(), 900, ["3 s ago", "slow  ·  its disk needs far more time for each write than it usually does"]),
        ({"Term"}, 900, ["slow  ·  its disk needs far more time for each write than it usually does", "Term", "4"]),
        (None, 250, ["slow"]),
    ],
)
def test_cause_is_shown_once_and_as_fully_as_it_fits(
    qtbot: QtBot, view: ViewContext, labels: set[str] | None, room: int, expected: list[str]
) -> None:
    card = NodeCard(view)
    cause = ("slow", "its disk needs far more time for each write than it usually does")
    qtbot.addWidget(card)
    card.resize(room + 2 * PAD, 80)
    card.show()
    card.show_card(Card("a", "dot", "Follower", "3 s ago", (CardValue("Term", "4"),), cause), DARK.text, labels, room)
    assert texts_on(card) == ["a", "Follower", *expected]


@pytest.mark.parametrize(
    ("room", "expected"),
    [(400, "Not responding, was leader"), (200, "Not responding"), (168, "Not responding"), (130, "Not.*…")],
)
def test_state_gives_way_to_the_name(qtbot: QtBot, view: ViewContext, room: int, expected: str) -> None:
    card = NodeCard(view)
    qtbot.addWidget(card)
    card.resize(room + 2 * PAD, 80)
    card.show()
    card.show_card(Card("node1", "cross", "Not responding, was leader"), DARK.text, None, room)
    assert re.fullmatch(f"node1 {expected}", " ".join(texts_on(card)))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("count", "width", "rows"), [(5, 640, 2), (5, 800, 1), (6, 1_280, 2), (6, 1_366, 2), (6, 1_920, 1)]
)
def test_cards_share_a_row_while_they_can_be_read(
    nodes: NodeCards, view: ViewContext, count: int, width: int, rows: int
) -> None:
    show(view, Ring(count).fake.monitor)
    nodes.resize(width, 300)
    QApplication.sendPostedEvents()
    assert len({card.y() for card in nodes.cards.values()}) == rows


def test_long_name_is_whole_if_there_is_room(nodes: NodeCards, view: ViewContext) -> None:
    show(view, Ring(names=("amsterdam-primary", "berlin", "cork")).fake.monitor)
    nodes.refresh()
    assert texts_on(nodes.cards["amsterdam-primary"])[0] == "amsterdam-primary"


async def test_value_that_was_turned_off_is_no_link_in_a_recording(
    nodes: NodeCards, view: ViewContext, tmp_path: Path
) -> None:
    fake = await begin(tmp_path / "off.journal")
    fake.go_live()
    fake.sent_subscribe("node1", ALL_TOPICS - {Topic.UPTIME})
    await fake.monitor.close_recording()
    show(view, await open_replay(tmp_path / "off.journal", fake.monitor.config))
    nodes.refresh()
    assert [link.isEnabled() for link in nodes.cards["node2"].links if link.isVisible()] == [False]


def test_cards_agree_as_soon_as_all_nodes_have_reported_the_same_index(qtbot: QtBot, live: FakeCluster) -> None:
    go_on(live, 20)
    qtbot.addWidget(cards := NodeCards(view_of(live)))
    for node in NODES:
        live.status(node, commit=104_300)
    cards.refresh()
    assert [widget.card.values[1].text.split() for widget in cards.cards.values()] == [["104", "300"]] * 3


def test_narrow_cards_keep_numbers_apart(nodes: NodeCards, view: ViewContext, live: FakeCluster) -> None:
    show(view, live.monitor)
    for width in range(600, 900, 20):
        nodes.resize(width, 80)
        for _level in range(3):  # each nested layout needs its own pass
            QApplication.sendPostedEvents()
        card = nodes.cards["node1"]
        numbers = [label for label in card.findChildren(QLabel) if label.isVisible() and label.text()[:1].isdigit()]
        assert len(numbers) > 1
        for left, right in pairwise(numbers):
            distance = right.mapToGlobal(QPoint()).x() - left.mapToGlobal(QPoint()).x()
            assert distance - left.sizeHint().width() >= 18, width
