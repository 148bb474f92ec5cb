"""Tests for the *Peers* card and the status panels of a single gateway."""

from collections.abc import Sequence
from pathlib import Path

import pytest
from msgspec.structs import replace
from PySide6.QtWidgets import QApplication, QLabel
from pytestqt.qtbot import QtBot

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.node_values import NodeContext, Panel, only_monitored_node
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_desktop.qt.status.card_text import Card, panels_of
from helios_desktop.qt.status.node_cards import NodeCard, NodeCards
from helios_desktop.qt.window.gateway_offer import GatewayDialog
from helios_desktop.qt.window.main_window import MainWindow
from helios_protocol.timestamps import NS
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.qt.settling import settle
from tests.support.captured_cluster import replay
from tests.support.etcd.captures import START_NS, observations
from tests.support.fakes import FakeCluster
from tests.support.qt import user
from tests.support.qt.fakes import show
from tests.support.recordings import start_recorded_cluster
from tests.support.spec_server import EXAMPLES

GATEWAY = "gw:8080"
STATUS_PANELS = [Panel.SNAPSHOT, Panel.UPTIME, Panel.LATENCY, Panel.GATEWAY]


def connect(fake: FakeCluster | None = None, **status: object) -> FakeCluster:
    fake = fake or FakeCluster(f"http://{GATEWAY}")
    fake.phase(GATEWAY, Phase.LIVE)
    fake.frame(GATEWAY, "status", EXAMPLES["status"] | status)
    for message_type in ("snapshot", "uptime", "latency"):
        fake.frame(GATEWAY, message_type, EXAMPLES[message_type])
    fake.wait(2)
    return fake


async def watch(window: MainWindow, fake: FakeCluster, size: tuple[int, int] = (1280, 800)) -> dict[Panel, NodeCard]:
    window.resize(*size)
    show(window.view, fake.monitor)
    await settle(window)
    return window.panels.nodes.panels


@pytest.fixture
def nodes(qtbot: QtBot, view: ViewContext) -> NodeCards:
    """Return a visible column of cards with room for all panels."""
    cards = NodeCards(view, can_add=lambda: len(view.state.members) > len(view.state.observers))
    qtbot.addWidget(cards)
    cards.stack(600, has_panels=True)
    cards.resize(420, 600)
    cards.show()
    return cards


def show_cards(nodes: NodeCards, view: ViewContext, fake: FakeCluster) -> dict[Panel, NodeCard]:
    show(view, fake.monitor)
    nodes.refresh()
    for _level in range(5):  # each nested layout needs its own pass
        QApplication.sendPostedEvents()
    return nodes.panels


def visible_panels(nodes: NodeCards) -> list[Panel]:
    return [key for key in Panel if key in nodes.panels and nodes.panels[key].isVisible()]


def text_on(card: NodeCard) -> str:
    return " ".join(" ".join(label.text() for label in card.findChildren(QLabel) if label.isVisible()).split())


def test_panels_show_the_example_messages(nodes: NodeCards, view: ViewContext) -> None:
    panels = show_cards(nodes, view, connect())

    assert {key: text_on(panel) for key, panel in panels.items()} == {
        Panel.PEERS: "Peers not monitored Add addresses… node2, node3",
        Panel.SNAPSHOT: "Last snapshot Taken 2 s ago Index 1,000 Size 1.05 MB Duration 150 ms",
        Panel.UPTIME: "Uptime Current 1 d 30 min Total 5 d 15 min Sessions 5",
        Panel.LATENCY: "Latency append_entries Average 2.5 ms Minimum 1 ms Maximum 10 ms Calls 1,000",
        Panel.GATEWAY: "Gateway gw:8080 Round trip — Dropped — Malformed 0",
    }
    assert text_on(nodes.cards["node1"]) == "node1 Leader Term 5 Commit 1,000 Applied 1,000 Lag 0"


def test_one_node_cluster_may_be_called_like_a_panel(nodes: NodeCards, view: ViewContext) -> None:
    show_cards(nodes, view, connect(node_id="Uptime", leader="Uptime", peers=[]))

    assert list(nodes.cards) == ["Uptime"]
    assert visible_panels(nodes) == STATUS_PANELS


def test_several_gateways_have_no_panels(nodes: NodeCards, view: ViewContext, live: FakeCluster) -> None:
    show_cards(nodes, view, live)
    assert not visible_panels(nodes)


async def test_panels_without_room_are_dropped_from_the_end(window: MainWindow) -> None:
    fake = connect()
    await watch(window, fake, (1280, 660))
    assert visible_panels(window.panels.nodes) == [Panel.PEERS, Panel.SNAPSHOT, Panel.UPTIME]

    await watch(window, fake, (800, 600))
    assert visible_panels(window.panels.nodes) == [Panel.PEERS]
    assert "Uptime 1 d" in text_on(window.panels.nodes.cards["node1"])


@pytest.mark.parametrize(("width", "max_px"), [(420, 600), (800, None)], ids=["column", "row"])
@pytest.mark.parametrize(
    "names",
    [[f"node{number}" for number in range(2, 60)], [f"{'host-' * 11}{number:05}" for number in range(6)]],
    ids=["many", "long"],
)
def test_peers_wrap_with_leader_first(
    nodes: NodeCards, view: ViewContext, names: Sequence[str], width: int, max_px: int | None
) -> None:
    node, *peers = names
    nodes.stack(max_px, has_panels=True)
    nodes.resize(width, 600)
    panels = show_cards(nodes, view, connect(node_id=node, state="Follower", leader=peers[-1], peers=peers))

    card = panels[Panel.PEERS]
    (label,) = (label for label in card.findChildren(QLabel) if "\n" in label.text() and label.isVisible())
    entries, _, rest = label.text().partition(" and ")
    assert entries.split(",")[0].endswith(f"{peers[-1][-2:]} (leader)")
    assert len(entries.split(",")) + int(rest.removesuffix(" more") or 0) == len(peers)
    assert label.size().expandedTo(label.sizeHint()) == label.size()
    assert card.rect().contains(label.geometry())


async def test_keyboard_reaches_and_opens_panels(window: MainWindow) -> None:
    panels = await watch(window, connect())
    window.activateWindow()
    window.panels.nodes.cards["node1"].setFocus()
    await settle(window)

    names = []
    for _panel in panels:
        user.press(window, "Tab")
        focused = QApplication.focusWidget()
        assert focused is not None
        names.append(focused.accessibleName())
    assert names == [
        "Peers not monitored: node2, node3. Add addresses…",
        *(f"{key.value} of node1" for key in STATUS_PANELS),
    ]

    user.press(window, "Return")
    await settle(window)
    assert window.view.node == "node1"
    assert window.panels.nodes.cards["node1"].hasFocus()
    assert visible_panels(window.panels.nodes) == [Panel.PEERS]

    user.click(panels[Panel.PEERS])
    (dialog,) = window.findChildren(GatewayDialog)
    assert list(dialog.fields) == ["node2", "node3"]
    dialog.reject()


@pytest.mark.parametrize(
    ("topic", "key"), [(Topic.SNAPSHOT, Panel.SNAPSHOT), (Topic.UPTIME, Panel.UPTIME), (Topic.LATENCY, Panel.LATENCY)]
)
def test_unsubscribed_panel_is_turned_off(nodes: NodeCards, view: ViewContext, topic: Topic, key: Panel) -> None:
    fake = connect()
    fake.sent_subscribe(GATEWAY, ALL_TOPICS - {topic})
    panels = show_cards(nodes, view, fake)

    links = {key: link.text() for key, panel in panels.items() for link in panel.links if link.isVisible()}
    assert links == {key: "Turned off"}


def test_lost_connection_dims_panels_and_keeps_last_leader(nodes: NodeCards, view: ViewContext) -> None:
    fake = connect(state="Follower", leader="node2")
    fake.frame(GATEWAY, "status", EXAMPLES["status"] | {"state": "Follower", "leader": "node3", "term": 6})
    fake.wait(2)
    fake.phase(GATEWAY, Phase.BACKOFF, Cause.REFUSED, attempt=1)
    fake.wait(20)
    panels = show_cards(nodes, view, fake)

    assert all(value.is_old for key in STATUS_PANELS for value in panels[key].card.values)
    assert panels[Panel.PEERS].card.cause == "node3 (was leader), node2"


def panel_contents(state: ClusterState) -> dict[Panel | str, Card]:
    return {card.key: card for card in panels_of(NodeContext("node1", state, state.health, state.now_ns), "")}


def test_stale_uptime_has_a_placeholder() -> None:
    fake = connect()
    fake.phase(GATEWAY, Phase.BACKOFF, Cause.REFUSED, attempt=1)
    fake.wait(20)

    card = panel_contents(fake.monitor.state)[Panel.UPTIME]

    assert [value.text for value in card.values] == ["—", "5\xa0d 15\xa0min", "5"]
    assert card.is_past


@pytest.mark.parametrize(("is_pushed", "text"), [(True, "1 d 31 min"), (False, "1 d 30 min")])
def test_uptime_stops_and_dims_when_a_poll_is_overdue(is_pushed: bool, text: str) -> None:
    fake = connect()
    for _period in range(14):
        fake.frame(GATEWAY, "status", EXAMPLES["status"])
        fake.wait(5)
    state = fake.monitor.state
    observer = state.observers[GATEWAY]
    observer = replace(observer, capabilities=replace(observer.capabilities, pushes_changes=is_pushed))
    state = replace(state, observers={GATEWAY: observer})

    values = panel_contents(state)[Panel.UPTIME].values

    assert values[0].text.split() == text.split()
    assert [value.is_old for value in values] == [not is_pushed] * 3


def test_latency_of_a_deposed_leader_is_dimmed() -> None:
    fake = connect()
    assert not any(value.is_old for value in panel_contents(fake.monitor.state)[Panel.LATENCY].values)

    fake.frame(GATEWAY, "status", EXAMPLES["status"] | {"state": "Follower", "leader": "node3", "term": 6})

    assert [value.is_old for value in panel_contents(fake.monitor.state)[Panel.LATENCY].values] == [True] * 4


def test_old_value_is_shown_faint(nodes: NodeCards, view: ViewContext) -> None:
    fake = connect()
    panel = show_cards(nodes, view, fake)[Panel.LATENCY]
    label = next(label for label in panel.findChildren(QLabel) if label.text() == panel.card.values[0].text)
    assert label.property("kind") != "faint"

    fake.frame(GATEWAY, "status", EXAMPLES["status"] | {"state": "Follower", "leader": "node3", "term": 6})
    show_cards(nodes, view, fake)

    assert label.property("kind") == "faint"


def test_empty_panel_says_none_reported_only_while_connected() -> None:
    fake = FakeCluster(f"http://{GATEWAY}")
    fake.phase(GATEWAY, Phase.LIVE)
    fake.frame(GATEWAY, "status", EXAMPLES["status"])
    fake.wait(2)
    assert panel_contents(fake.monitor.state)[Panel.UPTIME].cause == "None reported yet"

    fake.phase(GATEWAY, Phase.BACKOFF, Cause.REFUSED, attempt=1)
    fake.wait(20)

    card = panel_contents(fake.monitor.state)[Panel.UPTIME]
    assert card.cause == ""
    assert [value.text for value in card.values] == ["—"] * 3


async def test_reconnect_has_one_countdown(window: MainWindow) -> None:
    fake = connect()
    fake.phase(GATEWAY, Phase.BACKOFF, Cause.REFUSED, attempt=1, retry_at_ns=fake.now_ns + 50 * NS)

    for wait_s in (0, 20):
        fake.wait(wait_s)
        await watch(window, fake)
        texts = [label.text() for label in window.findChildren(QLabel) if label.isVisible()]
        texts.append(window.panels.header.live.text())
        assert len([text for text in texts if f"in {50 - wait_s}\xa0s" in text]) == 1


async def test_latency_panel_follows_the_graph(window: MainWindow) -> None:
    fake = connect()
    stats = EXAMPLES["latency"]["aggregated"]["append_entries"]
    fake.frame(GATEWAY, "latency", {"aggregated": {"append_entries": stats, "vote": stats | {"avg_value_ms": 7}}})
    fake.wait(2)
    panels = await watch(window, fake)

    window.panels.charts.selection.choose_latency("vote", "")
    window.panels.charts.redraw()
    await settle(window)
    await settle(window)

    assert text_on(panels[Panel.LATENCY]).startswith("Latency vote Average 7 ms")


def test_cumulative_latency_says_since_start(nodes: NodeCards, view: ViewContext) -> None:
    fake = connect()
    total_ms = 2500.0
    for period in range(1, 20):
        total_ms += 100 * (2 + period % 3)
        count = 1000 + 100 * period
        stats = {"count": count, "avg_value_ms": total_ms / count, "min_value_ms": 1, "max_value_ms": 10}
        fake.frame(GATEWAY, "status", EXAMPLES["status"])
        fake.frame(GATEWAY, "latency", {"aggregated": {"append_entries": stats}})
        fake.wait(5)
    panels = show_cards(nodes, view, fake)

    assert text_on(panels[Panel.LATENCY]).startswith("Latency append_entries since start")


async def test_panels_show_the_selected_time_of_a_recording(window: MainWindow, tmp_path: Path) -> None:
    path = tmp_path / "one.journal"
    fake = connect(await start_recorded_cluster(path))
    earlier_ns = fake.now_ns
    fake.wait(2)
    fake.frame(GATEWAY, "snapshot", EXAMPLES["snapshot"] | {"index": 2000})
    fake.wait(1)
    await fake.monitor.close_recording()
    window.resize(1280, 800)
    show(window.view, await open_replay(path, fake.monitor.config))
    await settle(window)
    panels = window.panels.nodes.panels
    assert "Index 2,000" in text_on(panels[Panel.SNAPSHOT])
    assert text_on(panels[Panel.PEERS]) == "Peers not monitored node2, node3"

    window.panels.charts.pin_at(earlier_ns)
    await settle(window)

    assert "Taken 2 s ago Index 1,000" in text_on(panels[Panel.SNAPSHOT])

    user.click(panels[Panel.PEERS])  # a recording cannot take addresses
    await settle(window)

    assert window.panels.side.title.text().startswith("node2")


def test_etcd_member_has_no_panels(nodes: NodeCards, view: ViewContext) -> None:
    fake = FakeCluster("etcd://127.0.0.1:12379", start_s=START_NS / NS)
    for observation in observations("leader_killed"):
        if observation.observer == "127.0.0.1:12379" and observation.received_ns < START_NS + 5 * NS:
            fake.now_s = observation.received_ns / NS
            fake.see(observation)
    show_cards(nodes, view, fake)

    assert only_monitored_node(view.state) is not None
    assert not set(visible_panels(nodes)) & set(STATUS_PANELS)


def go_leader() -> FakeCluster:
    fake = FakeCluster(f"http://{GATEWAY}")
    replay(fake, "steady_leader_60s_query.jsonl", GATEWAY, 20)
    return fake


def test_go_leader_offers_addresses_and_has_no_latency_panel(nodes: NodeCards, view: ViewContext, qtbot: QtBot) -> None:
    panels = show_cards(nodes, view, go_leader())

    assert len(nodes.cards) == 3
    assert visible_panels(nodes) == [Panel.PEERS, Panel.SNAPSHOT, Panel.UPTIME, Panel.GATEWAY]
    assert text_on(panels[Panel.PEERS]) == "Peers not monitored Add addresses…"
    with qtbot.waitSignal(nodes.addresses_requested):
        user.click(panels[Panel.PEERS])
