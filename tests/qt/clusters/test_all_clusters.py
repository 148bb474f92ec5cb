"""Tests for the page that lists all open clusters."""

from pathlib import Path
from unittest.mock import Mock

import pytest
from PySide6.QtWidgets import QApplication, QLabel

from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.monitor.open_clusters import OpenCluster
from helios_desktop.qt.clusters.all_clusters import RecentIncidents
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.window.main_window import MainWindow
from helios_gateway.simulation.engine.faults import Stop
from tests.qt.graphs.pixels import column
from tests.qt.window.two_clusters import name
from tests.qt.window.two_clusters import window as window  # noqa: PLC0414 - a fixture
from tests.support.fakes import FakeCluster
from tests.support.qt.fakes import FakeHost
from tests.support.qt.simulated import FakeDemoCluster
from tests.support.qt.user import choose_action, click, press
from tests.support.recordings import open_recorder


async def degraded(host: FakeHost, appender: JournalAppender | None = None) -> OpenCluster:
    """Open a cluster that lost a follower."""
    cluster = FakeDemoCluster(appender=appender)
    await cluster.run(20)
    await cluster.fault(Stop(next(node for node in cluster.cluster.members() if node != cluster.leader)))
    await cluster.run(40)
    return name(host.open(cluster.fake), "bank")


@pytest.mark.slow
async def test_worst_cluster_comes_first_with_its_headline(window: MainWindow, host: FakeHost) -> None:
    await degraded(host)
    choose_action(window.commands["clusters.all"])
    page = window.all_clusters
    assert window.pages.currentWidget() is page
    assert not window.panels.header.isVisible()
    bank, etcd, prod = (card.summary for card in page.cards.values())
    assert bank.name == "bank"
    assert bank.level == Health.DEGRADED
    assert "is down" in bank.headline.text
    assert sum(card.is_lost for card in bank.nodes) == 1
    assert etcd.name == "shop-etcd"
    assert etcd.level == Health.UNKNOWN
    assert prod.name == "shop-prod"
    assert prod.headline.text == "Healthy"


@pytest.mark.slow
async def test_click_on_a_card_opens_the_cluster(window: MainWindow, host: FakeHost) -> None:
    choose_action(window.commands["clusters.all"])
    second = host.opened[1]
    click(window.all_clusters.cards[second])
    assert window.windowTitle().startswith("shop-etcd")
    assert window.pages.currentWidget() is window.panels
    assert window.panels.header.isVisible()


@pytest.mark.slow
async def test_command_toggles_page(window: MainWindow) -> None:
    choose_action(window.commands["clusters.all"])
    choose_action(window.commands["clusters.all"])
    assert window.pages.currentWidget() is window.panels


@pytest.mark.slow
async def test_incident_list_spans_clusters_and_opens_events(
    window: MainWindow, host: FakeHost, tmp_path: Path
) -> None:
    # Numbers of recorded events do not fit into the `int` of a signal.
    bank = await degraded(host, await open_recorder(tmp_path / "bank.journal"))
    choose_action(window.commands["clusters.all"])
    (row,) = window.all_clusters.incidents
    assert row.accessibleName().startswith("bank: node")
    click(row)
    assert window.windowTitle().startswith("bank")
    monitor = bank.monitor
    assert monitor is not None
    assert window.view.incident == monitor.state.open_incidents[0]
    assert window.panels.why.isVisible() is True
    await monitor.close_recording()


@pytest.mark.slow
async def test_refresh_reads_only_new_events(
    window: MainWindow, host: FakeHost, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    bank = await degraded(host, await open_recorder(tmp_path / "bank.journal"))
    monitor = bank.monitor
    assert monitor is not None
    incidents = RecentIncidents(bank)
    get = Mock(wraps=monitor.log.get)
    monkeypatch.setattr(monitor.log, "get", get)
    (entry,) = incidents.read()
    assert get.call_count > 1
    get.reset_mock()

    assert incidents.read() == [entry]

    get.assert_called_once_with(entry.number)
    await monitor.close_recording()


@pytest.mark.slow
async def test_closed_cluster_loses_its_card(window: MainWindow, host: FakeHost) -> None:
    choose_action(window.commands["clusters.all"])
    host.opened = host.opened[:1]
    window.throttle.refresh()
    assert [card.summary.name for card in window.all_clusters.cards.values()] == ["shop-prod"]


@pytest.mark.slow
async def test_ctrl_p_does_not_pause_hidden_cluster(window: MainWindow) -> None:
    choose_action(window.commands["clusters.all"])
    press(window, "Ctrl+P")
    choose_action(window.commands["clusters.all"])
    assert window.view.is_present


@pytest.mark.parametrize(("environment", "is_filled"), [("prod", True), ("PRD", True), ("LIVE", True), ("DEV", False)])
@pytest.mark.slow
async def test_production_label_is_filled_on_a_card(
    window: MainWindow, host: FakeHost, monkeypatch: pytest.MonkeyPatch, environment: str, is_filled: bool
) -> None:
    path = "helios_desktop.qt.clusters.all_clusters"
    monkeypatch.setattr(f"{path}.environment_of", lambda _source: environment)
    window.all_clusters.refresh()
    picture = window.all_clusters.cards[host.opened[0]].badge.grab().toImage()
    assert (picture.pixelColor(3, picture.height() // 2) == DARK.mark) is is_filled


@pytest.mark.slow
async def test_dead_cluster_is_amber_single_gateway_is_not(window: MainWindow, host: FakeHost) -> None:
    dead = FakeCluster()
    single = FakeCluster()
    dead.go_live()
    for node in ("node1", "node2", "node3"):
        dead.phase(node, Phase.BACKOFF, Cause.REFUSED, attempt=1)
    dead.wait(30)
    single.phase("node2", Phase.LIVE)
    single.status("node2")
    single.tick()
    assert single.monitor.state.health.is_partial
    clusters = name(host.open(dead), "dead"), name(host.open(single), "single")
    click(window.panels.header.cluster)
    menu = QApplication.activePopupWidget()
    assert menu is not None
    icons = {entry.text().partition("\t")[0]: entry.icon().pixmap(32).toImage() for entry in menu.actions()}
    assert [DARK.warning in column(icons[title], icons[title].width() // 2) for title in ("dead", "single")] == [
        True,
        False,
    ]
    press(menu, "Esc")
    choose_action(window.commands["clusters.all"])
    cards = window.all_clusters.cards
    assert [cards[open_cluster].property("health") for open_cluster in clusters] == [Health.DEGRADED, Health.HEALTHY]
    assert next(iter(cards)) is clusters[0]


@pytest.mark.slow
async def test_paused_cluster_card_shows_and_opens_live(window: MainWindow, host: FakeHost, live: FakeCluster) -> None:
    click(window.panels.header.pause)
    live.wait(1)
    live.frame("node2", "error", {"error": "disk full"})
    choose_action(window.commands["clusters.all"])
    card = window.all_clusters.cards[host.opened[0]]
    assert any("node2 reported an error at" in label.text() for label in card.findChildren(QLabel))
    click(card)
    assert window.panels.isVisible() is True
    assert window.view.is_present is True
